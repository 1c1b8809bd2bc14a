/** Paths from stored inner nodes must equal those that are computed from the hashes alone. */
import {
  asHash,
  blockInclusion,
  blockLeaf,
  Frontier,
  type Hash,
  nodeHash,
  TILE_HEIGHT,
  TILE_WIDTH,
  treeRoot,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import type { InnerNodesRecord, TreeStore } from '@cairn/store';
import { describe, expect, test } from 'vitest';
import { ChannelTree } from '../../src/certify/channel-tree.ts';
import { InclusionPaths } from '../../src/certify/inclusion-paths.ts';
import { InnerNodeStore } from '../../src/certify/inner-node-store.ts';
import { InnerNodes } from '../../src/certify/inner-nodes.ts';
import { PacedClock, runUnguarded } from '../support/paced-clock.ts';

const hashOf = (number: number): Hash =>
  asHash(crypto.sha256(Uint8Array.of(number >> 16, number >> 8, number)));

/** The stored tree of `size` blocks, which counts the records that are read. */
class Records {
  reads = 0;
  writes = 0;
  innerNodesEnd = 0;
  readonly nodes = new Map<string, Uint8Array>();
  readonly blockHashes: Hash[] = [];
  readonly #roots = new Map<string, Hash>();
  readonly #frontier = new Frontier();
  size = 0;

  grow(count: number): void {
    for (const end = this.size + count; this.size < end; this.size++) {
      this.blockHashes.push(hashOf(this.size));
      for (const { level, index, root } of this.#frontier.append(crypto, hashOf(this.size))) {
        this.#roots.set(`${level} ${index}`, root);
      }
    }
  }

  get committed(): number {
    return this.size - 1;
  }

  get covered(): number {
    return this.size;
  }

  hashes(from: number, to: number): Uint8Array[] {
    this.reads += to - from;
    return this.blockHashes.slice(from, to);
  }

  root(level: number, index: number): Uint8Array | null {
    this.reads++;
    return this.#roots.get(`${level} ${index}`) ?? null;
  }

  innerNodes(level: number, index: number): Uint8Array | null {
    this.reads++;
    return this.nodes.get(`${level} ${index}`) ?? null;
  }

  keepInnerNodes(records: readonly InnerNodesRecord[], done: () => void): void {
    for (const { level, index, nodes } of records) {
      this.writes++;
      this.nodes.set(`${level} ${index}`, nodes.slice());
      this.innerNodesEnd = Math.max(this.innerNodesEnd, (index + 1) * TILE_WIDTH ** level);
    }
    done();
  }
}

/** A tree whose blocks all have the same hash, so that it can have any size. */
class UniformRecords extends Records {
  readonly #byHeight = [blockLeaf(crypto, hashOf(0))];

  constructor(size: number) {
    super();
    this.size = size;
    this.innerNodesEnd = size;
    for (let height = 0; 2 ** height < size; height++) {
      this.#byHeight.push(nodeHash(crypto, this.#byHeight[height]!, this.#byHeight[height]!));
    }
  }

  override hashes(from: number, to: number): Uint8Array[] {
    this.reads += to - from;
    return Array.from({ length: to - from }, () => hashOf(0));
  }

  override root(level: number): Uint8Array {
    this.reads++;
    return this.#byHeight[level * TILE_HEIGHT]!;
  }

  override innerNodes(level: number): Uint8Array {
    this.reads++;
    const nodes = new InnerNodes();
    const below = this.#byHeight[(level - 1) * TILE_HEIGHT]!;
    nodes.extend(crypto, Buffer.concat(Array.from({ length: TILE_WIDTH }, () => below)));
    return nodes.bytes;
  }
}

/** Opens the records as an orderer does when it starts. */
function open(records: Records) {
  const clock = new PacedClock();
  const stored = records as unknown as TreeStore;
  const tree = new ChannelTree({ crypto, stored, hashOf }, records.size);
  tree.complete(() => false);
  const diskReserve = { isLow: false };
  const nodes = new InnerNodeStore({
    ...{ crypto, clock, tree, stored, damage: { note: () => null } },
    host: {
      diskReserve,
      runInBackground: (task, ended) => clock.pacer.run(task, runUnguarded, ended),
    },
  });
  const paths = new InclusionPaths(crypto, tree, nodes);
  const runFor = (durationMs: number): void => {
    for (let passedMs = 0; passedMs < durationMs; passedMs += 100) {
      nodes.writeIfDue();
      clock.runFor(100);
    }
  };
  const readsFor = (number: number, size = records.size): number => {
    const before = records.reads;
    expect(paths.find(number, size)).not.toBeNull();
    return records.reads - before;
  };
  const expectPlainPath = (number: number, size = records.size): void => {
    expect(paths.find(number, size), `block ${number} of ${size}`).toEqual({
      leaf: blockLeaf(crypto, hashOf(number)),
      path: blockInclusion(crypto, tree.read, number, size),
      root: treeRoot(crypto, tree.read, size),
    });
  };
  return { tree, nodes, paths, diskReserve, runFor, readsFor, expectPlainPath };
}

function recordsOf(size: number): Records {
  const records = new Records();
  records.grow(size);
  return records;
}

describe('a path', () => {
  test('equals the plain one for every block and size of a growing tree', () => {
    const records = recordsOf(1);
    const { tree, expectPlainPath } = open(records);
    for (let size = 2; size <= 20; size++) {
      records.grow(1);
      tree.append(hashOf(size - 1));
      for (let number = 0; number < size; number++) expectPlainPath(number, size);
      expectPlainPath(0, size >> 1);
    }
  });

  test('equals the plain one across tile levels, before and after the nodes are stored', () => {
    const records = recordsOf(TILE_WIDTH ** 2 + 9 * TILE_WIDTH + 37);
    const { nodes, runFor, expectPlainPath } = open(records);
    for (const isBehind of [true, false]) {
      expect(nodes.isBehind).toBe(isBehind);
      for (const size of [255, 256, 1_027, 65_535, 65_536, 66_817, records.size]) {
        for (const number of [0, Math.floor(size * 0.61), size - 1]) expectPlainPath(number, size);
      }
      runFor(5_000);
    }
  });

  test('takes at most 25 records in a tree of 100 million blocks', () => {
    const size = 100_000_000;
    const { readsFor } = open(new UniformRecords(size));
    const numbers = Array.from({ length: 40 }, (_, at) => size - Math.ceil(size ** (at / 39)));
    // The first paths also read the tree's right edge, which then stays in memory.
    for (const number of numbers) readsFor(number);
    expect(Math.max(...numbers.map((number) => readsFor(number)))).toBeLessThanOrEqual(25);
    // A size that no reader has used before takes one more branch.
    expect(readsFor(12_345, 77_777_777)).toBeLessThanOrEqual(50);
  });

  test('is null if a block hash is wrong, and the stored nodes stay as they are', () => {
    const records = recordsOf(1_024);
    const { paths, runFor } = open(records);
    runFor(1_000);
    const { writes } = records;
    records.blockHashes[301] = hashOf(0);
    expect(paths.find(300, 1_024)).toBeNull();
    runFor(1_000);
    expect(records.writes).toBe(writes);
  });
});

describe('stored nodes', () => {
  const faults: Record<string, (nodes: Map<string, Uint8Array>) => void> = {
    missing: (nodes) => nodes.delete('1 1'),
    truncated: (nodes) => nodes.set('1 1', nodes.get('1 1')!.slice(32)),
    'from other blocks': (nodes) => nodes.set('1 1', nodes.get('1 2')!),
    'wrong in one hash': (nodes) => nodes.set('1 1', nodes.get('1 1')!.slice().fill(7, 32, 64)),
  };

  test.each(Object.keys(faults))('that are %s are never used, and are replaced', (fault) => {
    const records = recordsOf(1_024);
    open(records).runFor(1_000);
    const intact = new Map(records.nodes);
    // Block 256 has the altered hash in its path, and so do the peaks of the first 260 blocks.
    for (const [number, size] of [
      [256, 1_024],
      [0, 259],
    ] as const) {
      faults[fault]!(records.nodes);
      const { runFor, expectPlainPath } = open(records);
      expectPlainPath(number, size);
      runFor(1_000);
      expect(records.nodes).toEqual(intact);
    }
  });

  test('are filled in gradually, and the work resumes after a restart', () => {
    const records = recordsOf(40 * TILE_WIDTH);
    const first = open(records);
    expect(records.reads).toBeLessThan(TILE_WIDTH);
    first.runFor(200);
    expect(records.innerNodesEnd).toBe(16 * TILE_WIDTH);
    const second = open(records);
    second.runFor(1_000);
    expect([records.innerNodesEnd, records.writes]).toEqual([records.size, 40]);
    expect(second.readsFor(5_000)).toBeLessThan(50);
  });

  test('are not written while the disk is below its reserve', () => {
    const records = recordsOf(600);
    const { diskReserve, runFor, expectPlainPath } = open(records);
    diskReserve.isLow = true;
    runFor(1_000);
    expect(records.writes).toBe(0);
    expectPlainPath(300);
    diskReserve.isLow = false;
    runFor(1_000);
    expect(records.writes).toBe(2);
  });
});
