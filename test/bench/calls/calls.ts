/**
 * `calls`: measures callers that each make one call and wait for it, as applications do. All
 * clusters stay up throughout, and take turns under load.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { type Bench, say } from '../bench.ts';
import { findInstalled } from '../support/installed.ts';
import { format, report } from '../support/report.ts';
import { type Workspace, withWorkspace } from '../support/workspace.ts';
import { measureChannels } from './channels.ts';
import { drawChart, type Results } from './chart.ts';
import { prepareDisks } from './disks.ts';
import { measureFailover } from './failover.ts';
import { type CallsOptions, flags, parseOptions } from './flags.ts';
import { measureIdle } from './idle.ts';
import {
  type CairnSide,
  startCairnSide,
  startEtcdTarget,
  startJetStreamTarget,
  type Target,
} from './targets.ts';
import { measureLoads, warmUp } from './throughput.ts';

export const callsBench: Bench = {
  name: 'calls',
  summary: 'single calls and failover beside etcd and JetStream; idle cost and many channels',
  flags,
  async run(words) {
    const options = parseOptions(words);
    if (options.from !== '')
      return publish(JSON.parse(readFileSync(options.from, 'utf8')), options);
    await withWorkspace(options.folder, (workspace) =>
      runParts(workspace, { ...options, systems: findInstalled(options.systems) }),
    );
  },
};

async function runParts(workspace: Workspace, options: CallsOptions): Promise<void> {
  const { parts, systems } = options;
  if (parts.includes('failover')) report('Failover', await measureFailover(workspace, options));
  if (parts.every((part) => part === 'failover')) return;
  say(describeSettings(options));
  const disks = await prepareDisks(workspace, options.disk);
  const sides: CairnSide[] = [];
  for (const checkout of options.checkouts) {
    sides.push(await startCairnSide(workspace, checkout, disks, options));
  }
  const peers: Target[] = [];
  if (options.loads.length > 0 || parts.includes('idle')) {
    if (systems.includes('etcd')) peers.push(await startEtcdTarget(workspace, disks, options));
    if (systems.includes('jetstream'))
      peers.push(await startJetStreamTarget(workspace, disks, options));
  }
  if (options.loads.length > 0) {
    // The library of both checkouts comes first, so that the two run back to back.
    const targets = [0, 1].flatMap((at) => sides.flatMap((side) => side.targets[at] ?? []));
    await warmUp([...targets, ...peers], options);
    disks.throttle();
    const series = await measureLoads([...targets, ...peers], options);
    if (series.length === 0) throw new Error('None of the --systems can run these loads.');
    publish({ sizeBytes: options.size, series }, options);
  }
  if (parts.includes('idle')) {
    report('Idle', await measureIdle([...sides, ...peers], 'idle', options));
  }
  if (parts.some((part) => ['channels', 'scrapes', 'member-down'].includes(part)))
    await measureChannels(workspace, sides, options);
}

function publish(results: Results, { json, chart }: CallsOptions): void {
  report('Calls', results.series);
  if (json !== '') writeFileSync(json, `${JSON.stringify(results, null, 2)}\n`);
  if (chart !== '') writeFileSync(chart, drawChart(results));
}

function describeSettings(options: CallsOptions): string {
  const { rounds, seconds, size, token } = options;
  return [
    `${rounds} rounds of ${seconds} s`,
    `${options['warm-up']} s and ${format(options['lone-warm-up'])} lone calls of warm-up`,
    `${size}-byte payloads`,
    `${options.disk} disk`,
    `REST through the ${options['rest-server']}, ${token ? 'with' : 'without'} a token`,
  ].join('; ');
}
