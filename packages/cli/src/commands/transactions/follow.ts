/** `cairn follow` prints verified blocks or their transactions, in order and exactly once. */

import { KEY_PATTERN, type VerifiedBlock } from '@cairn/client';
import { checkTxId, LedgerError } from '@cairn/ledger';
import { exitCodes } from '@cairn/platform';
import { usageError, WaitState } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand, quoteForShell } from '../../framework/command.ts';
import { withConnection } from '../../framework/connection.ts';
import {
  blockName,
  connectionOptionNames,
  connectionOptions,
  option,
  optionalChannelOption,
  stateOption,
  text,
  toggle,
  wholeNumber,
} from '../../framework/options.ts';
import { timeSchema } from '../../since.ts';
import { type Bound, ID_PREFIX, idOf, timeOf } from '../../terminal/period.ts';
import { TrailPrinter } from '../../terminal/trail-printer.ts';
import { terminalWaitLog } from '../../terminal/wait-log.ts';
import { followArchive } from '../../verify/follow-archive.ts';

const afterSchema = z
  .string()
  .regex(
    /^(0|[1-9][0-9]{0,14}):[0-9a-f]{64}$/,
    'must be the number and the hash of a block, as in 41:8742dd…',
  )
  .transform((text) => {
    const [number, hash] = text.split(':') as [string, string];
    return { number: Number(number), hash };
  });

const idSchema = z
  .string()
  .transform((text) => ({ id: text.slice(ID_PREFIX.length) }))
  .refine(
    ({ id }) => !(checkTxId(id) instanceof LedgerError),
    `must have a valid transaction id after "${ID_PREFIX}", as in ${ID_PREFIX}close-2026-q3`,
  );

const boundSchema = z.string().transform((text, context): Bound => {
  const isId = text.startsWith(ID_PREFIX);
  const parsed = (isId ? idSchema : timeSchema).safeParse(text);
  if (parsed.success) return parsed.data;
  const asId = `${ID_PREFIX}${text}`;
  const hint =
    !isId && idSchema.safeParse(asId).success
      ? `. For a transaction id, write ${quoteForShell(asId)}, which requires --archive`
      : '';
  for (const { message } of parsed.error.issues)
    context.addIssue({ code: 'custom', message: `${message}${hint}` });
  return z.NEVER;
});

/** Includes the position, because the text and CSV formats have no block hashes. */
function describeOpenRange(last: z.infer<typeof afterSchema> | undefined, since?: Date): string {
  let start = 'the same --from';
  if (last !== undefined) start = `--after ${last.number}:${last.hash} as the only start`;
  else if (since !== undefined) start = `--since ${since.toISOString()}`;
  return `This range is incomplete: no block is at or after --until yet, so blocks can still be added to it. To miss none, continue with ${start}.`;
}

const LIVE_OPTIONS = [
  'channel',
  'from',
  'after',
  'since',
  'until',
  'count',
  ...connectionOptionNames,
] as const;

