/**
 * Signs and verifies with libsodium if it is installed, which takes about half as long as
 * `node:crypto`. Servers use it, because every block is signed once and verified by each member.
 *
 * The results are identical. Ed25519 signatures are deterministic, and libsodium checks the same
 * equation as the ledger. It rejects the identity as R, so `nodeCrypto` decides that case.
 * test/vectors/ed25519.test.ts holds every implementation to the same results.
 */
import { createRequire } from 'node:module';
import { type Crypto, hasIdentityR, isCanonicalSignature, SIGNATURE_BYTES } from '@cairn/ledger';
import { nodeCrypto } from './node-crypto.ts';

/** The functions of `sodium-native` that are used. The package has no type declarations. */
export interface Sodium {
  crypto_sign_detached(signature: Uint8Array, message: Uint8Array, secretKey: Uint8Array): void;
  crypto_sign_verify_detached(signature: Uint8Array, message: Uint8Array, key: Uint8Array): boolean;
}

/** Returns the file that a worker thread must load, or null if libsodium cannot be loaded. */
export function sodiumPath(): string | null {
  return loadSodium() === null ? null : createRequire(import.meta.url).resolve('sodium-native');
}

/** Returns null if the optional package is missing, or has no native code for this machine. */
export function loadSodium(): Sodium | null {
  try {
    return createRequire(import.meta.url)('sodium-native');
  } catch {
    return null;
  }
}

export function fastestCrypto(sodium = loadSodium()): Crypto {
  if (sodium === null) return nodeCrypto;
  return {
    ...nodeCrypto,
    createSigner(seed) {
      const signer = nodeCrypto.createSigner(seed);
      const secretKey = Uint8Array.of(...seed, ...signer.publicKey);
      const sign = (message: Uint8Array): Uint8Array => {
        const signature = new Uint8Array(SIGNATURE_BYTES);
        sodium.crypto_sign_detached(signature, message, secretKey);
        return signature;
      };
      return { ...signer, sign };
    },
    createVerifier(key) {
      const { publicKey, verify } = nodeCrypto.createVerifier(key);
      return {
        publicKey,
        verify: (message, signature) =>
          isCanonicalSignature(signature) && !hasIdentityR(signature)
            ? sodium.crypto_sign_verify_detached(signature, message, publicKey)
            : verify(message, signature),
      };
    },
  };
}
