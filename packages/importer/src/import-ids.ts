/**
 * Derives transaction ids for an import, so that a second run completes the first without creating
 * duplicates.
 *
 * By default, a record's id comes from its content and from how many equivalent records precede it.
 * If a file is extended, edited, sorted or saved again, only its new records get new ids.
 * Alternatively, ids can come from a column, or from a prefix and the line number.
 */
import { createHash } from 'node:crypto';
import type { Line } from '@cairn/toolkit';
import { normalizeRecord } from './cells.ts';
import { Counter } from './counter.ts';

/** Pads the line number with zeros, so that ids sort in line order and are fast to index. */
export const lineId = (idPrefix: string, line: number): string =>
  `${idPrefix}-${String(line).padStart(9, '0')}`;

/** Assigns ids during one pass over the input. Call `idOf` once for each record, in order. */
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

/** 128 bits, which makes it infeasible to find two records with the same key. */
const KEY_BYTES = 16;
const CONTENT_ID = /^line-([\w-]{22})([.,]?)-(\d+)$/;

/**
 * Returns the alternative id for a record whose content id is taken by a record with a different
 * decimal mark. Returns null if there is no alternative, as for ids that the user chose.
 */
export function idWithMark(id: string, mark: string): string | null {
  const [, key, marked, times] = CONTENT_ID.exec(id) ?? [];
  return key === undefined || marked !== '' ? null : `line-${key}${mark}-${times}`;
}

export class ContentIds implements ImportIds {
  readonly #times = new Counter();

  idOf({ bytes }: Line): string {
    const key = createHash('sha256').update(normalizeRecord(bytes)).digest().subarray(0, KEY_BYTES);
    return `line-${key.toString('base64url')}-${this.#times.add(key)}`;
  }

  /** Returns whether this id was assigned to a record, or null if it is not a content id. */
  has(id: string): boolean | null {
    const [, key, , times] = CONTENT_ID.exec(id) ?? [];
    if (key === undefined) return null;
    return this.#times.countOf(Buffer.from(key, 'base64url')) >= Number(times);
  }
}
