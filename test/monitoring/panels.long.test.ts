/**
 * Asserts the text and colors that a person sees in Grafana, as `@grafana/data` computes them from
 * a real Prometheus. One test follows a cluster of three while it loses one orderer after
 * another. A second cluster with the same names stays healthy. If VictoriaMetrics is installed, it
 * receives the same samples, and must show the same.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  findPrometheus,
  preparePreview,
  type RunningPrometheus,
  startPreview,
  startPrometheus,
} from '@cairn/grafana';
import { chromium } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { withDefaults } from '../../grafana/preview/src/frames.ts';
import type { Content, Panel, Text } from '../../grafana/preview/src/render.ts';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairnHere } from '../support/command.ts';
import { findFreePorts } from '../support/ports.ts';
import { hasProgram } from '../support/programs.ts';
import { until } from '../support/until.ts';
import { dashboards, panelsOf } from './dashboard-files.ts';
import { SCRAPE_INTERVAL_SECONDS } from './scrape-interval.ts';
import {
  hasVictoriaMetrics,
  startVictoriaMetrics,
  type VictoriaMetrics,
} from './victoria-metrics.ts';

await preparePreview();
const { renderPanel } = await import('../../grafana/preview/src/render.ts');

const program = findPrometheus(process.env);

let cluster: TestCluster;
let other: TestCluster;
let prometheus: RunningPrometheus;
let victoria: VictoriaMetrics | undefined;
let isLoaded = true;
let load: Promise<void>;
let leader = '';

const targetsOf = (of: TestCluster, job: string) =>
  of.names.map((instance) => ({
    targets: [new URL(of.place(instance).operations).host],
    // Kubernetes adds labels such as `pod`, which must not become columns.
    labels: { job, instance, pod: `pod-${instance}` },
  }));

beforeAll(async () => {
  if (program === null) return;
  const channels = { mychannel: 'channel: mychannel\n', audit: 'channel: audit\n' };
  cluster = await startCluster({ orderers: 3, channels });
  other = await startCluster({ orderers: 1 });
  const directory = join(cluster.directory, 'prometheus');
  const { nats: port } = await findFreePorts();
  if (hasVictoriaMetrics) victoria = await startVictoriaMetrics();
  prometheus = await startPrometheus({
    program,
    directory,
    port,
    intervalSeconds: SCRAPE_INTERVAL_SECONDS,
    orderers: [],
    settings: victoria
      ? `remote_write: [{ url: '${victoria.url}/api/v1/write', queue_config: { batch_send_deadline: 200ms } }]`
      : '',
  });
  const targets = [...targetsOf(cluster, 'cairn'), ...targetsOf(other, 'other-cairn')];
  writeFileSync(join(directory, 'targets', 'cairn.json'), JSON.stringify(targets));
  const channel = (await cluster.sdk()).channel('mychannel', { genesis: cluster.genesis() });
  load = (async () => {
    for (; isLoaded; await sleep(100)) await channel.submit('watched');
  })();
}, 120_000);

afterAll(async () => {
  isLoaded = false;
  await load;
  await prometheus?.stop();
  await Promise.all([cluster?.close(), other?.close(), victoria?.stop()]);
});

type Variables = Readonly<Record<string, string>>;

/** Renders the last 30 seconds of every panel whose title and type `matches` accepts. */
async function render(
  name: string,
  variables: Variables,
  matches: (key: string) => boolean,
  url = prometheus.url,
) {
  const dashboard = dashboards.find(({ uid }) => uid === `cairn-${name}`)!;
  // VictoriaMetrics hides the last second, and takes a moment to make samples searchable.
  const to = Math.floor(Date.now() / 1000) - (url === victoria?.url ? 4 : 0);
  const chosen = { prometheus: url, from: to - 30, to, variables };
  const view = await withDefaults(chosen, dashboard.templating.list);
  const panels = panelsOf(dashboard).filter(({ title, type }) => matches(`${title} (${type})`));
  return Promise.all(
    panels.map(async (panel) => ({
      key: `${panel.title} (${panel.type})`,
      content: await renderPanel(panel as unknown as Panel, view),
    })),
  );
}

const colorNames: Variables = {
  '#56A64B': 'green',
  '#E0B400': 'yellow',
  '#E02F44': 'red',
  '#8AB8FF': 'blue',
  '#6E7783': 'gray',
};

