/** `cairn submit --lines`: runs or previews an import, and reports the result. */
import type { ChannelClient } from '@cairn/client';
import type { Result, Session } from '@cairn/command';
import { progressBar } from '@cairn/command/progress';
import { typedCommand } from '@cairn/command/typed-commands';
import { formatCount, formatNumber, formatRange, unavailable } from '@cairn/toolkit';
import { CairnError, exitCodes } from '@cairn/transport';
import {
  bothSpellings,
  excerptOf,
  headerNameIn,
  type ImportOptions,
  type ImportPlan,
  type LineInput,
  LineRun,
  openLines,
  prepareImport,
  rejectUndecided,
} from './index.ts';

interface Input extends Omit<ImportOptions, 'signal'> {
  readonly lines?: string | undefined;
  readonly json: boolean;
  readonly timeoutMs: number;
  readonly unordered: boolean;
}

/** Submits the `--lines` input and reports progress. */
class LineSubmission {
  readonly #lines: LineInput;
  readonly #run: LineRun;
  readonly #resumeCommand: string;

  constructor(lines: LineInput, plan: ImportPlan, resumeCommand: string) {
    this.#lines = lines;
    this.#run = new LineRun(plan);
    this.#resumeCommand = resumeCommand;
  }

  async run(
    channel: ChannelClient,
    { json, timeoutMs, unordered }: Input,
    { terminal, signal }: Session,
  ): Promise<Result> {
    const bar = progressBar(terminal, 'submitting', this.#lines.lineCount ?? 0);
    const reportInterruption = (): void => {
      bar.stop();
      terminal.note(`${this.#summary()} Interrupted: ${this.#remainder()}.`);
      terminal.note(`To resume, run this with the same input: ${this.#resumeCommand}`);
    };
    signal.addEventListener('abort', reportInterruption);
    try {
      for await (const { line, outcome } of this.#run.outcomes(channel, timeoutMs, { unordered })) {
        if (json) terminal.print(JSON.stringify(outcome));
        else if ('error' in outcome && !outcome.error.retryable) {
          terminal.note(`line ${line}: ${outcome.error.message}`);
        }
        bar.update(line);
        await terminal.drain(signal);
      }
    } finally {
      bar.stop();
      signal.removeEventListener('abort', reportInterruption);
    }
    const { isRead, unknown, exitCode } = this.#run;
    if (isRead && unknown === 0) {
      return { text: this.#summary(), notes: this.#nextSteps(), exitCode };
    }
    const sentence = `The run is incomplete: ${this.#remainder()}. To resume without ordering any line twice, run this with the same input: ${this.#resumeCommand}`;
    return { text: this.#summary(), failure: unavailable('INCOMPLETE', sentence) };
  }

  #summary(): string {
    const { ordered, rejected, duplicates, skipped, firstBlock, lastBlock } = this.#run;
    const { emptyRows } = this.#lines.reader();
    const where = ordered === 0 ? '' : ` in ${formatRange('block', firstBlock, lastBlock)}`;
    const before =
      duplicates === 0 ? '' : `, ${formatNumber(duplicates)} of them by an earlier attempt`;
    const empty = emptyRows === 0 ? '' : `; ${formatCount(emptyRows, 'empty row')} skipped`;
    const known = skipped === 0 ? '' : `; ${formatCount(skipped, 'record')} skipped`;
    return `${formatCount(ordered, 'transaction')} ordered${where}${before}; ${formatNumber(rejected)} rejected${known}${empty}.`;
  }

  /** Describes the lines that a second run has to complete. */
  #remainder(): string {
    const { unknown, open, lastRead, isRead } = this.#run;
    const without = unknown + open.length;
    const sent = `${formatCount(without, 'line')} with an unknown outcome may have been ordered`;
    const rest = `lines after ${formatNumber(lastRead)} were not sent`;
    return [...(without === 0 ? [] : [sent]), ...(isRead ? [] : [rest])].join('; ');
  }

  #nextSteps(): string[] {
    const { ordered, duplicates, rejected, skipped } = this.#run;
    if (rejected > 0) {
      return [
        ...this.#duplicateNotes(),
        `Fix the rejected lines in place, then run: ${this.#resumeCommand}`,
      ];
    }
    if (skipped > 0) return this.#duplicateNotes();
    if (ordered === 0) {
      return [
        'Nothing to submit: the input is empty or has only header rows and blank rows. Check that it is the right file.',
      ];
    }
    if (this.#lines.lineCount === null || duplicates < ordered) return this.#duplicateNotes();
    return [
      'Every line was already in a block, so nothing was ordered again. To submit the file a second time, choose a new --id-prefix.',
    ];
  }

  /**
   * Lists skipped duplicates, because a genuine second payment looks the same as a repeated row.
   */
  #duplicateNotes(): string[] {
    const { duplicates, duplicateLines, skipped, skippedLines } = this.#run;
    const exact = `Already in a block, so not ordered again: ${formatCount(duplicates, 'record')} (${duplicateLines}). If an identical line is a new transaction, submit that line alone with a new --id-prefix.`;
    const reformatted = `Skipped without a receipt, because the ledger has them in another format or spelling: ${formatCount(skipped, 'record')} (${skippedLines}).`;
    return [...(skipped === 0 ? [] : [reformatted]), ...(duplicates === 0 ? [] : [exact])];
  }
}

