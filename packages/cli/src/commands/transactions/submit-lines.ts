/** `cairn submit --lines`: runs or previews an import, and reports the result. */
import type { ChannelClient } from '@cairn/client';
import { authorFile, publicKeyOf } from '@cairn/cluster';
import type { ImportPlan } from '@cairn/importer';
import {
  bothSpellings,
  excerptOf,
  headerNameIn,
  type ImportOptions,
  type LineInput,
  LineRun,
  openLines,
  predictRejection,
  prepareImport,
  readWriteRules,
  rejectUndecided,
} from '@cairn/importer';
import { decodeKey, orThrow } from '@cairn/ledger';
import { exitCodes } from '@cairn/platform';
import { formatCount, formatNumber, formatRange, unavailable } from '@cairn/toolkit';
import { CairnError, type Rejection } from '@cairn/transport';
import type { CommandSession, Result } from '../../framework/command.ts';
import type { InterruptionReport } from '../../framework/effects.ts';
import { typedCommand } from '../../framework/typed-commands.ts';
import { progressBar } from '../../terminal/progress.ts';

interface Input extends Omit<ImportOptions, 'signal'> {
  readonly lines?: string | undefined;
  readonly author?: string | undefined;
  readonly json: boolean;
  readonly timeoutMs: number;
  readonly unordered: boolean;
}

function summaryOf(run: LineRun, lines: LineInput): string {
  const { ordered, rejected, duplicates, skipped, firstBlock, lastBlock } = run;
  const { emptyRows } = lines.reader();
  const where = ordered === 0 ? '' : ` in ${formatRange('block', firstBlock, lastBlock)}`;
  const before =
    duplicates === 0 ? '' : `, ${formatNumber(duplicates)} of them by an earlier attempt`;
  const empty = emptyRows === 0 ? '' : `; ${formatCount(emptyRows, 'empty row')} skipped`;
  const known = skipped === 0 ? '' : `; ${formatCount(skipped, 'record')} skipped`;
  return `${formatCount(ordered, 'transaction')} ordered${where}${before}; ${formatNumber(rejected)} rejected${known}${empty}.`;
}

/** Describes the lines that a second run has to complete. */
function describeRemainingLines({ unknown, open, lastRead, isRead }: LineRun): string {
  const without = unknown + open.length;
  const sent = `${formatCount(without, 'line')} with an unknown outcome may have been ordered`;
  const rest = `lines after ${formatNumber(lastRead)} were not sent`;
  return [...(without === 0 ? [] : [sent]), ...(isRead ? [] : [rest])].join('; ');
}

const describeLastError = ({ lastError }: LineRun): string =>
  lastError === null ? '' : ` Last error: ${lastError.message}`;

function describeInterruption(run: LineRun, lines: LineInput, command: string): InterruptionReport {
  const [summary, idPrefix] = [summaryOf(run, lines), lines.idPrefix ?? undefined];
  const isUnknown = run.unknown + run.open.length > 0;
  if (run.isRead && !isUnknown) return { outcome: 'complete', idPrefix, message: summary };
  const message = `${summary} The run is incomplete: ${describeRemainingLines(run)}.${describeLastError(run)} To resume, run this with the same input: ${command}`;
  const ids = run.open.map(({ id }) => id);
  return { outcome: isUnknown ? 'unknown' : 'incomplete', ids, idPrefix, message };
}

const EMPTY_INPUT_NOTE =
  'Nothing to submit: the input is empty or has only header rows and blank rows. Check that it is the right file.';
const REPEATED_NOTE =
  'Every line was already in a block, so nothing was ordered again. To submit the file a second time, choose a new --id-prefix.';

function nextStepsOf(run: LineRun, lines: LineInput, command: string): string[] {
  const { ordered, duplicates, duplicateLines, rejected, skipped, skippedLines } = run;
  // List skipped duplicates, because a genuine second payment looks the same as a repeated row.
  const exact = `Already in a block, so not ordered again: ${formatCount(duplicates, 'record')} (${duplicateLines}). If an identical line is a new transaction, submit that line alone with a new --id-prefix.`;
  const reformatted = `Skipped without a receipt, because the ledger has them in another format or spelling: ${formatCount(skipped, 'record')} (${skippedLines}).`;
  const notes = [...(skipped === 0 ? [] : [reformatted]), ...(duplicates === 0 ? [] : [exact])];
  if (rejected > 0) return [...notes, `Fix the rejected lines in place, then run: ${command}`];
  if (skipped > 0) return notes;
  if (ordered === 0) return [EMPTY_INPUT_NOTE];
  return lines.lineCount === null || duplicates < ordered ? notes : [REPEATED_NOTE];
}