const describeText = ({ text, color }: Text): string =>
  color === undefined ? text : `${text} [${colorNames[color] ?? color}]`;

/** Describes what is on the screen. For a timeline, that is the right end of each bar. */
function describeContent(content: Content): unknown {
  switch (content.kind) {
    case 'message':
      return content.text;
    case 'html':
      return content.html;
    case 'stat':
      return content.tiles.map((tile) => `${tile.title} ${describeText(tile)}`.trim()).join(', ');
    case 'table':
      return content.rows.map((row) =>
        Object.fromEntries(row.map((cell, at) => [content.columns[at], describeText(cell)])),
      );
    case 'timeline':
      return Object.fromEntries(
        content.series.flatMap(({ name, states }) =>
          states.at(-1) ? [[name, describeText(states.at(-1)!)]] : [],
        ),
      );
    case 'graph':
      return content.series.map(({ name }) => name);
  }
}

/** Waits until each of the given panels shows exactly what is expected. */
async function expectPanels(
  name: string,
  expected: () => Readonly<Record<string, unknown>>,
  variables: Variables = name === 'channel' ? { channel: 'mychannel' } : {},
): Promise<void> {
  const check = async (server: string, url: string) => {
    // Leadership can move at any time, because orderers balance their channels.
    leader = (await cluster.leader()) ?? '';
    const panels = await render(name, variables, (key) => key in expected(), url);
    const shown = panels.map(({ key, content }) => [key, describeContent(content)]);
    expect(Object.fromEntries(shown), server).toEqual(expected());
  };
  for (const [name, server] of Object.entries({ prometheus, victoria }))
    if (server) await vi.waitFor(() => check(name, server.url), { timeout: 60_000, interval: 500 });
}

const withRows = (...rows: object[]) =>
  expect.arrayContaining(rows.map((row) => expect.objectContaining(row)));

/** Maps each running orderer to `state`, and each stopped orderer to "down". */
const states = (state: string) =>
  Object.fromEntries(
    cluster.names.map((name) => [name, cluster.isRunning(name) ? state : 'down [red]']),
  );

async function expectHealthyCluster(): Promise<void> {
  await expectPanels('channel', () => ({
    'Leader (stat)': `${leader} [blue]`,
    'Health (stat)': 'healthy [green]',
    'Cluster size (stat)': '3 [blue]',
    'Problems (table)': [
      {
        Problem: 'No problems [green]',
        Meaning: expect.any(String),
        'Next step': 'No action is needed.',
      },
    ],
    'Members (table)': cluster.names.map((name) => ({
      Member: name,
      Role: name === leader ? 'leader [blue]' : 'follower [blue]',
      Uptime: expect.stringMatching(/^\d+ (s|mins?) \[\w+\]$/),
      Lag: expect.stringMatching(/^\d+ blocks \[blue\]$/),
      'Disk free': expect.stringMatching(/iB \[blue\]$/),
      'Disk write': expect.stringMatching(/s \[\w+\]$/),
      NATS: 'connected [green]',
    })),
    'Failures tolerated (stat)': '1 [blue]',
    'Leader (state-timeline)': { [leader]: 'leads [blue]' },
    'Knows a leader (state-timeline)': states('yes [green]'),
    'State of the channel on each orderer (state-timeline)': states('active [green]'),
    'Id index size (timeseries)': cluster.names,
    'Id index backlog (timeseries)': cluster.names,
  }));
  await expectPanels('overview', () => ({
    'Unavailable (stat)': '0 [gray]',
    'Channels (table)': withRows({
      Channel: 'mychannel',
      Leader: `${leader} [blue]`,
      Health: 'healthy [green]',
      'Cluster size': '3',
      'Failures tolerated': '1',
      Alerts: '0 [gray]',
      Transactions: expect.stringMatching(/^[1-9]\d*\.\d tx\/s$/),
      'p99 to commit': expect.stringMatching(/^[\d.]+ m?s$/),
    }),
  }));
  // A busy machine can raise real alerts, so test the empty alert table by selecting a cluster
  // that does not exist.
  await expectPanels('overview', () => ({ 'Alerts (table)': 'No alerts.' }), { job: 'none' });
  await expectPanels('orderer', () => ({
    'Connected to NATS (stat)': cluster.names.map((name) => `${name} yes [green]`).join(', '),
    'NATS server (state-timeline)': Object.fromEntries(
      cluster.names.map((name) => [`${name} on cairn-local`, 'connected [green]']),
    ),
    'Credentials expire in (stat)': 'credentials never [green]',
    'HTTPS expires in (stat)': 'never [green]',
    'Access problems (stat)':
      'dropped lines 0 [green], failing issuers 0 [green], closed APIs 0 [green]',
  }));
}

