/** Reads the writers that organizations name in their public files. */
import { type Crypto, LedgerError, parseWriterList, writersByKey } from '@cairn/ledger';
import { cairnError } from '@cairn/transport/errors';
import { unverified } from './fork-error.ts';

/** Throws `VERIFICATION_FAILED` if a file was edited, or if two files claim the same key. */
export function readWriterLists(crypto: Crypto, files: readonly string[]) {
  const isText = (file: unknown) => typeof file === 'string' && /^\s*administrator\s*:/m.test(file);
  if (!Array.isArray(files) || !files.every(isText)) {
    const message =
      'Invalid argument: organizations must be an array with the text of each file that "cairn organization export" wrote.';
    throw cairnError('MALFORMED_REQUEST', { message });
  }
  // A file from release 0.14 names no writers.
  const lists = files.flatMap((text, at) => {
    const list = parseWriterList(crypto, text);
    if (!(list instanceof LedgerError)) return list ?? [];
    throw unverified(`Organization file ${at + 1} of ${files.length} is not valid`, list);
  });
  const writers = writersByKey(crypto, lists);
  if (!(writers instanceof LedgerError)) return { lists, writers };
  throw unverified("The organizations' files conflict", writers);
}
