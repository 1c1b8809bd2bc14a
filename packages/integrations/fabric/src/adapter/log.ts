/**
 * The adapter's logger. The fields of a line may include a channel, transaction, organization and
 * policy.
 */
export type Log = Record<'info' | 'warn' | 'error', (fields: Fields, message: string) => void>;

type Fields = Readonly<Record<string, unknown>>;

export const logFailure = (log: Log, error: unknown): void =>
  log.error({ reason: error instanceof Error ? error.stack : String(error) }, 'A request failed');
