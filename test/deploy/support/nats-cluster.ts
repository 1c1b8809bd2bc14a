/**
 * Runs the NATS servers of deploy/compose as local processes, with the same configuration files,
 * users, route password and command. Only addresses and paths differ.
 */
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../../docs/checkout.ts';
import { type GuardedProcess, startGuarded } from '../../support/guarded-process.ts';
import { countPeers, waitForAllRoutes } from '../../support/nats-monitor.ts';
import { findNatsServer } from '../../support/nats-server.ts';
import { until } from '../../support/until.ts';
import { composeServices } from './compose.ts';

export interface NatsPlace {
  readonly name: string;
  readonly port: number;
  readonly routePort: number;
  readonly monitoringPort: number;
}

/**
 * The offset of the first spare port. A test cluster of up to four orderers uses only lower ports.
 */
const SPARE_PORTS = 20;

/** The first server uses the port of the test cluster's own NATS server. */
export function natsPlaces(basePort: number): NatsPlace[] {
  const spare = basePort + SPARE_PORTS;
  return ['nats1', 'nats2', 'nats3'].map((name, at) => ({
    name,
    port: at === 0 ? basePort : spare + 3 * at,
    routePort: spare + 3 * at + 1,
    monitoringPort: spare + 3 * at + 2,
  }));
}

export const natsUrls = (places: readonly NatsPlace[]): string =>
  places.map(({ port }) => `nats://127.0.0.1:${port}`).join(',');

export interface NatsClusterOptions {
  /** The directory for the servers' configuration files and logs. */
  readonly directory: string;
  /** The `nats` directory that `cairn init` wrote. */
  readonly generated: string;
  readonly places: readonly NatsPlace[];
}

/** Returns when every server has routes to the other two. */
export async function startNatsCluster(
  options: NatsClusterOptions,
): Promise<Map<string, GuardedProcess>> {
  const started = new Map<string, GuardedProcess>();
  for (const place of options.places) started.set(place.name, await startServer(place, options));
  await Promise.all(options.places.map((place) => untilConnected(place, options)));
  await waitForAllRoutes(options.places.map(({ monitoringPort }) => monitoringPort));
  return started;
}

export function startServer(
  place: NatsPlace,
  options: NatsClusterOptions,
): Promise<GuardedProcess> {
  const { command = [], environment, volumes = [] } = composeServices()[place.name]!;
  const etc = join(options.directory, place.name);
  const localize = (text: string): string =>
    options.places
      .reduce(
        (local, { name, routePort }) => local.replace(`${name}:6222`, `127.0.0.1:${routePort}`),
        text,
      )
      .replace('port: 6222', `listen: "127.0.0.1:${place.routePort}"`)
      .replace('port: 4222', `listen: "127.0.0.1:${place.port}"`)
      .replace('127.0.0.1:8222', `127.0.0.1:${place.monitoringPort}`)
      .replace('exec nats-server', `exec ${findNatsServer()}`)
      .replaceAll('/etc/nats', etc);
  mkdirSync(etc, { recursive: true });
  for (const [source = '', target = ''] of volumes.map((mount) => mount.split(':'))) {
    if (source === 'nats-users') cpSync(options.generated, localize(target), { recursive: true });
    else {
      const text = readFileSync(join(checkout, 'deploy', 'compose', source), 'utf8');
      writeFileSync(localize(target), localize(text));
    }
  }
  // Compose replaces $$ with $.
  const [program = '', ...parameters] = command.map((word) => localize(word).split('$$').join('$'));
  return startGuarded({
    command: program,
    parameters,
    outputFile: join(options.directory, `${place.name}.log`),
    environment: { ...process.env, ...environment },
  });
}

export const logOf = ({ name }: NatsPlace, { directory }: NatsClusterOptions): string =>
  readFileSync(join(directory, `${name}.log`), 'utf8');

export async function untilConnected(place: NatsPlace, options: NatsClusterOptions) {
  const isConnected = async () =>
    (await countPeers(place.monitoringPort)) === options.places.length - 1;
  await until(`${place.name} has routes to the other servers`, isConnected).catch((cause) => {
    throw new Error(`${place.name} logged:\n${logOf(place, options)}`, { cause });
  });
}
