/**
 * `mixed`: a soak test. It runs every kind of application load through upgrades and faults, reports
 * memory and failed calls, and then checks all that the clients observed against the chain.
 */
import { copyFileSync, mkdtempSync, readdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Bench, say } from '../bench.ts';
import { readFlags, UsageError } from '../options.ts';
import { type CairnCluster, startCairn } from '../support/cairn-cluster.ts';
import { checkoutsOf, connectWith, thisCheckout } from '../support/checkout.ts';
import { format } from '../support/report.ts';
import { type Workspace, withWorkspace } from '../support/workspace.ts';
import { type Chain, readChain } from './chain.ts';
import { checkChain } from './checks.ts';
import { Clients } from './clients.ts';
import { type Deployment, deploy, readKeptBlocks } from './deployment.ts';
import { checkFailures, reportFailures } from './failures.ts';
import { flags, type MixedOptions } from './flags.ts';
import { runSchedule } from './schedule.ts';
import { Timeline } from './timeline.ts';
import { Usage } from './usage.ts';
import { waitUntil } from './wait.ts';

const MINUTE_MS = 60_000;
const SAMPLE_INTERVAL_MS = 2_000;
/** The retention of blocks, as a fraction of the run. */
const RETENTION = 1 / 60;
const PROBLEMS_SHOWN_MAX = 50;

export const mixedBench: Bench = {
  name: 'mixed',
  summary:
    'a soak test: all kinds of load, with upgrades, kills, a slow link, pruning and a backup',
  flags,
  async run(words) {
    const options = readFlags(flags, words);
    for (const name of ['minutes', 'channels', 'load', 'link-kbps'] as const) {
      if (options[name] === 0) throw new UsageError(`--${name} must be at least 1.`);
    }
    const first = checkoutsOf(options.against).at(-1)!;
    await withWorkspace(options.folder, async (workspace) => {
      const cluster = await startCairn(workspace, first);
      try {
        await soak(workspace, cluster, options);
      } catch (error) {
        say(`\nThe logs are in ${saveLogs(cluster, options.folder)}.`);
        throw error;
      }
    });
  },
};

async function soak(workspace: Workspace, cluster: CairnCluster, options: MixedOptions) {
  const durationMs = options.minutes * MINUTE_MS;
  let onCrash!: (error: Error) => void;
  const crash = new Promise<never>((_, reject) => {
    onCrash = reject;
  });
  const unlessCrashed = <Result>(work: Promise<Result>) => Promise.race([work, crash]);
  const plan = {
    channels: Array.from({ length: options.channels }, (_, at) => `mixed-${at + 1}`),
    previousRelease: options.against === '' ? null : cluster.checkout,
    keepMs: Math.ceil(RETENTION * durationMs),
    onCrash,
  };
  const deployment = await unlessCrashed(deploy(workspace, cluster, plan));
  const clients = await Clients.start(workspace, deployment, options.load);
  const timeline = new Timeline(durationMs);
  const usage = new Usage([
    ...deployment.orderers,
    ...deployment.applications,
    deployment.fileServer,
    { name: 'NATS', pid: cluster.broker.pid },
    ...clients.processes,
    { name: 'benchmark', pid: process.pid },
  ]);
  const run = { deployment, clients, timeline, usage };
  const { failures, calls } = clients.observed;
  const problems: string[] = [];
  try {
    await unlessCrashed(runLoad(run, options));
    problems.push(...(await unlessCrashed(verify(run))), ...checkFailures(failures, timeline));
  } finally {
    usage.report();
    say('\nSuccessful calls:');
    for (const [source, count] of Object.entries(calls)) say(`  ${source}: ${format(count)}`);
    reportFailures(failures, timeline);
  }
  if (problems.length > 0) {
    const shown = problems.slice(0, PROBLEMS_SHOWN_MAX).join('\n');
    throw new Error(`Failed checks: ${problems.length}\n${shown}`);
  }
  say('\nAll checks passed.');
}

interface Run {
  readonly deployment: Deployment;
  readonly clients: Clients;
  readonly timeline: Timeline;
  readonly usage: Usage;
}

/** The load outlasts the schedule if an orderer has not pruned every channel yet. */
async function runLoad(run: Run, options: MixedOptions): Promise<void> {
  const { deployment, clients } = run;
  const finished = new AbortController();
  const perform = async () => {
    const speed = { delayMs: options['link-delay-ms'], kilobitsPerSecond: options['link-kbps'] };
    await runSchedule(run, speed);
    await waitUntil('every orderer has pruned blocks of every channel', async () =>
      (await readKeptBlocks(deployment)).every((kept) => kept > 0),
    );
  };
  await Promise.all([perform().finally(() => finished.abort()), monitor(run, finished.signal)]);
  await waitUntil('every call has a final outcome', () => clients.collect({ stopCalls: true }));
}

async function monitor({ clients, timeline, usage }: Run, finished: AbortSignal): Promise<void> {
  const { receipts, failures } = clients.observed;
  for (let minute = 1; !finished.aborted; await sleep(SAMPLE_INTERVAL_MS)) {
    await clients.collect();
    usage.sample(timeline.elapsedMs);
    if (timeline.elapsedMs < minute * MINUTE_MS) continue;
    const counts = `${format(receipts.length)} receipts, ${format(failures.length)} failed calls`;
    timeline.log(`Minute ${minute++}: ${counts}, ${usage.describeLatest(MINUTE_MS)}`);
  }
}

/** Returns one sentence for each problem. */
async function verify({ deployment, clients, timeline }: Run): Promise<string[]> {
  const { observed } = clients;
  const pruned = Math.min(...(await readKeptBlocks(deployment)));
  timeline.log(`Every orderer has pruned at least ${format(pruned)} blocks of every channel.`);
  const reader = await connectWith(thisCheckout, deployment.natsUrl);
  const chains = new Map<string, Chain>();
  try {
    for (const name of deployment.channels) {
      const chain = await readChain(reader.channel(name));
      chains.set(name, chain);
      const { items, submitted, counters } = chain;
      const size = `${format(items.blocks.length)} blocks, ${format(submitted.size)} submissions`;
      timeline.log(`Verified ${name} from block 0: ${size}, counter ${format(counters.length)}.`);
    }
  } finally {
    await reader.close();
  }
  // After a timeout, the checks report where each stream stopped.
  await waitUntil(`all ${observed.streams.length} streams have caught up`, async () => {
    await clients.collect();
    return observed.streams.every(
      ({ channel, content, items }) => items.length >= chains.get(channel)!.items[content].length,
    );
  }).catch((error: Error) => timeline.log(error.message));
  const idle = Object.keys(observed.calls).filter((source) => observed.calls[source] === 0);
  return [
    ...[...chains.values()].flatMap((chain) => checkChain(chain, observed)),
    ...idle.map((source) => `No call succeeded: ${source}.`),
  ];
}

/** Copies the logs out of the workspace, and returns their new directory. */
function saveLogs({ folder, broker }: CairnCluster, parent: string): string {
  const saved = mkdtempSync(resolve(parent, 'mixed-logs-'));
  for (const file of readdirSync(folder).filter((name) => name.endsWith('.log'))) {
    copyFileSync(join(folder, file), join(saved, file));
  }
  writeFileSync(join(saved, 'nats.log'), broker.log());
  return saved;
}
