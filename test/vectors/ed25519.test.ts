/** Every implementation must give the expected result on every Ed25519 edge case. */
import { readFileSync } from 'node:fs';
import { SignatureThreads } from '@cairn/daemon';
import {
  type Crypto,
  checkPublicKey,
  fromHex,
  hasIdentityR,
  LedgerError,
  nobleCrypto,
  toHex,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { fastestCrypto, loadSodium } from '@cairn/platform/sodium';
import { beforeEach, describe, expect, test } from 'vitest';

interface Ed25519Vectors {
  readonly seed: string;
  readonly keys: readonly { name: string; publicKey: string; accepted: boolean }[];
  readonly signatures: readonly {
    name: string;
    message: string;
    signature: string;
    accepted: boolean;
  }[];
}

const path = new URL('./ed25519.json', import.meta.url);
const vectors = JSON.parse(readFileSync(path, 'utf8')) as Ed25519Vectors;
const signerKey = fromHex(vectors.keys[0]!.publicKey);

const sodium = loadSodium();

const implementations: [string, Crypto][] = [
  ['noble', nobleCrypto],
  ['node:crypto', nodeCrypto],
  ['libsodium', fastestCrypto(sodium)],
];

const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } };
const glibcMinor = Number(header.glibcVersionRuntime?.split('.')[1]);

// The development branch of libsodium accepts signatures with a torsion component, so every new
// version must run against these vectors.
test.runIf(glibcMinor >= 33)('libsodium loads where it has a prebuilt binary', () => {
  expect(sodium).not.toBeNull();
});

describe.each(implementations)('%s', (name, crypto) => {
  beforeEach(({ skip }) => skip(name === 'libsodium' && sodium === null, 'it cannot be loaded'));
  const verifier = crypto.createVerifier(signerKey);

  test('derives the public key from the seed', () => {
    const signer = crypto.createSigner(fromHex(vectors.seed));
    expect(toHex(signer.publicKey)).toBe(vectors.keys[0]!.publicKey);
  });

  test.each(vectors.keys)('key: $name', ({ publicKey, accepted }) => {
    const key = fromHex(publicKey);
    expect(checkPublicKey(key) === null).toBe(accepted);
    if (accepted) expect(crypto.createVerifier(key).publicKey).toEqual(key);
    else expect(() => crypto.createVerifier(key)).toThrow(LedgerError);
  });

  test.each(vectors.signatures)('signature: $name', ({ message, signature, accepted }) => {
    expect(verifier.verify(fromHex(message), fromHex(signature))).toBe(accepted);
  });
});

test('the signature threads agree, and leave the identity as R to the main thread', async () => {
  const signed = vectors.signatures.map(({ message, signature }) => ({
    author: signerKey,
    message: fromHex(message),
    signature: fromHex(signature),
  }));
  const threads = new SignatureThreads(1);
  const results = await new Promise((done) => threads.verify(signed, done));
  await threads.close();
  expect(results).toEqual(
    vectors.signatures.map((it) => it.accepted && !hasIdentityR(fromHex(it.signature))),
  );
});
