/**
 * Any byte of a stopped orderer's store may be corrupted. Every reply must then be correct or
 * `DATA_DAMAGED`, and damage in one channel must not affect the others.
 */
import { toHex } from '@cairn/ledger';
import { beforeEach, describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const CHANNEL = 'mychannel';
const OTHER = 'another';
const BLOCKS = 4;
const STORE = '\x01';

let cluster: MemoryCluster;
let name: string;
let sound: ReadonlyMap<string, Uint8Array>;
let hashes: readonly string[];
let counted: Uint8Array;
let isCountDamaged = false;

const keyOf = (text: string): string => Buffer.from(text, 'latin1').toString('hex');

beforeEach(() => {
  isCountDamaged = false;
  cluster = new MemoryCluster({ seed: 91, orderers: 3, channels: [CHANNEL, OTHER] });
  cluster.start();
  for (const channel of [CHANNEL, OTHER]) {
    cluster.awaitLeader(channel);
    for (let number = 1; number < BLOCKS; number++) {
      const id = { 'Nats-Msg-Id': `id-${number}` };
      expect(cluster.call(subjects.submit(channel), 'x', id).status).toBe(200);
    }
    cluster.awaitHeight(BLOCKS, channel);
  }
  cluster.world.runFor(3_000);
  const leaders = [cluster.awaitLeader(CHANNEL), cluster.awaitLeader(OTHER)];
  name = cluster.nodes.find((node) => !leaders.includes(node.name))!.name;
  hashes = cluster.blocksOf(name).map(({ hash }) => toHex(hash));
  cluster.kill(name);
  sound = new Map(cluster.node(name).content);
});

/**
 * Starts the orderer with one bit flipped. Returns false if it refuses to start with a clear error.
 */
function startWith(key: string, at: number): boolean {
  const value = Uint8Array.from(sound.get(key)!);
  value[at]! ^= 1 << (at % 8);
  cluster.kill(name);
  const node = cluster.node(name);
  // Do not damage the start counter, or the data would look like an older copy.
  if (!isCountDamaged) counted = node.content.get(STORE)!;
  isCountDamaged = key === STORE;
  node.content = new Map(sound).set(STORE, counted).set(key, value);
  try {
    cluster.start(name);
  } catch (error) {
    expect((error as { code?: string }).code).toBe('RECORD_DAMAGED');
    return false;
  }
  cluster.world.runFor(300);
  return true;
}

/** Queries the orderer directly, and describes any wrong reply. Returns null if all are correct. */
function faultOf(channel: string): string | null {
  const info = cluster.call(subjects.infoFrom(channel, name), '').json;
  if (info?.error?.code === 'DATA_DAMAGED') return null;
  if (info?.status !== 200) return `info: ${JSON.stringify(info)}`;
  for (const [number, hash] of hashes.entries()) {
    const { json } = cluster.call(subjects.fetchFrom(channel, name), String(number));
    const isRight = channel !== CHANNEL || json?.block?.hash === hash;
    const isRejected = json?.error?.code === 'DATA_DAMAGED';
    if (json === null || !(json.block === undefined ? isRejected : isRight)) {
      return `block ${number}: ${JSON.stringify(json).slice(0, 200)}`;
    }
  }
  return null;
}

describe('a flipped bit', () => {
  test('anywhere in the store leads to correct replies or DATA_DAMAGED', () => {
    const faults: string[] = [];
    let rejected = 0;
    for (const [at, [key, value]] of [...sound].entries()) {
      const offset = (at * 7919) % value.length;
      if (!startWith(key, offset)) rejected += 1;
      else {
        const found = [faultOf(CHANNEL), faultOf(OTHER)].filter((fault) => fault !== null);
        faults.push(...found.map((fault) => `${keyOf(key)} byte ${offset}: ${fault}`));
      }
    }
    expect(faults).toEqual([]);
    expect(cluster.node(name).orderer, 'the process runs').not.toBeNull();
    expect(rejected, 'only the first record is needed by every channel').toBeLessThanOrEqual(1);
  }, 120_000);

  test.each(['e', 'f', 'p'])(
    'in table %s of the id index is repaired, and stops nothing',
    (table) => {
      const key = [...sound.keys()].find((each) => each[0] === '\x10' && each[5] === table)!;
      expect(startWith(key, 9)).toBe(true);
      const flipped = sound.get(key)!.with(9, sound.get(key)![9]! ^ 2);
      for (let number = 1; number < 12; number++) {
        for (const channel of [CHANNEL, OTHER]) {
          const id = { 'Nats-Msg-Id': `id-${number}` };
          let { json } = cluster.call(subjects.submit(channel), 'x', id);
          if (json.status !== 200) {
            // A leader that needs the damaged record transfers leadership, and its successor
            // replies.
            expect(JSON.stringify(json)).toContain('DATA_DAMAGED');
            cluster.world.runFor(500);
            ({ json } = cluster.call(subjects.submit(channel), 'x', id));
          }
          expect(json).toMatchObject({ status: 200, block: number, duplicate: number < BLOCKS });
        }
        cluster.world.runFor(1_200);
      }
      const damaged = [CHANNEL, OTHER].map((each) => cluster.channelOf(name, each).damage.summary);
      expect(damaged).toEqual([null, null]);
      expect(cluster.node(name).content.get(key)).not.toEqual(flipped);
      expect(cluster.problemsOf(name)).toEqual([]);
    },
  );
});
