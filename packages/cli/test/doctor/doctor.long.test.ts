import {
  appendFileSync,
  chmodSync,
  copyFileSync,
  mkdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { type ClusterDirectory, clusterDirectoryAt, publicKeyOf } from '@cairn/cluster';
import { genesisBlock, initialConfig, parseChannelName, parseOrdererName } from '@cairn/ledger';
import { writeFile } from '@cairn/platform/files';
import { openLmdbDisk, Store, withLmdbDisk } from '@cairn/store';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { startNatsServer, type TestNatsServer } from '@cairn/test/support/nats-server';
import { freePorts } from '@cairn/test/support/ports';
import { cairn } from '@cairn/test/support/session';
import { until } from '@cairn/test/support/until';
import { connectNatsBus, probeNatsServer } from '@cairn/transport';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import type { Finding } from '../../src/doctor/finding.ts';

let clusterDir: ClusterDirectory;
let nats: TestNatsServer | null = null;

beforeEach(async () => {
  const folder = temporaryFolder();
  const channels = join(folder, 'channels');
  mkdirSync(channels);
  writeFileSync(join(channels, 'mychannel.yaml'), 'channel: mychannel\n');
  clusterDir = clusterDirectoryAt(join(folder, '.cairn'));
  const free = ['--nats-port', '0', '--http-port', '0', '--operations-port', '0'];
  const words = [
    'init',
    '--dir',
    clusterDir.directory,
    '--orderers',
    '3',
    '--channels-dir',
    channels,
  ];
  expect((await cairn([...words, ...free])).exitCode).toBe(0);
});

afterEach(async () => {
  await nats?.stop();
  nats = null;
});

/** Starts this directory's server. `change` misconfigures it. */
async function startNats(change: (configuration: string) => string = (text) => text) {
  const cluster = JSON.parse(readFileSync(clusterDir.clusterFile, 'utf8'));
  const configuration = change(readFileSync(clusterDir.natsConfiguration, 'utf8'));
  nats = await startNatsServer({ configuration, port: Number(new URL(cluster.nats).port) });
}

interface Diagnosis {
  readonly exitCode: number;
  readonly ok: boolean;
  readonly findings: readonly Finding[];
}

async function diagnose(...words: string[]): Promise<Diagnosis> {
  const { exitCode, out } = await cairn([
    'doctor',
    '--json',
    '--dir',
    clusterDir.directory,
    ...words,
  ]);
  const diagnosis: Diagnosis = { exitCode, ...JSON.parse(out) };
  // The read-ahead depends on the machine that runs the test.
  const findings = diagnosis.findings.filter(({ check }) => check !== 'read-ahead');
  return { ...diagnosis, findings };
}

const firstDirectoryOf = (name: string): number => Number(name.at(-1));

/**
 * Saves a three-member block 0 as channel creation does, and pins it in the first orderer's
 * configuration.
 */
function pinGenesis(): void {
  const members = ['orderer1', 'orderer2', 'orderer3'].map((name) => ({
    name: parseOrdererName(name),
    key: publicKeyOf(clusterDir.signingSeed(name)),
    role: 'voter' as const,
  }));
  const channel = parseChannelName('mychannel');
  const { bytes } = genesisBlock(
    initialConfig({ channel, createdMs: 1, members }, firstDirectoryOf),
  );
  writeFile(clusterDir.genesis('mychannel'), bytes);
  const pin = `channels: [{ name: mychannel, genesis: ${clusterDir.genesis('mychannel')} }]\n`;
  appendFileSync(clusterDir.ordererFile('orderer1'), pin);
}

/** Checks the first orderer's configuration only. */
const one = () => diagnose('--config', clusterDir.ordererFile('orderer1'));

const found = ({ findings }: Diagnosis, check: string) =>
  findings.filter((finding) => finding.check === check);

describe('cairn doctor', () => {
  test('says what to do if the directory has no cluster', async () => {
    const { exitCode, out } = await cairn(['doctor', '--dir', join(clusterDir.directory, 'none')]);
    expect(exitCode).toBe(1);
    expect(out).toMatch(
      /✗ cluster .*There is no cluster here\.\n {4}Create one with "cairn up --dir /,
    );
    expect(out).toContain('1 problem, 0 warnings.');
  });

  test('before the first start, finds the setup valid and reports NATS as down', async () => {
    const diagnosis = await diagnose();
    expect(diagnosis).toMatchObject({ exitCode: 1, ok: false });
    const problems = diagnosis.findings.filter(({ state }) => state !== 'ok');
    expect(problems).toMatchObject([{ check: 'nats', state: 'problem' }]);
    expect(problems[0]?.message).toContain('no process listens there');
    expect(problems[0]?.remedy).toContain('cairn up');
    expect(found(diagnosis, 'data')[0]?.message).toContain('will be created at the first start');
    expect(found(diagnosis, 'ports')).toHaveLength(6);
  });
});

describe('a NATS cluster', () => {
  /** Starts one server for each function, which returns its settings from all route URLs. */
  async function startServers(...settings: ((routes: string) => string)[]) {
    const ports = await freePorts(2 * settings.length);
    const routePorts = ports.splice(settings.length);
    const routes = routePorts.map((port) => `"nats://127.0.0.1:${port}"`).join(',');
    const started = settings.map(async (settingsOf, at) => {
      const configuration = settingsOf(`routes: [${routes}]`)
        .replace('cluster {', `cluster { name: cairn, listen: "127.0.0.1:${routePorts[at]}",`)
        .replace('PORT', `${ports[at]}`);
      const server = await startNatsServer({ configuration, port: ports[at]! });
      onTestFinished(() => server.stop());
      return server;
    });
    return await Promise.all(started);
  }

  async function connectTo({ url }: TestNatsServer) {
    const bus = await connectNatsBus({
      servers: [url],
      name: 'test',
      credentials: { kind: 'none' },
    });
    onTestFinished(() => bus.close());
    return bus;
  }

  /** Answers service discovery on each server, as an orderer without channels does. */
  async function advertiseOrderers(servers: readonly TestNatsServer[]): Promise<void> {
    for (const [at, server] of servers.entries()) {
      const bus = await connectTo(server);
      const metadata = { orderer: `orderer${at + 1}` };
      bus.serve({ version: '0.1.0', description: 'An orderer', metadata, endpoints: [] });
      bus.flush();
    }
  }

  const checkRoutesOf = async (...servers: TestNatsServer[]) =>
    found(await diagnose('--server', servers.map(({ url }) => url).join(',')), 'routes');

  /** A server logs a route before the handshake, so only a delivered message shows that it works. */
  async function untilRouted(from: TestNatsServer, to: TestNatsServer): Promise<void> {
    const [sender, receiver] = [await connectTo(from), await connectTo(to)];
    let isDelivered = false;
    receiver.subscribe('route-check', () => {
      isDelivered = true;
    });
    await until('a message crosses the route', () => {
      sender.publish('route-check', new Uint8Array(0));
      return isDelivered;
    });
  }

  test('is a problem if no server has a route, and must not be recovered', async () => {
    const isolated = () => 'cluster { routes: [] }';
    const servers = await startServers(isolated, isolated, isolated);
    await advertiseOrderers(servers);
    const findings = await checkRoutesOf(...servers);
    expect(findings.map(({ state }) => state)).toEqual(['problem', 'problem', 'problem']);
    expect(findings.find(({ subject }) => subject === servers[0]!.url)).toMatchObject({
      message: expect.stringContaining('cannot reach orderer2, orderer3'),
      remedy: expect.stringContaining('Do not recover'),
    });
  });

  test('passes if its servers have routes but advertise no addresses', async () => {
    const quiet = (routes: string) => `cluster { ${routes}, no_advertise: true }`;
    const servers = await startServers(quiet, quiet);
    await untilRouted(servers[0]!, servers[1]!);
    await advertiseOrderers(servers);
    expect(await checkRoutesOf(...servers)).toEqual([]);
  });

  test('is a problem while a server that the deployment no longer lists has joined', async () => {
    const on = (host: string) => (routes: string) =>
      `client_advertise: "${host}:PORT"\ncluster { ${routes} }`;
    const [listed, former] = await startServers(on('127.0.0.1'), on('localhost'));
    const machines = [{ name: 'orderer1', host: '127.0.0.1', runsNats: true }];
    writeFileSync(clusterDir.machinesFile, JSON.stringify({ machines }));
    writeFileSync(clusterDir.sharedEnvironment, 'NATS_ROUTES=[nats://127.0.0.1:6222]\n');
    // Doctor reads the greeting, which a server updates only after it has processed a route change.
    const isAdvertised = async () =>
      (await probeNatsServer(listed!.url)).greeting.includes(`"localhost:${former!.port}"`);
    await untilRouted(listed!, former!);
    await until('the former server is advertised', isAdvertised);
    expect(await checkRoutesOf(listed!)).toMatchObject([
      { state: 'problem', subject: `localhost:${former!.port}` },
    ]);
    await former!.stop();
    await until('the former server is no longer advertised', async () => !(await isAdvertised()));
    expect(await checkRoutesOf(listed!)).toEqual([]);
  });
});

/** The port of a listener in the first orderer's configuration. */
function portOf(listener: 'http' | 'operations'): number {
  const text = readFileSync(clusterDir.ordererFile('orderer1'), 'utf8');
  return Number(new RegExp(`${listener}:\\s+port: (\\d+)`).exec(text)?.[1]);
}

test('reports a NATS outage first, and summarizes its effect on 100 channels in one line', async () => {
  const problem = 'There is no connection to NATS.';
  const channels = Array.from({ length: 100 }, (_, at) => ({
    channel: `channel-${at}`,
    code: 'DISCONNECTED',
    problem,
  }));
  const replies: Readonly<Record<string, object>> = {
    '/version': { name: 'orderer1', version: '0.1.0' },
    '/readyz': { ready: false, channels },
  };
  const orderer = createHttpServer((request, response) =>
    response.end(JSON.stringify(replies[request.url ?? ''] ?? {})),
  );
  await new Promise<void>((resolve) => orderer.listen(portOf('operations'), '127.0.0.1', resolve));
  const { findings } = await diagnose();
  orderer.close();
  const [cause, ...others] = findings.filter(({ state }) => state !== 'ok');
  expect(cause).toMatchObject({ check: 'nats', state: 'problem' });
  expect(others).toMatchObject([{ check: 'readiness', state: 'warning' }]);
  expect(others[0]?.message).toMatch(/^orderer1 is running without NATS, so no channel can order/);
});

test("checks a systemd orderer with its unit's environment variables", async () => {
  const unit = readFileSync(
    new URL('../../../../deploy/systemd/cairn@.service', import.meta.url),
    'utf8',
  );
  const folder = join(clusterDir.directory, 'machine');
  mkdirSync(folder);
  const here = (text: string) =>
    text.replaceAll('/etc/cairn', clusterDir.directory).replaceAll('/var/lib/cairn', folder);
  const dropIn = `\n# override.conf\n[Service]\nEnvironment="CAIRN_HTTP_PORT=0" 'CAIRN_LOG_FILE=-'\n`;
  writeFileSync(join(folder, 'unit'), here(unit) + dropIn);
  writeFileSync(join(clusterDir.directory, 'cairn.env'), '# for all\nCAIRN_OPERATIONS_PORT="0"\n');
  // Mocks `systemctl cat` for this unit only.
  const script = `#!/bin/sh\n[ "$4" = cairn@orderer1.service ] && cat ${folder}/unit\n`;
  writeFileSync(join(folder, 'systemctl'), script, { mode: 0o755 });
  const environment = { PATH: `${folder}:${process.env.PATH}` };
  const check = async (name: string) => {
    const words = ['doctor', '--json', '--config', clusterDir.ordererFile(name)];
    const { out } = await cairn(words, environment);
    return JSON.parse(out) as Diagnosis;
  };
  const diagnosis = await check('orderer1');
  expect(found(diagnosis, 'keys')).toMatchObject([{ state: 'ok' }]);
  expect(found(diagnosis, 'data')[0]?.message).toContain(join(folder, 'orderer1'));
  expect(found(diagnosis, 'ports').map(({ message }) => message)).toEqual([
    ...['Any free port is used.', 'Any free port is used.'],
  ]);
  expect(found(await check('orderer2'), 'data')[0]?.message).toContain(clusterDir.data('orderer2'));
});

describe("checking an orderer's files", () => {
  test('a key that other users can read is reported as a problem, only once', async () => {
    chmodSync(clusterDir.signingSeed('orderer1'), 0o644);
    const [finding] = found(await one(), 'keys');
    expect(finding).toMatchObject({ state: 'problem' });
    expect(finding?.message).toContain('chmod 600');
  });

  test('a key that belongs to another orderer is reported, along with the expected key', async () => {
    pinGenesis();
    copyFileSync(clusterDir.signingSeed('orderer2'), clusterDir.signingSeed('orderer1'));
    const [finding] = found(await one(), 'genesis');
    expect(finding).toMatchObject({ state: 'problem', subject: 'orderer1, mychannel' });
    expect(finding?.message).toMatch(
      /signs as U\w+, but the genesis block of mychannel has the key U\w+/,
    );
  });

  test('one key used for two purposes causes a warning', async () => {
    copyFileSync(clusterDir.signingSeed('orderer1'), clusterDir.loginSeed('orderer1'));
    expect(found(await one(), 'keys')).toMatchObject([{ state: 'warning' }]);
  });

  test('a genesis file that is invalid or for another channel fails the check', async () => {
    pinGenesis();
    writeFileSync(clusterDir.genesis('mychannel'), 'nonsense');
    expect(found(await one(), 'genesis')).toMatchObject([{ state: 'problem' }]);
    expect(found(await one(), 'genesis')[0]?.message).toContain('is not a valid genesis block');
  });

  test('an unparsable configuration is reported as a single problem', async () => {
    writeFileSync(clusterDir.ordererFile('orderer1'), 'nam: orderer1\n');
    const diagnosis = await one();
    expect(found(diagnosis, 'configuration')).toMatchObject([{ state: 'problem' }]);
    expect(found(diagnosis, 'data')).toEqual([]);
  });
});

describe('the data directory', () => {
  const directory = () => clusterDir.data('orderer1');

  async function withStore<T>(work: () => Promise<T>): Promise<T> {
    const disk = await openLmdbDisk({ directory: directory(), mapBytes: 1024 ** 3, fatal });
    try {
      const store = Store.open(disk, { directory: () => 1 });
      const channel = {
        channelId: new Uint8Array(32),
        name: 'mychannel',
        genesis: Buffer.from('x'),
      };
      await new Promise<void>((resolve) => store.createChannel(channel as never, () => resolve()));
      return await work();
    } finally {
      await disk.close();
    }
  }

  test('passes the check while its running orderer is using it', async () => {
    const [finding] = await withStore(async () => found(await one(), 'data'));
    expect(finding).toMatchObject({ state: 'ok' });
    expect(finding?.message).toContain('in use by a running orderer');
  });

  test('of a stopped orderer is reported with its contents', async () => {
    await withStore(async () => {});
    const [finding] = found(await one(), 'data');
    expect(finding?.message).toMatch(/holds mychannel; no orderer is using it/);
  });

  test('is reported as a problem if it has a damaged file', async () => {
    await withStore(async () => {});
    writeFileSync(join(directory(), 'data.mdb'), Buffer.alloc(64 * 1024, 0x5a));
    expect(found(await one(), 'data')).toMatchObject([{ state: 'problem' }]);
  });

  test('is reported as having lost its data if it lacks a channel that was created earlier', async () => {
    pinGenesis();
    const sentence = /does not hold mychannel: this orderer has lost its data/;
    expect(found(await one(), 'data')[0]?.message).toMatch(sentence);
    mkdirSync(directory(), { recursive: true });
    expect(found(await one(), 'data')).toMatchObject([
      {
        state: 'problem',
        message: expect.stringMatching(sentence),
        remedy: expect.stringMatching(
          /provided that a majority of the voters still has its data\.$/,
        ),
      },
    ]);
  });

  test('is reported as waiting for a channel if it is empty', async () => {
    mkdirSync(directory(), { recursive: true });
    const [finding] = found(await one(), 'data');
    expect(finding?.message).toContain('holds no channel. Create one with "cairn channel create"');
    rmSync(directory(), { recursive: true });
  });
});

test('a port that is in use is reported as a problem', async () => {
  const port = portOf('http');
  const holder = createServer();
  await new Promise<void>((resolve) => holder.listen(port, '127.0.0.1', resolve));
  const [http, operations] = found(await one(), 'ports');
  holder.close();
  expect(http).toMatchObject({ state: 'problem', subject: 'orderer1, http' });
  expect(http?.message).toContain(`Port ${port}`);
  expect(operations).toMatchObject({ state: 'ok' });
});

test('the port of an orderer that responds too slowly is not blamed on another process', async () => {
  const directory = clusterDir.data('orderer1');
  const silent = createServer();
  await new Promise<void>((resolve) => silent.listen(portOf('operations'), '127.0.0.1', resolve));
  const diagnosis = await withLmdbDisk({ directory, fatal }, () => one());
  silent.close();
  rmSync(directory, { recursive: true });
  const [, operations] = found(diagnosis, 'ports');
  expect(operations?.message).toContain('orderer1, which is running but did not respond');
  expect(operations?.remedy).not.toContain('Stop');
});

test('a subject prefix that differs from that of the other orderers only in letter case causes a warning', async () => {
  const path = clusterDir.ordererFile('orderer1');
  writeFileSync(path, readFileSync(path, 'utf8').replace('prefix: cairn', 'prefix: CAIRN'));
  expect(found(await one(), 'configuration')).toMatchObject([
    { state: 'warning', message: expect.stringContaining('case-sensitive') },
  ]);
});

describe('the NATS check', () => {
  test('passes with the configuration from init, and reports that no orderer serves the channel', async () => {
    await startNats();
    const diagnosis = await one();
    for (const check of ['nats', 'login', 'permissions']) {
      expect(found(diagnosis, check)).toMatchObject([{ state: 'ok' }]);
    }
    expect(found(diagnosis, 'channel')).toMatchObject([
      { state: 'problem', message: expect.stringContaining('No orderer answers for mychannel') },
    ]);
  });

  test('reports a rejected login only once', async () => {
    await startNats();
    copyFileSync(
      join(clusterDir.directory, 'keys', 'client.signing.nk'),
      clusterDir.loginSeed('orderer1'),
    );
    const [finding, ...more] = found(await one(), 'login').filter(
      ({ subject }) => subject !== 'client',
    );
    expect(finding).toMatchObject({ state: 'problem' });
    expect(finding?.message).toContain('refuses this login');
    expect(more).toEqual([]);
  });

  test('lists the subjects that an orderer needs but is denied', async () => {
    await startNats((text) => text.replaceAll('"cairn.*.raft.orderer1.*", ', ''));
    const [finding] = found(await one(), 'permissions');
    expect(finding).toMatchObject({ state: 'problem' });
    expect(finding?.message).toContain('subscription to cairn.mychannel.raft.orderer1.*');
  });

  test('warns if one orderer can impersonate another', async () => {
    await startNats((text) => text.replace('"cairn.heartbeat.*.orderer1"', '"cairn.heartbeat.>"'));
    expect(found(await one(), 'permissions')).toMatchObject([
      { state: 'warning', message: expect.stringContaining('under the names of other orderers') },
    ]);
  });

  test('does not mistake another service on the port for NATS', async () => {
    const text = readFileSync(clusterDir.ordererFile('orderer1'), 'utf8');
    const port = Number(/nats:\/\/127\.0\.0\.1:(\d+)/.exec(text)?.[1]);
    const other = createServer((socket) => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n'));
    await new Promise<void>((resolve) => other.listen(port, '127.0.0.1', resolve));
    const [finding] = found(await one(), 'nats');
    other.close();
    expect(finding?.message).toBe(`The server at 127.0.0.1:${port} is not a NATS server.`);
  });
});

test('keys left over from an interrupted rotation are reported with the full command', async () => {
  const round = { first: 'orderer1', left: ['orderer2', 'orderer3'], savedAtMs: Date.now() };
  writeFileSync(join(clusterDir.keysDirectory, 'rotations.json'), JSON.stringify(round));
  writeFileSync(clusterDir.rotation('orderer2'), '');
  const { findings } = await diagnose();
  const unfinished = findings.filter(({ remedy }) => remedy?.includes('rotate-key'));
  expect(unfinished.map(({ subject }) => subject)).toEqual(['orderer2', 'orderer3']);
  for (const { remedy } of unfinished) {
    expect(remedy).toContain('cairn orderer rotate-key orderer1 --all');
  }
});
