/** Runs a CLI command in this process and records its output. */
import { run, terminalOn } from '@cairn/cli';

export { run };

export interface RecordedRun {
  readonly exitCode: number;
  readonly out: string;
  readonly notes: string;
}

export function recordingTerminal(environment: Record<string, string> = {}, isTTY = false) {
  const out: string[] = [];
  const notes: string[] = [];
  const keep = (kept: string[]) => ({
    isTTY,
    columns: 100,
    write: (text: string | Uint8Array) =>
      kept.push(typeof text === 'string' ? text.slice(0, -1) : Buffer.from(text).toString('hex')) >
      0,
  });
  const streams = { stdout: keep(out), stderr: keep(notes), env: environment };
  return { terminal: terminalOn(streams), out, notes };
}

export async function cairn(
  words: readonly string[],
  environment: Record<string, string> = {},
): Promise<RecordedRun> {
  const { terminal, out, notes } = recordingTerminal(environment);
  const exitCode = await run(words, { terminal, signal: new AbortController().signal });
  return { exitCode, out: out.join('\n'), notes: notes.join('\n') };
}
