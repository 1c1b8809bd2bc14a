/**
 * A leader that sends different blocks to its followers is identified, with verifiable evidence.
 */
import {
  type Block,
  buildBlock,
  decodeBlock,
  encodeBodyTransaction,
  encodeKey,
  type Hash,
  judgeEvidence,
  orThrow,
  transactionAt,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { Entry } from '@cairn/raft';
import { expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const submit = subjects.submit('mychannel');

function running(seed: number) {
  const cluster = new MemoryCluster({ seed, orderers: 3 });
  const kept: { readonly by: string; readonly text: string }[] = [];
  cluster.observe = (by) => ({ keepContradiction: (_, text) => kept.push({ by, text }) });
  cluster.start();
  const leader = cluster.awaitLeader();
  cluster.call(submit, 'first');
  cluster.awaitHeight(2);
  const followers = cluster.nodes.map(({ name }) => name).filter((name) => name !== leader);
  return { cluster, kept, leader, followers };
}

/** Makes the leader send this follower validly signed blocks whose timestamps are 1 ms later. */
function lieTo(cluster: MemoryCluster, leader: string, follower: string): void {
  const { signer } = cluster.node(leader);
  const channel = cluster.channelOf(follower);
  const shown = new Map<string, Block>();
  let previousHash: Hash = channel.log.newest.state.hash;
  const other = (entry: Entry): Entry => {
    if (entry.kind !== 'data') return entry;
    const { header, body, hash } = orThrow(decodeBlock(nodeCrypto, entry.data));
    const known = shown.get(`${hash}`);
    if (known !== undefined) return { ...entry, data: known.bytes };
    const parts = Array.from({ length: body.count }, (_, at) =>
      encodeBodyTransaction(transactionAt(body, at)),
    );
    const changed = { ...header, previousHash, timestampMs: header.timestampMs + 1 };
    const block = buildBlock({ crypto: nodeCrypto, signer, header: changed, parts });
    shown.set(`${hash}`, block);
    previousHash = block.hash;
    return { ...entry, data: block.bytes };
  };
  const receive = channel.receive.bind(channel);
  channel.receive = (message) => {
    if (message.type !== 'append') return receive(message);
    receive({ ...message, entries: message.entries.map(other) });
  };
}

test('a leader that sends two followers different blocks is reported by both', () => {
  const { cluster, kept, leader, followers } = running(21);
  lieTo(cluster, leader, followers[0]!);
  expect(cluster.call(submit, 'second').status).toBe(200);
  cluster.world.runFor(3_000);
  const key = encodeKey(cluster.node(leader).signer.publicKey);
  const liars = kept.flatMap(({ by, text }) => {
    const result = orThrow(judgeEvidence(nodeCrypto, text));
    return result.liars.map((liar) => ({ by, kind: result.kind, ...liar }));
  });
  expect(liars).toContainEqual({ by: followers[0], kind: 'blocks', name: `cairn/${leader}`, key });
  expect(liars).toContainEqual({ by: followers[1], kind: 'blocks', name: `cairn/${leader}`, key });
  expect(liars.every((liar) => liar.key === key)).toBe(true);
  expect(cluster.channelOf(followers[0]!).problem?.code).toBe('CHANNEL_FORKED');
  expect(cluster.channelOf(followers[1]!).problem).toBeNull();
  expect(cluster.channelOf(followers[1]!).counters.evidence).toBeGreaterThan(0);
});

test('a wrong local hash does not implicate a member, and the tree is recomputed', () => {
  const { cluster, kept, followers } = running(22);
  const [name] = followers;
  const { certification } = cluster.channelOf(name!);
  cluster.world.runFor(2_000);
  // Store a wrong hash with a valid checksum, as a bug would.
  const { tree } = certification;
  const append = tree.append.bind(tree);
  tree.append = (hash) => {
    tree.append = append;
    append(Uint8Array.from(hash, (byte) => byte ^ 1) as Hash);
  };
  cluster.call(submit, 'second');
  cluster.world.runFor(3_000);
  expect(certification.height).toBe(3);
  cluster.call(submit, 'third');
  cluster.world.runFor(1_000);
  expect([certification.height, kept]).toEqual([4, []]);
  expect(cluster.channelOf(name!).problem).toBeNull();
});
