/**
 * The `channels`, `scrapes` and `member-down` parts of `calls`: the cost of hundreds of idle channels.
 * The clusters grow to each count in turn, so no channel is created twice.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '@cairn/client';
import { say } from '../bench.ts';
import { payloadOf, timeSeconds } from '../support/load.ts';
import { type Figures, format, report } from '../support/report.ts';
import { preciseCpuMs } from '../support/resources.ts';
import { runRounds } from '../support/rounds.ts';
import { sum } from '../support/statistics.ts';
import type { Workspace } from '../support/workspace.ts';
import { balanceLeaders } from './balance.ts';
import type { CallsOptions } from './flags.ts';
import { IDLE_AFTER_MS, measureIdle } from './idle.ts';
import { countMessages, Scraper } from './scrapes.ts';
import type { CairnSide } from './targets.ts';

const SUBMIT_TIMEOUT_MS = 300_000;

interface Side extends CairnSide {
  readonly client: Client;
  readonly scraper: Scraper;
  readonly names: string[];
  creationSeconds: number;
}

export async function measureChannels(
  workspace: Workspace,
  cairnSides: readonly CairnSide[],
  options: CallsOptions,
): Promise<void> {
  const sides: Side[] = [];
  for (const side of cairnSides) {
    const client = await side.cluster.connect();
    workspace.defer(() => client.close());
    sides.push({
      ...side,
      client,
      scraper: new Scraper(side.cluster),
      names: [],
      creationSeconds: 0,
    });
  }
  const compare = (load: string, rounds: number, measure: (side: Side) => Promise<Figures>) =>
    runRounds(
      sides.map((side) => ({ system: side.system, load, measure: () => measure(side) })),
      rounds,
    );
  const payload = payloadOf(options.size);
  const counts = options['idle-channels'];
  const isGrowthMeasured = options.parts.includes('channels') || options.parts.includes('scrapes');
  for (const count of isGrowthMeasured ? counts : []) {
    // The channels are created in one step per round, which makes the creation a paired figure.
    const missing = count - sides[0]!.names.length;
    const step = Math.ceil(missing / options.rounds);
    const created = await compare('create', Math.ceil(missing / step), (side) =>
      create(side, Math.min(step, count - side.names.length)),
    );
    // A client's first call to a channel also discovers the channel, so it is not measured.
    for (const side of sides) await writeToEach(side, payload);
    const series = [...created];
    if (options.parts.includes('channels')) {
      const writeWhenIdle = async (side: Side) => {
        await sleep(IDLE_AFTER_MS);
        return { Seconds: await timeSeconds(() => writeToEach(side, payload)) };
      };
      series.push(...(await compare('one write to each', options.rounds, writeWhenIdle)));
    }
    for (const { cluster } of sides) await balanceLeaders(cluster);
    series.push(...(await measureIdle(sides, 'idle', options)));
    if (options.parts.includes('scrapes')) {
      const messages = sides.map(async ({ system, cluster }) => ({
        system,
        load: 'idle messages',
        rounds: [await countMessages(cluster, options.rounds * options.seconds)],
      }));
      series.push(
        ...(await Promise.all(messages)),
        ...(await compare('scrape', options.rounds, ({ scraper }) => scraper.measure())),
      );
    }
    report(`${format(count)} channels`, series);
    say('');
    for (const { system, creationSeconds } of sides) {
      say(`${system} took ${format(creationSeconds, 1)} s to create ${format(count)} channels.`);
    }
  }
  if (!options.parts.includes('member-down')) return;
  for (const side of sides) {
    await growTo(side, counts.at(-1)!);
    await side.cluster.killOrderer(side.cluster.orderers.at(-1)!);
    await writeToEach(side, payload);
  }
  const idle = await measureIdle(sides, 'idle', options);
  // Only one cluster runs at a time, because even an idle one would slow down the other's start.
  for (const { cluster } of sides) await cluster.stopAll();
  const restarts = await compare('full restart', options.rounds, restart);
  report(`${format(sides[0]!.names.length)} channels, one member down`, [...idle, ...restarts]);
}

/** Starts a stopped cluster, and measures the time until every channel has a leader again. */
async function restart({ cluster }: Side): Promise<Figures> {
  const seconds = await timeSeconds(() => cluster.startAll());
  const cpuMs = sum(cluster.orderers.map(({ pid }) => preciseCpuMs(pid)));
  await cluster.stopAll();
  return { Seconds: seconds, 'CPU of the orderers, ms': cpuMs };
}

/** Creates the missing channels without measuring that. */
async function growTo({ system, cluster, names }: Side, count: number): Promise<void> {
  const existing = names.length;
  if (existing === count) return;
  say(`${system}: creating ${format(count - existing)} channels`);
  while (names.length < count) names.push(`tenant${names.length}`);
  await cluster.addChannels(names.slice(existing));
}

/** Runs one `cairn channel create` on a directory of definitions. */
async function create(side: Side, count: number): Promise<Figures> {
  const { cluster, names } = side;
  const directory = join(cluster.folder, `definitions-${names.length}`);
  const members = cluster.orderers.map(({ name }) => name).join(', ');
  mkdirSync(directory);
  for (let at = 0; at < count; at++) {
    const name = `tenant${names.length}`;
    names.push(name);
    writeFileSync(join(directory, `${name}.yaml`), `channel: ${name}\nmembers: [${members}]\n`);
  }
  const seconds = await timeSeconds(() => cluster.output('channel', 'create', '-f', directory));
  side.creationSeconds += seconds;
  return { 'Per channel, ms': (seconds * 1_000) / count };
}

function writeToEach({ client, names }: Side, payload: Uint8Array): Promise<unknown> {
  const options = { timeoutMs: SUBMIT_TIMEOUT_MS };
  return Promise.all(names.map((name) => client.channel(name).submit(payload, options)));
}
