/** Starts the ordering services that the Fabric benchmarks compare, and prints their results. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { until } from '../../support/until.ts';
import { say } from '../bench.ts';
import { dataFolder, UsageError, type Values } from '../options.ts';
import { makeFolder } from '../support/folder.ts';
import { describeMachine } from '../support/machine.ts';
import { formatSpread, spreadOf } from '../support/statistics.ts';
import { Network, type Service } from './network.ts';
import { connect, isServing } from './orderer-client.ts';

export const networkFlags = {
  programs: { value: '', meaning: 'the "bin" directory of a Fabric release, next to "config"' },
  against: { value: '', meaning: 'another built checkout of Cairn; the channel then uses V2_0' },
  timeouts: { value: '2s,10ms', meaning: 'the values of BatchTimeout to compare' },
  keys: { value: 'ecdsa', meaning: 'the key type of all certificates: ecdsa or ed25519' },
  folder: dataFolder,
};

export type Figures = Record<string, number>;

export interface Side {
  readonly name: string;
  readonly service: Service;
  readonly rounds: Figures[];
}

const START_TIMEOUT_MS = 60_000;

export async function withServices(
  { programs, against, timeouts, keys, folder: parent }: Values<typeof networkFlags>,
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
  const add = (name: string, service: Service) => sides.push({ name, service, rounds: [] });
  for (const timeout of timeouts.split(',')) {
    add(`etcdraft, ${timeout}`, await network.etcdraft(timeout));
    add(`Cairn, ${timeout}`, await network.cairn(timeout));
    if (against === '') continue;
    const program = resolve(against, 'packages/cli/bin/cairn.js');
    add(`${against}, ${timeout}`, await network.cairn(timeout, program));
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

export function report({ name, rounds }: Side): void {
  say(`\n${name}`);
  const keys = Object.keys(rounds[0] ?? {});
  const width = Math.max(...keys.map(({ length }) => length));
  for (const key of keys) {
    say(`  ${key.padEnd(width)}  ${formatSpread(spreadOf(rounds.map((each) => each[key]!)), 0)}`);
  }
}
