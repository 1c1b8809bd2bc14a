/**
 * Fast, insecure replacements for SHA-256 and Ed25519 signatures.
 *
 * Public keys are real, because the ledger validates them. Everything else uses a mixing function
 * with eight 32-bit lanes, in which every input bit affects every lane. An accidental collision
 * would look like a violation, but is negligible at 256 bits. No simulated attacker exploits the
 * weak signatures. One seed in a hundred uses the real algorithms.
 */
import type { Crypto, KeyPair } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';

const HASH_BYTES = 32;
const SIGNATURE_BYTES = 64;
const LANES = 8;

const primes = Int32Array.from([
  0x9e3779b1, 0x85ebca77, 0xc2b2ae3d, 0x27d4eb2f, 0x165667b1, 0xd3a2646d, 0xfd7046c5, 0xb55a4f09,
]);
/** Scratch space, shared by all calls. */
const lanes = new Int32Array(LANES);

function mixIn(bytes: Uint8Array): void {
  const { length } = bytes;
  const whole = length - (length % 4);
  let lane = 0;
  let carried = length;
  for (let at = 0; at < whole; at += 4) {
    const word =
      bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
    carried = mixWord(lane, word, carried);
    lane = (lane + 1) & (LANES - 1);
  }
  if (whole < length) mixWord(lane, lastWord(bytes, whole), carried);
}

/** Pads the last word with zeros, which is safe because the length is mixed in too. */
function lastWord(bytes: Uint8Array, from: number): number {
  let word = 0;
  for (let at = from; at < bytes.length; at++) word |= bytes[at]! << (8 * (at - from));
  return word;
}

/** Keeps the carry within 32 bits, because V8 would store a larger value as a float. */
function mixWord(lane: number, word: number, carried: number): number {
  const mixed = (Math.imul(lanes[lane]! ^ word ^ (carried >>> 15), primes[lane]!) + carried) | 0;
  lanes[lane] = mixed ^ (mixed >>> 13);
  return mixed;
}

/** Makes two passes, so that the last word affects every lane. */
function stir(): void {
  let carried = lanes[LANES - 1]!;
  for (let step = 0; step < 2 * LANES; step++) {
    const lane = step & (LANES - 1);
    carried = Math.imul(carried ^ lanes[lane]! ^ (carried >>> 16), primes[lane]!);
    lanes[lane] = lanes[lane]! + (carried ^ (carried >>> 14));
  }
}

function writeLanes(target: Uint8Array, offset: number): void {
  for (let lane = 0; lane < LANES; lane++) {
    const word = lanes[lane]!;
    const at = offset + 4 * lane;
    target[at] = word;
    target[at + 1] = word >>> 8;
    target[at + 2] = word >>> 16;
    target[at + 3] = word >>> 24;
  }
}

function hashInto(data: Uint8Array, target: Uint8Array, offset: number): void {
  lanes.set(primes);
  mixIn(data);
  stir();
  writeLanes(target, offset);
}

function hash(data: Uint8Array): Uint8Array {
  const target = new Uint8Array(HASH_BYTES);
  hashInto(data, target, 0);
  return target;
}

function signInto(publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array): Uint8Array {
  lanes.set(primes);
  mixIn(publicKey);
  mixIn(message);
  stir();
  writeLanes(signature, 0);
  stir();
  writeLanes(signature, HASH_BYTES);
  return signature;
}

/** Scratch space for the expected signature, shared by all calls. */
const expected = new Uint8Array(SIGNATURE_BYTES);

function isSigned(publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array): boolean {
  if (signature.length !== SIGNATURE_BYTES) return false;
  signInto(publicKey, message, expected);
  for (let at = 0; at < SIGNATURE_BYTES; at++) if (signature[at] !== expected[at]) return false;
  return true;
}

/** Derives a shared secret that does not depend on the order of the keys. */
function agreed(one: Uint8Array, other: Uint8Array): Uint8Array {
  const isFirst = Buffer.compare(one, other) < 0;
  return hash(Buffer.concat(isFirst ? [one, other] : [other, one]));
}

/** Cached, because deriving a public key costs more than simulating a second. */
const publicKeys = new Map<string, Uint8Array>();

function publicKeyOf(seed: Uint8Array): Uint8Array {
  const name = Buffer.from(seed).toString('hex');
  const known = publicKeys.get(name);
  if (known !== undefined) return known;
  const { publicKey } = nodeCrypto.createSigner(seed);
  publicKeys.set(name, publicKey);
  return publicKey;
}

export const keyedHashCrypto: Crypto = {
  sha256: hash,
  sha256Into: hashInto,
  createSigner: (seed) => {
    const publicKey = publicKeyOf(seed);
    return {
      publicKey,
      sign: (message) => signInto(publicKey, message, new Uint8Array(SIGNATURE_BYTES)),
      agree: (other) => agreed(publicKey, other),
    };
  },
  createVerifier: (publicKey) => ({
    publicKey,
    verify: (message, signature) => isSigned(publicKey, message, signature),
  }),
};

/** Returns the key pair for this number, which is the same in every run. */
export function signerOf(crypto: Crypto, number: number): KeyPair {
  return crypto.createSigner(new Uint8Array(HASH_BYTES).fill(number));
}
