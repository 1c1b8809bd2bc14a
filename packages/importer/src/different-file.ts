/**
 * Distinguishes a newer version of an imported file from a different file that shares some records,
 * such as a monthly rent payment.
 *
 * For a newer version, only the new records are submitted. For a different file, that would
 * silently omit transactions. The transactions next to the known records decide the case: a newer
 * version still contains most of them.
 */
import type { ChannelClient } from '@cairn/client';
import { formatNumber, usageError } from '@cairn/toolkit';
import { haveOtherMarks, marksOf } from './cells.ts';
import { type EarlierLines, filterKnown } from './earlier-imports.ts';
import { ContentIds, idWithMark } from './import-ids.ts';
import type { LineInput } from './line-input.ts';
import { OrderedRecords } from './ordered-records.ts';

const SAMPLES_MAX = 5_000;
/** A file that was only appended to starts with at least this many known records. */
const BEGINNING_MIN = 3;
const BLOCKS_READ = 3;

interface Sample {
  readonly id: string;
  readonly line: number;
  /** The index of this sample. */
  readonly at: number;
  readonly marks: string;
}

/**
 * Throws a usage error if the input looks like a different file that shares records with the
 * ledger.
 */
export async function rejectDifferentFile(
  channel: ChannelClient,
  input: LineInput,
  earlier: EarlierLines,
  options: { readonly signal: AbortSignal },
): Promise<void> {
  const ids = new ContentIds();
  const every = Math.ceil(input.recordCount / SAMPLES_MAX);
  let asked = 0;
  async function* samples(): AsyncGenerator<Sample, void, undefined> {
    let count = 0;
    for await (const record of input.records()) {
      const id = ids.idOf(record);
      if (count++ % every !== 0 || earlier.idOf(record.number) !== null) continue;
      yield { id, line: record.number, at: asked++, marks: input.marksOf(record.bytes) };
    }
  }
  let known: Sample[] = [];
  for await (const sample of filterKnown(channel, samples(), options)) known.push(sample);
  if (2 * known.length >= asked) return;
  known = await withSameMarks(channel, known, options);
  const hasGrown = known.length >= BEGINNING_MIN && known.at(-1)!.at === known.length - 1;
  if (known.length === 0 || hasGrown) return;
  if (await isStillHere(channel, known, ids, options)) return;
  const count = every === 1 ? formatNumber(known.length) : `${formatNumber(known.length)} or more`;
  throw usageError(
    `The ledger already has ${count} of the ${formatNumber(input.recordCount)} records of ${input.name} (see line ${known[0]!.line}), but they were submitted with records that this file does not have. Nothing was submitted. If this is a separate file, submit all its records with a new --id-prefix. If it is a newer version of an earlier file, add --newer-version to submit only the new records.`,
  );
}

/**
 * Drops the samples that the channel has only with a different decimal mark. Those are different
 * records and get their own ids.
 */
async function withSameMarks(
  channel: ChannelClient,
  known: readonly Sample[],
  options: { readonly signal: AbortSignal },
): Promise<Sample[]> {
  const ordered = new OrderedRecords(channel, options);
  const same: Sample[] = [];
  for (const sample of known) {
    const { id, marks } = sample;
    const first = marks === '' ? null : await ordered.find(id);
    const isOther = first !== null && haveOtherMarks(marks, marksOf(first.payload));
    if (!isOther || (await ordered.find(idWithMark(id, marks)!)) !== null) same.push(sample);
  }
  return same;
}

/**
 * Returns whether this file contains most of the transactions in the blocks of its known records.
 */
async function isStillHere(
  channel: ChannelClient,
  known: readonly Sample[],
  ids: ContentIds,
  options: { readonly signal: AbortSignal },
): Promise<boolean> {
  let here = 0;
  let gone = 0;
  const step = Math.ceil(known.length / BLOCKS_READ);
  const places = known.filter((_, at) => at % step === 0);
  const replies = await Promise.all(places.map(({ id }) => channel.transaction(id, options)));
  for (const block of new Set(replies.map((reply) => reply.block))) {
    if (block === undefined) continue;
    for (const { id } of (await channel.block(block, options)).transactions) {
      const isHere = ids.has(id);
      if (isHere === true) here++;
      if (isHere === false) gone++;
    }
  }
  return here >= gone;
}
