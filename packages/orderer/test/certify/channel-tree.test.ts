/** The tree over applied blocks must always match RFC 6962, however much of it is on disk. */

import {
  asHash,
  blockInclusion,
  blockLeaf,
  concatBytes,
  type Hash,
  merkleRoot,
  verifyInclusion,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { Index, MemberId, Term } from '@cairn/raft';
import { type ChannelStore, Store } from '@cairn/store';
import { MemoryDisk } from '@cairn/test/support/memory';
import { describe, expect, test } from 'vitest';
import { ChannelTree } from '../../src/certify/channel-tree.ts';

const hashOf = (number: number): Hash =>
  asHash(nodeCrypto.sha256(Uint8Array.of(7, number >> 8, number)));

/** The root computed from all leaves at once. */
function rootOf(count: number): Hash {
  const leaves = Array.from({ length: count }, (_, number) =>
    blockLeaf(nodeCrypto, hashOf(number)),
  );
  return merkleRoot(nodeCrypto, concatBytes(...leaves), count);
}

/** A tree over a store whose writes stay pending until `settle`. */
class Bench {
  content = new Map<string, Uint8Array>();
  #writes: (() => void)[] = [];
  #store!: Store;
  channel!: ChannelStore;
  tree!: ChannelTree;
  height = 1;
  blocksRead = 0;

  constructor() {
    this.#open();
    const channelId = hashOf(0);
    const genesis = { name: 'orders', channelId, genesis: new Uint8Array(3) };
    this.#store.createChannel(genesis, () => {});
    this.settle();
    this.restart();
  }

  #open(): void {
    this.#writes = [];
    const schedule = (action: () => void) => this.#writes.push(action);
    const disk = new MemoryDisk({ schedule }, this.content);
    this.#store = Store.open(disk, { directory: () => 5 });
  }

  /** Discards the hashes that were not on disk. */
  restart(): void {
    this.#open();
    this.channel = this.#store.channel(hashOf(0));
    const parts = {
      crypto: nodeCrypto,
      stored: this.channel.tree,
      hashOf: (number: number) => {
        this.blocksRead += 1;
        return hashOf(number);
      },
    };
    this.tree = new ChannelTree(parts, this.height);
  }

  settle(): void {
    while (this.#writes.length > 0) this.#writes.shift()!();
  }

  /** Writes and applies blocks. Releases that predate the tree write no hashes. */
  order(count: number, isHashed = true): void {
    const entries = Array.from({ length: count }, (_, at) => {
      const number = this.height + at;
      const block = { number, bytes: Uint8Array.of(1), ...(isHashed && { hash: hashOf(number) }) };
      return { index: (number + 1) as Index, term: 1 as Term, kind: 'data', block } as const;
    });
    const commit = (this.height + count) as Index;
    const hard = { term: 1 as Term, vote: 0 as MemberId, commit };
    const write = { channel: this.channel, hard, truncateFrom: 0 as Index, entries, index: null };
    this.#store.commit([write], () => {});
    this.settle();
    for (const { block } of entries) if (isHashed) this.tree.append(hashOf(block.number));
    this.height += count;
  }

  /** Writes a batch of the id index, which includes the completed subtrees. */
  index(): void {
    const mark = this.height - 1;
    const roots = this.tree.stage(mark);
    const index = { mark, sources: [], roots };
    const nothing = { hard: null, truncateFrom: 0 as Index, entries: [] };
    this.#store.commit([{ channel: this.channel, ...nothing, index }], () => this.tree.staged());
  }
}

const never = (): boolean => false;

describe("a channel's tree", () => {
  test('has the root over all applied blocks, even after a restart', () => {
    const bench = new Bench();
    bench.tree.complete(never);
    expect(bench.tree.root()).toEqual(rootOf(1));
    for (const count of [1, 253, 1, 1, 300, 700]) {
      bench.order(count);
      expect(bench.tree.root()).toEqual(rootOf(bench.height));
      if (count > 250) bench.index();
      if (count === 300) bench.settle();
    }
    bench.restart();
    expect(bench.tree.isComplete).toBe(false);
    bench.tree.complete(never);
    expect(bench.tree.root()).toEqual(rootOf(bench.height));
    expect(bench.channel.tree.covered).toBe(512);
    expect(bench.blocksRead).toBe(0);
  });

  test('proves the inclusion of every block at every tree size', () => {
    const bench = new Bench();
    bench.tree.complete(never);
    bench.order(700);
    bench.index();
    bench.settle();
    for (const size of [1, 2, 255, 256, 257, 512, 700]) {
      const root = bench.tree.storedRootAt(size);
      expect(root).toEqual(rootOf(size));
      for (const index of [0, size >> 1, size - 1]) {
        const proof = blockInclusion(nodeCrypto, bench.tree.read, index, size);
        const leaf = blockLeaf(nodeCrypto, hashOf(index));
        expect(verifyInclusion(nodeCrypto, { leaf, index, treeSize: size, proof, root })).toBe(
          true,
        );
      }
    }
  });

  test('is built from blocks that predate the tree, even if the orderer is killed midway', () => {
    const bench = new Bench();
    bench.order(3_000, false);
    bench.restart();
    for (let turn = 0; turn < 50 && !bench.tree.isStored; turn += 1) {
      let steps = 0;
      bench.tree.complete(() => ++steps > 600);
      if (turn % 2 === 0) bench.settle();
      if (turn % 3 === 2) bench.restart();
    }
    expect(bench.tree.root()).toEqual(rootOf(3_001));
    bench.settle();
    bench.restart();
    bench.blocksRead = 0;
    bench.tree.complete(never);
    expect(bench.tree.root()).toEqual(rootOf(3_001));
    expect(bench.blocksRead).toBe(0);
  });

  test('can be built while new blocks are ordered', () => {
    const bench = new Bench();
    bench.order(1_500, false);
    bench.restart();
    for (let turn = 0; turn < 20; turn += 1) {
      let steps = 0;
      bench.tree.complete(() => ++steps > 200);
      bench.order(10);
      bench.index();
      bench.settle();
    }
    expect(bench.tree.root()).toEqual(rootOf(1_701));
    bench.restart();
    bench.blocksRead = 0;
    bench.tree.complete(never);
    expect([bench.tree.root(), bench.blocksRead]).toEqual([rootOf(1_701), 0]);
  });

  test('is recomputed from the blocks and stored again if it is no longer trusted', () => {
    const bench = new Bench();
    bench.tree.complete(never);
    bench.order(600);
    bench.index();
    bench.settle();
    const wrong = {
      hashes: [{ number: 3, hash: hashOf(4) }],
      roots: [{ level: 1, index: 1, root: hashOf(9) }],
    };
    bench.channel.tree.complete(wrong, () => {});
    bench.settle();
    expect([0, 1].map((at) => bench.tree.isSubtreeIntact(1, at))).toEqual([false, false]);
    bench.tree.distrust();
    expect(bench.tree.isComplete).toBe(false);
    bench.tree.complete(never);
    bench.settle();
    expect(bench.tree.root()).toEqual(rootOf(601));
    expect([0, 1].map((at) => bench.tree.isSubtreeIntact(1, at))).toEqual([true, true]);
    expect(bench.channel.tree.hashes(3, 4)).toEqual([hashOf(3)]);
  });

  test('recomputes and stores a subtree whose record is damaged', () => {
    const bench = new Bench();
    bench.tree.complete(never);
    bench.order(600);
    bench.index();
    bench.settle();
    for (const [key, value] of bench.content) {
      if (key[5] === 'H') value[1]! ^= 1;
    }
    expect(bench.channel.tree.root(1, 0)).toBeNull();
    expect(bench.tree.storedRootAt(520)).toEqual(rootOf(520));
    bench.index();
    bench.settle();
    expect(bench.channel.tree.root(1, 0)).not.toBeNull();
  });
});
