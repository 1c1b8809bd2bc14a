/** A channel in memory whose id index can be compared with a plain map. */
import { createHash } from 'node:crypto';
import type { Index, Term } from '@cairn/raft';
import { MemoryDisk } from '@cairn/test/support/memory';
import { expect } from 'vitest';
import { readStoreRecord } from '../../src/format/catalog.ts';
import { TABLES, tableRange } from '../../src/format/keys.ts';
import { manifestKey } from '../../src/id-index/manifest.ts';
import {
  type ChannelStore,
  downgradeSteps,
  type IndexSource,
  Store,
  StoreError,
  verifyStore,
} from '../../src/index.ts';
import { sourceOf } from './index-batch.ts';
import { hardState, NOTHING } from './model.ts';

const CHANNEL_ID = new Uint8Array(32).fill(1);
export const INDEX_TABLES = [TABLES.indexPage, TABLES.indexEntries, TABLES.indexFilter];

export const randomId = (n: number): string => createHash('md5').update(`${n}`).digest('base64url');

/** One channel on a disk that completes its commits only in `settle`. */
export class Ledger {
  readonly positions = new Map<string, string>();
  readonly reported: unknown[] = [];
  /** The ids of each block, which a rebuild reads. */
  readonly sources = new Map<number, IndexSource>();
  isSpaceLow = false;
  disk: MemoryDisk;
  store!: Store;
  channel!: ChannelStore;
  #actions: (() => void)[] = [];
  #opened = 0;
  #next = 0;
  readonly #schedule = { schedule: (action: () => void) => void this.#actions.push(action) };
  readonly #idOf: (n: number) => string;
  readonly #filterCacheBytes: number;

  constructor(idOf = randomId, filterCacheBytes = 2 ** 28) {
    this.#idOf = idOf;
    this.#filterCacheBytes = filterCacheBytes;
    this.disk = new MemoryDisk(this.#schedule);
    this.open();
  }

  open(): void {
    this.store = Store.open(this.disk, {
      directory: () => 7,
      randomBytes: (length) => new Uint8Array(length).fill(++this.#opened),
      isSpaceLow: () => this.isSpaceLow,
      filterCacheBytes: this.#filterCacheBytes,
    });
    const channel = { name: 'ids', channelId: CHANNEL_ID, genesis: Uint8Array.of(0) };
    if (this.store.created) this.store.createChannel(channel, () => {});
    this.settle();
    this.channel = this.store.channel(CHANNEL_ID);
  }

  settle(): void {
    while (this.#actions.length > 0) this.#actions.shift()!();
  }

  /**
   * Simulates a crash and a restart. `surviving` is the number of in-flight commits that reach the
   * disk first.
   */
  crash(surviving = 0): void {
    this.#actions = [];
    this.disk = this.disk.afterCrash(this.#schedule, surviving);
    this.open();
  }

  /** Writes a committed block and its index batch to the disk. Returns the positions of its ids. */
  issue(ids: readonly string[]): [string, string][] {
    const number = this.channel.load().newestNumber + 1;
    const index = (number + 1) as Index;
    const block = { number, bytes: Uint8Array.of(1), hash: new Uint8Array(32).fill(1) };
    const leafOf = (position: number) => new Uint8Array(32).fill(position);
    this.sources.set(number, sourceOf(number, ids, leafOf));
    const write = {
      ...NOTHING,
      channel: this.channel,
      hard: hardState(1, 0, index),
      entries: [{ index, term: 1 as Term, kind: 'data', block } as const],
      index: { mark: number, sources: [this.sources.get(number)!] },
    };
    this.store.commit([write], () => {});
    return ids.map((id, position) => [id, `${number}/${position}/${position % 256}`]);
  }

  newIds(count: number): string[] {
    return Array.from({ length: count }, () => this.#idOf(this.#next++));
  }

  add(batches: number, idsPerBatch: number): this {
    for (let batch = 0; batch < batches; batch += 1) {
      for (const [id, position] of this.issue(this.newIds(idsPerBatch)))
        this.positions.set(id, position);
      this.settle();
    }
    return this;
  }

  step(): void {
    this.store.maintainIndexes((_, error) => this.reported.push(error));
  }

  /** Writes the next rebuild step to the disk. A step indexes one block. */
  issueRebuildStep(): void {
    const { manifest, statistics } = this.channel.index;
    const mark = manifest.rebuild?.nextBlock ?? 0;
    const sources = [this.sources.get(mark) ?? []].flat();
    this.channel.rebuildIndex(statistics.rebuildBlocks > 0 ? { mark, sources } : null, () => {});
  }

  scrub(): StoreError[] {
    return [...this.channel.scrub()].flatMap(({ damage }) => damage ?? []);
  }

  finishBackgroundWork(): void {
    for (let step = 0; step < 100; step += 1) {
      this.step();
      this.settle();
    }
  }

  /** Returns the number of records written. */
  downgrade(stepsMax = Number.POSITIVE_INFINITY, sortedPages?: number): number {
    let steps = 0;
    let writes = 0;
    for (const { operations } of downgradeSteps(this.disk, sortedPages)) {
      if (++steps > stepsMax) break;
      writes += operations.filter(({ type }) => type === 'put').length;
      this.disk.commit(operations, () => {});
      this.settle();
    }
    return writes;
  }

  /** Leaves the data as release 0.5 would have written it. */
  becomeLegacy(): this {
    this.downgrade();
    for (const table of INDEX_TABLES) {
      for (const key of this.keysOf(table)) this.disk.damage(key, () => null);
    }
    this.disk.damage(manifestKey(0), () => null);
    this.open();
    return this;
  }

  /** Returns how many records a lookup of a new id reads, on average. */
  readsPerNewId(): number {
    let reads = 0;
    const { get } = this.disk;
    this.disk.get = (key) => {
      reads += 1;
      return get.call(this.disk, key);
    };
    for (const id of this.newIds(5_000)) expect(this.channel.lookup(`!${id}`)).toBeNull();
    this.disk.get = get;
    return reads / 5_000;
  }

  keysOf(table: number): Uint8Array[] {
    return this.disk.range({ ...tableRange(0, table), limit: 1e9 }).map(({ key }) => key);
  }

  positionOf(id: string): string | null {
    try {
      const found = this.channel.lookup(id);
      return found && `${found.block}/${found.index}/${found.leaf16[15]}`;
    } catch (error) {
      if (error instanceof StoreError && error.code === 'RECORD_DAMAGED') return 'damaged';
      throw error;
    }
  }

  /** Looks up every `stride`th id, and an absent id next to it. Returns the wrong results. */
  wrongResults(stride = 1): (string | null)[] {
    return [...this.positions]
      .filter((_, at) => at % stride === 0)
      .flatMap(([id, position]) => {
        const replies = [this.positionOf(id), this.positionOf(`!${id.slice(0, 63)}`)];
        return replies.filter((reply, at) => reply !== [position, null][at]);
      });
  }

  get faults(): string[] {
    return [...verifyStore(this.disk)].flatMap((each) =>
      each.type === 'damage' ? [each.error.message] : [],
    );
  }

  expectIntact(stride = 1): void {
    expect(this.wrongResults(stride)).toEqual([]);
    expect(this.faults).toEqual([]);
    expect(this.reported).toEqual([]);
    expect(this.channel.index.statistics.ids).toBe(this.positions.size);
  }

  get format(): number {
    return readStoreRecord(this.disk)!.formatVersion;
  }
}

export const flipBit = (value: Uint8Array) => value.map((byte, at) => (at === 9 ? byte ^ 4 : byte));
