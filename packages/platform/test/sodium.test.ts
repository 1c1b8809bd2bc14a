import { nobleCrypto } from '@cairn/ledger';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { nodeCrypto } from '../src/node-crypto.ts';
import { fastestCrypto, loadSodium } from '../src/sodium.ts';

const seed = fc.uint8Array({ minLength: 32, maxLength: 32 });
const message = fc.uint8Array({ maxLength: 300 });

/** Returns a copy that does not start at the beginning of its buffer, like a field of a block. */
const asView = (bytes: Uint8Array) => Uint8Array.of(7, ...bytes, 7).subarray(1, -1);

test('falls back to node:crypto if libsodium is not installed', () => {
  expect(fastestCrypto(null)).toBe(nodeCrypto);
});

const sodium = loadSodium();

test.skipIf(sodium === null)('produces the same signatures as noble', async () => {
  await fc.assert(
    fc.property(seed, message, (secret, bytes) => {
      const signature = fastestCrypto(sodium).createSigner(asView(secret)).sign(asView(bytes));
      expect(signature).toEqual(nobleCrypto.createSigner(secret).sign(bytes));
    }),
    { numRuns: 20 },
  );
});

test.skipIf(sodium === null)('accepts a signature, and rejects it after any bit is flipped', () => {
  const signer = nodeCrypto.createSigner(new Uint8Array(32).fill(3));
  const verifier = fastestCrypto(sodium).createVerifier(asView(signer.publicKey));
  const bytes = asView(Uint8Array.of(1, 2, 3));
  const signature = asView(signer.sign(bytes));
  expect(verifier.verify(bytes, signature)).toBe(true);
  for (const damaged of [signature, bytes]) {
    for (let bit = 0; bit < 8 * damaged.length; bit++) {
      damaged[bit >> 3]! ^= 1 << (bit & 7);
      expect(verifier.verify(bytes, signature)).toBe(false);
      damaged[bit >> 3]! ^= 1 << (bit & 7);
    }
  }
});
