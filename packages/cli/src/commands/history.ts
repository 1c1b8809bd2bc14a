/** `cairn history`: prints the verified versions of a key. */
import { jsonOfCommitted, type KeyEntry } from '@cairn/client';
import { notFound, usageError } from '@cairn/toolkit';
import { exitCodes } from '@cairn/transport';
import { z } from 'zod';
import { defineCommand } from '../command.ts';
import { withConnection } from '../connection.ts';
import { channelOption, connectionOptions, option, toggle, wholeNumber } from '../options.ts';
import { payloadPreview } from '../present.ts';
import { paint } from '../terminal.ts';

function entryLine({ version, timestamp, block, payload }: KeyEntry): string {
  const place = paint('dim', `${timestamp}  block ${block}`);
  // Hexadecimal takes two characters per byte, so this width never cuts a payload short.
  const text = payloadPreview(payload, 2 * payload.length);
  return `${paint('bold', String(version).padStart(6))}  ${place}  ${text}`;
}

export const historyCommand = defineCommand({
  name: 'history',
  summary: 'Print and verify the versions of a key',
  examples: [
    ['cairn history account-7 -c mychannel', 'show every version, oldest first'],
    ['cairn history account-7 -c mychannel --after 1', 'show the versions after version 1'],
    ['cairn history account-7 -c mychannel --newest --json', 'print the newest version as JSON'],
  ],
  schema: z.object({
    key: option(z.string(), 'The key, such as account-7', { positional: true }),
    channel: channelOption,
    after: option(wholeNumber(0).optional(), 'Start after this version'),
    newest: toggle('Print only the newest version'),
    ...connectionOptions,
  }),
  run: async (input, session) => {
    const { terminal, signal } = session;
    const { after, newest, json } = input;
    if (newest && after !== undefined)
      throw usageError('Specify only one of --after and --newest.');
    return await withConnection(input, session, async ({ client }) => {
      terminal.endWithReader(exitCodes.done);
      const key = client.channel(input.channel).key(input.key);
      const entries = newest ? [await key.newest({ signal })] : key.history({ after, signal });
      let printed = 0;
      for await (const entry of entries) {
        if (entry === null) break;
        const shown = { version: entry.version, ...jsonOfCommitted(entry) };
        terminal.print(json ? JSON.stringify(shown) : entryLine(entry));
        printed++;
      }
      if (printed > 0) return {};
      const missing = `The key ${key.name} of ${input.channel} has no versions`;
      if (after !== undefined) return { notes: [`${missing} after version ${after}.`] };
      throw notFound(`${missing}. Check its name, which is case-sensitive.`);
    });
  },
});
