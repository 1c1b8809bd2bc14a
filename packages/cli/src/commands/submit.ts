/**
 * `cairn submit`: submits one transaction from an argument or standard input, or one transaction
 * per line of a file.
 */

import { statSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { type ChannelClient, isReceipt } from '@cairn/client';
import { authorFile } from '@cairn/cluster';
import {
  type ChosenIds,
  chooseIds,
  headerNameIn,
  type LineInput,
  LineRun,
  openLines,
} from '@cairn/importer';
import {
  formatCount,
  formatNumber,
  formatRange,
  saveToTempFile,
  unavailable,
  usageError,
} from '@cairn/toolkit';
import { CairnError, exitCodes, withoutSecrets } from '@cairn/transport';
import { z } from 'zod';
import { defineCommand, flagsFor, type Result, type Session, shellWord } from '../command.ts';
import { withConnection } from '../connection.ts';
import {
  channelOption,
  connectionOptions,
  option,
  optionalText,
  setting,
  text,
  toggle,
  wholeNumber,
} from '../options.ts';
import { tick } from '../present.ts';
import { progressBar } from '../progress.ts';
import { paint, type Terminal } from '../terminal.ts';
import { typedCommand } from '../typed-commands.ts';
import { withAuthorHint } from '../unsigned.ts';

const idPrefixSchema = z
  .string()
  .regex(
    /^(?!config-)[\x21-\x7e]{1,50}$/,
    'must be 1 to 50 printable ASCII characters without spaces, not beginning with config-',
  );

const schema = z.object({
  payload: option(z.string().optional(), 'The payload; - reads it from standard input', {
    positional: true,
  }),
  channel: channelOption,
  lines: text(
    'Submit each non-blank line of this text file (- for standard input) as a transaction. The payload is the line in UTF-8, including spaces but without the line ending or byte order mark',
  ),
  records: option(
    z.enum(['lines', 'csv', 'json']).optional(),
    'With --lines: how to split the input. "csv": one record each, allowing multi-line cells and skipping empty records; "json": one value or array element each, without the whitespace between tokens; "lines": one line each, whatever it contains',
  ),
  headerRows: option(wholeNumber(0).optional(), 'With --lines: number of header rows to skip', {
    formerly: 'titles',
  }),
  id: option(z.string().optional(), 'Transaction id; the same id is ordered at most once'),
  author: setting(optionalText, 'Sign as this author: a signing seed file, or a user in --dir'),
  idPrefix: option(
    idPrefixSchema.optional(),
    'With --lines: use PREFIX-LINENUMBER as the id. By default, ids for a file are derived from its records, and a pipe gets a new prefix on each run, so the same input would be ordered again',
  ),
  idColumn: text(
    'With --lines and a file: take ids from this column (by header or number) or JSON property. With --id-prefix, the id is PREFIX-VALUE',
  ),
  newerVersion: toggle(
    'With --lines: treat the file as a newer version of an earlier one, even though most of its records are new; only new records are ordered',
  ),
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

/**
 * Rejects a payload that names a file, since the name would stay in the ledger forever instead of
 * the content. Also catches curl's `@name` syntax.
 */
function rejectFileName(payload: string): void {
  const name = payload.replace(/^@/, '');
  if (!/^\S{1,255}$/.test(name) || !/[./]/.test(name)) return;
  if (!statSync(name, { throwIfNoEntry: false })?.isFile()) return;
  const file = shellWord(name);
  throw usageError(
    `${payload} is a file, so nothing was submitted. To submit its content as one transaction, use - < ${file}. For one transaction per line, use --lines ${file}. To submit the name itself: printf %s ${shellWord(payload)} | cairn submit -`,
  );
}

function requireOneSource(input: Input): void {
  const { payload, lines, id, idPrefix, idColumn, newerVersion, records, headerRows } = input;
  if (payload === undefined && lines === undefined) {
    throw usageError('Specify a payload, - for standard input, or --lines with a file.');
  }
  if (payload !== undefined && lines !== undefined) {
    throw usageError('Specify either a payload or --lines, not both.');
  }
  if (payload !== undefined && payload !== '-') rejectFileName(payload);
  // Node.js replaces invalid UTF-8 in arguments with U+FFFD, so the original bytes are already
  // lost.
  if (payload?.includes('\ufffd')) {
    throw usageError(
      'The payload is not valid UTF-8, so nothing was submitted. Set your terminal or script to UTF-8, or use - and pass the bytes on standard input.',
    );
  }
  if (lines !== undefined && id !== undefined) {
    throw usageError('--id identifies one transaction; with --lines use --id-prefix.');
  }
  if (lines !== undefined) return;
  if (idPrefix !== undefined || idColumn !== undefined) {
    const flag = idPrefix === undefined ? '--id-column' : '--id-prefix';
    throw usageError(`${flag} requires --lines; use --id for one transaction.`);
  }
  if (newerVersion) throw usageError('--newer-version requires --lines.');
  if (records !== undefined || headerRows !== undefined) {
    throw usageError('--records and --header-rows require --lines.');
  }
}

async function submitOne(channel: ChannelClient, input: Input, session: Session): Promise<Result> {
  const { payload = '', id } = input;
  const { terminal, signal } = session;
  const bytes = payload === '-' ? await buffer(process.stdin) : payload;
  const receipt = await channel.submit(bytes, { id, signal }).catch((error) => {
    if (payload === '-' && process.stdin.isTTY) {
      terminal.note(`The payload that you typed is saved in ${saveToTempFile('payload', bytes)}.`);
    }
    throw error;
  });
  const again = receipt.duplicate ? paint('yellow', ' (already ordered)') : '';
  const place = `transaction ${receipt.index} of block ${receipt.block}`;
  return { json: receipt, text: `${tick} ${receipt.id} is ${place}${again}` };
}

/** Submits the `--lines` input and reports progress. */
class LineSubmission {
  readonly #input: Input;
  readonly #lines: LineInput;
  readonly #ids: ChosenIds;
  readonly #run: LineRun;

  constructor(input: Input, lines: LineInput, ids: ChosenIds) {
    this.#input = input;
    this.#lines = lines;
    this.#ids = ids;
    this.#run = new LineRun(lines, ids.ids);
  }

  async run(channel: ChannelClient, { terminal, signal }: Session): Promise<Result> {
    const { json, timeoutMs: patienceMs } = this.#input;
    if (json) terminal.endWithReader(exitCodes.unavailable);
    else for (const note of this.#ids.notes) terminal.note(note);
    const bar = progressBar(terminal, 'submitting', this.#lines.lineCount ?? 0);
    const reportInterruption = (): void => {
      bar.stop();
      terminal.note(`${this.#summary()} Interrupted: ${this.#remainder()}.`);
      terminal.note(`To resume, run this with the same input: ${this.#resumeCommand(terminal)}`);
    };
    signal.addEventListener('abort', reportInterruption);
    try {
      for await (const { line, outcome } of this.#run.outcomes(channel, patienceMs)) {
        if (json) terminal.print(JSON.stringify(outcome));
        else if (!isReceipt(outcome) && !outcome.error.retryable) {
          terminal.note(`line ${line}: ${outcome.error.message}`);
        }
        bar.update(line);
      }
    } finally {
      bar.stop();
      signal.removeEventListener('abort', reportInterruption);
    }
    const { isRead, unknown, exitCode } = this.#run;
    if (isRead && unknown === 0) {
      return { text: this.#summary(), notes: this.#nextSteps(terminal), exitCode };
    }
    const sentence = `The run is incomplete: ${this.#remainder()}. To resume without ordering any line twice, run this with the same input: ${this.#resumeCommand(terminal)}`;
    return { text: this.#summary(), failure: unavailable('INCOMPLETE', sentence) };
  }

  #summary(): string {
    const { ordered, refused, duplicates, firstBlock, lastBlock } = this.#run;
    const { emptyRows } = this.#lines.reader();
    const where = ordered === 0 ? '' : ` in ${formatRange('block', firstBlock, lastBlock)}`;
    const before =
      duplicates === 0 ? '' : `, ${formatNumber(duplicates)} of them by an earlier attempt`;
    const empty = emptyRows === 0 ? '' : `; ${formatCount(emptyRows, 'empty row')} skipped`;
    return `${formatCount(ordered, 'transaction')} ordered${where}${before}; ${formatNumber(refused)} rejected${empty}.`;
  }

  /** Describes the lines that a second run has to complete. */
  #remainder(): string {
    const { unknown, open, lastRead, isRead } = this.#run;
    const without = unknown + open.length;
    const sent = `${formatCount(without, 'line')} with an unknown outcome may have been ordered`;
    const rest = `lines after ${formatNumber(lastRead)} were not sent`;
    return [...(without === 0 ? [] : [sent]), ...(isRead ? [] : [rest])].join('; ');
  }

  #nextSteps(terminal: Terminal): string[] {
    const { ordered, duplicates, refused } = this.#run;
    if (refused > 0) {
      const command = this.#resumeCommand(terminal);
      return [...this.#duplicateNotes(), `Fix the rejected lines in place, then run: ${command}`];
    }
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
    const { duplicates, duplicateLines } = this.#run;
    if (duplicates === 0) return [];
    return [
      `Already in a block, so not ordered again: ${formatCount(duplicates, 'record')} (${duplicateLines}). If an identical line is a new transaction, submit that line alone with a new --id-prefix.`,
    ];
  }

  /** Returns the command that repeats this run with the same id for each line. */
  #resumeCommand(terminal: Terminal): string {
    const server = this.#input.server?.split(',').map(withoutSecrets).join();
    const values = { ...this.#input, server, idPrefix: this.#lines.idPrefix ?? undefined };
    return typedCommand(terminal, `cairn submit ${flagsFor(submitCommand.options, values)}`);
  }
}

async function submitLines(
  channel: ChannelClient,
  input: Input,
  session: Session,
): Promise<Result> {
  const { signal } = session;
  const { lines: path = '-', idColumn, headerRows: titles } = input;
  const lines = await openLines(path, { ...input, titles, titled: headerNameIn(idColumn) });
  const ids = await knownOrFail(chooseIds(channel, lines, { ...input, signal }));
  return await new LineSubmission(input, lines, ids).run(channel, session);
}

/**
 * Throws `INCOMPLETE` if earlier imports cannot be looked up, since lines could be ordered twice.
 */
async function knownOrFail<T>(known: Promise<T>): Promise<T> {
  try {
    return await known;
  } catch (error) {
    if (!(error instanceof CairnError && error.retryable)) throw error;
    const message = `No lines were sent, because the check for an earlier import of this file failed: ${error.message}`;
    throw unavailable('INCOMPLETE', `${message} Run the same command again.`);
  }
}

export const submitCommand = defineCommand({
  name: 'submit',
  summary: 'Submit transactions; wait until a majority has them on disk',
  examples: [
    ["cairn submit -c mychannel 'hello'", 'submit one transaction'],
    [
      'cairn submit -c mychannel --id payment-17 - < payment.json',
      'submit standard input exactly once',
    ],
    ["cairn submit -c mychannel --author billing 'hello'", 'sign with the key of the user billing'],
    [
      'cairn submit -c mychannel --lines payments.txt',
      'submit each line exactly once; safe to repeat after an interruption',
    ],
    [
      'cairn submit -c mychannel --lines - --id-prefix may < payments.txt',
      'read lines from standard input; use the same prefix to repeat safely',
    ],
    [
      'cairn submit -c mychannel --lines payments.csv --records csv --header-rows 1',
      'submit each CSV record, skipping the header row',
    ],
    [
      'cairn submit -c mychannel --lines payments.csv --id-column number',
      'take the ids from the column named "number"',
    ],
  ],
  schema,
  run: async (input, session) => {
    requireOneSource(input);
    return await withConnection(input, session, ({ client }) => {
      const { author } = input;
      const signing = author !== undefined && { author: authorFile(session.clusterDir, author) };
      const channel = client.channel(input.channel, { ...signing });
      return input.lines === undefined
        ? submitOne(channel, input, session)
        : submitLines(channel, input, session);
    }).catch((error) => {
      throw withAuthorHint(error, input, session.clusterDir);
    });
  },
});
