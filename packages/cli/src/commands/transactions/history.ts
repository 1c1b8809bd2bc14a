/** `cairn history`: prints the verified versions of a key. */
import { jsonOfCommitted } from '@cairn/client/internal';
import { exitCodes } from '@cairn/platform';
import { notFound, usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand } from '../../framework/command.ts';
import { withConnection } from '../../framework/connection.ts';
import {
  channelOption,
  connectionOptions,
  option,
  toggle,
  wholeNumber,
} from '../../framework/options.ts';
import { timeSchema } from '../../since.ts';
import { transactionLine } from '../../terminal/present.ts';
import { paint } from '../../terminal/terminal.ts';
import { WriterNames } from '../../terminal/writer-names.ts';

export const historyCommand = defineCommand({
  name: 'history',
  summary: 'Print and verify the versions of a key',
  examples: {
    'cairn history account-7 -c mychannel': 'show every version, oldest first',
    'cairn history account-7 -c mychannel --after 1': 'show the versions after version 1',
    'cairn history account-7 -c mychannel --since 30d': 'show the versions of the last 30 days',
    'cairn history account-7 -c mychannel --reverse --limit 10': 'show the last ten versions',
    'cairn history account-7 -c mychannel --newest --json': 'print the newest version as JSON',
  },
  schema: z.object({
    key: option(z.string(), 'The key, such as account-7', { positional: true }),
    channel: channelOption,
    after: option(wholeNumber(0).optional(), 'Print only versions above this version', {
      valueName: 'VERSION',
    }),
    before: option(wholeNumber(1).optional(), 'Print only versions below this version', {
      valueName: 'VERSION',
    }),
    since: option(
      timeSchema.optional(),
      'Print only versions from this age or time on, such as 30d or 2026-12-01',
      { valueName: 'TIME' },
    ),
    until: option(timeSchema.optional(), 'Print only versions before this age or time', {
      valueName: 'TIME',
    }),
    reverse: toggle('Print the newest version first'),
    limit: option(wholeNumber(1).optional(), 'Print at most this many versions'),
    newest: toggle('Print only the newest version, like --reverse --limit 1'),
    names: toggle("Add the name and organization of each version's verified author"),
    ...connectionOptions,
  }),
  modes: {
    '--newest': [],
    '': ['after', 'limit'],
  },
  run: async (input, session) => {
    const { terminal, signal } = session;
    const { after, before, since, until, newest, json } = input;
    if (Number(until) < Number(since))
      throw usageError('--until must not be earlier than --since.');
    const range = { after, before, since, until };
    const order = { reverse: newest || input.reverse, limit: newest ? 1 : input.limit };
    return await withConnection(input, session, async ({ client }) => {
      terminal.endWithReader(exitCodes.done);
      const key = client.channel(input.channel).key(input.key);
      const names = input.names
        ? new WriterNames(session.clusterDir, terminal).warnIfEmpty()
        : null;
      let printed = 0;
      for await (const entry of key.history({ ...range, ...order, signal })) {
        const shown = {
          version: entry.version,
          ...jsonOfCommitted(entry),
          writer: names?.writerOf(entry),
        };
        terminal.print(
          json
            ? JSON.stringify(shown)
            : transactionLine(String(entry.version), entry, paint, names?.describe(entry)),
        );
        printed++;
        await terminal.drain(signal);
      }
      if (printed > 0) return {};
      const missing = `The key ${key.name} of ${input.channel} has no versions`;
      const isRange = (before ?? since ?? until) !== undefined;
      const notes = [isRange ? `${missing} in this range.` : `${missing} after version ${after}.`];
      // A script may poll a key that does not exist yet.
      if (after === 0 && !isRange) return { notes };
      // An empty statement must not hide a typo in the key.
      if ((isRange || after) && (await key.newest({ signal })) !== null) return { notes };
      throw notFound(`${missing}. Check its name, which is case-sensitive.`);
    });
  },
});
