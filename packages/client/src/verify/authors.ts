/**
 * Converts and attributes the keys of authors, in Node.js or a browser. No error message includes
 * its input, which may be a seed.
 */
import {
  asBytes,
  decodeKey,
  encodeKey,
  LedgerError,
  nobleCrypto,
  PUBLIC_KEY_BYTES,
  type Writer,
} from '@cairn/ledger';
import { cairnError } from '@cairn/transport/errors';
import { readWriterLists } from './organization-files.ts';

const malformed = (message: string) => cairnError('MALFORMED_REQUEST', { message });
const typeOf = (value: unknown): string => (value === null ? 'null' : typeof value);

/** Converts an author's 32 bytes to the `U...` form. Verifies no signature. */
export function formatAuthorKey(author: Uint8Array): string {
  const bytes = asBytes(author);
  if (bytes?.length === PUBLIC_KEY_BYTES) return encodeKey(bytes);
  const rule = "An author's key must be a Uint8Array of 32 bytes";
  if (bytes !== null) throw malformed(`${rule}, but it has ${bytes.length}.`);
  const advice =
    author == null
      ? 'An unsigned transaction has no author.'
      : 'If the value was stored as text or JSON, convert it back to bytes.';
  throw malformed(`${rule}, but its type is ${typeOf(author)}. ${advice}`);
}

/** Converts a `U...` key to the bytes in blocks and PostgreSQL rows. */
export function parseAuthorKey(key: string): Uint8Array {
  const rule = "An author's key must be a string of 56 characters that starts with U";
  if (typeof key !== 'string') throw malformed(`${rule}, but its type is ${typeOf(key)}.`);
  const bytes = decodeKey(key);
  if (!(bytes instanceof LedgerError)) return bytes.slice();
  if (/\bSU[A-Z2-7]{56}\b/.test(key)) {
    throw malformed(`${rule}, but this is a seed. Keep the seed secret, and pass its public key.`);
  }
  const fault = /^U.{55}$/.test(key)
    ? 'its checksum does not match'
    : `it has ${key.length} characters${key.startsWith('U') ? '' : ' and does not start with U'}`;
  throw malformed(`${rule}, but ${fault}. Copy the key again.`);
}

/**
 * Returns a function that finds a transaction's writer in the texts of organizations' public files.
 * Confirm their fingerprints first. The function returns null for an unsigned, forged or unlisted
 * author, and throws if an author comes without `authorVerified`. It also finds retired keys.
 */
export function createWriterLookup(
  organizations: readonly string[],
): (transaction: {
  readonly author?: Uint8Array | string | null | undefined;
  readonly authorVerified?: boolean | undefined;
}) => Writer | null {
  const { writers } = readWriterLists(nobleCrypto, organizations);
  return (transaction) => {
    // Anyone can copy a key into a transaction, so a key alone identifies no writer.
    if (
      typeof transaction !== 'object' ||
      transaction === null ||
      ArrayBuffer.isView(transaction)
    ) {
      throw malformed('A writer lookup needs a transaction, with author and authorVerified.');
    }
    const { author, authorVerified } = transaction;
    if (author == null || authorVerified === false) return null;
    if (authorVerified !== true) {
      throw malformed(
        'The transaction has no authorVerified field, so its author is only a claim. Pass { author, authorVerified: channel.isSignedByAuthor(transaction) }. For a proof, use the organizations option of verifyProof.',
      );
    }
    const bytes = typeof author === 'string' ? parseAuthorKey(author) : author;
    const writer = writers.get(formatAuthorKey(bytes));
    return writer === undefined ? null : { ...writer };
  };
}
