/**
 * Partitions the leader from the majority, which elects another leader and issues a receipt.
 * Clients can reach both sides. Neither the old leader nor a follower on its side may contradict
 * the receipt.
 */
import { expect, test } from 'vitest';
import { MemoryCluster, type Reply, subjects } from '../support/memory-cluster.ts';

const CHANNEL = 'mychannel';

interface Challenge {
  readonly subject: (cut: string) => string;
  readonly payload: (block: number) => string;
  /** Whether a reply is consistent with a receipt for `block`. A retryable error always is. */
  readonly agrees: (json: Reply['json'], block: number) => boolean;
}

const queries: Readonly<Record<string, Challenge>> = {
  transaction: {
    subject: () => subjects.transaction(CHANNEL),
    payload: () => 'pay-1',
    agrees: ({ state }) => state === 'committed',
  },
  info: {
    subject: () => subjects.info(CHANNEL),
    payload: () => '',
    agrees: ({ leader, height }, block) => leader === null || height > block,
  },
  'info of the old leader': {
    subject: (cut) => subjects.infoFrom(CHANNEL, cut),
    payload: () => '',
    agrees: ({ leader, state, height }, block) =>
      height > block || leader === null || state !== 'leader',
  },
  'newest block': {
    subject: () => subjects.fetch(CHANNEL),
    payload: () => 'newest',
    agrees: ({ block: found }, block) => found?.number >= block,
  },
  'block of the receipt': {
    subject: () => subjects.fetch(CHANNEL),
    payload: (block) => String(block),
    agrees: ({ block: found }, block) => found?.number === block,
  },
};

/** Partitions the leader, and waits until the others have committed a transaction. */
function payBehind(seed: number, orderers: number) {
  const cluster = new MemoryCluster({ seed, orderers });
  cluster.start();
  const old = cluster.awaitLeader();
  cluster.call(subjects.submit(CHANNEL), 'first', { 'Nats-Msg-Id': 'first' });
  cluster.world.runFor(200);
  const names = cluster.nodes.map(({ name }) => name);
  const beside = orderers > 3 ? names.find((name) => name !== old) : old;
  const isCut = (name: string): boolean => name === old || name === beside;
  cluster.isCut = (from, to) =>
    names.includes(from) && names.includes(to) && isCut(from) !== isCut(to);
  const leader = () => names.find((name) => !isCut(name) && cluster.channelOf(name).isLeader);
  cluster.world.runUntil(() => leader() !== undefined, 10_000);
  const receipt = cluster.call(subjects.submitTo(CHANNEL, leader()!), 'pay', {
    'Nats-Msg-Id': 'pay-1',
  });
  expect(receipt.status).toBe(200);
  return { cluster, old, block: receipt.json.block as number };
}

test.each([1, 2, 3, 4, 5, 6].flatMap((seed) => [3, 5].map((size) => [seed, size] as const)))(
  'seed %i, %i orderers: no reply contradicts the receipt',
  (seed, size) => {
    const { cluster, old, block } = payBehind(seed, size);
    const all = Object.values(queries).map((challenge) => ({ challenge, told: [] as Reply[] }));
    for (let step = 0; step < 40; step++) {
      for (const { challenge, told } of all) {
        const { subject, payload } = challenge;
        told.push(cluster.request(subject(old), payload(block), { 'Cairn-Wait-Ms': '10' }));
      }
      cluster.world.runFor(50);
    }
    cluster.world.runFor(3_000);
    for (const { challenge, told } of all) {
      const replies = told.map(({ json }) => json);
      expect(replies.every((json) => json !== null)).toBe(true);
      const rejected = replies.filter(({ error }) => error !== undefined);
      const given = replies.filter(({ error }) => error === undefined);
      expect(rejected.filter(({ error }) => !error.retryable)).toEqual([]);
      expect(given.filter((json) => !challenge.agrees(json, block))).toEqual([]);
      expect(given.length).toBeGreaterThan(0);
    }
  },
);
