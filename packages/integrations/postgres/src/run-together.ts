/** Runs concurrent tasks that share a lifetime. */

/** If a task fails, aborts the others, waits for them, and rejects with the first error. */
export async function runTogether(
  signal: AbortSignal,
  parts: readonly ((signal: AbortSignal) => Promise<void>)[],
): Promise<void> {
  const stop = new AbortController();
  const until = AbortSignal.any([signal, stop.signal]);
  const errors: unknown[] = [];
  const fail = (error: unknown): void => {
    // Ignore errors that occur after the abort.
    if (!until.aborted) errors.push(error);
    stop.abort();
  };
  await Promise.all(parts.map((part) => part(until).catch(fail)));
  if (errors.length > 0) throw errors[0];
}
