/**
 * Flips ten thousand bits in proofs, and expects each to be rejected. The quick suite tries a few
 * hundred.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { verifyProof } from '@cairn/client/verification';
import { proveTransaction, utf8 } from '@cairn/ledger';
import { nodeCrypto as crypto, decodeText } from '@cairn/platform';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cairnHere } from '../support/command.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { ModelChannel } from '../support/model-channel.ts';

const channel = new ModelChannel();
channel.grow(20);
channel.exchange([
  [3, 0],
  [4, 0],
  [5, 0],
]);
channel.grow(300);
const { genesis } = channel;
const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
const handovers = channel.handovers.map(({ text }) => text);
const whole = utf8(proveTransaction(source, channel.blocks[200]!, 1, handovers));

function withFlipped(bit: number): Uint8Array {
  const damaged = Uint8Array.from(whole);
  damaged[bit >> 3]! ^= 1 << (bit & 7);
  return damaged;
}

function isAccepted(file: Uint8Array): boolean {
  try {
    verifyProof(decodeText(file, 'the proof'), { genesis, crypto });
    return true;
  } catch {
    return false;
  }
}

test('10,000 flipped bits are rejected', { timeout: 300_000 }, async () => {
  expect(isAccepted(whole)).toBe(true);
  // The final newline is tested separately, because replacing it with a DOS end-of-file mark leaves
  // the proof valid.
  const bits = fc.uniqueArray(fc.nat((whole.length - 1) * 8 - 1), {
    minLength: 10_000,
    maxLength: 10_000,
  });
  const [flipped = []] = await fc.sample(bits, { numRuns: 1, seed: 10 });
  expect(flipped.filter((bit) => isAccepted(withFlipped(bit)))).toEqual([]);
});

test('the CLI rejects each flipped bit in the final newline, unless the result is an equivalent line ending', async () => {
  const directory = makeGuardedDirectory('cairn-damaged-');
  const [proof, first] = ['one.tlog-proof', 'genesis'].map((name) => join(directory.path, name));
  writeFileSync(first!, genesis);
  const verify = async (file: Uint8Array): Promise<number | null> => {
    writeFileSync(proof!, file);
    expect(readFileSync(proof!)).toHaveLength(whole.length);
    return (await cairnHere(['verify', '--proof', proof!, '--genesis', first!])).exitCode;
  };
  expect(await verify(whole)).toBe(0);
  for (let bit = (whole.length - 1) * 8; bit < whole.length * 8; bit++) {
    const file = withFlipped(bit);
    // A DOS end-of-file mark is equivalent to the final newline.
    expect((await verify(file)) === 0, `${bit}`).toBe(file.at(-1) === 0x1a);
  }
  await directory.remove();
});
