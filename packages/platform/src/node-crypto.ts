/**
 * Implements the ledger's `Crypto` with node:crypto, for the hot path. It produces the same bytes
 * and verification results as noble, but is 14 to 16 times faster for Ed25519 and up to 10 times
 * faster for SHA-256.
 *
 * Keys and signatures on which OpenSSL and noble could disagree are rejected first by the ledger's
 * own rules: `checkPublicKey` for keys and `isCanonicalSignature` for signatures.
 */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  hash,
  type KeyObject,
  sign as signEd25519,
  verify as verifyEd25519,
} from 'node:crypto';
import {
  agreementKeyOf,
  type Crypto,
  checkPublicKey,
  HASH_BYTES,
  hasIdentityR,
  isCanonicalSignature,
  type KeyPair,
  LedgerError,
  nobleCrypto,
  orThrow,
  SEED_BYTES,
  type Verifier,
} from '@cairn/ledger';

// The DER prefixes of a 32-byte PKCS#8 seed and a 32-byte SPKI public key (RFC 8410).
const PKCS8_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex');
const SPKI_PREFIX = Buffer.from('302a300506032b6570032100', 'hex');
// The corresponding prefixes for X25519.
const AGREEMENT_PKCS8_PREFIX = Buffer.from('302e020100300506032b656e04220420', 'hex');
const AGREEMENT_SPKI_PREFIX = Buffer.from('302a300506032b656e032100', 'hex');

export const nodeCrypto: Crypto = { sha256, sha256Into, createSigner, createVerifier };

function sha256(data: Uint8Array): Uint8Array {
  const target = new Uint8Array(HASH_BYTES);
  sha256Into(data, target, 0);
  return target;
}

/**
 * Hashes to a string, because a `Buffer` result costs 1.4 us more per transaction (`npm run bench
 * -- peers`).
 */
function sha256Into(data: Uint8Array, target: Uint8Array, offset: number): void {
  const text = hash('sha256', data, 'binary');
  for (let i = 0; i < HASH_BYTES; i++) target[offset + i] = text.charCodeAt(i);
}

function createSigner(seed: Uint8Array): KeyPair {
  if (seed.length !== SEED_BYTES) throw new LedgerError('BAD_SEED', 'a seed has 32 bytes');
  const key = privateKeyOf(PKCS8_PREFIX, seed);
  // RFC 8032: the scalar of a signing key is the first half of its seed's hash.
  const scalar = createHash('sha512').update(seed).digest().subarray(0, HASH_BYTES);
  const privateKey = privateKeyOf(AGREEMENT_PKCS8_PREFIX, scalar);
  scalar.fill(0);
  const spki = createPublicKey(key).export({ format: 'der', type: 'spki' });
  return {
    publicKey: Uint8Array.from(spki.subarray(SPKI_PREFIX.length)),
    sign: (message) => toUint8Array(signEd25519(null, message, key)),
    agree: (other) => {
      const publicKey = publicKeyOf(AGREEMENT_SPKI_PREFIX, agreementKeyOf(other));
      return toUint8Array(diffieHellman({ privateKey, publicKey }));
    },
  };
}

const publicKeyOf = (prefix: Buffer, bytes: Uint8Array): KeyObject =>
  createPublicKey({ key: Buffer.concat([prefix, bytes]), format: 'der', type: 'spki' });

function privateKeyOf(prefix: Buffer, secret: Uint8Array): KeyObject {
  const der = Buffer.concat([prefix, secret]);
  const key = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
  der.fill(0);
  return key;
}

/**
 * Returns a key for `crypto.verify`, which can run on another thread. Throws `BAD_KEY` like
 * `createVerifier`.
 */
export function keyObjectOf(publicKey: Uint8Array): KeyObject {
  orThrow(checkPublicKey(publicKey));
  return publicKeyOf(SPKI_PREFIX, publicKey);
}

function createVerifier(publicKey: Uint8Array): Verifier {
  const key = keyObjectOf(publicKey);
  const ownKey = Uint8Array.from(publicKey);
  return {
    publicKey: ownKey,
    verify: (message, signature) => {
      if (!isCanonicalSignature(signature)) return false;
      // Members must agree on every block, whichever version of Node.js they run.
      return hasIdentityR(signature)
        ? nobleCrypto.createVerifier(ownKey).verify(message, signature)
        : verifyEd25519(null, message, key, signature);
    },
  };
}

/** Returns a plain `Uint8Array` view, so that callers never depend on `Buffer`. */
function toUint8Array(buffer: Buffer): Uint8Array {
  return new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.length);
}
