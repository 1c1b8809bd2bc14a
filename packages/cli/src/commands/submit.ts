/**
 * `cairn submit`: one transaction from the command line or standard input, or one for each line of a file.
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
import { namingAuthor } from '../unsigned.ts';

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
    'A text file (- for standard input) with one transaction per line that is not blank: its text in UTF-8, spaces included, without line end and byte order mark',
  ),
  records: option(
    z.enum(['lines', 'csv', 'json']).optional(),
    'With --lines: what a transaction is. "csv": a record, whose cells may have several lines, unless all are empty; "json": a value, or one of an array, without the spaces between; "lines": each line, whatever it has',
  ),
  titles: option(
    wholeNumber(0).optional(),
    'With --lines: number of rows at the beginning that are titles and stay out',
  ),
  id: option(z.string().optional(), 'Transaction id; the same id is ordered at most once'),
  author: setting(
    optionalText,
    'Sign as this author: a file with a signing seed, or a user in --dir',
  ),
  idPrefix: option(
    idPrefixSchema.optional(),
    'With --lines: the id of a line is this prefix, "-" and the line number; default: for a file ids from the records themselves, for a pipe a new prefix in each run, which orders the same input again',
  ),
  idColumn: text(
    'With --lines and a file: take the ids from this column, given by its title or number, or from this property of JSON objects. With --id-prefix, the prefix and "-" come first',
  ),
  newerVersion: toggle(
    'With --lines: the file replaces an earlier one, although most of its records are new; only these are ordered',
  ),
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

/** A name instead of what the file has would be in the ledger for ever. `curl` takes `@name` for the file. */
function refuseFileName(payload: string): void {
  const name = payload.replace(/^@/, '');
  if (!/^\S{1,255}$/.test(name) || !/[./]/.test(name)) return;
  if (!statSync(name, { throwIfNoEntry: false })?.isFile()) return;
  const file = shellWord(name);
  throw usageError(
    `${payload} is a file, and nothing was submitted. To submit its content as one transaction, write - < ${file}; one per line: --lines ${file}. To submit only the name: printf %s ${shellWord(payload)} | cairn submit -`,
  );
}

function requireOneSource(input: Input): void {
  const { payload, lines, id, idPrefix, idColumn, newerVersion, records, titles } = input;
  if (payload === undefined && lines === undefined) {
    throw usageError('Give a payload, - for standard input, or --lines with a file.');
  }
  if (payload !== undefined && lines !== undefined) {
    throw usageError('Give either a payload or --lines, not both.');
  }
  if (payload !== undefined && payload !== '-') refuseFileName(payload);
  // Node.js puts this character in place of bytes that are not UTF-8, so they are lost by now.
  if (payload?.includes('\ufffd')) {
    throw usageError(
      'The payload has bytes that are not UTF-8, so nothing was submitted. Set the terminal or the script to UTF-8, or give - and pass the bytes on standard input.',
    );
  }
  if (lines !== undefined && id !== undefined) {
    throw usageError('--id identifies one transaction; with --lines use --id-prefix.');
  }
  if (lines === undefined && idPrefix !== undefined) {
    throw usageError('--id-prefix requires --lines; use --id for one transaction.');
  }
  if (lines === undefined && idColumn !== undefined) {
    throw usageError('--id-column requires --lines; use --id for one transaction.');
  }
  if (lines === undefined && newerVersion) {
    throw usageError('--newer-version says what a file is, so it requires --lines.');
  }
  if (lines === undefined && (records !== undefined || titles !== undefined)) {
    throw usageError('--records and --titles say what a file has, so they require --lines.');
  }
}

async function submitOne(channel: ChannelClient, input: Input, session: Session): Promise<Result> {
  const { payload = '', id } = input;
  const { terminal, signal } = session;
  const bytes = payload === '-' ? await buffer(process.stdin) : payload;
  const receipt = await channel.submit(bytes, { id, signal }).catch((error) => {
    if (payload === '-' && process.stdin.isTTY) {
      terminal.note(`The payload that you typed is kept in ${saveToTempFile('payload', bytes)}.`);
    }
    throw error;
  });
  const again = receipt.duplicate ? paint('yellow', ' (it was ordered before)') : '';
  const place = `transaction ${receipt.index} of block ${receipt.block}`;
  return { json: receipt, text: `${tick} ${receipt.id} is ${place}${again}` };
}

