/**
 * The ids of an import: what makes a second run complete the first one.
 *
 * The id of a record comes from its content, and from how often the text had the same record before. So a text that
 * grew, was mended, sorted or saved again gives new ids only to its new records. Other ids can be chosen: those of a
 * column, or a prefix and the number of the line.
 */
import { createHash } from 'node:crypto';
import type { Line } from '@cairn/toolkit';
import { sameAs } from './cells.ts';
import { Counter } from './counter.ts';

/** Line numbers have leading zeros, so that ids ascend with the lines and are quick to index. */
export const lineId = (idPrefix: string, line: number): string =>
  `${idPrefix}-${String(line).padStart(9, '0')}`;

/** Gives each record of one reading its id, in order. */
export interface ImportIds {
  idOf(record: Line): string;
}

export class PrefixIds implements ImportIds {
  readonly #idPrefix: string;

  constructor(idPrefix: string) {
    this.#idPrefix = idPrefix;
  }

  idOf({ number }: Line): string {
    return lineId(this.#idPrefix, number);
  }
}

/** 128 bits, so that nobody finds two records with the same one. */
const KEY_BYTES = 16;
const CONTENT_ID = /^line-([\w-]{22})([.,]?)-(\d+)$/;

/**
 * The id of a record whose first id belongs to one with another decimal mark; null: there is no other id, because the user
 * has chosen the first.
 */
export function idWithMark(id: string, mark: string): string | null {
  const [, key, marked, times] = CONTENT_ID.exec(id) ?? [];
  return key === undefined || marked !== '' ? null : `line-${key}${mark}-${times}`;
}

export class ContentIds implements ImportIds {
  readonly #times = new Counter();

  idOf({ bytes }: Line): string {
    const key = createHash('sha256').update(sameAs(bytes)).digest().subarray(0, KEY_BYTES);
    return `line-${key.toString('base64url')}-${this.#times.add(key)}`;
  }

  /** Whether a record got this id; null: it is none of an import. */
  has(id: string): boolean | null {
    const [, key, , times] = CONTENT_ID.exec(id) ?? [];
    if (key === undefined) return null;
    return this.#times.countOf(Buffer.from(key, 'base64url')) >= Number(times);
  }
}
