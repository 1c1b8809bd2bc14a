/**
 * The interface to the ledger's cryptographic functions, SHA-256 and Ed25519.
 *
 * There are two implementations: the portable `nobleCrypto` in this file, and one based on
 * Node.js. They must return the same bytes and results for every input, including malicious
 * input. Ed25519 libraries disagree on edge cases, so both implementations apply these rules:
 * - A key must be canonical, torsion-free and not of small order (`checkPublicKey`, once per key).
 * - A signature must be 64 bytes with S < L and a canonical R (`isCanonicalSignature`), and R must
 *   be torsion-free.
 *
 * When the key and R are torsion-free, the cofactored equation (noble) and the cofactorless
 * equation (OpenSSL) are equivalent. The cofactorless equation already implies that R is
 * torsion-free.
 */
import { ed25519, x25519 } from '@noble/curves/ed25519.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { toCurrentRealm, toHex } from './encoding/bytes.ts';
import { errorsOf, LedgerError, orThrow } from './errors.ts';
import { PUBLIC_KEY_BYTES, SEED_BYTES, SIGNATURE_BYTES } from './limits.ts';

/** An Ed25519 signing key. */
export interface Signer {
  readonly publicKey: Uint8Array;
  /** Returns the 64-byte signature of the message. */
  sign(message: Uint8Array): Uint8Array;
}

/** A signer that can also derive a shared secret with the owner of another signing key. */
export interface KeyPair extends Signer {
  /**
   * Returns a 32-byte X25519 shared secret. Both keys are converted from Ed25519 as in libsodium.
   * Throws `BAD_KEY` if `checkPublicKey` rejects the key.
   */
  agree(publicKey: Uint8Array): Uint8Array;
}

export interface Verifier {
  readonly publicKey: Uint8Array;
  /** Returns false for anything other than a valid signature. Never throws. */
  verify(message: Uint8Array, signature: Uint8Array): boolean;
}

export interface Crypto {
  sha256(data: Uint8Array): Uint8Array;
  sha256Into(data: Uint8Array, target: Uint8Array, offset: number): void;
  /** Throws `BAD_SEED` unless the seed has 32 bytes. */
  createSigner(seed: Uint8Array): KeyPair;
  /**
   * Throws `BAD_KEY` if `checkPublicKey` rejects the key. Takes about 1 ms, so cache the result.
   */
  createVerifier(publicKey: Uint8Array): Verifier;
}

const badKey = errorsOf('BAD_KEY', 'this Ed25519 public key ');

/** Caches valid keys in hex, so that the keys of a known configuration are checked only once. */
const validKeys = new Set<string>();
const VALID_KEYS_MAX = 10_000;

/** Returns null if the bytes are an acceptable public key, or `BAD_KEY` with the reason. */
export function checkPublicKey(publicKey: Uint8Array): LedgerError | null {
  if (publicKey.length !== PUBLIC_KEY_BYTES) return badKey(`has ${publicKey.length} bytes, not 32`);
  const text = toHex(publicKey);
  if (validKeys.has(text)) return null;
  const problem = checkPoint(publicKey);
  if (problem !== null) return problem;
  if (validKeys.size >= VALID_KEYS_MAX) validKeys.clear();
  validKeys.add(text);
  return null;
}

function checkPoint(publicKey: Uint8Array): LedgerError | null {
  const point = decodePoint(publicKey);
  if (point === null) return badKey('is not the canonical encoding of a point');
  if (point.isSmallOrder()) return badKey('is of small order');
  if (!point.isTorsionFree()) return badKey('has a torsion component');
  return null;
}

/** Converts a key to X25519: u = (1 + y) / (1 - y). Throws `BAD_KEY` if the key is invalid. */
export function agreementKeyOf(publicKey: Uint8Array): Uint8Array {
  orThrow(checkPublicKey(publicKey));
  return ed25519.utils.toMontgomery(publicKey);
}

/** Checks that R is canonical and torsion-free. This check requires curve arithmetic. */
function isTorsionFreeR(signature: Uint8Array): boolean {
  return decodePoint(signature.subarray(0, 32))?.isTorsionFree() ?? false;
}

