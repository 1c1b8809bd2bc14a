/** A member that catches up from a leader whose copy of a block is invalid, but passes its checksum. */
import { crc32 } from 'node:zlib';
import { HEADER_BYTES } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { channelFacts, readinessOf } from '../../src/monitoring/readiness.ts';
import type { MemoryCluster } from '../support/memory-cluster.ts';
import { A, B, CHANNEL, SURVIVOR as EMPTIED, startCluster, submit } from '../support/recovery.ts';

const INVALID_BLOCK = 5;

const checksumOf = (key: string, bytes: Uint8Array): number =>
  crc32(bytes, crc32(Buffer.from(key, 'latin1')));

/** Also updates the block's checksum, which table N holds. Repeating the call restores the block. */
function flipSignatureBit(cluster: MemoryCluster, name: string): void {
  const { content } = cluster.node(name);
  const keyIn = (table: string) =>
    `\x10\0\0\0\0${table}\0\0\0\0\0\0\0${String.fromCharCode(INVALID_BLOCK)}`;
  const [blockKey, numberKey] = [keyIn('B'), keyIn('N')];
  const [block, record] = [
    Buffer.from(content.get(blockKey)!),
    Buffer.from(content.get(numberKey)!),
  ];
  const old = Buffer.alloc(4);
  old.writeUInt32BE(checksumOf(blockKey, block));
  block[HEADER_BYTES + 3]! ^= 1;
  record.writeUInt32BE(checksumOf(blockKey, block), record.indexOf(old));
  record.writeUInt32LE(checksumOf(numberKey, record.subarray(0, -4)), record.length - 4);
  content.set(blockKey, new Uint8Array(block)).set(numberKey, new Uint8Array(record));
}

function readinessOn(cluster: MemoryCluster, name: string) {
  const channel = cluster.channelOf(name);
  return readinessOf({
    wanted: [CHANNEL],
    open: true,
    connected: true,
    stopping: false,
    channel: () => channelFacts(channel, cluster.node(name).orderer!.blocksBehind(channel)),
    whyUnopened: () => undefined,
  }).channels[0];
}

test('a member that keeps rejecting a block reports that until it gets a valid copy', () => {
  const cluster = startCluster({ seed: 1 });
  for (let at = 0; at < 10; at++) submit(cluster, `payment-${at}`);
  cluster.world.runFor(2_000);
  const restartWithFlippedBit = (): void => {
    for (const name of [A, B]) {
      cluster.kill(name);
      flipSignatureBit(cluster, name);
    }
    cluster.start(A, B);
  };
  cluster.kill(EMPTIED);
  cluster.wipe(EMPTIED);
  restartWithFlippedBit();
  cluster.start(EMPTIED);
  cluster.world.runFor(20_000);
  const health = () => cluster.leader()!.orderer!.healthOf(CHANNEL)!.health;

  for (let second = 0; second < 120; second++) {
    cluster.world.runFor(1_000);
    expect(readinessOn(cluster, EMPTIED)).toMatchObject({
      code: 'BLOCK_REJECTED',
      problem: expect.stringContaining(`block ${INVALID_BLOCK} from the leader (SIGNATURE)`),
    });
    expect(health()).toMatchObject({ verdict: 'degraded', cause: 'BLOCK_REJECTED' });
  }
  expect(health().problems[0]).toEqual({ code: 'BLOCK_REJECTED', members: [EMPTIED] });

  restartWithFlippedBit();
  cluster.world.runFor(20_000);
  expect(readinessOn(cluster, EMPTIED)).toMatchObject({ problem: null });
  expect(health()).toMatchObject({ verdict: 'healthy' });
});
