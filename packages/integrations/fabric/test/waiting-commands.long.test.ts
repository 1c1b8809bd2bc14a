/**
 * Runs every long-running command against each reason why it may be unable to work, and compares its
 * log, probe and metrics with the truth. The test is in this package because the Fabric adapter needs
 * its certificates and blocks.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { cairnProgram, environmentWithoutSettings } from '@cairn/test/support/command';
import { type GuardedProcess, startGuarded } from '@cairn/test/support/guarded-process';
import { parseMetrics } from '@cairn/test/support/metrics';
import { freePorts } from '@cairn/test/support/ports';
import {
  findPostgres,
  type PostgresServer,
  startPostgres,
} from '@cairn/test/support/postgres-server';
import { settled } from '@cairn/test/support/settled';
import { startTcpProxy, type TcpProxy } from '@cairn/test/support/tcp-proxy';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { commandsIn, type LocalCluster, startLocalCluster } from '../../../../test/cli/support.ts';
import { certify } from './support/certificates.ts';
import { channelGroup, genesisBlock, makeOrganization, pemOf } from './support/network.ts';

/** A probe is `waiting` if it names a problem, but passes because the process can still serve. */
type Probe = 'working' | 'waiting' | 'failing';

interface Command {
  readonly words: readonly string[];
  /** Appears in the output once the command has begun to work. */
  readonly started: string;
  /** Appears in the output when a wait ends. */
  readonly resumed: string;
  readonly probeUrl?: string;
  readonly isWorkingByMetrics?: () => Promise<boolean>;
}

interface RunningCommand extends Command {
  readonly process: GuardedProcess;
}

const NAMES = [
  'postgres',
  'archive',
  'witness',
  'httpWitness',
  'gateway',
  'fabric',
  'follow',
] as const;
type Name = (typeof NAMES)[number];

interface Cause {
  readonly cause: string;
  readonly channel: string;
  /** Matches the line in which a command reports the cause. */
  readonly logged: RegExp;
  /** The commands whose probes do not fail, or that exit. */
  readonly exceptions: Partial<Record<Name, Probe | 'exited'>>;
  /** Returns the action that ends the cause, or null if it is permanent. */
  begin(): Promise<(() => Promise<unknown>) | null>;
}

const MINUTE = { timeout: 60_000, interval: 500 };
const USER = 'tools';
const fabricOrderers = makeOrganization('OrdererMSP');

let cluster: LocalCluster;
let database: PostgresServer;
let link: TcpProxy;
const processes: GuardedProcess[] = [];
const done = (...words: readonly string[]) => commandsIn(cluster.dir).done(...words);
const inside = (...path: readonly string[]): string => join(cluster.dir, ...path);

function write(path: string, content: string | Buffer): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  return path;
}

const causes: readonly Cause[] = [
  {
    cause: 'a revoked login',
    channel: 'mychannel',
    logged: /NATS.*(login|credentials)/,
    exceptions: {},
    begin: async () => {
      const seedFile = inside('keys', `${USER}.nk`);
      const seed = readFileSync(seedFile);
      await done('user', 'remove', USER);
      return () => {
        writeFileSync(seedFile, seed, { mode: 0o600 });
        return done('user', 'add', USER);
      };
    },
  },
  {
    cause: 'a broken link',
    channel: 'mychannel',
    logged: /connection to NATS/,
    exceptions: {},
    begin: async () => {
      link.setBlocked(true);
      return async () => link.setBlocked(false);
    },
  },
  {
    cause: 'a lost quorum',
    channel: 'mychannel',
    logged: /leader/,
    exceptions: { gateway: 'waiting', fabric: 'waiting' },
    begin: async () => {
      await done('orderer', 'kill', 'orderer2');
      return () => done('orderer', 'start', 'orderer2');
    },
  },
  {
    cause: 'a removed channel',
    channel: 'retired',
    logged: /removed/,
    // A gateway that answers 410 for one channel is working.
    exceptions: { postgres: 'exited', archive: 'exited', follow: 'exited', gateway: 'working' },
    begin: async () => {
      await done('channel', 'remove', '-c', 'retired', '--yes');
      return null;
    },
  },
];