/** Lists each record with its action, and fails if the import would fail. */
async function preview(
  channel: ChannelClient,
  plan: ImportPlan,
  lines: LineInput,
  { json, author }: Input,
  { terminal, signal, clusterDir }: CommandSession,
): Promise<Result> {
  const counts = { submit: 0, duplicate: 0, skip: 0, similar: 0, conflict: 0, oversized: 0 };
  const key =
    author === undefined ? null : orThrow(decodeKey(publicKeyOf(authorFile(clusterDir, author))));
  const rules = await readWriteRules(channel, signal);
  let fatal: Rejection | null = null;
  for await (const step of plan.steps()) {
    const { number: line, id, bytes, earlier } = step;
    const predicted = predictRejection(step, rules, key);
    const action = predicted?.error.code === 'TRANSACTION_TOO_LARGE' ? 'oversized' : step.action;
    if (action !== 'oversized') fatal ??= predicted;
    counts[action]++;
    const differs = earlier !== undefined && action !== 'duplicate';
    const text = differs ? bothSpellings(bytes, earlier) : `<${excerptOf(bytes)}>`;
    const entry = {
      line,
      id,
      action,
      record: `${bytes}`,
      ...(differs && { earlier: `${earlier}` }),
    };
    terminal.print(json ? JSON.stringify(entry) : `${action.padEnd(9)} line ${line}: ${text}`);
    await terminal.drain(signal);
  }
  rejectUndecided(plan, lines);
  if (fatal !== null) throw new CairnError({ ...fatal, channel: channel.name });
  const { submit, duplicate, skip, conflict, oversized } = counts;
  const sizeNote = `Too large: ${formatCount(oversized, 'record')}. The channel accepts ${formatNumber(rules.batch.maxTransactionBytes)} bytes per transaction (batch.maxTransactionBytes), including the id and any signature.`;
  return {
    text: `Dry run: ${formatCount(submit, 'record')} would be submitted, ${formatNumber(duplicate + skip)} skipped and ${formatNumber(conflict + oversized)} rejected.`,
    notes: oversized === 0 ? [] : [sizeNote],
    exitCode: conflict + oversized === 0 ? exitCodes.done : exitCodes.rejected,
  };
}

/** `resumeCommand` returns the command that repeats this import with the given id prefix. */
export async function submitLines(
  channel: ChannelClient,
  input: Input,
  session: CommandSession,
  resumeCommand: (idPrefix: string | undefined) => string,
): Promise<Result> {
  const { terminal, signal } = session;
  const { lines: path = '-', idColumn, json } = input;
  const lines = await openLines(path, { ...input, columnName: headerNameIn(idColumn) });
  const options = { ...input, signal };
  const { plan, notes } = await prepareImport(channel, lines, options).catch(failLookup);
  if (json) terminal.endWithReader(exitCodes.unavailable);
  else for (const note of notes) terminal.note(note);
  if (input.dryRun) return await preview(channel, plan, lines, input, session);
  const command = typedCommand(terminal, resumeCommand(lines.idPrefix ?? undefined));
  const run = new LineRun(plan);
  const bar = progressBar(terminal, 'submitting', lines.lineCount ?? 0);
  session.effects?.describeWith(() => {
    bar.stop();
    return describeInterruption(run, lines, command);
  });
  try {
    for await (const { line, outcome } of run.outcomes(channel, input.timeoutMs, input)) {
      if (json) terminal.print(JSON.stringify(outcome));
      else if ('error' in outcome && !outcome.error.retryable) {
        terminal.note(`line ${line}: ${outcome.error.message}`);
      }
      bar.update(line);
      await terminal.drain(signal);
    }
  } finally {
    bar.stop();
  }
  const { isRead, unknown, exitCode } = run;
  const text = summaryOf(run, lines);
  if (isRead && unknown === 0) return { text, notes: nextStepsOf(run, lines, command), exitCode };
  const sentence = `The run is incomplete: ${describeRemainingLines(run)}.${describeLastError(run)} To resume without ordering any line twice, run this with the same input: ${command}`;
  return { text, failure: unavailable('INCOMPLETE', sentence) };
}

/** Stops an import whose earlier imports cannot be looked up, because it could order lines twice. */
function failLookup(error: unknown): never {
  if (!(error instanceof CairnError && error.retryable)) throw error;
  const message = `No lines were sent, because the check for an earlier import of this file failed: ${error.message}`;
  throw unavailable('INCOMPLETE', `${message} Run the same command again.`);
}
