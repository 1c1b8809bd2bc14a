/** The irreversible steps of a running orderer, in an in-memory cluster. */
import { toHex } from '@cairn/ledger';
import { expect, vi } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { send } from '../support/operator.ts';
import { remove } from '../support/removal.ts';
import type { Trial } from './trial.ts';

const CHANNEL = 'mychannel';
const ARCHIVE = 'http://archive.example';
const WAIT_MS = 20_000;
const BLOCK_KEYS = '\x10\0\0\0\0B';
const STATE_KEY = '\x10\0\0\0\0S';
const blockKey = (number: number): string =>
  `${BLOCK_KEYS}${'\0'.repeat(7)}${String.fromCharCode(number)}`;

/** Starts three voters with three blocks. `name` is a follower, unless it must be the leader. */
function started(role: 'follower' | 'leader' = 'follower') {
  const cluster = new MemoryCluster({ seed: 9, orderers: 3 });
  cluster.start();
  const leader = cluster.awaitLeader();
  for (const payload of ['pay 5', 'pay 6']) cluster.call(subjects.submit(CHANNEL), payload);
  cluster.world.runFor(3_000);
  const { name } = cluster.nodes.find((node) => (node.name === leader) === (role === 'leader'))!;
  const others = cluster.nodes.map((node) => node.name).filter((each) => each !== name);
  return { cluster, name, others };
}

const storedBlocks = (cluster: MemoryCluster, name: string): string[] =>
  [...cluster.node(name).content].flatMap(([key, value]) =>
    key.startsWith(BLOCK_KEYS) ? toHex(value) : [],
  );

const identityOf = (cluster: MemoryCluster, name: string): number | undefined =>
  cluster.node(name).orderer!.store.channels()[0]?.directory;

/** Cuts an orderer off from the other members, until the obstacle is removed. */
function isolated(cluster: MemoryCluster, name: string): Omit<Trial, 'isDone'> {
  cluster.isCut = (from, to) => (from === name) !== (to === name) && ![from, to].includes('client');
  return {
    attempt: () => cluster.world.runFor(WAIT_MS),
    lastCopy: () => storedBlocks(cluster, name),
    removeObstacle() {
      cluster.isCut = () => false;
    },
  };
}

export function pruneWithSilentArchive(): Trial {
  const cluster = new MemoryCluster({
    seed: 9,
    orderers: 1,
    batch: { maxTransactions: 1 },
    archives: [ARCHIVE],
    pruning: { keepMs: 1_000, durableAfterMs: 10_000 },
  });
  cluster.start();
  const name = cluster.awaitLeader();
  for (let at = 0; at < 520; at += 1) cluster.call(subjects.submit(CHANNEL), `pay ${at}`);
  cluster.world.runFor(5_000);
  const { channelId } = cluster.channelOf(name);
  const blocks = cluster.blocksOf(name).map(({ bytes }) => bytes);
  const checkpoint = cluster.call(subjects.fetch(CHANNEL), 'checkpoint').message!.payload;
  cluster.archive.fill(ARCHIVE, toHex(channelId), blocks);
  cluster.archive.files.set(`${ARCHIVE}/${toHex(channelId)}/checkpoint`, checkpoint as Uint8Array);
  cluster.archive.silent.add(ARCHIVE);
  return {
    attempt: () => cluster.world.runFor(150_000),
    lastCopy: () => storedBlocks(cluster, name),
    removeObstacle: () => cluster.archive.silent.clear(),
    isDone: () => storedBlocks(cluster, name).length < blocks.length,
  };
}

export function replaceCopyWithSilentPeers(): Trial {
  const { cluster, name } = started();
  cluster.kill(name);
  cluster.node(name).content.set(blockKey(0), new Uint8Array(1));
  const trial = isolated(cluster, name);
  cluster.start(name);
  const height = () => cluster.node(name).orderer!.channel(CHANNEL)?.height ?? 0;
  return { ...trial, isDone: () => storedBlocks(cluster, name).length === 0 && height() >= 3 };
}

