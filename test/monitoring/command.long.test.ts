/**
 * Runs `npm run watch` next to a cluster, twice, with the replay, and with missing prerequisites.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { preparePreview } from '@cairn/grafana';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type LocalCluster, startLocalCluster } from '../cli/support.ts';
import { checkout } from '../docs/checkout.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { listenDuringTest } from '../support/listen.ts';
import { findFreePorts } from '../support/ports.ts';
import { hasProgram } from '../support/programs.ts';
import { until } from '../support/until.ts';

const program = join(checkout, 'grafana', 'dist', 'watch', 'main.js');

let place: GuardedDirectory;
beforeAll(() => {
  place = makeGuardedDirectory('cairn-watch-');
});
afterAll(() => place.remove());

async function watch(words: readonly string[], variables: Readonly<Record<string, string>> = {}) {
  const child = spawn(process.execPath, [program, ...words], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...process.env, ...variables },
  });
  let said = '';
  child.stdout.on('data', (chunk) => (said += chunk));
  child.stderr.on('data', (chunk) => (said += chunk));
  const [exitCode] = await once(child, 'close');
  return { exitCode, said };
}

describe('npm run watch', () => {
  test.each([
    [['--replya'], "Unknown option '--replya'"],
    [['--port', 'ninety'], '--port takes a number from 0 to 65535, not "ninety".'],
    [['--port', '65536'], '--port takes a number from 0 to 65535, not "65536".'],
    [['replay'], "Unexpected argument 'replay'"],
  ])('rejects %s', async (words, sentence) => {
    const { exitCode, said } = await watch(words);
    expect(exitCode).toBe(2);
    expect(said).toContain(sentence);
    expect(said).toMatch(/"npm run watch -- --help" lists the options\.\n$/);
  });

  test('reports a directory without a cluster', async () => {
    const { exitCode, said } = await watch(['--dir', join(place.path, 'nowhere')]);
    expect(exitCode).toBe(4);
    expect(said).toMatch(
      /^There is no cluster in .*nowhere; "npm start" creates and starts one\.\n$/,
    );
  });

  const directoryWith = (clusterJson: string): string => {
    const directory = join(place.path, 'written');
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, 'cluster.json'), clusterJson);
    return directory;
  };

  test.each(['', '{', '[]', '{"orderers":[{"name":"orderer1"}],"channels":["mychannel"]}'])(
    'does not accept %j as a cluster',
    async (clusterJson) => {
      const { exitCode, said } = await watch(['--dir', directoryWith(clusterJson)]);
      expect(exitCode).toBe(1);
      expect(said).toMatch(/^.*cluster\.json is not a cluster file; remove it, and .*\n$/);
    },
  );

  test('reports a cluster that is not running', async () => {
    // Nothing listens on port 9 of loopback.
    const orderer = { name: 'orderer1', operations: 'http://127.0.0.1:9', log: '/dev/null' };
    const text = JSON.stringify({ orderers: [orderer], channels: ['mychannel'] });
    const { exitCode, said } = await watch(['--dir', directoryWith(text)]);
    expect(exitCode).toBe(4);
    expect(said).toMatch(/^The cluster in .* is not running; "npm start" starts it\.\n$/);
  });

  test('reaches a local cluster behind a proxy', async () => {
    const proxyPort = await listenDuringTest(createServer((socket) => socket.destroy()));
    const port = await listenDuringTest(createHttpServer((_, response) => response.end()));
    const orderer = { name: 'orderer1', operations: `http://127.0.0.1:${port}`, log: '/dev/null' };
    const text = JSON.stringify({ orderers: [orderer], channels: ['mychannel'] });
    const { said } = await watch(['--dir', directoryWith(text), '--channel', 'other'], {
      NODE_USE_ENV_PROXY: '1',
      http_proxy: `http://127.0.0.1:${proxyPort}`,
      no_proxy: '',
    });
    // Only an orderer that has responded can rule out a channel.
    expect(said).toContain('There is no channel "other"');
  });
});

describe.skipIf(!hasProgram('Prometheus'))('next to a cluster', () => {
  let cluster: LocalCluster;
  let port: string;

  // Otherwise, the first test would have to install the preview within its own time limit.
  beforeAll(preparePreview, 600_000);
  beforeAll(async () => {
    cluster = await startLocalCluster(3);
    port = `${(await findFreePorts()).nats}`;
  }, 90_000);
  afterAll(() => cluster?.close(), 60_000);

  const here = (...words: string[]) => watch(['--dir', cluster.dir, '--port', port, ...words]);

  test('explains in one line how to install Prometheus', async () => {
    const { exitCode, said } = await watch(['--dir', cluster.dir], {
      PROMETHEUS_BIN: join(place.path, 'no-such-program'),
    });
    expect(exitCode).toBe(4);
    expect(said).toMatch(
      /^PROMETHEUS_BIN names .*no-such-program, which is not an executable\. .*\n$/,
    );
  });

  test('reports a port that is in use', async () => {
    const server = createServer().listen(Number(port), '127.0.0.1');
    await once(server, 'listening');
    const { exitCode, said } = await here();
    server.close();
    expect(exitCode).toBe(4);
    expect(said).toBe(
      `Port ${port} is taken by another program; --port names another, for example "npm run watch -- --port 9190".\n`,
    );
  });

  test('uses another port if the default port is in use', async () => {
    const server = createServer().listen(9090, '127.0.0.1');
    // The port may already be in use on this machine.
    await once(server, 'listening').catch(() => {});
    const watching = await startWatch('other-port.log', []);
    server.close();
    expect(watching.output()).toMatch(/^Prometheus of .*: http:\/\/127\.0\.0\.1:(?!9090 )\d+ /);
  });

  test('replays only on an existing channel with all orderers running', async () => {
    const nowhere = await here('--replay', '--channel', 'nothing');
    expect(nowhere.exitCode).toBe(3);
    expect(nowhere.said).toContain(
      'There is no channel "nothing" in this cluster; it has audit, mychannel.\n',
    );
    await cluster.run(['stop', 'orderer2']);
    const { exitCode, said } = await here('--replay');
    await cluster.run(['start', 'orderer2']);
    expect(exitCode).toBe(4);
    expect(said).toMatch(/orderer2 is not running, .*"cairn start orderer2" starts it\.\n$/);
  });

  async function startWatch(name: string, words = ['--port', port]) {
    const outputFile = join(place.path, name);
    const parameters = [program, '--dir', cluster.dir, ...words];
    const watching = await startGuarded({
      command: process.execPath,
      parameters,
      outputFile,
      environment: { ...process.env, GRAFANA_BIN: join(place.path, 'no-grafana') },
    });
    // A failed test must not leave Prometheus on the next test's port.
    onTestFinished(async () => {
      watching.signal('SIGINT');
      await watching.ended;
    });
    const output = (): string => readFileSync(outputFile, 'utf8');
    await until('it watches', () => output().includes('Press Ctrl-C to stop.'), 60_000);
    return { ...watching, output };
  }

  test('starts Prometheus, reports a second start, and replays a failover', async () => {
    const watching = await startWatch('watch.log');
    const url = `http://127.0.0.1:${port}`;
    expect(watching.output()).toContain(`: ${url}  (scrapes and rules every 2 s)`);
    const dashboards = [...watching.output().matchAll(/http\S+\?dashboard=\S+/g)].map(String);
    expect(dashboards.map((address) => new URL(address).search)).toEqual([
      '?dashboard=channel&channel=mychannel',
      ...['?dashboard=overview', '?dashboard=orderer'],
    ]);
    for (const address of dashboards) expect((await fetch(address)).status).toBe(200);
    const again = await here();
    expect(again.exitCode).toBe(0);
    expect(again.said).toMatch(/^Prometheus of .* is already running: http.*\. Ctrl-C .*\n$/);
    const { exitCode, said } = await here('--replay');
    expect(said).toMatch(/\n✓ \d\d log lines and query results checked in \d+ s\.\n$/);
    expect(exitCode).toBe(0);
    for (const part of ['stop', 'start', 'kill', 'submit -c mychannel']) {
      expect(said).toContain(`\n▸ cairn ${part} `);
    }
    expect(said).not.toContain('(scrapes and rules');
    watching.signal('SIGINT');
    expect(await watching.ended).toBe(0);
    await expect(fetch(url)).rejects.toThrow('fetch failed');
  }, 240_000);

  test('shows the requested channel, even if cluster.json does not list it', async () => {
    const file = join(cluster.dir, 'cluster.json');
    const listed = readFileSync(file, 'utf8');
    // A channel that an application has created is missing from the file in the same way.
    writeFileSync(file, JSON.stringify({ ...JSON.parse(listed), channels: ['mychannel'] }));
    onTestFinished(() => writeFileSync(file, listed));
    const watching = await startWatch('audit.log', ['--port', port, '--channel', 'audit']);
    expect(watching.output()).toContain('?dashboard=channel&channel=audit\n');
  });

  test('reports that Prometheus exited unexpectedly', async () => {
    const watching = await startWatch('left.log');
    const data = join(cluster.dir, 'prometheus', 'data');
    process.kill(findProcess(`--storage.tsdb.path=${data}`) ?? Number.NaN);
    expect(await watching.ended).toBe(1);
    expect(watching.output()).toMatch(/\nPrometheus exited unexpectedly; its log is .*\.log\.\n$/);
  });

  test('leaves every orderer running if it is interrupted', async () => {
    const outputFile = join(place.path, 'interrupted.log');
    const parameters = [program, '--dir', cluster.dir, '--port', port, '--replay'];
    const command = { command: process.execPath, parameters, outputFile };
    const replaying = await startGuarded(command);
    const output = (): string => readFileSync(outputFile, 'utf8');
    await until('the leader is stopped', () => output().includes('▸ cairn stop'), 60_000);
    const stopping = await until('the command runs', () => findProcess('stop', cluster.dir));
    // Like a terminal on Ctrl-C, signal both the replay and its current command.
    replaying.signal('SIGINT');
    process.kill(stopping, 'SIGINT');
    expect(await replaying.ended).toBe(130);
    expect(output()).toMatch(/\nStarting orderer\d again\.\nInterrupted\.\n$/);
    const { stdout } = await cluster.run(['status', '--json']);
    const { orderers } = JSON.parse(stdout) as { orderers: { up: boolean }[] };
    expect(orderers.map(({ up }) => up)).toEqual(Array(3).fill(true));
  }, 120_000);
});

/** Finds the process with these words in its command line, ignoring its guard shell. */
function findProcess(...wanted: readonly string[]): number | null {
  const words = (id: string): string[] => {
    try {
      return readFileSync(`/proc/${id}/cmdline`, 'utf8').split('\0');
    } catch {
      return [];
    }
  };
  const found = readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .find((id) => wanted.every((word) => words(id).includes(word)) && words(id)[0] !== '/bin/sh');
  return found === undefined ? null : Number(found);
}