/** Lists each record with its action, and fails if the import would fail. */
async function preview(
  plan: ImportPlan,
  lines: LineInput,
  json: boolean,
  { terminal, signal }: Session,
): Promise<Result> {
  const counts = { submit: 0, duplicate: 0, skip: 0, similar: 0, conflict: 0 };
  for await (const { number: line, id, action, bytes, earlier } of plan.steps()) {
    counts[action]++;
    const differs = earlier !== undefined && action !== 'duplicate';
    const text = differs ? bothSpellings(bytes, earlier) : `<${excerptOf(bytes)}>`;
    terminal.print(
      json
        ? JSON.stringify({
            line,
            id,
            action,
            record: `${bytes}`,
            ...(differs && { earlier: `${earlier}` }),
          })
        : `${action.padEnd(9)} line ${line}: ${text}`,
    );
    await terminal.drain(signal);
  }
  rejectUndecided(plan, lines);
  const { submit, duplicate, skip, conflict } = counts;
  return {
    text: `Dry run: ${formatCount(submit, 'record')} would be submitted, ${formatNumber(duplicate + skip)} skipped and ${formatNumber(conflict)} rejected.`,
    exitCode: conflict === 0 ? exitCodes.done : exitCodes.refused,
  };
}

/** `resumeCommand` returns the command that repeats this import with the given id prefix. */
export async function submitLines(
  channel: ChannelClient,
  input: Input,
  session: Session,
  resumeCommand: (idPrefix: string | undefined) => string,
): Promise<Result> {
  const { terminal, signal } = session;
  const { lines: path = '-', idColumn, json } = input;
  const lines = await openLines(path, { ...input, columnName: headerNameIn(idColumn) });
  const { plan, notes } = await requireLookups(prepareImport(channel, lines, { ...input, signal }));
  if (json) terminal.endWithReader(exitCodes.unavailable);
  else for (const note of notes) terminal.note(note);
  if (input.dryRun) return await preview(plan, lines, json, session);
  const command = typedCommand(terminal, resumeCommand(lines.idPrefix ?? undefined));
  return await new LineSubmission(lines, plan, command).run(channel, input, session);
}

/**
 * Throws `INCOMPLETE` if earlier imports cannot be looked up, because continuing could order lines
 * twice.
 */
async function requireLookups<T>(preparation: Promise<T>): Promise<T> {
  try {
    return await preparation;
  } catch (error) {
    if (!(error instanceof CairnError && error.retryable)) throw error;
    const message = `No lines were sent, because the check for an earlier import of this file failed: ${error.message}`;
    throw unavailable('INCOMPLETE', `${message} Run the same command again.`);
  }
}
