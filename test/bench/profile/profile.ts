/**
 * `profile`: runs the Cairn side of `peers` under V8's sampling profiler, and reports each
 * process's hot functions.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Bench, say } from '../bench.ts';
import { dataFolder, readFlags, type Values } from '../options.ts';
import { startBulkClient } from '../support/bulk.ts';
import { startCairn } from '../support/cairn-cluster.ts';
import { thisCheckout } from '../support/checkout.ts';
import { CHANNEL } from '../support/load.ts';
import { formatFigure } from '../support/report.ts';
import { type Workspace, withWorkspace } from '../support/workspace.ts';
import { type CpuProfile, selfTimes } from './self-time.ts';

const flags = {
  seconds: { value: 8, meaning: 'measured seconds' },
  size: { value: 1024, meaning: 'bytes of a payload' },
  open: { value: 4000, meaning: 'transactions open at once' },
  top: { value: 25, meaning: 'functions to show of each process' },
  folder: dataFolder,
};

export const profileBench: Bench = {
  name: 'profile',
  summary: 'Cairn under load: the functions in which each process spends its time',
  flags,
  async run(words) {
    const options = readFlags(flags, words);
    await withWorkspace(options.folder, (workspace) => runProfile(workspace, options));
  },
};

async function runProfile(workspace: Workspace, options: Values<typeof flags>): Promise<void> {
  const { folder } = workspace;
  const nodeOptions = (name: string) => [
    ...['--cpu-prof', `--cpu-prof-dir=${folder}`],
    `--cpu-prof-name=${name}.cpuprofile`,
  ];
  const checkout = { path: thisCheckout, isOther: false };
  const cluster = await startCairn(workspace, checkout, { nodeOptions });
  await cluster.addChannel(CHANNEL);
  const cairn = { checkout: thisCheckout, channel: CHANNEL };
  const plan = { url: cluster.broker.url, sizeBytes: options.size, records: 1, cairn };
  const client = await startBulkClient(workspace, plan, nodeOptions('client'));
  const roles = await cluster.findRoles(CHANNEL);
  const request = { seconds: options.seconds, window: options.open };
  const figures = await client.measure(request, { ...roles, NATS: [cluster.broker] });
  for (const [title, value] of Object.entries(figures)) say(`${title}: ${formatFigure(value)}`);
  say(`The leader is ${roles.leader[0].name}.`);
  // A process writes its profile only when it exits normally.
  await Promise.all([client.stop(), cluster.stopAll()]);
  for (const file of readdirSync(folder).filter((name) => name.endsWith('.cpuprofile'))) {
    report(join(folder, file), file.replace('.cpuprofile', ''), options.top);
  }
}

function report(path: string, name: string, top: number): void {
  const profile = JSON.parse(readFileSync(path, 'utf8')) as CpuProfile;
  const { busyMs, functions } = selfTimes(profile);
  say(`\n${name}: ${(busyMs / 1000).toFixed(1)} s on the main thread, start included`);
  for (const { label, selfMs } of functions.slice(0, top)) {
    const share = ((100 * selfMs) / busyMs).toFixed(1).padStart(5);
    say(`${share} %  ${selfMs.toFixed(0).padStart(6)} ms  ${label}`);
  }
}
