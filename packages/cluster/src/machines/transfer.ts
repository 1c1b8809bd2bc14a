/** Writes files on a machine. A file is either replaced completely and durably, or not at all. */
import { createReadStream, statSync } from 'node:fs';
import { posix } from 'node:path';
import { formatBytes } from '@cairn/toolkit';
import type { Observer } from '../observer.ts';
import { type Host, quote, runScript } from './ssh.ts';

export interface FileAttributes {
  /** In octal, as `stat` prints it. */
  readonly mode: '600' | '640' | '644';
  readonly group: 'root' | 'cairn';
}

export const PRIVATE: FileAttributes = { mode: '600', group: 'root' };
export const PUBLIC: FileAttributes = { mode: '644', group: 'root' };

/** Returns the commands that move a finished `PATH.new` into place. */
export const commitCommands = (path: string, { mode, group }: FileAttributes): string => {
  const next = quote(`${path}.new`);
  return `chown root:${group} ${next}; chmod ${mode} ${next}; sync ${next}
mv -f ${next} ${quote(path)}; sync ${quote(posix.dirname(path))}
`;
};

/** Returns the commands that write a small file. `printf` is built in, so it has no argument list. */
export function writeCommands(path: string, content: string | Uint8Array, attributes = PUBLIC) {
  const next = quote(`${path}.new`);
  return `mkdir -p ${quote(posix.dirname(path))}; rm -f ${next}
(umask 077; printf %s ${Buffer.from(content).toString('base64') || "''"} | base64 -d >${next})
${commitCommands(path, attributes)}`;
}

const PROGRESS_EVERY_MS = 5_000;

/** Copies a large file into a directory that only root can read. */
export async function upload(machine: Host, from: string, to: string, observer: Observer) {
  const { size } = statSync(from);
  async function* input() {
    let [sentBytes, notedAtMs] = [0, performance.now()];
    for await (const chunk of createReadStream(from) as AsyncIterable<Buffer>) {
      yield chunk;
      sentBytes += chunk.length;
      if (performance.now() - notedAtMs < PROGRESS_EVERY_MS) continue;
      notedAtMs = performance.now();
      observer.onProgress(
        `${machine.name}: sent ${formatBytes(sentBytes)} of ${formatBytes(size)}`,
      );
    }
  }
  const directory = quote(posix.dirname(to));
  const script = `mkdir -p ${directory}; chmod 700 ${directory}
part=$(mktemp ${directory}/XXXXXX.part)
trap 'rm -f "$part"' EXIT
cat >"$part"
[ "$(stat -c %s "$part")" = ${size} ] || fail 'The transfer was cut short.'
mv -f "$part" ${quote(to)}
`;
  await runScript(machine, script, { signal: observer.signal, input: input() });
}
