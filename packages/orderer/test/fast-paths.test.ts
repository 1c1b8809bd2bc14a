/** Compares the orderer's fast paths with their plain equivalents. */
import * as fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import { Channel } from '../src/channel/channel.ts';
import { FrameWriter } from '../src/frames/bytes.ts';
import { MemoryCluster, subjects } from './support/memory-cluster.ts';

afterEach(() => vi.restoreAllMocks());

test('a frame with lent arrays has the same bytes as one with copies', async () => {
  const lengths = fc.array(fc.constantFrom(0, 1, 32_767, 32_768, 70_000), { maxLength: 5 });
  await fc.assert(
    fc.property(lengths, (all) => {
      const [lent, copied] = [new FrameWriter(), new FrameWriter()];
      for (const [at, length] of all.entries()) {
        lent.u32(length).lend(Buffer.alloc(length, at + 1));
        copied.u32(length).put(Buffer.alloc(length, at + 1));
      }
      return Buffer.concat(lent.finishInPieces()).equals(copied.finish());
    }),
  );
});

/** Runs a channel through an idle period, the loss of its leader and another idle period. */
function historyOfIdleChannel(seed: number) {
  const cluster = new MemoryCluster({ seed, orderers: 3 });
  cluster.start();
  const steps = [1, 2].map((step) => {
    const leader = cluster.awaitLeader();
    const { status } = cluster.call(subjects.submit('mychannel'), 'x');
    cluster.world.runFor(10_000);
    const keptLeader = cluster.leader()?.name === leader;
    const heights = cluster.alive.map(({ name }) => cluster.blocksOf(name).length);
    if (step === 1) cluster.kill(leader);
    return { status, keptLeader, heights };
  });
  return steps;
}

test.each([1, 2])('an idle channel behaves the same without quiet heartbeats, seed %i', (seed) => {
  const hear = vi.spyOn(Channel.prototype, 'hearQuietHeartbeat');
  const fast = historyOfIdleChannel(seed);
  expect(hear).toHaveReturnedWith(true);
  hear.mockReturnValue(false);
  expect(historyOfIdleChannel(seed)).toEqual(fast);
});

test("comparing an archived block with the local one gives the Merkle tree's result", () => {
  const cluster = new MemoryCluster({ seed: 1, orderers: 1 });
  cluster.start();
  const { blocks } = cluster.channelOf(cluster.awaitLeader());
  for (const payload of ['one', 'two']) cluster.call(subjects.submit('mychannel'), payload);
  cluster.world.runFor(1_000);
  const intact = blocks.bytesOf(1);
  const flipped = Array.from({ length: Math.ceil(intact.length / 5) }, (_, step) =>
    intact.map((byte, at) => (at === 5 * step ? byte ^ 1 : byte)),
  );
  for (const bytes of [intact, blocks.bytesOf(2), intact.subarray(0, -1), ...flipped]) {
    expect(blocks.isBlock(1, bytes)).toBe(Buffer.compare(intact, bytes) === 0);
  }
});
