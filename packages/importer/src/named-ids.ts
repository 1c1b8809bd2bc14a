/** Chooses the ids of an import, with what its author should know of them before the first record is sent. */
import type { ChannelClient } from '@cairn/client';
import {
  CommandError,
  formatCount,
  formatNumber,
  type Line,
  linesOf,
  usageError,
} from '@cairn/toolkit';
import { sameAs } from './cells.ts';
import { ColumnIds } from './column-ids.ts';
import { recordsOf } from './csv-records.ts';
import { DayFirstIds, dayFirstIdsIn } from './day-first.ts';
import { ContinuedIds, earlierLinesOf } from './earlier-imports.ts';
import { ContentIds, type ImportIds, lineId, PrefixIds } from './import-ids.ts';
import type { LineInput } from './line-input.ts';
import { OrderedRecords } from './ordered-records.ts';
import { refuseOtherFile } from './other-file.ts';
import type { Reading, Texts } from './records.ts';

export interface ChosenIds {
  readonly ids: ImportIds;
  readonly notes: readonly string[];
}

interface Choice extends Reading {
  readonly idPrefix?: string | undefined;
  readonly idColumn?: string | undefined;
  /** The file replaces one that was submitted before, even if most of its records are new. */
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
  // Records that agree in their dates, too, show that this is the same file.
  if (!choice.newerVersion && dayFirst.size === 0) {
    await refuseOtherFile(channel, input, earlier, { signal: choice.signal });
  }
  const notes =
    earlier.count === 0
      ? []
      : [
          `${formatCount(earlier.count, 'record')} of this file ${earlier.count === 1 ? 'was' : 'were'} ordered by an earlier release of Cairn. They are recognised only while the lines up to ${formatNumber(earlier.lastLine)} stay as they are.`,
        ];
  const ids = new ContinuedIds(earlier);
  return { ids: dayFirst.size === 0 ? ids : new DayFirstIds(ids, dayFirst), notes };
}

/** `given`: by the user. */
function notesOnPrefix(idPrefix: string, given: string | undefined): string[] {
  const ids = `The ids of the lines begin with ${idPrefix}-.`;
  if (given !== undefined) return [ids];
  return [
    ids,
    `A pipe gets new ids in each run, so the same input again is ordered twice. To repeat this run without that, add --id-prefix ${idPrefix}`,
  ];
}

/** The first record of several lines; null: there is none, or the text is no CSV. */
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
 * Throws a usage error if the channel has the file already, with lines where records are meant now, or the other way
 * round: both would stand side by side, for ever. `idIn` gives the id that a line had in an earlier import.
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
    if (known === null || sameAs(known.payload) !== sameAs(other)) continue;
    const earlier = records === 'lines' ? 'csv' : 'lines';
    throw usageError(
      `Nothing was submitted: the channel has this file already, submitted with --records ${earlier} (see line ${number}). Complete that import with --records ${earlier}, or order the whole file once more with a new --id-prefix.`,
    );
  }
}
