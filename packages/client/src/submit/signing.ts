/**
 * Signs transactions for one channel.
 *
 * The same key signs the same transaction with the same bytes, so a signed submission can be repeated under
 * its id as any other.
 */
import {
  asBytes,
  asHash,
  type Crypto,
  decodeSeed,
  fromHex,
  orThrow,
  PUBLIC_KEY_BYTES,
  SIGNATURE_BYTES,
  type Signer,
  signTransaction,
  type Transaction,
} from '@cairn/ledger';
import { exposureOf, seedIn } from '@cairn/platform';
import type { CairnError } from '@cairn/transport';
import { isBytes, kindOf, malformed } from '../checks.ts';
import { authorFileOf } from '../connect/local-cluster.ts';
import { invalid, loginInText, readLoginFile, signingSeedBeside } from '../connect/login.ts';
import type { Author } from '../options.ts';

/**
 * Throws `CREDENTIALS_INVALID` for a file without a seed, for one that others can read, and for a login:
 * a NATS server chooses what a login key signs, so no signature of it says anything about its owner.
 * `MALFORMED_REQUEST` for a signer without the bytes of its key.
 */
export function signerOf(given: Author, crypto: Crypto): Signer {
  if (typeof given !== 'string') {
    const publicKey = asBytes(given.publicKey);
    if (publicKey === given.publicKey && isBytes(publicKey, PUBLIC_KEY_BYTES)) return given;
    // Of another realm.
    if (publicKey?.length === PUBLIC_KEY_BYTES)
      return { publicKey, sign: (message) => given.sign(message) };
    throw notAKey(given.publicKey);
  }
  const author = authorFileOf(given, process.env);
  const text = readLoginFile(author);
  const [seed, signingSeed] = [seedIn(text), signingSeedBeside(author)];
  if (signingSeed !== undefined || loginInText(text)?.kind === 'credsFile') {
    const advice = signingSeed ?? 'a signing seed: "cairn user add" makes one';
    throw invalid(
      `${author} holds a key for the login to NATS, which signs nothing else. Sign with ${advice}.`,
    );
  }
  const exposure = exposureOf(author);
  if (exposure !== null) throw invalid(exposure);
  if (seed !== null) return crypto.createSigner(orThrow(decodeSeed(seed)));
  throw invalid(`${author} holds no signing seed (SU...); "cairn user add" makes one.`);
}

/** `channelId` is hex. Throws `MALFORMED_REQUEST` for a signer that returns a promise, for example. */
export function signed(
  crypto: Crypto,
  author: Signer,
  channelId: string,
  { id, payload }: Transaction,
): Transaction {
  const transaction = signTransaction(crypto, author, asHash(fromHex(channelId)), { id, payload });
  const signature = asBytes(transaction.signature);
  if (signature?.length !== SIGNATURE_BYTES) throw notASignature(transaction.signature);
  return { ...transaction, signature };
}

const found = (value: unknown): string =>
  kindOf(value) === 'bytes' ? `${asBytes(value)!.length} bytes` : kindOf(value);

function notAKey(value: unknown): CairnError {
  const advice =
    "Of a KeyObject they are the last 32 bytes of export({ format: 'der', type: 'spki' }).";
  return malformed(
    `The publicKey of an author is a Uint8Array of 32 bytes, not ${found(value)}. ${advice}`,
  );
}

function notASignature(value: unknown): CairnError {
  const isPromise = kindOf(value) === 'a promise';
  const advice = isPromise
    ? ' Sign before you submit, and pass the signature as `authorship`; docs/reference/format.md says what is signed.'
    : '';
  return malformed(
    `The sign function of an author returns a Uint8Array of 64 bytes, not ${isPromise ? 'a promise' : found(value)}.${advice}`,
  );
}
