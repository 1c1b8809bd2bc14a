/** Chooses the ids of an import, and collects notes to show before the first record is sent. */
import type { ChannelClient } from '@cairn/client';
import {
  CommandError,
  formatCount,
  formatNumber,
  type Line,
  linesOf,
  usageError,
} from '@cairn/toolkit';
import { normalizeRecord } from './cells.ts';
import { ColumnIds } from './column-ids.ts';
import { recordsOf } from './csv-records.ts';
import { DayFirstIds, dayFirstIdsIn } from './day-first.ts';
import { rejectDifferentFile } from './different-file.ts';
import { ContinuedIds, earlierLinesOf } from './earlier-imports.ts';
import { ContentIds, type ImportIds, lineId, PrefixIds } from './import-ids.ts';
import type { LineInput } from './line-input.ts';
import { OrderedRecords } from './ordered-records.ts';
import type { Reading, Texts } from './records.ts';

export interface ChosenIds {
  readonly ids: ImportIds;
  readonly notes: readonly string[];
}

interface Choice extends Reading {
  readonly idPrefix?: string | undefined;
  readonly idColumn?: string | undefined;
  /**
   * Whether the file is a newer version of an imported file, even if most of its records are new.
   */
  readonly newerVersion?: boolean;
  readonly signal: AbortSignal;
}

export async function chooseIds(
  channel: ChannelClient,
  input: LineInput,
  choice: Choice,
): Promise<ChosenIds> {
  const { idPrefix, texts, records } = input;
  const { idColumn } = choice;
  if (idColumn !== undefined) {
    if (texts === null) {
      throw usageError(
        'Nothing was submitted: --id-column needs a file, because all ids are compared before the first record is sent. Write the input to a file, and pass its name with --lines.',
      );
    }
    const ids = await ColumnIds.of(idColumn, input);
    await ids.refuseRewritten(channel, { signal: choice.signal });
    return { ids, notes: [] };
  }
  if (idPrefix !== null) {
    await refuseOtherRecords(channel, input, choice, (line) => lineId(idPrefix, line));
    const notes = notesOnPrefix(idPrefix, choice.idPrefix);
    return { ids: new PrefixIds(idPrefix), notes };
  }
  if (texts === null) throw new Error('a pipe without a prefix');
  const earlier = await earlierLinesOf(channel, { texts, records }, { signal: choice.signal });
  await refuseOtherRecords(channel, input, choice, (line) => earlier.idOf(line));
  const dayFirst = await dayFirstIdsIn(channel, { texts, records }, { signal: choice.signal });
  // Records that match under the day-first reading show that this is the same file.
  if (!choice.newerVersion && dayFirst.size === 0) {
    await rejectDifferentFile(channel, input, earlier, { signal: choice.signal });
  }
  const notes =
    earlier.count === 0
      ? []
      : [
          `${formatCount(earlier.count, 'record')} of this file ${earlier.count === 1 ? 'was' : 'were'} ordered by an earlier release of Cairn. They are recognized only as long as the lines up to ${formatNumber(earlier.lastLine)} stay unchanged.`,
        ];
  const ids = new ContinuedIds(earlier);
  return { ids: dayFirst.size === 0 ? ids : new DayFirstIds(ids, dayFirst), notes };
}

/** `given` is the prefix that the user specified, if any. */
function notesOnPrefix(idPrefix: string, given: string | undefined): string[] {
  const ids = `The ids of the lines begin with ${idPrefix}-.`;
  if (given !== undefined) return [ids];
  return [
    ids,
    `A pipe gets new ids on each run, so submitting the same input again creates duplicates. To rerun safely, add --id-prefix ${idPrefix}`,
  ];
}

/** Returns the first multi-line record, or null if there is none or the text is not CSV. */
async function severalLinesIn(texts: Texts, name: string): Promise<Line | null> {
  try {
    for await (const record of recordsOf(linesOf(texts), name)) {
      if (record.bytes.includes(0x0a)) return record;
    }
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
  }
  return null;
}

/**
 * Throws a usage error if the file was already imported with the other `--records` setting, because
 * the ledger would then hold both versions permanently. `idIn` returns the id that a line had in an
 * earlier import.
 */
async function refuseOtherRecords(
  channel: ChannelClient,
  { texts, name }: LineInput,
  { records, signal }: Choice,
  idIn: (line: number) => string | null,
): Promise<void> {
  if (texts === null || (records !== 'csv' && records !== 'lines')) return;
  const whole = await severalLinesIn(texts(), name);
  if (whole === null) return;
  const { number, bytes } = whole;
  const other = records === 'lines' ? bytes : bytes.subarray(0, bytes.indexOf(0x0a));
  const ordered = new OrderedRecords(channel, { signal });
  for (const id of [idIn(number), new ContentIds().idOf({ number, bytes: other })]) {
    const known = id === null ? null : await ordered.find(id);
    if (known === null || normalizeRecord(known.payload) !== normalizeRecord(other)) continue;
    const earlier = records === 'lines' ? 'csv' : 'lines';
    throw usageError(
      `Nothing was submitted: this file was already submitted with --records ${earlier} (see line ${number}). Complete that import with --records ${earlier}, or submit the whole file again with a new --id-prefix.`,
    );
  }
}