async function expectIdleChannel(): Promise<void> {
  await expectPanels('overview', () => ({
    'Channels (table)': withRows({
      Channel: 'audit',
      Transactions: '0.0 tx/s',
      'p99 to commit': '-',
    }),
  }));
}

/** Renders every panel, and returns the keys of those without data. */
async function checkAllPanels(): Promise<string[]> {
  const all = await Promise.all(
    ['overview', 'channel', 'orderer'].map((name) => render(name, {}, () => true)),
  );
  for (const { key, content } of all.flat()) {
    const text = JSON.stringify(content.kind === 'graph' ? content.ticks : content);
    expect(text, key).not.toMatch(/NaN|undefined|Infinity|∞|"text":""/);
    if (content.kind === 'graph')
      expect(
        content.series.map(({ name }) => name),
        key,
      ).not.toContain('');
  }
  return all
    .flat()
    .flatMap(({ key, content }) => (Object(content).text === 'No data' ? [key] : []));
}

async function expectWorstChannelFirst(): Promise<void> {
  const where = ['-c', 'mychannel', '--dir', cluster.directory];
  isLoaded = false;
  await load;
  await cairnHere(['channel', 'freeze', ...where]);
  await expectPanels('overview', () => ({
    'Channels (table)': [
      expect.objectContaining({ Channel: 'mychannel', Cause: 'Frozen [red]' }),
      expect.objectContaining({ Channel: 'audit', Health: 'healthy [green]' }),
    ],
  }));
  await cairnHere(['channel', 'unfreeze', ...where]);
}

async function stopLeader(): Promise<void> {
  const { leader: stopped } = await cluster.settled();
  await cluster.stop(stopped);
  await cluster.settled();
  await expectPanels('channel', () => ({
    'Leader (stat)': `${leader} [blue]`,
    'Health (stat)': 'degraded [yellow]',
    'Health history (state-timeline)': {
      channel: 'degraded [yellow]',
      [stopped]: 'problem [yellow]',
    },
    'Members (table)': withRows({ Member: stopped, Role: 'down [red]', NATS: '- [gray]' }),
    'Failures tolerated (stat)': '0 [yellow]',
    'Leader (state-timeline)': { [leader]: 'leads [blue]' },
    'Knows a leader (state-timeline)': states('yes [green]'),
    'State of the channel on each orderer (state-timeline)': states('active [green]'),
  }));
  await expectPanels('orderer', () => ({
    'Connected to NATS (stat)': expect.stringContaining(`${stopped} no [red]`),
    'Silent peers (timeseries)': cluster.names
      .filter((name) => name !== stopped)
      .map((name) => `${name} does not hear ${stopped}`),
  }));
  await expectPanels('overview', () => ({
    'Unavailable (stat)': '0 [gray]',
    'Orderers (stat)': 'up 2 [blue], known 3 [blue]',
    'Alerts (table)': withRows(
      { Alert: 'CairnOrdererDown', Channel: '-', Orderer: stopped },
      { Alert: 'CairnMembersDown', Channel: 'mychannel', Orderer: '-' },
    ),
  }));
}

async function loseQuorum(): Promise<void> {
  await cluster.kill((await cluster.settled()).leader);
  await expectPanels('channel', () => ({
    'Leader (stat)': 'no leader [red]',
    'Health (stat)': 'unavailable [red]',
    'Failures tolerated (stat)': '0 [yellow]',
    'Leader for (stat)': '- [gray]',
    'Leader (state-timeline)': { 'no leader': 'no leader [red]' },
    'Knows a leader (state-timeline)': states('no [red]'),
  }));
  await expectPanels('overview', () => ({
    'Unavailable (stat)': '2 [red]',
    'Channels (table)': withRows({
      Channel: 'mychannel',
      Leader: 'no leader [red]',
      Health: 'unavailable [red]',
      Cause: 'Quorum lost [red]',
    }),
    'Alerts (table)': withRows({
      Severity: 'critical',
      Alert: 'CairnNoLeader',
      Channel: 'mychannel',
      Orderer: '-',
    }),
  }));
  await checkAllPanels();
}

