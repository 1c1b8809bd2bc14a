/** Chooses the ids of an import and checks it against the ledger, before any record is sent. */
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
import { continuedIds, findEarlierLines } from './compat/earlier-imports.ts';
import { recordsOf } from './csv-records.ts';
import { rejectDifferentFile } from './different-file.ts';
import { bothSpellings } from './excerpts.ts';
import { contentIds, type IdOf, lineId, prefixIds } from './import-ids.ts';
import { ImportPlan, type SimilarChoice } from './import-plan.ts';
import { LedgerLookup } from './ledger-lookup.ts';
import type { LineInput } from './line-input.ts';
import type { ByteChunks, Format } from './records.ts';

export interface ImportOptions extends Format {
  readonly idPrefix?: string | undefined;
  readonly idColumn?: string | undefined;
  /** Whether the file is a newer version of an imported file, even if most of its records are new. */
  readonly newerVersion?: boolean;
  readonly similar?: SimilarChoice;
  readonly dryRun?: boolean;
  readonly signal: AbortSignal;
}

/** Returns the plan, and the notes to show before the first record is sent. */
export async function prepareImport(
  channel: ChannelClient,
  input: LineInput,
  options: ImportOptions,
): Promise<{ readonly plan: ImportPlan; readonly notes: readonly string[] }> {
  const { idColumn, similar, dryRun, newerVersion, signal } = options;
  const needsFile = idColumn ? '--id-column' : dryRun ? '--dry-run' : '--similar submit';
  if (input.texts === null && (idColumn || dryRun || similar === 'submit')) {
    throw usageError(
      `Nothing was submitted: ${needsFile} needs a file, because all records are compared before the first one is sent. Write the input to a file, and pass its name with --lines.`,
    );
  }
  const { createIds, notes } = await chooseIds(channel, input, options);
  const plan = new ImportPlan(input, createIds, similar);
  if (input.texts !== null) await plan.match(new LedgerLookup(channel, { signal }));
  // A dry run must list the similar records before it fails.
  if (!dryRun) rejectUndecided(plan, input);
  const hasContentIds = idColumn === undefined && input.idPrefix === null;
  if (hasContentIds && !newerVersion) await rejectDifferentFile(plan, input);
  return { plan, notes: [...notes, ...input.notes] };
}

const EXAMPLES_MAX = 3;

/**
 * Throws a usage error if any record resembles an existing transaction but may have different
 * values.
 */
export function rejectUndecided({ undecided }: ImportPlan, { name }: LineInput): void {
  if (undecided.length === 0) return;
  const examples = undecided
    .slice(0, EXAMPLES_MAX)
    .map(({ number, bytes, earlier }) => `Line ${number} is ${bothSpellings(bytes, earlier!)}.`);
  throw usageError(
    `Nothing was submitted: ${name} has ${formatCount(undecided.length, 'record')} that may already be in the ledger in a different spelling. ${examples.join(' ')} If the values are the same, add --similar skip. If they are different, add --similar submit to submit them as new transactions. --dry-run lists all such records.`,
  );
}

async function chooseIds(
  channel: ChannelClient,
  input: LineInput,
  options: ImportOptions,
): Promise<{ readonly createIds: () => IdOf; readonly notes: readonly string[] }> {
  const { idPrefix, texts, records } = input;
  const { idColumn, signal } = options;
  if (idColumn !== undefined) {
    const ids = await ColumnIds.of(idColumn, input);
    await ids.rejectReformatted(channel, { signal });
    return { createIds: () => (record) => ids.idOf(record), notes: [] };
  }
  if (idPrefix !== null) {
    await rejectOtherFormat(channel, input, options, (line) => lineId(idPrefix, line));
    const notes = [`The ids of the lines begin with ${idPrefix}-.`];
    const warning = `A pipe gets new ids on each run, so submitting the same input again creates duplicates. To rerun safely, add --id-prefix ${idPrefix}`;
    if (options.idPrefix === undefined) notes.push(warning);
    return { createIds: () => prefixIds(idPrefix), notes };
  }
  if (texts === null) throw new Error('a pipe without a prefix');
  const earlier = await findEarlierLines(channel, { texts, records }, { signal });
  await rejectOtherFormat(channel, input, options, (line) => earlier.idOf(line));
  const note = `${formatCount(earlier.count, 'record')} of this file ${earlier.count === 1 ? 'was' : 'were'} ordered by an earlier release of Cairn. They are recognized only as long as the lines up to ${formatNumber(earlier.lastLine)} stay unchanged.`;
  return { createIds: () => continuedIds(earlier), notes: earlier.count === 0 ? [] : [note] };
}

/** Returns the first multi-line record, or null if there is none or the text is not CSV. */
async function firstMultilineRecord(texts: ByteChunks, name: string): Promise<Line | null> {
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
 * Throws a usage error if the file was already imported with a different `--records` setting,
 * because the ledger would then hold both versions of a record permanently. `idIn` returns the id
 * that a line had in an earlier import.
 */
async function rejectOtherFormat(
  channel: ChannelClient,
  { texts, name }: LineInput,
  { records, signal }: ImportOptions,
  idIn: (line: number) => string | null,
): Promise<void> {
  if (texts === null || (records !== 'csv' && records !== 'lines')) return;
  const multiline = await firstMultilineRecord(texts(), name);
  if (multiline === null) return;
  const { number, bytes } = multiline;
  const other = records === 'lines' ? bytes : bytes.subarray(0, bytes.indexOf(0x0a));
  const ledger = new LedgerLookup(channel, { signal });
  for (const id of [idIn(number), contentIds()({ number, bytes: other })]) {
    const known = id === null ? null : await ledger.payloadOf(id);
    if (known === null || normalizeRecord(known) !== normalizeRecord(other)) continue;
    const earlier = records === 'lines' ? 'csv' : 'lines';
    throw usageError(
      `Nothing was submitted: this file was already submitted with --records ${earlier} (see line ${number}). Complete that import with --records ${earlier}, or submit the whole file again with a new --id-prefix.`,
    );
  }
}