/** Performs the cheap signature checks: the length, S < L, and a reduced encoding of R. */
export function isCanonicalSignature(signature: Uint8Array): boolean {
  return (
    signature.length === SIGNATURE_BYTES &&
    isBelow(signature, 32, ORDER_LITTLE_ENDIAN, 0xff) &&
    isBelow(signature, 0, PRIME_LITTLE_ENDIAN, 0x7f) &&
    !isNegativeZero(signature)
  );
}

/**
 * Returns whether a canonical signature's R is the identity point. Such a signature can be valid,
 * although it reveals the private key. Node.js 22 accepts it, but Node.js 24 rejects it.
 */
export const hasIdentityR = (signature: Uint8Array): boolean =>
  hasYCoordinate(signature, 0x01, 0x00, 0x00);

// L = 2^252 + 27742317777372353535851937790883648493 and p = 2^255 - 19, least significant byte
// first.
const ORDER_LITTLE_ENDIAN = Uint8Array.from([
  0xed, 0xd3, 0xf5, 0x5c, 0x1a, 0x63, 0x12, 0x58, 0xd6, 0x9c, 0xf7, 0xa2, 0xde, 0xf9, 0xde, 0x14, 0,
  0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x10,
]);
const PRIME_LITTLE_ENDIAN = Uint8Array.from([0xed, ...new Array<number>(30).fill(0xff), 0x7f]);

function isBelow(
  bytes: Uint8Array,
  offset: number,
  bound: Uint8Array,
  topByteMask: number,
): boolean {
  for (let i = 31; i >= 0; i--) {
    const byte = bytes[offset + i]! & (i === 31 ? topByteMask : 0xff);
    if (byte !== bound[i]) return byte < bound[i]!;
  }
  return false;
}

/** Detects two more noncanonical encodings: x = 0 (y = 1 or y = p - 1) with the sign bit set. */
function isNegativeZero(encodedPoint: Uint8Array): boolean {
  if ((encodedPoint[31]! & 0x80) === 0) return false;
  return (
    hasYCoordinate(encodedPoint, 0x01, 0x00, 0x00) || hasYCoordinate(encodedPoint, 0xec, 0xff, 0x7f)
  );
}

function hasYCoordinate(
  encodedPoint: Uint8Array,
  first: number,
  middle: number,
  last: number,
): boolean {
  if (encodedPoint[0] !== first || (encodedPoint[31]! & 0x7f) !== last) return false;
  for (let i = 1; i < 31; i++) if (encodedPoint[i] !== middle) return false;
  return true;
}

function decodePoint(bytes: Uint8Array) {
  try {
    return ed25519.Point.fromBytes(toCurrentRealm(bytes), false);
  } catch {
    return null;
  }
}

/**
 * The portable implementation, based on the noble libraries. It is slower than Node's: 14 to 16
 * times for Ed25519, and up to 10 times for SHA-256.
 */
export const nobleCrypto: Crypto = {
  sha256: (data) => sha256(toCurrentRealm(data)),
  sha256Into: (data, target, offset) => target.set(sha256(toCurrentRealm(data)), offset),
  createSigner,
  createVerifier,
};

function createSigner(seed: Uint8Array): KeyPair {
  if (seed.length !== SEED_BYTES) throw new LedgerError('BAD_SEED', 'a seed must be 32 bytes');
  const secret = Uint8Array.from(seed);
  return {
    publicKey: ed25519.getPublicKey(secret),
    sign: (message) => ed25519.sign(toCurrentRealm(message), secret),
    agree: (publicKey) =>
      x25519.getSharedSecret(ed25519.utils.toMontgomerySecret(secret), agreementKeyOf(publicKey)),
  };
}

function createVerifier(publicKey: Uint8Array): Verifier {
  orThrow(checkPublicKey(publicKey));
  const key = Uint8Array.from(publicKey);
  return {
    publicKey: key,
    verify: (message, signature) =>
      isCanonicalSignature(signature) &&
      ed25519.verify(toCurrentRealm(signature), toCurrentRealm(message), key, { zip215: false }) &&
      isTorsionFreeR(signature),
  };
}
