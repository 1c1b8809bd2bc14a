/**
 * `round-trips`: runs the manual's first commands, the tutorial, the library's calls and the REST
 * routes on a cluster with default settings, in which all orderers and clients are far apart.
 */
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ChannelClient } from '@cairn/client';
import { checkout } from '../docs/checkout.ts';
import { cairn } from '../support/command.ts';
import { type Bench, say } from './bench.ts';
import { dataFolder, readFlags, UsageError, type Values } from './options.ts';
import { type LocalCluster, withLocalCluster } from './support/local-cluster.ts';
import { describeMachine } from './support/machine.ts';
import { spreadOf } from './support/statistics.ts';

const flags = {
  apart: { value: 300, meaning: 'ms from any orderer or client to any other and back' },
  rounds: { value: 5, meaning: 'repetitions of each library call' },
  folder: dataFolder,
};

export const roundTripsBench: Bench = {
  name: 'round-trips',
  summary: 'the latency of commands, library calls and REST routes when all parties are far apart',
  flags,
  run: async (words) => runRoundTrips(readFlags(flags, words)),
};

/** Each step throws if it fails. */
type Steps = readonly (readonly [name: string, run: () => PromiseLike<unknown>])[];

/** Getting started mentions most of these in its text, before it creates a channel. */
const MAINTENANCE = [
  'orderer start orderer5',
  'member transfer-leader orderer1 -c mychannel',
  'orderer kill orderer1',
  'submit -c mychannel after-the-kill',
  'orderer start orderer1',
  'orderer drain orderer2',
  'logs --pretty',
  'status',
  'doctor',
  'tour',
];

async function runRoundTrips({ apart, rounds, folder }: Values<typeof flags>): Promise<void> {
  if (apart === 0 || rounds === 0) throw new UsageError('--apart and --rounds must be at least 1');
  for (const line of describeMachine('.')) say(line);
  let failures = 0;
  const measure = async (steps: Steps, repetitions = 1): Promise<void> => {
    for (const [name, run] of steps) {
      try {
        const trips: number[] = [];
        while (trips.length < repetitions) {
          const startMs = performance.now();
          await run();
          trips.push((performance.now() - startMs) / apart);
        }
        const { median, min, max } = spreadOf(trips);
        const range = repetitions > 1 ? ` (${min.toFixed(1)}..${max.toFixed(1)})` : '';
        say(`${median.toFixed(1).padStart(5)} round trips${range}  ${name}`);
      } catch (error) {
        failures += 1;
        say(`FAILED  ${name}: ${error}`);
      }
    }
  };
  const plan = { folder, orderers: 5, channels: ['mychannel'], roundTripMs: apart };
  await withLocalCluster(plan, async (cluster) => {
    const client = await cluster.connect();
    const channel = client.channel('mychannel');
    const { channelId } = await channel.submit('first', { id: 'first' });
    await measure(libraryCalls(channel), rounds);
    await client.close();
    await measure(restRoutes(cluster, channelId));
    writeFileSync(join(cluster.project, 'channels', 'payments.yaml'), 'channel: payments\n');
    const documented = ['README.md', 'docs/getting-started.md'].map(readPage).flatMap(commandsIn);
    documented.splice(
      documented.findIndex((line) => line.startsWith('channel create')),
      0,
      ...MAINTENANCE,
    );
    await measure(commands(cluster, documented));
    await measure(tutorial(cluster));
  });
  if (failures > 0) throw new Error(`${failures} steps failed.`);
}

function libraryCalls(channel: ChannelClient): Steps {
  let updates = 0;
  const decide = () => ({ payload: 'paid', append: ['+1'] });
  const readFirst = async (items: AsyncIterable<unknown>): Promise<void> => {
    for await (const _ of items) return;
    throw new Error('the stream is empty');
  };
  const keys = Array.from({ length: 100 }, (_, at) => channel.key(`account-${at}`));
  return Object.entries({
    submit: () => channel.submit('x'),
    update: () => channel.update({ id: `update-${++updates}`, keys: ['shop'] }, decide),
    block: () => channel.block(1),
    height: () => channel.height(),
    newest: () => channel.key('shop').newest(),
    'newest of 100 keys': () => Promise.all(keys.map((key) => key.newest())),
    'lookup of a committed id': () => channel.lookup('first'),
    'lookup of an unused id': () => channel.lookup('unused'),
    prove: () => channel.prove('first'),
    'first block of blocks': () => readFirst(channel.blocks()),
    'first block of follow': () => readFirst(channel.follow({ from: 0 })),
  });
}

