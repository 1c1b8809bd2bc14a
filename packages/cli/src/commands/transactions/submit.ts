/**
 * `cairn submit`: submits one transaction from an argument or standard input, one transaction per
 * line of a file, or an atomic batch.
 */

import { constants, existsSync, statSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import type { ChannelClient, Receipt } from '@cairn/client';
import { authorFile, type ClusterDirectory } from '@cairn/cluster';
import { isAccessible, saveToTempFile, usageError } from '@cairn/toolkit';
import { CairnError, withoutSecrets } from '@cairn/transport';
import { z } from 'zod';
import {
  defineCommand,
  flagsFor,
  quoteForShell,
  type Result,
  type Session,
} from '../../framework/command.ts';
import { withConnection } from '../../framework/connection.ts';
import {
  argument,
  channelOption,
  connectionOptions,
  inputFile,
  option,
  optionalText,
  setting,
  text,
  toggle,
  wholeNumber,
} from '../../framework/options.ts';
import { readTextInput } from '../../given-file.ts';
import { tick } from '../../terminal/present.ts';
import { paint } from '../../terminal/terminal.ts';
import { NOT_SENT, trackSubmission } from './submit-interruption.ts';
import { submitLines } from './submit-lines.ts';

const idPrefixSchema = z
  .string()
  .regex(
    /^(?!config-)[\x21-\x7e]{1,50}$/,
    'must be 1 to 50 printable ASCII characters without spaces, not beginning with config-',
  );

const schema = z.object({
  payload: argument(z.string().optional(), 'The payload; - reads it from standard input'),
  channel: channelOption,
  lines: inputFile(
    'Submit each non-blank line of this text file (- for standard input) as a transaction. The payload is the line in UTF-8, including spaces but without the line ending or byte order mark',
  ),
  records: option(
    z.enum(['lines', 'csv', 'json']).optional(),
    'How to split the input. "csv": one record each, allowing multi-line cells and skipping empty records; "json": one value or array element each, without the whitespace between tokens; "lines": one line each, whatever it contains',
    { valueName: 'FORMAT' },
  ),
  headerRows: option(wholeNumber(0).optional(), 'Number of header rows to skip', {
    formerly: 'titles',
  }),
  id: option(z.string().optional(), 'Transaction id; the same id is ordered at most once'),
  key: text('Append to this key; the payload must be a JSON object with an "eventId"'),
  after: option(
    wholeNumber(0).optional(),
    'With --key: append only if this is the newest version; 0 for a new key',
    { valueName: 'VERSION' },
  ),
  atomic: inputFile(
    'Commit all transactions of this JSON file (- for standard input) in one block, or none of them. The format is {"transactions":[...]}, and each has "text" or a base64 "payload", and either "id" or "key" and "after"',
  ),
  author: setting(optionalText, 'Sign as this author: a signing seed file, or a user in --dir'),
  idPrefix: option(
    idPrefixSchema.optional(),
    'Use PREFIX-LINENUMBER as the id. By default, ids for a file are derived from its records, and a pipe gets a new prefix on each run, so the same input would be ordered again',
  ),
  idColumn: text(
    'For a file: take ids from this column (by header or number) or JSON property. With --id-prefix, the id is PREFIX-VALUE',
  ),
  newerVersion: toggle(
    'Treat the file as a newer version of an earlier one, even though most of its records are new; only new records are ordered',
  ),
  similar: option(
    z.enum(['skip', 'submit']).optional(),
    'How to treat a record that the ledger has in a spelling that could be a different value, such as 1.10 and 1.1. "skip": as the same record; "submit": as a new transaction. By default, nothing is submitted',
    { valueName: 'ACTION' },
  ),
  unordered: toggle(
    'Send several requests at a time, which is faster over a long distance. Lines may then be committed out of order',
  ),
  dryRun: toggle('For a file: list what would be submitted and skipped, and submit nothing'),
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
  // Any error, such as a name that is too long, means that the payload is not a file name.
  if (!isAccessible(name, constants.F_OK) || !statSync(name).isFile()) return;
  const file = quoteForShell(name);
  throw usageError(
    `${payload} is a file, so nothing was submitted. To submit its content as one transaction, use - < ${file}. For one transaction per line, use --lines ${file}. To submit the name itself: printf %s ${quoteForShell(payload)} | cairn submit -`,
  );
}

function checkSource({ payload, lines, atomic, key, after }: Input): void {
  if ((payload ?? lines ?? atomic) === undefined) {
    throw usageError('Specify a payload, - for standard input, or --lines with a file.');
  }
  if (key !== undefined && after === undefined) {
    throw usageError('Specify both --key and --after: the newest version, or 0 for a new key.');
  }
  if (payload !== undefined && payload !== '-') rejectFileName(payload);
  // Node.js replaces invalid UTF-8 in arguments with U+FFFD, so the original bytes are already
  // lost.
  if (payload?.includes('\ufffd')) {
    throw usageError(
      'The payload is not valid UTF-8, so nothing was submitted. Set your terminal or script to UTF-8, or use - and pass the bytes on standard input.',
    );
  }
}

async function submitOne(channel: ChannelClient, input: Input, session: Session): Promise<Result> {
  const { payload = '', id, key, after = 0 } = input;
  const { terminal, signal } = session;
  const bytes = payload === '-' ? await buffer(process.stdin) : payload;
  const isTyped = payload === '-' && process.stdin.isTTY;
  const saveTyped = () =>
    `The payload that you typed is saved in ${saveToTempFile('payload', bytes)}.`;
  const advise = ([sentId = '']: readonly string[]): string => {
    const same = key === undefined ? `--id ${quoteForShell(sentId)}` : `--after ${after}`;
    const content = payload === '-' ? 'input' : 'payload';
    const advice = `To get the receipt without creating a duplicate, repeat the command with ${same} and the same ${content}.`;
    return isTyped ? `${advice} ${saveTyped()}` : advice;
  };
  const submit = (): Promise<Receipt> =>
    key === undefined
      ? channel.submit(bytes, { id, signal })
      : channel.key(key).append(bytes, { after, signal });
  const receipt = await trackSubmission(session, submit, advise).catch((error) => {
    if (isTyped && !signal.aborted) terminal.note(saveTyped());
    throw error;
  });
  return { json: receipt, text: describeReceipt(receipt) };
}

function describeReceipt({ id, index, block, duplicate }: Receipt): string {
  const again = duplicate ? paint('yellow', ' (already ordered)') : '';
  return `${tick} ${id} is transaction ${index} of block ${block}${again}`;
}

async function submitAtomic(
  channel: ChannelClient,
  path: string,
  session: Session,
): Promise<Result> {
  // The file has the format of the REST API. Other uses of this command do not need that package.
  const { parseAtomicBatch } = await import('@cairn/gateway');
  const { source, text } = await readTextInput(path);
  const items = parseAtomicBatch(Buffer.from(text), source);
  const receipts = await trackSubmission(
    session,
    () => channel.submitAtomic(items, { signal: session.signal }),
    () =>
      'To get the receipts without creating duplicates, repeat the command with the same input.',
  );
  return { json: { status: 200, receipts }, text: receipts.map(describeReceipt).join('\n') };
}

/**
 * Adds a hint to a `NOT_SIGNED` error, and returns other errors unchanged. `--user` selects the
 * login and `--author` selects the signer. Both take the same user name, so it is easy to assume
 * that one is enough.
 */
export function withAuthorHint(
  error: unknown,
  { user, author }: Pick<Input, 'user' | 'author'>,
  clusterDir: ClusterDirectory,
): unknown {
  const isUnsigned = error instanceof CairnError && error.code === 'NOT_SIGNED';
  if (!isUnsigned || author !== undefined || user === undefined) return error;
  if (!existsSync(clusterDir.signingSeed(user))) return error;
  const rejection = error.refusal;
  const message = `This channel only accepts transactions signed by its writers. Add "--author ${user}"; --user only sets the login.`;
  return new CairnError({ ...rejection, error: { ...rejection.error, message } });
}

/** Returns the command that repeats an import with the same id for each line. */
function resumeCommand(input: Input, idPrefix: string | undefined): string {
  const server = input.server?.split(',').map(withoutSecrets).join();
  return `cairn submit ${flagsFor(submitCommand.options, { ...input, server, idPrefix })}`;
}

export const submitCommand = defineCommand({
  name: 'submit',
  summary: 'Submit transactions; wait until a majority has them on disk',
  examples: {
    "cairn submit -c mychannel 'hello'": 'submit one transaction',
    'cairn submit -c mychannel --id payment-17 - < payment.json':
      'submit standard input exactly once',
    'cairn submit -c mychannel --key account-7 --after 0 \'{"eventId":"deposit-1","amount":100}\'':
      'append the first version of a key',
    'cairn submit -c mychannel --atomic transfer.json':
      'commit all transactions of the file, or none',
    "cairn submit -c mychannel --author billing 'hello'": 'sign with the key of the user billing',
    'cairn submit -c mychannel --lines payments.txt':
      'submit each line exactly once; safe to repeat after an interruption',
    'cairn submit -c mychannel --lines - --id-prefix may < payments.txt':
      'read lines from standard input; use the same prefix to repeat safely',
    'cairn submit -c mychannel --lines payments.csv --records csv --header-rows 1':
      'submit each CSV record, skipping the header row',
    'cairn submit -c mychannel --lines payments.csv --id-column number':
      'take the ids from the column named "number"',
    'cairn submit -c mychannel --lines payments.txt --dry-run':
      'show what would be submitted and skipped',
  },
  schema,
  optionGroups: { '--lines': 'Import options (with --lines)' },
  modes: {
    '--atomic': [],
    '--lines': [
      'records',
      'headerRows',
      'idPrefix',
      'idColumn',
      'newerVersion',
      'similar',
      'unordered',
      'dryRun',
    ],
    '--key': ['payload', 'after'],
    '<payload>': ['id'],
  },
  run: async (input, session) => {
    checkSource(input);
    session.effects?.describeWith(() => NOT_SENT);
    return await withConnection(input, session, ({ client }) => {
      const { author } = input;
      const signing = author !== undefined && { author: authorFile(session.clusterDir, author) };
      const channel = client.channel(input.channel, { ...signing });
      if (input.atomic !== undefined) return submitAtomic(channel, input.atomic, session);
      return input.lines === undefined
        ? submitOne(channel, input, session)
        : submitLines(channel, input, session, (idPrefix) => resumeCommand(input, idPrefix));
    }).catch((error) => {
      throw withAuthorHint(error, input, session.clusterDir);
    });
  },
});
