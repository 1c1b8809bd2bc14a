/** Only `@cairn/platform/files` may change files, so that every write is complete and durable. */
import { expect, test } from 'vitest';
import { allFiles, isPackageSource, textOf } from './tidy/sources.ts';

/** Everything else that `node:fs` exports counts as a writer. */
const READERS =
  /^(type .*|constants|createReadStream|(access|close|exists|[fl]?stat|statfs|read(File|dir|link)?|realpath)(Sync)?)$/;

/** Returns the functions of `node:fs` with which the source could change a file. */
function writersIn(text: string): string[] {
  const opensForWriting = /(?<![.#\w])open(Sync)?\([^;{]*?, (?!'r'\))(['"]|constants|O_|flags)/;
  const uses = text.matchAll(/(?:import \{([^}]*)\} from )?['"](?:node:)?fs(?:\/promises)?['"]/g);
  return [...uses]
    .flatMap(([, names = 'the whole module']) => names.split(','))
    .map((name) => name.trim())
    .filter((name) => (/^open(Sync)?$/.test(name) ? opensForWriting.test(text) : name !== ''))
    .filter((name) => !READERS.test(name));
}

const allowed = {
  // Probes whether standard output is still open.
  'packages/cli/src/terminal/output-reader.ts': ['writeSync'],
  // Appends to the orderer's log, which may be a pipe.
  'packages/daemon/src/log-writer.ts': ['write', 'writeSync'],
  // Appends to the access log, which must not wait for the disk and may be a pipe.
  'packages/gateway/src/access/access-log-file.ts': ['write'],
  // Creates a short alias for a socket in a private temporary directory.
  'packages/platform/src/folder-lock.ts': ['mkdtempSync', 'rmSync', 'symlinkSync'],
  // Extends and syncs LMDB's own file.
  'packages/store/src/lmdb/lmdb-disk.ts': ['fsync', 'ftruncateSync'],
  // Preallocates the write-ahead log, and overwrites it in place.
  'packages/store/src/wal/log-file.ts': ['fsync', 'write', 'writeFileSync'],
};

test('no other source changes files directly', () => {
  const found = allFiles
    .filter((path) => isPackageSource(path) && !path.startsWith('packages/platform/src/files/'))
    .map((path) => [path, writersIn(textOf(path))] as const)
    .filter(([, writers]) => writers.length > 0);
  expect(Object.fromEntries(found)).toEqual(allowed);
});

test.each([
  "import { readFileSync, writeFileSync } from 'node:fs';",
  "import { rename as move } from 'node:fs/promises';",
  "import fs from 'node:fs';",
  "const { rm } = await import('node:fs/promises');",
  "import { openSync } from 'node:fs'; openSync(join(directory, name), 'a');",
])('the check finds %s', (text) => {
  expect(writersIn(text)).toHaveLength(1);
});