function restRoutes(cluster: LocalCluster, channelId: string): Steps {
  const channel = 'channels/mychannel';
  const log = `${channel}/log/${channelId}`;
  const batchOf = (id: string) => JSON.stringify({ transactions: [{ id, text: 'x' }] });
  const routes: readonly (readonly [path: string, expected: string, body?: string])[] = [
    [`${channel}/transactions`, '"block"', '{}'],
    [`${channel}/batches`, '"block"', batchOf('batched')],
    [`${channel}/atomic-batches`, '"block"', batchOf('atomic')],
    [`${channel}/keys/rest?after=0`, '"block"', '{"eventId":"rest"}'],
    [`${channel}/keys/rest`, '"version":1'],
    [`${channel}/transactions/first?payload=true`, 'committed'],
    [`${channel}/transactions/first/proof`, 'tlog-proof'],
    [`${channel}/blocks/newest`, 'rest@1'],
    [`${channel}/blocks`, 'rest@1'],
    [`${log}/checkpoint`, 'mychannel'],
    [`${log}/update/1`, 'mychannel'],
    [`${log}/proof/1`, 'tlog-proof'],
    [`${log}/tile/0/000.p/1`, ''],
    [`${channel}/events?lastEventId=0`, 'event: block'],
    [`${channel}/live?once=true&lastEventId=0`, 'event: block'],
    [`${channel}/transaction-events?from=oldest`, '"first"'],
    [channel, '"leader":"'],
    ['channels', '"leader":"'],
    ['cluster', '"up":5'],
    ['whoami', '"user"'],
  ];
  const { http } = cluster.orderers()[0]!;
  return routes.map(([path, expected, body]) => [
    `${body === undefined ? 'GET' : 'POST'} /v1/${path.replace(channelId, 'ID')}`,
    () => requestUntil(`${http}/v1/${path}`, expected, body),
  ]);
}

/** Stops reading at the expected text, because an event stream never ends. */
async function requestUntil(url: string, expected: string, body?: string): Promise<void> {
  const headers = { 'Content-Type': 'application/json' };
  const post = body !== undefined && { method: 'POST', headers, body };
  const response = await fetch(url, { ...post, signal: AbortSignal.timeout(30_000) });
  let text = '';
  for await (const chunk of response.body ?? []) {
    text += Buffer.from(chunk).toString();
    if (response.ok && text.includes(expected)) return;
  }
  throw new Error(`status ${response.status} without ${expected}: ${text.slice(0, 300)}`);
}

const readPage = (path: string): string => readFileSync(join(checkout, path), 'utf8');

/** Omits `cairn up`, because the cluster is running, and gives `cairn follow` an end. */
const commandsIn = (page: string): string[] =>
  Array.from(page.matchAll(/^(?:\$ )?cairn (?!up)([^#\n]+)/gm), ([, line = '']) =>
    line
      .trim()
      .replace(' --dir .cairn', '')
      .replace(/^follow .*/, '$& --count 3'),
  );

const commands = (cluster: LocalCluster, lines: readonly string[]): Steps =>
  lines.map((line) => {
    const words = Array.from(line.matchAll(/'([^']*)'|\S+/g), ([word, quoted]) => quoted ?? word);
    return [`cairn ${line}`, () => cluster.run(...words)];
  });

/** Uses the channel that Getting started creates, because both pages use the id `payment-17`. */
function tutorial(cluster: LocalCluster): Steps {
  const page = readPage('docs/tutorial.md').replaceAll('mychannel', 'payments');
  writeFileSync(join(cluster.project, 'package.json'), '{ "type": "module" }');
  symlinkSync(join(checkout, 'node_modules'), join(cluster.project, 'node_modules'));
  for (const [, file = '', code = ''] of page.matchAll(/^```js\n\/\/ (\S+)\n(.*?)^```$/gms)) {
    writeFileSync(join(cluster.project, file), code);
  }
  const runWallet = async (): Promise<void> => {
    const program = join(cluster.project, 'main.js');
    const environment = { CAIRN_DIR: cluster.directory };
    const { stdout, stderr } = await cairn([], {
      program,
      environment,
      directory: cluster.project,
    });
    if (!stdout.includes('payment-17  -30  balance 70')) throw new Error(stdout + stderr);
  };
  return [['node main.js', runWallet], ...commands(cluster, commandsIn(page))];
}
