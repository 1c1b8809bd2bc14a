/** Starts the ordering services that the Fabric benchmarks compare, and prints their results. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { until } from '../../support/until.ts';
import { say } from '../bench.ts';
import { dataFolder, UsageError, type Values } from '../options.ts';
import type { CpuSeconds } from '../support/cpu-time.ts';
import { makeFolder } from '../support/folder.ts';
import { describeMachine } from '../support/machine.ts';
import { type Figures, report, systemOf } from '../support/report.ts';
import { runRounds } from '../support/rounds.ts';
import { Network, type Service } from './network.ts';
import { connect, isServing } from './orderer-client.ts';

export const networkFlags = {
  programs: { value: '', meaning: 'the "bin" directory of a Fabric release, next to "config"' },
  against: { value: '', meaning: 'another built checkout of Cairn; the channel then uses V2_0' },
  timeouts: { value: '2s,10ms', meaning: 'the values of BatchTimeout to compare' },
  etcdraft: { value: '', meaning: 'other values of BatchTimeout for etcdraft, or "none"' },
  keys: { value: 'ecdsa', meaning: 'the key type of all certificates: ecdsa or ed25519' },
  folder: dataFolder,
};

export interface Side {
  readonly name: string;
  readonly service: Service;
}

const START_TIMEOUT_MS = 60_000;

export async function withServices(
  { programs, against, timeouts, etcdraft, keys, folder: parent }: Values<typeof networkFlags>,
  use: (network: Network, sides: readonly Side[]) => Promise<void>,
): Promise<void> {
  if (!['osnadmin', '../config/configtx.yaml'].every((file) => existsSync(join(programs, file)))) {
    throw new UsageError('--programs must be the "bin" directory of a Fabric 2.5 or 3.1 release.');
  }
  const folder = makeFolder(parent);
  for (const line of describeMachine(folder.path)) say(line);
  process.env.TMPDIR = folder.path;
  const network = new Network(resolve(programs), folder.path, { keys, isV2: against !== '' });
  const sides: Side[] = [];
  const add = (name: string, service: Service) => sides.push({ name, service });
  for (const timeout of etcdraft === 'none' ? [] : (etcdraft || timeouts).split(',')) {
    add(`etcdraft, ${timeout}`, await network.etcdraft(timeout));
  }
  const program = resolve(against, 'packages/cli/bin/cairn.js');
  for (const timeout of timeouts.split(',')) {
    const name = `Cairn, ${timeout}`;
    if (against !== '')
      add(systemOf(name, { isOther: true }), await network.cairn(timeout, program));
    add(name, await network.cairn(timeout));
  }
  for (const { name, service } of sides) {
    for (const client of connect(network, service)) {
      await until(`${name} serves`, () => isServing(client, network.signer), START_TIMEOUT_MS);
      client.close();
    }
  }
  await use(network, sides);
  for (const { service } of sides) await service.close();
  await folder.remove();
}

/** Measures the sides in paired rounds, and prints the results. */
export async function compare(
  sides: readonly Side[],
  load: string,
  rounds: number,
  measure: (side: Side) => Promise<Figures>,
): Promise<void> {
  const trials = sides.map((side) => ({ system: side.name, load, measure: () => measure(side) }));
  report('Fabric', await runRounds(trials, rounds));
}

/** Returns the CPU time of the whole ordering service and of each kind of process in it. */
export function cpuFigures(spent: CpuSeconds, transactions: number): Figures {
  const figures: Record<string, number> = {};
  for (const [name, seconds] of spent) {
    for (const part of ['ordering service', name.replace(/\d$/, 's')]) {
      const key = `CPU µs per tx, ${part}`;
      figures[key] = (figures[key] ?? 0) + (seconds * 1e6) / transactions;
    }
  }
  return figures;
}