export const followCommand = defineCommand({
  name: 'follow',
  summary: 'Print and verify every new block, without gaps, until Ctrl-C',
  examples: {
    'cairn follow -c mychannel': 'new blocks from now on',
    'cairn follow -c mychannel --from 0 --json': 'all blocks, one JSON object per line',
    'cairn follow -c mychannel --from newest --count 1': 'one block, then exit',
    'cairn follow -c mychannel --since 1h': 'start with the blocks of the last hour',
    'cairn follow -c mychannel --since 2026-12-22 --until 2026-12-23 --json':
      'print all transactions of one day in local time, then exit',
    'cairn follow -c mychannel --after "$NUMBER:$HASH" --kind data':
      'continue after the last block that you have processed',
    'cairn follow -c mychannel --key-prefix account- --from oldest --json':
      'the versions of some keys, with a position for --after on each line',
    'cairn follow --archive /archive --genesis mychannel.genesis --transactions':
      'verify and print all transactions of an archive, without the cluster',
    'cairn follow -c mychannel --since 2026-12-22 --until 2026-12-23 --csv':
      'the transactions of one day, for a spreadsheet',
    'cairn follow --archive /archive --genesis mychannel.genesis --since id:close-q2 --until id:close-q3 --csv':
      'from one closing event to the next, including delayed events',
  },
  handlesInterrupt: true,
  schema: z.object({
    channel: optionalChannelOption,
    from: option(
      blockName('next', 'newest', 'oldest').optional(),
      'Start at this block: next, newest, oldest or a number; default next',
      { valueName: 'BLOCK' },
    ),
    after: option(
      afterSchema.optional(),
      'Continue after this block, NUMBER:HASH, which the channel must contain',
      { valueName: 'POSITION' },
    ),
    since: option(
      boundSchema.optional(),
      'Start at this age or time, such as 30m, 2d or 2026-12-24T18:00. With --archive, id:ID starts at that transaction',
      { valueName: 'TIME' },
    ),
    until: option(
      boundSchema.optional(),
      'Exit at this age or time (exclusive), or at the latest block. Starts at the oldest block by default. With --archive, id:ID exits before that transaction',
      { valueName: 'TIME' },
    ),
    kind: option(z.enum(['data', 'config']).optional(), 'Print only blocks of this kind'),
    transactions: toggle('Print transactions instead of blocks; not with --kind'),
    csv: toggle('Print CSV for a spreadsheet; implies --transactions. Only --json is byte-exact'),
    dateColumn: toggle(
      'With --csv, append the column local_date, by which a spreadsheet can group rows',
    ),
    names: toggle(
      "Add the name and organization of each transaction's verified author; implies --transactions",
      { excludes: 'kind' },
    ),
    keyPrefix: option(
      z.string().regex(KEY_PATTERN, 'must be the beginning of a key, such as account-').optional(),
      'Print only versions of the keys that start with this text; implies --transactions',
    ),
    count: option(wholeNumber(1).optional(), 'Exit after printing this many blocks'),
    archive: text(
      'Print the archive at this directory or URL instead of a channel, then exit; requires --genesis',
      { valueName: 'DIR|URL' },
    ),
    genesis: text('Verify --archive against the genesis block in this file', { valueName: 'FILE' }),
    complete: toggle(
      'Require --archive to have every block of its checkpoint, and to reach --since and --until',
    ),
    proof: text(
      'Require --archive to have the transaction and history of the proof in this file; implies --complete',
      { valueName: 'FILE' },
    ),
    state: stateOption,
    ...connectionOptions,
  }),
  modes: {
    '--archive': [
      'genesis',
      'state',
      'complete',
      'proof',
      'transactions',
      'csv',
      'dateColumn',
      'keyPrefix',
      'since',
      'until',
    ],
    '--key-prefix': ['transactions', 'csv', 'dateColumn', ...LIVE_OPTIONS],
    '--transactions': ['csv', 'dateColumn', ...LIVE_OPTIONS],
    '--csv': ['dateColumn', ...LIVE_OPTIONS],
    '': ['kind', ...LIVE_OPTIONS],
  },
  run: async (input, session) => {
    const { archive, channel: name, json } = input;
    const [since, until] = [timeOf(input.since), timeOf(input.until)];
    if (input.csv && json) throw usageError('Specify only one of --csv and --json.');
    if (input.dateColumn && !input.csv) throw usageError('--date-column requires --csv.');
    if (since !== undefined && until !== undefined && until < since) {
      throw usageError('--until must not be earlier than --since.');
    }
    if (archive !== undefined) return await followArchive(archive, input, session);
    if (name === undefined) throw usageError('--channel is missing. See "cairn follow --help".');
    const id = idOf(input.since) ?? idOf(input.until);
    if (id !== undefined) {
      throw usageError(
        `${ID_PREFIX}${id} requires --archive. Write an archive with "cairn archive -c ${name} --to DIRECTORY --once".`,
      );
    }
    return await withConnection(input, session, async ({ client, bus }) => {
      const { signal, terminal } = session;
      const { after, keyPrefix, count } = input;
      if ([since, after, input.from].filter((start) => start !== undefined).length > 1) {
        throw usageError('Specify only one of --since, --after and --from.');
      }
      if (input.from === 'next' && until !== undefined) {
        throw usageError('--until reads existing blocks, so it cannot start at --from next.');
      }
      terminal.endWithReader(exitCodes.done);
      const waits = new WaitState(terminalWaitLog(terminal));
      waits.watchConnection(bus);
      const channel = client.channel(name);
      const printer = new TrailPrinter(session, input);
      try {
        let from = after ?? (input.from === 'next' ? undefined : input.from);
        if (!json && until === undefined) {
          // Fix the start first, so that every block after this note is printed.
          if (from === 'newest') from = (await channel.height({ signal })) - 1;
          else if (since === undefined) from ??= await channel.height({ signal });
          terminal.note(`Following ${name}. Press Ctrl-C to stop.`);
        }
        const range = { from, since, signal };
        const live = { ...range, onConnectionChange: waits.listenerFor('stream') };
        if (printer.printsTransactions && until === undefined) {
          for await (const group of channel.followTransactions({ ...live, keyPrefix })) {
            printer.printGroup(group);
            if (printer.printed === count) break;
            await terminal.drain(signal);
          }
          return {};
        }
        // The printer applies --kind and --until, because a block that they exclude can be a recovery.
        const blocks = until === undefined ? channel.follow(live) : channel.blocks(range);
        let last: VerifiedBlock | undefined;
        for await (const block of blocks) {
          last = block;
          printer.printBlock(block);
          if (printer.printed === count) return {};
          if (printer.period.isClosed) break;
          await terminal.drain(signal);
        }
        printer.end();
        if (printer.printed === 0 && input.from === 'newest') {
          terminal.note('There are no blocks in this range, which starts at the newest block.');
        }
        if (until !== undefined && !printer.period.isClosed) {
          terminal.note(describeOpenRange(last ?? after, since));
        }
        return {};
      } catch (error) {
        if (signal.aborted) return { exitCode: exitCodes.interrupted };
        throw error;
      } finally {
        waits.close();
      }
    });
  },
});
