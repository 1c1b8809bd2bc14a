import { type Block, fromHex, type Hash, HEADER_BYTES } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { firstVoters, ModelChannel } from '@cairn/test/support/model-channel';
import { expect, test } from 'vitest';
import { type HistoryResult, readHistory } from '../../src/blocks/member-history.ts';

const model = new ModelChannel();
for (const dataBlocks of [0, 2, 0, 1]) {
  model.exchange(firstVoters.slice(1));
  model.grow(dataBlocks);
  model.exchange(firstVoters);
}
const configs = model.blocks.filter(({ header }) => header.kind === 'config');
const blockBytes = configs[1]!.bytes.length;

function read(
  segmentBytesMax?: number,
  bytesOf = ({ bytes }: Block) => bytes,
  latest = configs.at(-1)!,
) {
  let result: HistoryResult = 'unavailable';
  let fetchCount = 0;
  const source: Parameters<typeof readHistory>[0] = {
    crypto,
    channelId: fromHex(model.channelId) as Hash,
    fetch(number, done) {
      fetchCount++;
      done({ kind: 'found', bytes: bytesOf(model.blocks[number as number]!) });
    },
    localConfigOf: () => undefined,
  };
  readHistory(source, latest, (found) => (result = found), segmentBytesMax);
  return { result: result as HistoryResult, fetchCount };
}

test.each([1, 2, 5])('a history is read in segments of about %i blocks', (count) => {
  const [whole, divided] = [read(), read(count * blockBytes)];
  expect(whole.result).toMatchObject({ later: configs.slice(1).map((block) => ({ block })) });
  expect(divided.result).toEqual(whole.result);
  expect(divided.fetchCount).toBeGreaterThan(whole.fetchCount);
  expect(divided.fetchCount).toBeLessThanOrEqual(2 * whole.fetchCount);
});

test('a forged signature is found in every segment', () => {
  for (const forged of configs.slice(1)) {
    const forge = (block: Block) =>
      block.bytes.map((byte, at) => (block === forged && at === HEADER_BYTES ? byte ^ 1 : byte));
    expect(read(2 * blockBytes, forge).result).toBe('invalid');
  }
});

test('a walk has a bounded number of segments', () => {
  for (let count = 0; count < 8; count++) {
    model.exchange(firstVoters.slice(1));
    model.exchange(firstVoters);
  }
  expect(read(1, undefined, model.blocks.at(-1)!).result).toBe('invalid');
});
