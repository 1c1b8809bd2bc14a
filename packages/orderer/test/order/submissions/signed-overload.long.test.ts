/**
 * Submits signed transactions faster than the orderers can verify them. Each signature must be
 * verified once, and everything must be ordered at the rate that the CPUs allow.
 */
import { createClient } from '@cairn/client';
import { encodeKey } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { expect, test } from 'vitest';
import type { Signatures } from '../../../src/ports.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';

const author = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
const writers = { keys: [encodeKey(author.publicKey)] };

/** The number of signatures that a busy CPU verifies per second. */
const PER_SECOND = 150;

function clusterWith(perSecondOf: (name: string) => number) {
  const cluster = new MemoryCluster({ seed: 3, orderers: 3, policies: { writers } });
  const { world } = cluster;
  const verified = new Map<string, number>();
  cluster.signatures = (name): Signatures => {
    let freeAtMs = 0;
    return {
      verify(signed, done) {
        verified.set(name, (verified.get(name) ?? 0) + signed.length);
        freeAtMs = Math.max(freeAtMs, world.nowMs) + (signed.length * 1_000) / perSecondOf(name);
        world.after(freeAtMs - world.nowMs, () => done(signed.map(() => true)));
      },
    };
  };
  cluster.start();
  const leader = cluster.awaitLeader();
  const client = createClient(cluster.clientBus, {
    clock: world.clockOf(() => true),
    random: world.random,
    crypto: nodeCrypto,
  });
  return { cluster, leader, verified, channel: client.channel('mychannel', { author }) };
}

/**
 * Submits all transactions together. Returns how many were ordered, and when the last one was
 * ordered.
 */
async function submit(
  { cluster: { world }, channel }: ReturnType<typeof clusterWith>,
  count: number,
  timeoutMs: number,
) {
  const startMs = world.nowMs;
  let [open, ordered, lastMs] = [count, 0, 0];
  for (let number = 0; number < count; number++) {
    channel.submit(`line ${number}`, { timeoutMs }).then(
      () => {
        ordered += 1;
        lastMs = world.nowMs - startMs;
        open -= 1;
      },
      () => {
        open -= 1;
      },
    );
  }
  while (open > 0) {
    world.runFor(10);
    await new Promise(setImmediate);
  }
  return { ordered, lastMs };
}

test('a burst is ordered in sequence without a long pause, and each signature is verified once', async () => {
  const running = clusterWith(() => PER_SECOND);
  const { world } = running.cluster;
  const lines = Array.from({ length: 1_200 }, (_, number) => ({ payload: `line ${number}` }));
  const outcomesAtMs = [world.nowMs];
  let isOver = false;
  (async () => {
    for await (const { outcome } of running.channel.submitMany(lines, { timeoutMs: 600_000 })) {
      expect(outcome.status).toBe(200);
      outcomesAtMs.push(world.nowMs);
    }
    isOver = true;
  })();
  while (!isOver) {
    world.runFor(10);
    await new Promise(setImmediate);
  }
  const silencesMs = outcomesAtMs.slice(1).map((atMs, at) => atMs - outcomesAtMs[at]!);
  const lastMs = outcomesAtMs.at(-1)! - outcomesAtMs[0]!;
  expect(silencesMs).toHaveLength(1_200);
  expect(Math.max(...silencesMs)).toBeLessThan(8_000);
  expect([...running.verified.values()]).toEqual([1_200, 1_200, 1_200]);
  expect(lastMs).toBeLessThan((1.5 * 1_200 * 1_000) / PER_SECOND);
});

test('clients with a ten-second timeout get receipts for as many transactions as can be verified in that time', async () => {
  const running = clusterWith(() => PER_SECOND);
  const { ordered } = await submit(running, 3_000, 10_000);
  expect(ordered).toBeGreaterThan(0.6 * 10 * PER_SECOND);
});

test('a leader accepts no more transactions than its followers can verify', async () => {
  let leader = '';
  const running = clusterWith((name) => (name === leader ? 10_000 : PER_SECOND));
  leader = running.leader;
  const { ordered } = await submit(running, 3_000, 10_000);
  expect(ordered).toBeGreaterThan(0.6 * 10 * PER_SECOND);
});
