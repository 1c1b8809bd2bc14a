/** A forked copy is deleted only as its blocks are replaced or saved, whatever the new copy's length. */

import type { Index, Term } from '@cairn/raft';
import { MemoryDisk } from '@cairn/test/support/memory';
import { expect, test } from 'vitest';
import { type ChannelStore, type EntryToWrite, Store } from '../../src/index.ts';
import { hardState, NOTHING } from '../support/model.ts';

const CHANNEL_ID = new Uint8Array(32).fill(1);
const FORK = 5;
const OLD_BLOCKS = 1_000;

/** The blocks before the fork are the same in every history. */
const bytesOf = (history: number, number: number): Uint8Array =>
  Uint8Array.from(
    { length: 32 },
    (_, at) => [number < FORK ? 0 : history, number >> 8, number][at] ?? 1,
  );

class Trial {
  readonly files: (readonly Uint8Array[])[] = [];
  readonly #actions: (() => void)[] = [];
  readonly #options = { schedule: (action: () => void) => void this.#actions.push(action) };
  #disk = new MemoryDisk(this.#options);
  #directories = 0;
  store = this.#open();

  #open(): Store {
    const store = Store.open(this.#disk, { directory: () => ++this.#directories });
    for (const { channelId } of store.channels()) store.channel(channelId);
    return store;
  }

  settle(): void {
    while (this.#actions.length > 0) this.#actions.shift()!();
  }

  restart(): void {
    this.#actions.length = 0;
    this.#disk = this.#disk.afterCrash(this.#options, 0);
    this.store = this.#open();
  }

  create(history: number, last: number): ChannelStore {
    const genesis = bytesOf(history, 0);
    this.store.createChannel({ name: 'orders', channelId: CHANNEL_ID, genesis }, () => {});
    this.settle();
    const channel = this.store.channel(CHANNEL_ID);
    const entries = Array.from({ length: last }, (_, at): EntryToWrite => {
      const bytes = bytesOf(history, at + 1);
      const block = { number: at + 1, bytes, hash: bytes };
      return { index: (at + 2) as Index, term: 1 as Term, kind: 'data', block };
    });
    const hard = hardState(1, 0, (last + 1) as Index);
    this.store.commit([{ channel, ...NOTHING, hard, entries }], () => {});
    this.settle();
    return channel;
  }

  /** Replaces a long copy with one that ends at block `last`. */
  replace(last: number, isMarked: boolean): void {
    const old = this.create(1, OLD_BLOCKS);
    if (isMarked) old.markForked(FORK, () => {});
    this.store.replaceChannel(CHANNEL_ID, () => {});
    this.settle();
    this.create(2, last);
  }

  /** Starts the first step. Each write that completes starts the next one. */
  clear(writes = Number.POSITIVE_INFINITY): void {
    this.store.clearReplaced(
      (_channel, _number, blocks) => void this.files.push(blocks.map((bytes) => bytes.slice())),
      (_channel, error) => expect.fail(String(error)),
    );
    for (let at = 0; at < writes && this.#actions.length > 0; at++) this.#actions.shift()!();
  }
}

const abandoned = Array.from({ length: OLD_BLOCKS + 1 - FORK }, (_, at) => bytesOf(1, FORK + at));

test('abandoned blocks are saved in batches, even if the new history is shorter', () => {
  const trial = new Trial();
  trial.replace(FORK + 1, true);
  expect(trial.store.isReplacingFork('orders')).toBe(true);
  trial.clear();
  expect(trial.files.flat()).toEqual(abandoned);
  expect(trial.files).toHaveLength(4);
  expect(trial.store.isReplacingFork('orders')).toBe(false);
});

test.each([true, false])('saving continues after a restart (fork recorded: %s)', (isMarked) => {
  const trial = new Trial();
  trial.replace(FORK + 1, isMarked);
  trial.clear(1);
  trial.restart();
  trial.clear();
  expect(new Set(trial.files.flat().map(String))).toEqual(new Set(abandoned.map(String)));
  expect(trial.store.isReplacing(CHANNEL_ID)).toBe(false);
});

test('blocks before the fork stay until the new copy has them', () => {
  const trial = new Trial();
  trial.replace(FORK - 2, true);
  trial.clear();
  expect(trial.files).toEqual([]);
  expect(trial.store.storedHeight('orders')).toBe(OLD_BLOCKS + 1);
});
