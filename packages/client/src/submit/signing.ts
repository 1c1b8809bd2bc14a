/**
 * Signs transactions for one channel.
 *
 * Signatures are deterministic, so a signed submission can be retried with the same id like any
 * other.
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
import { describeType, isBytes, malformed } from '../checks.ts';
import { authorFileOf } from '../connect/local-cluster.ts';
import { invalid, loginInText, readLoginFile, signingSeedBeside } from '../connect/login.ts';
import type { Author } from '../options.ts';

/**
 * Returns the signer for an author. Throws `CREDENTIALS_INVALID` if the file has no seed, is
 * readable by other users, or holds a NATS login. A NATS server chooses the data that a login key
 * signs, so such a signature proves nothing about the key's owner. Throws `MALFORMED_REQUEST` if a
 * signer object has no valid public key.
 */
export function signerOf(given: Author, crypto: Crypto): Signer {
  if (typeof given !== 'string') {
    const publicKey = asBytes(given.publicKey);
    if (publicKey === given.publicKey && isBytes(publicKey, PUBLIC_KEY_BYTES)) return given;
    // The key is a Uint8Array from another realm.
    if (publicKey?.length === PUBLIC_KEY_BYTES)
      return { publicKey, sign: (message) => given.sign(message) };
    throw notAKey(given.publicKey);
  }
  const author = authorFileOf(given, process.env);
  const text = readLoginFile(author);
  const [seed, signingSeed] = [seedIn(text), signingSeedBeside(author)];
  if (signingSeed !== undefined || loginInText(text)?.kind === 'credsFile') {
    const advice = signingSeed ?? 'a signing seed, which "cairn user add" creates';
    throw invalid(
      `${author} contains a NATS login key, which must not sign anything else. Sign with ${advice}.`,
    );
  }
  const exposure = exposureOf(author);
  if (exposure !== null) throw invalid(exposure);
  if (seed !== null) return crypto.createSigner(orThrow(decodeSeed(seed)));
  throw invalid(
    `${author} does not contain a signing seed (SU...). Create one with "cairn user add".`,
  );
}

/**
 * Signs a transaction for the channel whose id is `channelId`, in hex. Throws `MALFORMED_REQUEST` if
 * `sign` returns no signature.
 */
export function signSubmission(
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

const describeValue = (value: unknown): string =>
  describeType(value) === 'bytes' ? `${asBytes(value)!.length} bytes` : describeType(value);

function notAKey(value: unknown): CairnError {
  const advice =
    "For a KeyObject, use the last 32 bytes of export({ format: 'der', type: 'spki' }).";
  return malformed(
    `The publicKey of an author must be a Uint8Array of 32 bytes, not ${describeValue(value)}. ${advice}`,
  );
}

function notASignature(value: unknown): CairnError {
  const isPromise = describeType(value) === 'a promise';
  const advice = isPromise
    ? ' Sign before you submit, and pass the signature as `authorship`; docs/reference/format.md describes the bytes to sign.'
    : '';
  return malformed(
    `The sign function of an author must return a Uint8Array of 64 bytes, not ${describeValue(value)}.${advice}`,
  );
}