async function expectOnlyIntendedAlertColumns(): Promise<void> {
  const [alerts] = await render('overview', {}, (key) => key === 'Alerts (table)');
  const columns = ['Severity', 'Alert', 'State', 'Channel', 'Orderer', 'Member', 'Cause', 'Reason'];
  expect.soft(columns).toEqual(expect.arrayContaining(Object(alerts?.content).columns));
  expect(JSON.stringify(alerts)).not.toContain('No alerts.');
}

async function expectNamesakeClusterHealthy(): Promise<void> {
  const job = 'other-cairn';
  await expectPanels(
    'channel',
    () => ({
      'Leader (stat)': 'orderer1 [blue]',
      'Health (stat)': 'healthy [green]',
      'Knows a leader (state-timeline)': { orderer1: 'yes [green]' },
    }),
    { job },
  );
  await expectPanels(
    'overview',
    () => ({
      'Unavailable (stat)': '0 [gray]',
      'Channels (table)': [
        expect.objectContaining({ Channel: 'mychannel', Leader: 'orderer1 [blue]' }),
      ],
      'Alerts (table)': expect.not.arrayContaining([
        expect.objectContaining({ Alert: 'CairnNoLeader' }),
      ]),
    }),
    { job },
  );
}

async function expectSameInPreview(): Promise<void> {
  const preview = await startPreview(prometheus.url, 0);
  onTestFinished(() => preview.close());
  const browser = await chromium.launch({ executablePath: '/usr/bin/chromium' });
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ viewport: { width: 1600, height: 1000 } });
  const red = 'rgb(224, 47, 68)';
  const colorsOf = (selector: string, text: string, property: string) =>
    page.evaluate(
      `[...document.querySelectorAll('${selector}')].filter((each) => each.textContent === '${text}').map((each) => each.style.${property})`,
    );
  const open = async (name: string) => {
    const from = Math.floor(Date.now() / 1000) - 20;
    await page.goto(`${preview.url}/?dashboard=${name}&from=${from}`);
    const state = () => page.evaluate('document.body.dataset.state');
    expect(await until('the page is drawn', state, 60_000)).toBe('drawn');
  };
  await open('channel');
  expect(await colorsOf('.big', 'no leader', 'color')).toEqual([red]);
  expect(await colorsOf('.state', 'no leader', 'background')).toContain(red);
  await page.getByRole('link', { name: 'Open' }).first().click();
  await page.getByRole('heading', { name: 'CairnNoLeader' }).waitFor();
  await open('channel');
  await page.getByRole('link', { name: 'Id index' }).click();
  await page.getByRole('heading', { name: 'Id index size' }).waitFor();
  await open('overview');
  expect(await colorsOf('td', 'no leader', 'color')).toEqual([red, red]);
}

async function loseAllOrderers(): Promise<void> {
  await cluster.kill(cluster.names.find((name) => cluster.isRunning(name))!);
  await expectPanels('channel', () => ({
    'Health (stat)': 'unknown [gray]',
    'Leader (stat)': 'unknown [gray]',
    'Failures tolerated (stat)': 'unknown [gray]',
    'Knows a leader (state-timeline)': states('yes [green]'),
  }));
  await expectPanels('overview', () => ({
    'Unknown (stat)': '2 [yellow]',
    'Healthy (stat)': '0 [gray]',
  }));
  await expectPanels('orderer', () => ({ 'Version (stat)': 'unknown [blue]' }));
  await checkAllPanels();
}

test.skipIf(program === null)(
  'Grafana shows a cluster from health to the loss of all orderers',
  { timeout: 600_000 },
  async ({ skip }) => {
    await expectHealthyCluster();
    await expectIdleChannel();
    // With the default variables, as after following a link, every panel has data or an explanation.
    expect(await checkAllPanels()).toEqual([]);
    await expectWorstChannelFirst();
    await stopLeader();
    await loseQuorum();
    await expectOnlyIntendedAlertColumns();
    await expectNamesakeClusterHealthy();
    if (hasProgram('chromium')) await expectSameInPreview();
    await loseAllOrderers();
    skip(!hasProgram('chromium'), 'The preview was not checked, because Chromium is missing.');
  },
);
