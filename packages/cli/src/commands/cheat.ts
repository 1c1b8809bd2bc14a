/** `cairn cheat`: the most common commands on one screen. A test checks that each one parses. */

import { z } from 'zod';
import { defineCommand } from '../framework/command.ts';
import { jsonOption } from '../framework/options.ts';
import { typedCommand } from '../framework/typed-commands.ts';
import { columns } from '../terminal/present.ts';
import { paint, type Terminal } from '../terminal/terminal.ts';

type Line = readonly [command: string, meaning: string];

export const cheatSheet: Readonly<Record<string, readonly Line[]>> = {
  'A cluster on this machine': [
    ['cairn up', 'start NATS and five orderers; -d runs them in the background'],
    ['cairn down', 'stop a background cluster'],
    ['cairn orderer stop orderer1', 'also: start, restart, kill'],
  ],
  Transactions: [
    ["cairn submit -c mychannel --id payment-1 'hello'", 'order a transaction exactly once'],
    [
      'cairn prove payment-1 -c mychannel --out FILE',
      'write a proof that anyone can verify offline',
    ],
    ['cairn fetch payment-1 -c mychannel', 'show its block, time and payload'],
    ['cairn fetch newest -c mychannel', 'show a block; 0 is the genesis block'],
    ['cairn follow -c mychannel', 'print each new block'],
    ['cairn verify -c mychannel', 'verify all blocks on all orderers'],
  ],
  Monitoring: [
    ['cairn status --watch', 'show leaders, heights and problems'],
    ['cairn logs orderer1 --follow', 'print logs; omit the name for all orderers'],
    ['cairn doctor', 'find problems and suggest fixes'],
    ['cairn explain NO_LEADER', 'explain an error code'],
    ['cairn config print orderer1', 'show its settings and their sources'],
  ],
  Channels: [
    ['cairn channel create -f payments.yaml', 'add a channel to a running cluster'],
    ['cairn channel config set batch.maxTransactions=500 -c mychannel', 'change the block size'],
    ['cairn channel config edit -c mychannel', 'edit all settings'],
    ['cairn member add orderer6 -c mychannel', 'also: remove, replace'],
  ],
  'Users and data': [
    ['cairn user add billing --read-only', 'add a NATS user; use --http for a token'],
    ['cairn orderer backup orderer1', 'back up a running orderer'],
  ],
};

/** `cairn` also prints this text when it is run without arguments. */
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
  summary: 'List the most common commands on one screen',
  examples: {
    'cairn cheat': 'print the cheat sheet',
    'cairn cheat --json': 'print it as JSON',
    'cairn submit --help': 'show the full help for one command',
  },
  schema: z.object({ json: jsonOption }),
  run: async (_, { terminal }) => ({ json: cheatSheet, text: cheatText(terminal) }),
});