function writeFabricFiles(channel: string): string[] {
  const { orderer } = fabricOrderers.members;
  const server = certify({ name: 'localhost' });
  const root = channelGroup({
    orderers: [fabricOrderers],
    applications: [makeOrganization('Org1MSP')],
  });
  write(inside(channel, 'msp', 'signcerts', 'cert.pem'), orderer.pem);
  write(inside(channel, 'msp', 'keystore', 'key.pem'), pemOf(orderer));
  write(inside(channel, 'tls', 'server.crt'), server.pem);
  write(inside(channel, 'tls', 'server.key'), pemOf(server));
  return [
    ...['--join', write(inside(channel, 'fabric.block'), genesisBlock(channel, root))],
    ...['--msp-dir', inside(channel, 'msp'), '--tls-dir', inside(channel, 'tls')],
    ...['--blocks-dir', inside(channel, 'blocks')],
  ];
}

const urlOf = (port: number, path = ''): string => `http://127.0.0.1:${port}${path}`;
const metricsAt = async (port: number) =>
  parseMetrics(await (await fetch(urlOf(port, '/metrics'))).text());

async function describeCommands(channel: string) {
  const ports = await freePorts(6);
  const [postgres = 0, api = 0, gateway = 0, witness = 0, httpWitness = 0, fabric = 0] = ports;
  const login = ['--server', link.url, '--user', USER, '--nkey', inside('keys', `${USER}.nk`)];
  const witnessAt = (port: number, source: readonly string[]): Command => ({
    words: [
      ...['witness', '--genesis', inside('channels', `${channel}.genesis`), ...source],
      ...['--data', inside(channel, `${port}`), '--port', `${port}`, '--interval-ms', '1000'],
    ],
    started: 'signed, with',
    resumed: 'signed, with',
    probeUrl: urlOf(port, '/healthz'),
  });
  const commands: Record<Name, Command> = {
    postgres: {
      words: [
        ...['postgres', database.address(), '-c', channel, '--schema', channel, ...login],
        ...['--operations-port', `${postgres}`],
      ],
      started: 'mirroring new blocks',
      resumed: 'Resumed',
      probeUrl: urlOf(postgres, '/readyz'),
      isWorkingByMetrics: async () =>
        (await metricsAt(postgres)).get(`cairn_postgres_working{channel="${channel}"}`) !== 0,
    },
    archive: {
      words: ['archive', '-c', channel, '--to', inside(channel, 'archive'), ...login],
      started: 'archiving new blocks',
      resumed: 'Resumed',
    },
    witness: witnessAt(witness, login),
    httpWitness: witnessAt(httpWitness, ['--from', urlOf(api)]),
    gateway: {
      words: ['gateway', '--port', `${api}`, '--operations-port', `${gateway}`, ...login],
      started: 'Serving the REST API',
      resumed: 'Resumed',
      probeUrl: urlOf(gateway, '/healthz'),
      isWorkingByMetrics: async () => {
        const samples = await metricsAt(gateway);
        const isConnected = samples.get('cairn_http_nats_connected') !== 0;
        return isConnected && !samples.get('cairn_http_waiting_channels');
      },
    },
    fabric: {
      words: [
        ...['fabric', ...writeFabricFiles(channel), ...login],
        ...['--port', '0', '--operations-port', `${fabric}`],
      ],
      started: 'Serving the channel',
      resumed: 'Resumed',
      probeUrl: urlOf(fabric, '/healthz'),
      isWorkingByMetrics: async () =>
        (await metricsAt(fabric)).get(`front_channel_is_working{channel="${channel}"}`) !== 0,
    },
    follow: {
      words: ['follow', '-c', channel, '--transactions', ...login],
      started: 'Following',
      resumed: 'Resumed',
    },
  };
  return { commands, channelUrl: urlOf(api, `/v1/channels/${channel}`) };
}

async function startCommands(channel: string) {
  const { commands, channelUrl } = await describeCommands(channel);
  const start = async (name: Name): Promise<readonly [Name, RunningCommand]> => {
    const { words, started } = commands[name];
    const child = await startGuarded({
      command: process.execPath,
      parameters: [cairnProgram, ...words, '--dir', cluster.dir],
      outputFile: inside(channel, `${name}.log`),
      environment: environmentWithoutSettings(),
    });
    processes.push(child);
    await expect.poll(child.output, MINUTE).toContain(started);
    return [name, { ...commands[name], process: child }];
  };
  return { running: new Map(await Promise.all(NAMES.map(start))), channelUrl };
}