/** `--lines` with a file or a pipe, and how far it has got. */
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
    const sayHowFar = (): void => {
      bar.stop();
      terminal.note(`${this.#summary()} Interrupted: ${this.#remainder()}.`);
      terminal.note(`The same input again completes the run: ${this.#commandAgain(terminal)}`);
    };
    signal.addEventListener('abort', sayHowFar);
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
      signal.removeEventListener('abort', sayHowFar);
    }
    const { isRead, unknown, exitCode } = this.#run;
    if (isRead && unknown === 0) {
      return { text: this.#summary(), notes: this.#whatFollows(terminal), exitCode };
    }
    const sentence = `The run is not complete: ${this.#remainder()}. The same input again completes it, and no line is ordered twice: ${this.#commandAgain(terminal)}`;
    return { text: this.#summary(), failure: unavailable('INCOMPLETE', sentence) };
  }

  #summary(): string {
    const { ordered, refused, duplicates, firstBlock, lastBlock } = this.#run;
    const { emptyRows } = this.#lines.reader();
    const where = ordered === 0 ? '' : ` in ${formatRange('block', firstBlock, lastBlock)}`;
    const before =
      duplicates === 0 ? '' : `, ${formatNumber(duplicates)} of them by an earlier attempt`;
    const empty = emptyRows === 0 ? '' : `; ${formatCount(emptyRows, 'empty row')} left out`;
    return `${formatCount(ordered, 'transaction')} ordered${where}${before}; ${formatNumber(refused)} refused${empty}.`;
  }

  /** The lines that a second run of the command has to complete. */
  #remainder(): string {
    const { unknown, open, lastRead, isRead } = this.#run;
    const without = unknown + open.length;
    const sent = `${formatCount(without, 'line')} without an outcome may be in a block`;
    const rest = `lines after ${formatNumber(lastRead)} were not sent`;
    return [...(without === 0 ? [] : [sent]), ...(isRead ? [] : [rest])].join('; ');
  }

  #whatFollows(terminal: Terminal): string[] {
    const { ordered, duplicates, refused } = this.#run;
    if (refused > 0) {
      const command = this.#commandAgain(terminal);
      return [
        ...this.#whatWasKnown(),
        `Correct the refused lines where they stand, then submit them with: ${command}`,
      ];
    }
    if (ordered === 0) {
      return [
        'The input has nothing to submit: it is empty, or has only titles and blank rows. Is it the right file?',
      ];
    }
    if (this.#lines.lineCount === null || duplicates < ordered) return this.#whatWasKnown();
    return [
      'Every line was in a block already, and no line is ordered twice. To order the file once more, choose a new --id-prefix.',
    ];
  }

  /** Another payment of the same amount reads like one that was repeated by mistake. */
  #whatWasKnown(): string[] {
    const { duplicates, duplicateLines } = this.#run;
    if (duplicates === 0) return [];
    return [
      `Already in a block, so not ordered again: ${formatCount(duplicates, 'record')} (${duplicateLines}). For a new order that reads the same, submit only its line, with a new --id-prefix.`,
    ];
  }

  /** Each line gets the same id again. */
  #commandAgain(terminal: Terminal): string {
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
  const { lines: path = '-', idColumn } = input;
  const lines = await openLines(path, { ...input, titled: headerNameIn(idColumn) });
  const ids = await knownOrFail(chooseIds(channel, lines, { ...input, signal }));
  return await new LineSubmission(input, lines, ids).run(channel, session);
}

/** Throws `INCOMPLETE` while nobody can say what the channel has: to go on could order lines twice. */
async function knownOrFail<T>(known: Promise<T>): Promise<T> {
  try {
    return await known;
  } catch (error) {
    if (!(error instanceof CairnError && error.retryable)) throw error;
    const message = `No line was sent, because it is not known whether the channel has the file already: ${error.message}`;
    throw unavailable('INCOMPLETE', `${message} Run the same command again.`);
  }
}

export const submitCommand = defineCommand({
  name: 'submit',
  summary: 'Submit transactions; wait until a majority has them on disk',
  examples: [
    ["cairn submit -c mychannel 'hello'", 'one transaction'],
    ['cairn submit -c mychannel --id order-17 - < order.json', 'from standard input, exactly once'],
    [
      "cairn submit -c mychannel --author billing 'hello'",
      'signed with the key of the user billing',
    ],
    [
      'cairn submit -c mychannel --lines orders.txt',
      'one per line, each exactly once; repeat the command after an interruption',
    ],
    [
      'cairn submit -c mychannel --lines - --id-prefix may < orders.txt',
      'the same from standard input; a pipe needs the prefix to be repeated',
    ],
    [
      'cairn submit -c mychannel --lines orders.csv --records csv --titles 1',
      'one per record of a table, without the row of titles',
    ],
    [
      'cairn submit -c mychannel --lines orders.csv --id-column number',
      'with the ids that the column number has',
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
      throw namingAuthor(error, input, session.clusterDir);
    });
  },
});
