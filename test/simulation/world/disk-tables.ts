/**
 * The tables of a simulated disk. A key's first bytes identify the table, and any remaining bytes
 * identify the record.
 *
 * Most tables have u64 keys. Their records are stored in an array, because building a string key
 * would be the slowest part of a simulated write. Other tables use a map with Latin-1 string keys.
 * Those keys usually arrive in ascending order, so they are sorted only on demand.
 */
import { readU32 } from '@cairn/ledger';
import type { DiskRecord } from '@cairn/store';

/** The length of a table's name. */
export const TABLE_BYTES = 6;
export const NUMBERED_BYTES = TABLE_BYTES + 8;
/** No run writes this many records, and a sparse array of this size would be slow. */
const PLACES_MAX = 0x10_0000;

/** Latin-1 strings sort in the same order as their bytes. */
export const textOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1');

export const bytesOf = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, 'latin1'));

export interface Table {
  readonly name: string;
  /** Returns the keys as strings, in order. */
  keys(): readonly string[];
  /** Returns the records in the range [low, high). */
  between(low: string, high: string, isReverse: boolean, limit: number): DiskRecord[];
}

/** Position 0 holds the record whose key is just the table's name. Record n is at n + 1. */
export class NumberedTable implements Table {
  readonly name: string;
  readonly #values: (Uint8Array | undefined)[] = [];

  constructor(name: string) {
    this.name = name;
  }

  static placeOf(key: Uint8Array): number {
    return key.length === TABLE_BYTES ? 0 : 1 + readU64(key, TABLE_BYTES);
  }

  copy(): NumberedTable {
    const copy = new NumberedTable(this.name);
    for (const value of this.#values) copy.#values.push(value);
    return copy;
  }

  get(place: number): Uint8Array | undefined {
    return this.#values[place];
  }

  put(place: number, value: Uint8Array): void {
    if (place > PLACES_MAX) throw new Error(`the simulated disk has no place ${place}`);
    this.#values[place] = value;
  }

  remove(place: number): void {
    if (place < this.#values.length) this.#values[place] = undefined;
  }

  keys(): string[] {
    const texts: string[] = [];
    for (const [place, value] of this.#values.entries()) {
      if (value !== undefined) texts.push(this.#textOf(place));
    }
    return texts;
  }

  #textOf(place: number): string {
    if (place === 0) return this.name;
    const number = Buffer.alloc(NUMBERED_BYTES - TABLE_BYTES);
    number.writeUInt32BE(place - 1, number.length - 4);
    return this.name + number.toString('latin1');
  }

  between(low: string, high: string, isReverse: boolean, limit: number): DiskRecord[] {
    const found: DiskRecord[] = [];
    const [start, end] = [this.#bound(low), this.#bound(high)];
    for (let count = end - start, at = 0; at < count && found.length < limit; at++) {
      const place = isReverse ? end - 1 - at : start + at;
      const value = this.#values[place];
      if (value !== undefined) found.push({ key: bytesOf(this.#textOf(place)), value });
    }
    return found;
  }

  /** Returns the first position whose key is not less than `text`, or the end. */
  #bound(text: string): number {
    const { name } = this;
    const end = this.#values.length;
    if (!text.startsWith(name)) return text < name ? 0 : end;
    if (text.length === TABLE_BYTES) return 0;
    const number = bytesOf(text.slice(TABLE_BYTES, NUMBERED_BYTES).padEnd(8, '\0'));
    return Math.min(end, 1 + readU64(number, 0) + (text.length > NUMBERED_BYTES ? 1 : 0));
  }
}

export class NamedTable implements Table {
  readonly name: string;
  readonly #values: Map<string, Uint8Array>;
  /** The sorted keys, or null if they must be sorted again. */
  #keys: string[] | null;

  constructor(name: string, values = new Map<string, Uint8Array>()) {
    this.name = name;
    this.#values = values;
    this.#keys = values.size === 0 ? [] : null;
  }

  copy(): NamedTable {
    return new NamedTable(this.name, new Map(this.#values));
  }

  get(key: string): Uint8Array | undefined {
    return this.#values.get(key);
  }

  put(key: string, value: Uint8Array): void {
    const before = this.#values.size;
    this.#values.set(key, value);
    if (this.#keys === null || this.#values.size === before) return;
    const last = this.#keys.at(-1);
    if (last === undefined || last < key) this.#keys.push(key);
    else this.#keys = null;
  }

  remove(key: string): void {
    if (!this.#values.delete(key)) return;
    if (this.#keys?.at(-1) === key) this.#keys.pop();
    else this.#keys = null;
  }

  keys(): readonly string[] {
    this.#keys ??= [...this.#values.keys()].sort();
    return this.#keys;
  }

  between(low: string, high: string, isReverse: boolean, limit: number): DiskRecord[] {
    // A linear scan is fine, because an index has few pages.
    const inside = this.keys().filter((key) => key >= low && key < high);
    if (isReverse) inside.reverse();
    return inside
      .slice(0, limit)
      .map((key) => ({ key: bytesOf(key), value: this.#values.get(key)! }));
  }
}

/** Accepts any value, as range bounds require, but is inexact above 2^53. */
const readU64 = (bytes: Uint8Array, at: number): number =>
  readU32(bytes, at) * 0x1_0000_0000 + readU32(bytes, at + 4);