/** The temporary causes share their commands, which work again at the end of each test. */
const startedByChannel = new Map<string, ReturnType<typeof startCommands>>();

async function readProbe(url: string): Promise<Probe> {
  const response = await fetch(url);
  if (!response.ok) return 'failing';
  return 'waiting' in ((await response.json()) as object) ? 'waiting' : 'working';
}

/** Omits the probe and the metrics of a command that has none. */
async function observe({ process, probeUrl, isWorkingByMetrics }: RunningCommand) {
  if (!process.isRunning()) return { hasFailed: (await process.ended) !== 0 };
  return {
    probe: probeUrl && (await readProbe(probeUrl)),
    isWorking: await isWorkingByMetrics?.(),
  };
}

function displayOf({ probeUrl, isWorkingByMetrics }: Command, state: Probe | 'exited') {
  if (state === 'exited') return { hasFailed: true };
  return { probe: probeUrl && state, isWorking: isWorkingByMetrics && state === 'working' };
}

describe.skipIf(findPostgres() === null)('every long-running command', () => {
  beforeAll(async () => {
    // Two voters are the cheapest cluster in which a member outlives the quorum.
    [cluster, database] = await Promise.all([startLocalCluster(2), startPostgres()]);
    link = await startTcpProxy(cluster.clusterJson().nats);
    await done('user', 'add', USER);
    await done('channel', 'create', '-f', write(inside('retired.yaml'), 'channel: retired\n'));
    await settled(cluster.dir);
  });

  afterAll(async () => {
    await Promise.all(processes.map((each) => each.kill()));
    link?.close();
    await Promise.all([cluster?.close(), database?.close()]);
  });

  test.each(causes)('reports $cause', { timeout: 300_000 }, async (row) => {
    const { channel, logged, exceptions } = row;
    const starting = startedByChannel.get(channel) ?? startCommands(channel);
    startedByChannel.set(channel, starting);
    const { running, channelUrl } = await starting;
    const expectDisplays = (stateOf: (name: Name) => Probe | 'exited') =>
      Promise.all(
        [...running].map(([name, command]) =>
          expect
            .poll(() => observe(command), { ...MINUTE, message: name })
            .toEqual(displayOf(command, stateOf(name))),
        ),
      );
    await expectDisplays(() => 'working');
    const logs = [...running].map(([name, { process, resumed }]) => {
      const { length } = process.output();
      return { name, resumed, read: () => process.output().slice(length) };
    });
    const statusOf = async (path: string) => (await fetch(`${channelUrl}${path}`)).status;

    const end = await row.begin();
    try {
      await Promise.all([
        // A gateway learns about a channel from the requests that it receives.
        expect.poll(() => statusOf('/blocks/newest'), MINUTE).toBe(end === null ? 410 : 503),
        expectDisplays((name) => exceptions[name] ?? 'failing'),
        ...logs.map(({ name, read }) =>
          expect.poll(read, { ...MINUTE, message: name }).toMatch(logged),
        ),
      ]);
      if (exceptions.gateway === 'waiting') expect(await statusOf('/blocks/0')).toBe(200);
      for (const { name, read, resumed } of logs) expect(read(), name).not.toContain(resumed);
    } finally {
      await end?.();
    }
    if (end === null) return;

    await expectDisplays(() => 'working');
    for (const { name, read, resumed } of logs) {
      await expect.poll(read, { ...MINUTE, message: name }).toContain(resumed);
      const lines = read().split('\n');
      expect(
        lines.filter((line) => line.includes(resumed)),
        name,
      ).toHaveLength(1);
      expect(
        lines.filter((line) => logged.test(line)),
        `${name}: ${read()}`,
      ).toHaveLength(1);
    }
    const id = row.cause.replaceAll(' ', '-');
    await done('submit', '-c', channel, '--id', id, 'payment');
    await expect.poll(running.get('follow')!.process.output, MINUTE).toContain(id);
    const query = `SELECT count(*) FROM ${channel}.transactions WHERE id = '${id}'`;
    await expect.poll(() => database.sql(query), MINUTE).toBe('1');
  });
});
