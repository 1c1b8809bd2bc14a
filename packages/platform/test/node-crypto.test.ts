import { agreementKeyOf, type Crypto, LedgerError, nobleCrypto, toHex } from '@cairn/ledger';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { nodeCrypto } from '../src/node-crypto.ts';

const bytes = fc.uint8Array({ maxLength: 300 });
const seed = fc.uint8Array({ minLength: 32, maxLength: 32 });
const signature = fc.uint8Array({ minLength: 64, maxLength: 64 });
const few = { numRuns: 30 };

function resultOn(crypto: Crypto, key: Uint8Array, message: Uint8Array, signed: Uint8Array) {
  try {
    return crypto.createVerifier(key).verify(message, signed);
  } catch (error) {
    return error instanceof LedgerError ? error.code : error;
  }
}

function sameResult(key: Uint8Array, message: Uint8Array, signed: Uint8Array): unknown {
  const result = resultOn(nodeCrypto, key, message, signed);
  expect(result).toEqual(resultOn(nobleCrypto, key, message, signed));
  return result;
}

describe('node:crypto and noble', () => {
  test('hash to the same 32 bytes', async () => {
    await fc.assert(
      fc.property(bytes, (data) => {
        expect(nodeCrypto.sha256(data)).toEqual(nobleCrypto.sha256(data));
      }),
    );
  });

  test('hash a slice of a larger buffer into an offset of another', () => {
    const buffer = Uint8Array.from({ length: 100 }, (_, i) => i);
    for (const crypto of [nodeCrypto, nobleCrypto]) {
      const target = new Uint8Array(40).fill(7);
      crypto.sha256Into(buffer.subarray(10, 20), target, 5);
      expect(target.subarray(5, 37)).toEqual(nobleCrypto.sha256(buffer.slice(10, 20)));
      expect([...target.subarray(0, 5), ...target.subarray(37)]).toEqual(new Array(8).fill(7));
    }
  });

  test("map signing keys to libsodium's agreement keys, and derive the same secret", async () => {
    // From libsodium's test of crypto_sign_ed25519_pk_to_curve25519.
    const seedHex = '421151a459faeade3d247115f94aedae42318124095afabe4d1451a559faedee';
    const agreementHex = 'f1814f0e8ff1043d8a44d25babff3cedcae6c22c3edaa48f857ae70de2baae50';
    const signer = nodeCrypto.createSigner(Buffer.from(seedHex, 'hex'));
    expect(toHex(agreementKeyOf(signer.publicKey))).toBe(agreementHex);
    await fc.assert(
      fc.property(seed, seed, (one, other) => {
        const [ours, theirs] = [nodeCrypto.createSigner(one), nobleCrypto.createSigner(other)];
        expect(ours.agree(theirs.publicKey)).toEqual(theirs.agree(ours.publicKey));
      }),
      few,
    );
    for (const crypto of [nodeCrypto, nobleCrypto]) {
      // A small-order key would make the secret public.
      expect(() => crypto.createSigner(signer.publicKey).agree(new Uint8Array(32))).toThrow(
        'order',
      );
    }
  });

  test('derive the same key and produce the same signature, which both accept', async () => {
    await fc.assert(
      fc.property(seed, bytes, (secret, message) => {
        const ours = nodeCrypto.createSigner(secret);
        const theirs = nobleCrypto.createSigner(secret);
        expect(ours.publicKey).toEqual(theirs.publicKey);
        expect(ours.sign(message)).toEqual(theirs.sign(message));
        expect(sameResult(ours.publicKey, message, ours.sign(message))).toBe(true);
      }),
      few,
    );
  });

  test('give the same result on damaged keys, messages and signatures', async () => {
    const flip = fc.nat(8 * (32 + 64 + 5) - 1);
    await fc.assert(
      fc.property(seed, flip, (secret, bit) => {
        const signer = nodeCrypto.createSigner(secret);
        const message = new TextEncoder().encode('cairn');
        const all = Uint8Array.from([...signer.publicKey, ...signer.sign(message), ...message]);
        all[bit >> 3]! ^= 1 << (bit & 7);
        const [key, signed] = [all.subarray(0, 32), all.subarray(32, 96)];
        expect(sameResult(key, all.subarray(96), signed)).not.toBe(true);
      }),
      few,
    );
  });

  test('give the same result on arbitrary keys and signatures of any length', async () => {
    await fc.assert(
      fc.property(seed, bytes, fc.oneof(signature, bytes), (key, message, signed) => {
        sameResult(key, message, signed);
      }),
      few,
    );
  });

  test('reject a seed or key of the wrong length', () => {
    for (const crypto of [nodeCrypto, nobleCrypto]) {
      expect(() => crypto.createSigner(new Uint8Array(31))).toThrow(LedgerError);
      expect(() => crypto.createVerifier(new Uint8Array(33))).toThrow(LedgerError);
    }
  });
});

test('results are plain Uint8Arrays', () => {
  const signer = nodeCrypto.createSigner(new Uint8Array(32));
  const results = [
    nodeCrypto.sha256(signer.publicKey),
    signer.publicKey,
    signer.sign(new Uint8Array(1)),
  ];
  for (const result of results) expect(result.constructor).toBe(Uint8Array);
});
