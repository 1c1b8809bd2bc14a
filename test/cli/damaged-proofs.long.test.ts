/** Ten thousand flipped bits in proofs: each is refused. `npm test` tries some hundred of them. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { verifyProof } from '@cairn/client/verification';
import { proveTransaction, utf8 } from '@cairn/ledger';
import { nodeCrypto as crypto, decodeText } from '@cairn/platform';
import fc from 'fast-check';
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

test('10,000 flipped bits are refused', { timeout: 300_000 }, () => {
  expect(isAccepted(whole)).toBe(true);
  // The last line end is apart: turned into the character that ends a DOS text, it means the same.
  const bits = fc.uniqueArray(fc.nat((whole.length - 1) * 8 - 1), {
    minLength: 10_000,
    maxLength: 10_000,
  });
  const [flipped = []] = fc.sample(bits, { numRuns: 1, seed: 10 });
  expect(flipped.filter((bit) => isAccepted(withFlipped(bit)))).toEqual([]);
});

test('the command refuses each bit of the last line end, too, unless it means the same', async () => {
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
    // The mark with which DOS ends a text means the same.
    expect((await verify(file)) === 0, `${bit}`).toBe(file.at(-1) === 0x1a);
  }
  await directory.remove();
});
