/** Starts the ordering services that the Fabric benchmarks compare, and prints their results. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { until } from '../../support/until.ts';
import { say } from '../bench.ts';
import { dataFolder, UsageError, type Values } from '../options.ts';
import type { CpuSeconds } from '../support/cpu-time.ts';
import { makeFolder } from '../support/folder.ts';
import { describeMachine } from '../support/machine.ts';
import { formatSpread, spreadOf } from '../support/statistics.ts';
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

export type Figures = Record<string, number>;

export interface Side {
  readonly name: string;
  readonly service: Service;
  readonly rounds: Figures[];
  /** The same configuration with the checkout in `--against`. */
  readonly baseline: Side | undefined;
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
  const add = (name: string, service: Service, baseline?: Side): Side => {
    const side = { name, service, rounds: [], baseline };
    sides.push(side);
    return side;
  };
  for (const timeout of etcdraft === 'none' ? [] : (etcdraft || timeouts).split(',')) {
    add(`etcdraft, ${timeout}`, await network.etcdraft(timeout));
  }
  const program = resolve(against, 'packages/cli/bin/cairn.js');
  for (const timeout of timeouts.split(',')) {
    const baseline =
      against === ''
        ? undefined
        : add(`${against}, ${timeout}`, await network.cairn(timeout, program));
    add(`Cairn, ${timeout}`, await network.cairn(timeout), baseline);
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

/** Reverses the order of the sides in every other round, so that drift affects them equally. */
export async function runRounds(
  sides: readonly Side[],
  count: number,
  measure: (side: Side) => Promise<Figures>,
): Promise<void> {
  for (let round = 1; round <= count; round++) {
    say(`round ${round} of ${count}`);
    for (const side of round % 2 === 0 ? sides.toReversed() : sides) {
      side.rounds.push(await measure(side));
    }
  }
}

/** Returns the CPU time of the whole ordering service and of each kind of process in it. */
export function cpuFigures(spent: CpuSeconds, transactions: number): Figures {
  const figures: Figures = {};
  for (const [name, seconds] of spent) {
    for (const part of ['ordering service', name.replace(/\d$/, 's')]) {
      const key = `CPU µs per tx, ${part}`;
      figures[key] = (figures[key] ?? 0) + (seconds * 1e6) / transactions;
    }
  }
  return figures;
}

export function report({ name, rounds, baseline }: Side): void {
  say(`\n${name}${baseline ? ` (paired ratios to ${baseline.name})` : ''}`);
  const keys = Object.keys(rounds[0] ?? {});
  const width = Math.max(...keys.map(({ length }) => length));
  for (const key of keys) {
    const values = rounds.map((each) => each[key]!);
    const spread = spreadOf(values);
    const ratios = baseline?.rounds.map((each, round) => values[round]! / each[key]!);
    const cells = [
      key.padEnd(width),
      formatSpread(spread, spread.median < 100 ? 1 : 0).padEnd(26),
      ratios ? formatSpread(spreadOf(ratios), 2) : '',
    ];
    say(`  ${cells.join('  ').trimEnd()}`);
  }
}
