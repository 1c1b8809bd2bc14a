/** Runs `npm run watch` with a stand-in for Grafana, and with Grafana itself if it is installed. */
import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { findGrafana } from '@cairn/grafana';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { isAlive, type LocalCluster, startLocalCluster } from '../cli/support.ts';
import { checkout } from '../docs/checkout.ts';
import { temporaryFolder } from '../support/folder.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { hasProgram } from '../support/programs.ts';
import { until } from '../support/until.ts';
import { dashboards } from './dashboard-files.ts';

function write(path: string, content = ''): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content, { mode: 0o755 });
}

/** Installs the stand-in with the layout of Grafana's own packages, or with another home. */
function install(homePath = '.') {
  const prefix = join(realpathSync(temporaryFolder()), 'with space');
  const [program, home] = [join(prefix, 'bin', 'grafana'), join(prefix, homePath)];
  const standIn = join(checkout, 'test', 'dist', 'monitoring', 'grafana-stand-in.js');
  write(program, `#!/bin/sh\nexec "${process.execPath}" "${standIn}" "$@"\n`);
  write(join(home, 'conf', 'defaults.ini'));
  return { program, home };
}

test("the search follows Homebrew's link, unless GRAFANA_BIN is set", () => {
  const [links, installed] = [temporaryFolder(), install('share/grafana')];
  symlinkSync(installed.program, join(links, 'grafana'));
  expect(findGrafana({ PATH: links })).toMatchObject(installed);
  expect(findGrafana({ PATH: links, GRAFANA_BIN: installed.home })).toBeNull();
});

test("the search skips the wrapper that Grafana's package puts on the PATH", () => {
  const { program: wrapper, home } = install('share/grafana');
  const program = join(home, 'bin', 'grafana');
  write(program);
  expect(findGrafana({ PATH: dirname(wrapper) })).toMatchObject({ program, home });
});

describe.skipIf(!hasProgram('Prometheus'))('npm run watch', { timeout: 300_000 }, () => {
  let cluster: LocalCluster;
  beforeAll(async () => {
    cluster = await startLocalCluster(1);
  }, 90_000);
  afterAll(() => cluster?.close(), 60_000);

  async function watch(variables: NodeJS.ProcessEnv, awaited = 'Press Ctrl-C to stop.') {
    const main = join(checkout, 'grafana', 'dist', 'watch', 'main.js');
    const watching = await startGuarded({
      command: process.execPath,
      parameters: [main, '--dir', cluster.dir, '--port', '0'],
      outputFile: join(temporaryFolder(), 'watch.log'),
      environment: { ...process.env, ...variables },
    });
    const stop = () => {
      watching.signal('SIGINT');
      return watching.ended;
    };
    onTestFinished(async () => void (await stop()));
    await until(
      awaited,
      () => !watching.isRunning() || watching.output().includes(awaited),
      240_000,
    );
    const address = /http\S+\/d\/cairn-channel\?var-channel=mychannel/.exec(watching.output())?.[0];
    const inspect = async () => JSON.parse(await (await fetch(address!)).text());
    return { ...watching, stop, address, inspect };
  }

  test.each(['SIGINT', 'SIGKILL'] as const)(
    'runs a private Grafana, which exits with its plugins after %s',
    async (signal) => {
      const { program, home } = install();
      const watching = await watch({ GRAFANA_BIN: program, GF_DATABASE_TYPE: 'postgres' });
      expect(watching.output()).not.toMatch(/preview/i);
      const { settings, words, pids } = await watching.inspect();
      expect(words).toEqual(['server', '--homepath', home]);
      expect(settings.GF_SERVER_HTTP_ADDR).toBe('127.0.0.1');
      expect(settings).not.toHaveProperty('GF_DATABASE_TYPE');
      for (const name of ['DATA', 'LOGS', 'PLUGINS', 'PROVISIONING']) {
        expect(settings[`GF_PATHS_${name}`]).toContain(join(cluster.dir, 'grafana'));
      }
      const prometheus = /http\S+/.exec(watching.output())![0];
      watching.signal(signal);
      await until('Grafana has exited', () => !pids.some(isAlive));
      await until('Prometheus has exited', () =>
        fetch(prometheus).then(
          () => false,
          () => true,
        ),
      );
    },
  );

  test.each([
    ['13.1.4', false, ['GF_PLUGINS_PREINSTALL_DISABLED']],
    ['13.2.0', false, ['GF_PLUGINS_PREINSTALL_SYNC']],
    ['13.2.0', true, ['GF_PATHS_BUNDLED_PLUGINS', 'GF_PLUGINS_PREINSTALL_DISABLED']],
  ])(
    'downloads the plugin only if it is missing (%s, bundled: %s)',
    async (version, isBundled, names) => {
      const { program, home } = install();
      if (isBundled) write(join(home, 'data/plugins-bundled/prometheus/plugin.json'));
      const { inspect } = await watch({ GRAFANA_BIN: program, STAND_IN_VERSION: version });
      const found = Object.keys((await inspect()).settings).filter((name) =>
        /PREINSTALL|BUNDLED/.test(name),
      );
      expect(found.sort()).toEqual(names);
    },
  );

  test.each([
    [{ STAND_IN_FAULT: 'exit' }, /Grafana did not start: database is locked .*GRAFANA_BIN/],
    [{ STAND_IN_FAULT: 'plugin' }, /Grafana cannot query Prometheus: Plugin not registered/],
    [{ GRAFANA_BIN: '/missing' }, /GRAFANA_BIN is \/missing, .*brew install grafana/],
  ])('serves the preview with %j, and explains why', async (variables, line) => {
    const { output, address } = await watch({ GRAFANA_BIN: install().program, ...variables });
    expect(output()).toMatch(line);
    expect(output()).toContain('/?dashboard=channel&channel=mychannel');
    expect(address).toBeUndefined();
  });

  test('can be interrupted while Grafana starts', async () => {
    const variables = { GRAFANA_BIN: install().program, STAND_IN_FAULT: 'slow' };
    const { stop, output } = await watch(variables, 'Starting Grafana');
    expect(await stop()).toBe(0);
    expect(output()).not.toMatch(/preview/i);
  });

  test('reports that Grafana exited unexpectedly', async () => {
    const { inspect, ended, output } = await watch({ GRAFANA_BIN: install().program });
    process.kill((await inspect()).pids[0]);
    expect(await ended).toBe(1);
    expect(output()).toMatch(/\nGrafana exited unexpectedly; its log is .*grafana\.log\.\n$/);
  });

  test.skipIf(findGrafana(process.env) === null)(
    'serves every dashboard and the metrics in real Grafana, which must be installed',
    async () => {
      const { address, output } = await watch({});
      expect(address, output()).toBeDefined();
      expect((await fetch(address!)).url).toBe(address);
      for (const { uid } of dashboards) {
        const url = new URL(`/api/dashboards/uid/${uid}`, address);
        await until(`${uid} is provisioned`, async () => (await fetch(url)).ok, 60_000);
      }
      const queries = [
        {
          refId: 'A',
          datasource: { uid: 'cairn-prometheus' },
          expr: 'cairn_ledger_height',
          instant: true,
        },
      ];
      const body = JSON.stringify({ from: 'now-1m', to: 'now', queries });
      const request = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body };
      const read = async () => (await fetch(new URL('/api/ds/query', address), request)).text();
      await until(
        'the height is reported',
        async () => (await read()).includes('mychannel'),
        60_000,
      );
    },
  );
});