export function rebuildWithUnreadableBlock(): Trial {
  const { cluster, name } = started();
  const [identity, { content }] = [identityOf(cluster, name), cluster.node(name)];
  const latest = content.get(blockKey(2))!;
  const trial = isolated(cluster, name);
  cluster.kill(name);
  for (const key of [STATE_KEY, blockKey(2)]) content.set(key, new Uint8Array(1));
  return {
    attempt() {
      cluster.start(name);
      trial.attempt();
    },
    lastCopy: trial.lastCopy,
    removeObstacle() {
      cluster.kill(name);
      content.set(blockKey(2), latest);
    },
    isDone: () => identityOf(cluster, name) !== identity,
  };
}

export function renumberWithSilentPeers(): Trial {
  const { cluster, name } = started();
  const [identity, outdated] = [identityOf(cluster, name), new Map(cluster.node(name).content)];
  cluster.call(subjects.submit(CHANNEL), 'pay 7');
  cluster.world.runFor(1_000);
  cluster.kill(name);
  cluster.node(name).content = outdated;
  const trial = isolated(cluster, name);
  cluster.start(name);
  return { ...trial, isDone: () => identityOf(cluster, name) !== identity };
}

export function replaceSilentNode(): Trial {
  const { cluster, name, others } = started();
  const nodes = () => cluster.channelOf(others[0]!).config.nodes;
  const { id } = nodes().find((node) => node.name === name)!;
  cluster.kill(name);
  return {
    attempt: () => cluster.world.runFor(WAIT_MS),
    lastCopy: nodes,
    removeObstacle() {
      cluster.wipe(name);
      cluster.start(name);
    },
    isDone: () => nodes().every((node) => node.id !== id),
  };
}

/** Starts a cluster whose isolated leader has a block that no other member has. */
function withUncommittedBlock() {
  const { cluster, name, others } = started('leader');
  const trial = isolated(cluster, name);
  cluster.request(subjects.submit(CHANNEL), 'pay 7');
  cluster.world.runFor(200);
  const blocks = storedBlocks(cluster, name);
  expect(blocks).toHaveLength(4);
  const isDone = () => !storedBlocks(cluster, name).includes(blocks[3]!);
  return { cluster, name, others, trial: { ...trial, isDone } };
}

export const truncateWithSilentPeers = (): Trial => withUncommittedBlock().trial;

function recover(cluster: MemoryCluster, orderer: string): boolean {
  const request = (hash: string | null) =>
    send(cluster, { orderer, verb: 'recover', body: { channel: CHANNEL, hash } }).json;
  return request(request(null).hash).recovered === true;
}

export function abandonWithFailingDisk(): Trial {
  const { cluster, name, others, trial } = withUncommittedBlock();
  for (const each of [name, others[1]!]) cluster.kill(each);
  cluster.world.runFor(5_000);
  expect(recover(cluster, others[0]!)).toBe(true);
  trial.removeObstacle();
  const { evidence } = cluster.node(name);
  const failing = vi.spyOn(evidence, 'push').mockImplementation(() => {
    throw new Error('The disk is full.');
  });
  return {
    attempt() {
      cluster.start(name);
      trial.attempt();
    },
    lastCopy: trial.lastCopy,
    removeObstacle() {
      expect(failing).toHaveBeenCalled();
      failing.mockRestore();
      cluster.kill(name);
    },
    isDone: () => trial.isDone() && evidence.length > 0,
  };
}

export function leaveWithSilentPeers(): Trial {
  const { cluster, name } = started();
  const trial = isolated(cluster, name);
  return {
    attempt() {
      trial.attempt();
      send(cluster, { orderer: name, verb: 'leave', body: { channel: CHANNEL } });
      cluster.world.runFor(1_000);
    },
    lastCopy: trial.lastCopy,
    removeObstacle() {
      trial.removeObstacle();
      remove(cluster, name);
    },
    isDone: () => storedBlocks(cluster, name).length === 0,
  };
}

export function recoverWithQuorum(): Trial {
  const { cluster, name, others } = started();
  const before = storedBlocks(cluster, name).length;
  return {
    attempt: () => recover(cluster, name),
    lastCopy: () => storedBlocks(cluster, name),
    removeObstacle() {
      for (const other of others) cluster.kill(other);
      cluster.world.runFor(5_000);
    },
    isDone: () => storedBlocks(cluster, name).length > before,
  };
}
