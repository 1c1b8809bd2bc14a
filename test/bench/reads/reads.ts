/**
 * `reads`: measures random reads of a chain that is longer than any cache. All clusters stay up
 * throughout, and take turns under load.
 */
import { resolve } from 'node:path';
import { type Bench, say } from '../bench.ts';
import { UsageError } from '../options.ts';
import { findInstalled } from '../support/installed.ts';
import { settleDisk } from '../support/machine.ts';
import { format, report, reportLoadRatios } from '../support/report.ts';
import { runRounds } from '../support/rounds.ts';
import { type Workspace, withWorkspace } from '../support/workspace.ts';
import { ledgerOf, streamOf } from './chains.ts';
import { flags, parseOptions, type ReadsOptions } from './flags.ts';
import { formatLoad, parseLoad } from './loads.ts';
import { measure, READ_RATE, warmUp } from './measure.ts';
import {
  isJetStreamLoad,
  startCairnTargets,
  startJetStreamTarget,
  type Target,
} from './targets.ts';

export const readsBench: Bench = {
  name: 'reads',
  summary: 'blocks, lookups, keys, proofs and streams of a long chain, beside JetStream',
  flags,
  async run(words) {
    const options = parseOptions(words);
    await withWorkspace(options.folder, (workspace) =>
      compare(workspace, { ...options, systems: findInstalled(options.systems) }),
    );
  },
};

async function startTargets(workspace: Workspace, options: ReadsOptions): Promise<Target[]> {
  const { systems, blocks, cold, pruned, transactions } = options;
  const parent = resolve(options.ledgers || workspace.folder);
  const targets: Target[] = [];
  if (systems.some((name) => name !== 'jetstream')) {
    const ledger = await ledgerOf(parent, options);
    // With identical code, a cluster that starts first and waits for the other measures slower.
    const started = options.checkouts.map((checkout) =>
      startCairnTargets(workspace, checkout, ledger, options),
    );
    // After a failure, the cleanup must also cover the cluster that is still starting.
    await Promise.allSettled(started);
    targets.push(...(await Promise.all(started)).flat());
  }
  // The same client of both checkouts runs back to back.
  targets.sort((a, b) => a.system.localeCompare(b.system, 'en'));
  const loads = options.loads.filter(isJetStreamLoad);
  if (systems.includes('jetstream') && loads.length > 0) {
    if (cold || pruned || transactions > 1) {
      say('Skipping jetstream, because --cold, --pruned and --transactions apply only to Cairn.');
    } else
      targets.push(await startJetStreamTarget(workspace, await streamOf(parent, blocks), loads));
  }
  if (targets.length > 0) return targets;
  throw new UsageError('None of the --systems can run these loads.');
}

async function compare(workspace: Workspace, options: ReadsOptions): Promise<void> {
  const { blocks, rounds, seconds, cold, loads } = options;
  const size = options.transactions > 1 ? ` of ${format(options.transactions)} transactions` : '';
  const chain = `${format(blocks)} ${options.pruned ? 'pruned ' : ''}blocks${size}`;
  const title = `${chain}, ${cold ? 'cold' : 'warm'} page cache`;
  say(`${title}; ${rounds} rounds of ${seconds} s; REST through a ${options['rest-server']}`);
  const targets = await startTargets(workspace, options);
  settleDisk();
  for (const target of targets) await warmUp(target, options);
  // Every round has all loads, so that two loads can also be compared in pairs.
  const trials = loads.flatMap((load) =>
    targets
      .filter((target) => target.loads.includes(load))
      .map((target) => ({
        system: target.system,
        load: formatLoad(load),
        measure: () => measure(target, load, options),
      })),
  );
  const series = await runRounds(trials, rounds);
  report(title, series);
  reportLoadRatios('The whole chain / a range of it: paired ratios', series, READ_RATE, (name) => {
    const isSame = (load: (typeof loads)[number]) => formatLoad({ ...load, range: 0 }) === name;
    return formatLoad(loads.find((load) => load.range > 0 && isSame(load)) ?? parseLoad(name));
  });
}
