/**
 * Derives transaction ids for an import, so that a second run completes the first without creating
 * duplicates. The ids are stored in ledgers, so the rules must never change, which
 * `test/id-vectors.test.ts` enforces.
 *
 * By default, a record's id is `SERIES-N`. The series is a hash of the normalized record, and N
 * counts the records of that series. Normalization is lossy, so an id only locates a candidate
 * transaction, and `import-plan.ts` then compares the payloads. Alternatively, ids can come from a
 * column, or from a prefix and the line number.
 *
 * If a record's id already belongs to different data, a fallback id is derived from the record's
 * exact values. A hash of the raw bytes would change with the file's separators or quoting, and the
 * next import would create a duplicate.
 */
import { createHash } from 'node:crypto';
import { transactionIdOf } from '@cairn/client';
import type { Line } from '@cairn/toolkit';
import { decimalMarksOf, normalizeRecord, withDayFirst } from './cells.ts';
import { Counter } from './counter.ts';

/** Pads the line number with zeros, so that ids sort in line order and are fast to index. */
export const lineId = (idPrefix: string, line: number): string =>
  `${idPrefix}-${String(line).padStart(9, '0')}`;

/** Assigns ids during one pass over the input. Call it once for each record, in order. */
export type IdOf = (record: Line) => string;

/** Several JSON records can start on one line. The ids of all but the first record get a suffix. */
export function prefixIds(idPrefix: string): IdOf {
  let line = 0;
  let recordsOnLine = 0;
  return ({ number }) => {
    recordsOnLine = number === line ? recordsOnLine + 1 : 1;
    line = number;
    const id = lineId(idPrefix, number);
    return recordsOnLine === 1 ? id : transactionIdOf(`${id}.${recordsOnLine}`);
  };
}

/** 128 bits, which makes it infeasible to find two records with the same key. */
const KEY_BYTES = 16;

export const keyOf = (text: string): Buffer =>
  createHash('sha256').update(text).digest().subarray(0, KEY_BYTES);

const contentSeries = (key: Buffer): string => `line-${key.toString('base64url')}`;

export function contentIds(): IdOf {
  const occurrences = new Counter();
  return ({ bytes }) => {
    const key = keyOf(normalizeRecord(bytes));
    return `${contentSeries(key)}-${occurrences.add(key)}`;
  };
}

/** Returns null for an id that is not derived from content. */
export function parseContentId(id: string): { series: string; occurrence: number } | null {
  const [, series, occurrence] = /^((?:line|exact)-[\w-]{22}[.,]?)-(\d+)$/.exec(id) ?? [];
  return series === undefined ? null : { series, occurrence: Number(occurrence) };
}

/**
 * Returns the id series (the hash in a content id) that the record has if its dates are read as
 * day/month/year, or null if that changes no date. Content ids interpret 03/11/2026 as March 11,
 * but Excel in Britain writes November 3 that way.
 */
export function dayFirstSeries(record: Buffer): string | null {
  const dayFirst = withDayFirst(record);
  return dayFirst.equals(record) ? null : contentSeries(keyOf(normalizeRecord(dayFirst)));
}

/**
 * Returns the id series (the hash in a content id) that release 0.5 used if the usual id already
 * belonged to a record with a different decimal mark.
 */
export const decimalMarkSeries = (series: string, record: Buffer): string =>
  `${series}${decimalMarksOf(record).slice(0, 1)}`;

/**
 * Returns the fallback id series (the hash in a content id) for a record whose usual id or series
 * already belongs to different data.
 */
export const exactSeries = (usual: string, exactValues: string): string =>
  `exact-${keyOf(`${usual}\n${exactValues}`).toString('base64url')}`;
