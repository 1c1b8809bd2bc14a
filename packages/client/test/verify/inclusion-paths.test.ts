/** A path in a reply certifies a block only if it leads to a checkpoint that the client verified. */
import { blockInclusion, concatBytes, TILE_WIDTH, utf8Decode } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { firstVoters, ModelChannel, signerOf } from '@cairn/test/support/model-channel';
import { subjectsOf } from '@cairn/transport';
import { beforeAll, describe, expect, test } from 'vitest';
import { CHANNEL } from '../support/sample-channel.ts';
import { stage } from '../support/scripted-orderer.ts';
import { codeOf, type Script, serve, settled } from '../support/scripted-tree.ts';

/** In the second tile, which neither the genesis block nor the newest block needs. */
const NUMBER = 300;
const SIZE = 2 * TILE_WIDTH + 10;

const channel = new ModelChannel(firstVoters, CHANNEL);
/** Differs from block `NUMBER` on, and has valid signatures. */
const forged = new ModelChannel(firstVoters, CHANNEL);

beforeAll(() => {
  channel.grow(SIZE - 1);
  forged.grow(NUMBER - 1);
  forged.grow(SIZE - NUMBER, 'forged');
});

const pathIn = ({ read }: ModelChannel, number: number, size = SIZE): Uint8Array =>
  concatBytes(...blockInclusion(crypto, read, number, size));

/** Reads a block after the client has verified a checkpoint, and counts the requests for tiles. */
async function read(served: ModelChannel, path: Uint8Array) {
  const world = stage();
  const script: Script = { channel, certified: SIZE };
  serve(world, script);
  const client = world.client.channel(CHANNEL);
  await settled(world, client.block(SIZE - 1));
  let tiles = 0;
  world.ordererBus.subscribe(subjectsOf().fetch(CHANNEL), ({ payload }) => {
    if (utf8Decode(payload)!.startsWith('tile/')) tiles++;
  });
  Object.assign(script, { served, pathOf: () => path });
  return { outcome: codeOf(await settled(world, client.block(NUMBER))), tiles };
}

test('a valid path certifies a block without a tile, and is not part of its bytes', async () => {
  const { outcome, tiles } = await read(channel, pathIn(channel, NUMBER));
  const bytes = Buffer.from(channel.blocks[NUMBER]!.bytes);
  expect([outcome, tiles]).toMatchObject([{ number: NUMBER, certified: true, bytes }, 0]);
});

const wrongPaths: Record<string, () => Uint8Array> = {
  empty: () => new Uint8Array(0),
  'one hash short': () => pathIn(channel, NUMBER).subarray(0, -32),
  'one byte short': () => pathIn(channel, NUMBER).subarray(0, -1),
  'one hash too long': () => concatBytes(pathIn(channel, NUMBER), new Uint8Array(32)),
  altered: () => pathIn(channel, NUMBER).fill(0, 40, 41).fill(1, 41, 42),
  'for another block': () => pathIn(channel, NUMBER + 1),
  'for an earlier checkpoint': () => pathIn(channel, NUMBER, SIZE - 1),
  'for another history': () => pathIn(forged, NUMBER),
};

describe.each(Object.keys(wrongPaths))('with a path that is %s', (kind) => {
  test('the true block is certified by its tile', async () => {
    const { outcome, tiles } = await read(channel, wrongPaths[kind]!());
    expect([outcome, tiles]).toMatchObject([{ number: NUMBER, certified: true }, 1]);
  });

  test('a forged block is rejected', async () => {
    expect((await read(forged, wrongPaths[kind]!())).outcome).toBe('VERIFICATION_FAILED');
  });
});

test('a forged block is rejected with the path of the true block', async () => {
  expect((await read(forged, pathIn(channel, NUMBER))).outcome).toBe('VERIFICATION_FAILED');
});

test('a path to a discarded history certifies nothing once the recovery is known', async () => {
  const administrators = [signerOf(101)];
  const [before, after] = [SIZE - 1, 5].map((blocks) => {
    const model = new ModelChannel(firstVoters, CHANNEL, administrators);
    model.grow(blocks);
    return model;
  }) as [ModelChannel, ModelChannel];
  after.recover(1);
  after.grow(SIZE);
  const world = stage();
  const script: Script = { channel: before, certified: SIZE };
  serve(world, script);
  const client = world.client.channel(CHANNEL);
  await settled(world, client.block(SIZE - 1));

  // An orderer that still has the old data replies late, while the client learns of the recovery.
  const pathOf = () => pathIn(before, NUMBER);
  Object.assign(script, { channel: after, certified: after.size, pathOf, delayMs: 200 });
  const late = client.block(NUMBER).catch(codeOf);
  await world.time.pass(1);
  script.delayMs = 0;
  const recovered = client.block(after.size - 1);
  await world.time.pass(150);
  expect(await recovered).toMatchObject({ certified: true });
  script.served = before;
  expect(await settled(world, late)).toBe('VERIFICATION_FAILED');
});
