import { fromHex, nobleCrypto, type SignedMessage, utf8 } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { sodiumPath } from '@cairn/platform/sodium';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { SignatureThreads } from '../src/signature-threads.ts';

const signer = nobleCrypto.createSigner(new Uint8Array(32).fill(1));
const signedMessage = (text: string): SignedMessage => ({
  author: signer.publicKey,
  message: utf8(text),
  signature: signer.sign(utf8(text)),
});
const good = signedMessage('one');
const bad = { ...good, message: utf8('another') };

let threads: SignatureThreads;
afterEach(() => threads.close());

const verify = (signed: readonly SignedMessage[]): Promise<readonly boolean[]> =>
  new Promise((resolve) => threads.verify(signed, resolve));

test('no thread starts until a signature must be verified', async () => {
  threads = new SignatureThreads(2);
  expect(await verify([])).toEqual([]);
  expect(threads.threadIds).toEqual([]);
  expect(await verify([good, bad, good])).toEqual([true, false, true]);
  expect(threads.threadIds).toHaveLength(1);
});

test.each([
  ['with', sodiumPath],
  ['without', () => null],
])('the threads give the same results as the main thread %s libsodium', async (_, findSodium) => {
  threads = new SignatureThreads(1, { findSodium });
  const flipped = Array.from({ length: 64 }, (_, position) => ({
    ...good,
    signature: good.signature.map((byte, at) => (at === position ? byte ^ (1 << (at % 8)) : byte)),
  }));
  const all = [good, bad, signedMessage(''), ...flipped];
  const verifier = nodeCrypto.createVerifier(signer.publicKey);
  expect(await verify(all)).toEqual(
    all.map((each) => verifier.verify(each.message, each.signature)),
  );
});

test('a key or signature on which libraries disagree is invalid', async () => {
  threads = new SignatureThreads(1);
  const smallOrder = Uint8Array.of(1, ...new Array<number>(31).fill(0));
  const notCanonical = Uint8Array.from(good.signature).fill(0xff, 32);
  const found = await verify([
    { ...good, author: smallOrder },
    { ...good, signature: notCanonical },
  ]);
  expect(found).toEqual([false, false]);
});

test('a valid signature whose R is the identity point fails on every version of Node.js', async () => {
  threads = new SignatureThreads(1);
  const author = fromHex('03a107bff3ce10be1d70dd18e74bc09967e4d6309ba50d5f1ddc8664125531b8');
  const message = fromHex('636169726e');
  const signature = fromHex(
    '010000000000000000000000000000000000000000000000000000000000000081b8663277233b049e70f08f37fc23144e048e7aebd91c21367397f08d35b70e',
  );
  expect(nobleCrypto.createVerifier(author).verify(message, signature)).toBe(true);
  expect(await verify([{ author, message, signature }])).toEqual([false]);
});

test('results arrive in call order, however long each verification takes', async () => {
  threads = new SignatureThreads(3);
  const order: number[] = [];
  const counts = [200, 0, 1, 90, 0, 3];
  await Promise.all(
    counts.map(async (count, at) => {
      const found = await verify(
        Array.from({ length: count }, (_, i) => (i % 7 === 3 ? bad : good)),
      );
      expect(found).toEqual(Array.from({ length: count }, (_, i) => i % 7 !== 3));
      order.push(at);
    }),
  );
  expect(order).toEqual([0, 1, 2, 3, 4, 5]);
});

test('a thread that exits is replaced, and every call gets a result', async () => {
  const program = "require('node:worker_threads').parentPort.on('message', () => process.exit(1))";
  threads = new SignatureThreads(1, { program });
  const found = verify([good, bad, ...Array.from({ length: 40 }, () => good)]);
  const [first] = threads.threadIds;
  expect((await found).filter((isValid) => !isValid)).toHaveLength(1);
  expect(threads.threadIds).not.toContain(first);
});

test('64 cores start eight threads, of which one remains when they are idle', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  threads = new SignatureThreads(64);
  await verify(new Array<SignedMessage>(400).fill(good));
  expect(threads.threadIds).toHaveLength(8);
  vi.advanceTimersByTime(30_000);
  expect(threads.threadIds).toHaveLength(1);
  expect(await verify([good, bad])).toEqual([true, false]);
});

test('the event loop gets a turn between the results of a backlog', async () => {
  threads = new SignatureThreads(1);
  // Signatures that are not canonical need no thread, so their results wait behind the first call.
  const notCanonical = { ...good, signature: new Uint8Array(64).fill(0xff) };
  const backlog = Array.from({ length: 8 }, () => new Array(256).fill(notCanonical));
  const events: string[] = [];
  threads.verify([good], () => setImmediate(() => events.push('turn')));
  for (const signed of backlog) threads.verify(signed, () => events.push('results'));
  await verify([]);
  expect(events).toHaveLength(backlog.length + 1);
  expect(events.indexOf('turn')).toBe(2);
});
