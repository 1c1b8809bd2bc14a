/**
 * An in-memory implementation of the disk port, for tests and the simulator.
 *
 * The disk is deterministic, and makes progress only through `schedule`. Each commit schedules one
 * callback. When a callback runs, the oldest outstanding commit becomes both visible and durable,
 * and its `done` function is called. Values are copied, so a caller that modifies a buffer after
 * submitting it does not change the stored value.
 */

import { findFirstIndex } from '@cairn/ledger';
import type { Disk, DiskOperation, DiskRange, DiskRecord } from '@cairn/store';
import { assert, checkedBytes } from '@cairn/store';

export interface MemoryDiskOptions {
  /** By default, free space is unlimited. */
  readonly freeBytes?: () => number;
  /**
   * Called once for each commit. It must call `action` later, unless a simulated crash occurs
   * first.
   */
  readonly schedule: (action: () => void) => void;
}

interface Outstanding {
  readonly operations: readonly DiskOperation[];
  readonly done: () => void;
}

type Content = Map<string, Uint8Array>;

/** Latin-1 strings sort in the same order as their bytes. */
const textOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1');
const bytesOf = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, 'latin1'));

export class MemoryDisk implements Disk {
  readonly #options: MemoryDiskOptions;
  readonly #content: Content;
  readonly #outstanding: Outstanding[] = [];
  #sortedKeys: string[] = [];
  /** Keys that were added or removed since the keys were sorted. */
  #changedKeys = new Set<string>();
  #closed = false;
  #idle: () => void = () => {};

  constructor(options: MemoryDiskOptions, content: Content = new Map()) {
    this.#options = options;
    this.#content = content;
    this.#changedKeys = new Set(content.keys());
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const value = this.#content.get(textOf(key));
    return value === undefined ? undefined : Uint8Array.from(value);
  }

  range({ from, to, reverse, limit }: DiskRange): DiskRecord[] {
    const keys = this.#sorted();
    const low = firstAtLeast(keys, textOf(from));
    const high = Math.max(low, firstAtLeast(keys, textOf(to)));
    const wanted = reverse
      ? keys.slice(Math.max(low, high - limit), high).reverse()
      : keys.slice(low, Math.min(high, low + limit));
    return wanted.map((text) => ({
      key: bytesOf(text),
      value: Uint8Array.from(this.#content.get(text)!),
    }));
  }

  commit(operations: readonly DiskOperation[], done: () => void): void {
    assert(!this.#closed, 'nothing is committed after close');
    checkedBytes(operations);
    this.#outstanding.push({ operations, done });
    this.#options.schedule(() => this.#settleOldest());
  }

  /** The number of commits that would be lost in a crash. */
  get outstanding(): number {
    return this.#outstanding.length;
  }

  /**
   * Simulates a power failure, and returns the disk as a restarted process would find it. The
   * result contains all durable commits. It also contains the first `unreported` outstanding
   * commits, because a disk can finish a write before reporting it. Do not use the original disk
   * afterward.
   */
  afterCrash(options: MemoryDiskOptions, unreported = 0): MemoryDisk {
    this.#closed = true;
    for (const { operations } of this.#outstanding.slice(0, unreported)) this.#apply(operations);
    this.#outstanding.length = 0;
    return new MemoryDisk(options, new Map(this.#content));
  }

  /** Modifies stored bytes in place without validation, so that tests can simulate corruption. */
  damage(key: Uint8Array, change: (value: Uint8Array) => Uint8Array | null): void {
    const value = this.#content.get(textOf(key));
    assert(value !== undefined, 'only what exists can be damaged');
    const changed = change(value);
    if (changed === null) this.#delete(textOf(key));
    else this.#set(textOf(key), changed);
  }

  diskBytes(): number {
    let total = 0;
    for (const [key, value] of this.#content) total += key.length + value.length;
    return total;
  }

  /** Deleted values are freed immediately, so there is no space to reuse. */
  reusableBytes(): number {
    return 0;
  }

  get isOpen(): boolean {
    return true;
  }

  freeBytes(): number {
    return this.#options.freeBytes?.() ?? Number.POSITIVE_INFINITY;
  }

  /** Waits for outstanding commits, like every implementation of the disk port. */
  async close(): Promise<void> {
    this.#closed = true;
    if (this.#outstanding.length === 0) return;
    await new Promise<void>((idle) => {
      this.#idle = idle;
    });
  }

  #settleOldest(): void {
    const oldest = this.#outstanding.shift();
    if (oldest === undefined) return;
    this.#apply(oldest.operations);
    oldest.done();
    if (this.#outstanding.length === 0) this.#idle();
  }

  #apply(operations: readonly DiskOperation[]): void {
    for (const operation of operations) {
      const key = textOf(operation.key);
      if (operation.type === 'put') this.#set(key, Uint8Array.from(operation.value));
      else this.#delete(key);
    }
  }

  #set(key: string, value: Uint8Array): void {
    if (!this.#content.has(key)) this.#changedKeys.add(key);
    this.#content.set(key, value);
  }

  #delete(key: string): void {
    if (this.#content.delete(key)) this.#changedKeys.add(key);
  }

  /** Sorts the keys again, which is cheap after each commit because they are nearly sorted. */
  #sorted(): string[] {
    const changed = this.#changedKeys;
    if (changed.size === 0) return this.#sortedKeys;
    const kept = this.#sortedKeys.filter((key) => !changed.has(key));
    const came = [...changed].filter((key) => this.#content.has(key));
    this.#sortedKeys = [...kept, ...came].sort((one, other) => (one < other ? -1 : 1));
    this.#changedKeys = new Set();
    return this.#sortedKeys;
  }
}

const firstAtLeast = (keys: readonly string[], wanted: string): number =>
  findFirstIndex(keys.length, (at) => keys[at]! >= wanted);
