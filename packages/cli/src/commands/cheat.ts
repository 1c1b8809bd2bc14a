/** `cairn cheat`: the most used commands on one screen. A test parses each of them. */

import { z } from 'zod';
import { defineCommand } from '../command.ts';
import { jsonOption } from '../options.ts';
import { columns } from '../present.ts';
import { paint, type Terminal } from '../terminal.ts';
import { typedCommand } from '../typed-commands.ts';

type Line = readonly [command: string, meaning: string];

export const cheatSheet: Readonly<Record<string, readonly Line[]>> = {
  'A cluster on this machine': [
    ['cairn up', 'NATS and five orderers, until Ctrl-C; -d returns when ready'],
    ['cairn down', 'stop what "up -d" started'],
    ['cairn orderer stop orderer1', 'start, restart and kill work alike'],
  ],
  Transactions: [
    ["cairn submit -c mychannel --id order-1 'hello'", 'exactly once under one id'],
    ['cairn prove order-1 -c mychannel --out FILE', 'proves it to anyone, offline'],
    ['cairn fetch order-1 -c mychannel', 'its block, time and payload'],
    ['cairn fetch newest -c mychannel', 'a block; 0 is the first configuration'],
    ['cairn follow -c mychannel', 'every new block'],
    ['cairn verify -c mychannel', 'all blocks of all orderers'],
  ],
  'What happens': [
    ['cairn status --watch', 'leaders, heights, problems'],
    ['cairn logs orderer1 --follow', 'logs; without a name those of all orderers'],
    ['cairn doctor', 'looks for faults and says how to mend them'],
    ['cairn explain NO_LEADER', 'an error code'],
    ['cairn config print orderer1', 'its settings, and where each comes from'],
  ],
  Channels: [
    ['cairn channel create -f payments.yaml', 'while the cluster runs'],
    ['cairn channel config set batch.maxTransactions=500 -c mychannel', 'larger or smaller blocks'],
    ['cairn channel config edit -c mychannel', 'all settings'],
    ['cairn member add orderer6 -c mychannel', 'remove and replace work alike'],
  ],
  'Users and data': [
    ['cairn user add billing --read-only', 'a NATS user; --http for a token'],
    ['cairn orderer backup orderer1', 'a copy of its data while it runs'],
  ],
};

/** Also what `cairn` alone prints. */
export function cheatText(terminal: Terminal): string {
  const typed = Object.entries(cheatSheet).map(([topic, lines]) => ({
    topic,
    rows: lines.map(([command, meaning]) => [
      `  ${typedCommand(terminal, command)}`,
      paint('dim', meaning),
    ]),
  }));
  const lines = columns(typed.flatMap(({ rows }) => rows)).split('\n');
  return typed
    .flatMap(({ topic, rows }) => [paint('bold', topic), ...lines.splice(0, rows.length)])
    .join('\n');
}

export const cheatCommand = defineCommand({
  name: 'cheat',
  summary: 'List the most used commands on one screen',
  examples: [
    ['cairn cheat', 'for people'],
    ['cairn cheat --json', 'for programs'],
    ['cairn submit --help', 'everything about one command'],
  ],
  schema: z.object({ json: jsonOption }),
  run: async (_, { terminal }) => ({ json: cheatSheet, text: cheatText(terminal) }),
});
