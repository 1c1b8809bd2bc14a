/**
 * Stages incidents, and checks the channel dashboard and the alerts with all members scraped, and
 * the dashboard with one follower scraped.
 *
 * By default, the test passes pending alerts to Alertmanager. With CAIRN_CAMPAIGN=full, it waits for
 * the real delays and counts the notifications. INCIDENT_SCREENS names a new directory that receives
 * each first screen and Prometheus's data.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { findPrometheus } from '@cairn/grafana';
import { problemTable } from '@cairn/transport';
import { chromium } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, type TestContext, test, vi } from 'vitest';
import { releasedCode } from '../releases/released-code.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { hasProgram } from '../support/programs.ts';
import { type Diagnosis, type Incident, incidents } from './incidents/incidents.ts';
import { type Monitor, startMonitor } from './incidents/monitor.ts';
import { type Stage, type StageOptions, startStage } from './incidents/stage.ts';

const isFull = process.env.CAIRN_CAMPAIGN === 'full';
const screens = process.env.INCIDENT_SCREENS;
const program = findPrometheus(process.env);
const canStage =
  process.platform === 'linux' &&
  (['Prometheus', 'alertmanager', 'gcc'] as const).every(hasProgram);

const HEALTHY_MS = isFull ? 60_000 : 0;
/** Covers an alert's usual delay of one minute, and Alertmanager's longest wait. */
const INCIDENT_MS = isFull ? 140_000 : 0;

const place = makeGuardedDirectory('cairn-incidents-');
let monitor: Monitor;
let starting: Promise<unknown> = Promise.resolve();

const eventually = <T>(check: () => Promise<T>) =>
  vi.waitFor(check, { timeout: 180_000, interval: 2_000 });

/** Clusters start one at a time, because starting is CPU-bound and could disturb the others. */
function open(options: StageOptions, { onTestFinished }: TestContext): Promise<Stage> {
  const defer = (cleanup: () => unknown) => onTestFinished(async () => void (await cleanup()));
  const stage = starting.then(() => startStage(options, defer));
  starting = stage.catch(() => {});
  return stage;
}

const titles = {
  ...problemTable,
  NO_METRICS: { title: 'No metrics' },
  NO_PROBLEMS: { title: 'No problems' },
};

async function expectDiagnosis(job: string, stage: Stage, { verdict, cause, member }: Diagnosis) {
  const [[health], row] = await Promise.all([
    monitor.read(job, 'Health'),
    monitor.read(job, 'Problems'),
  ]);
  expect([health, row[0]], job).toEqual([verdict, titles[cause].title]);
  if (member !== undefined) expect(row[1], job).toBe(stage[member]);
}

async function expectAlerts(job: string, { critical, warnings = [], cause }: Incident) {
  const alerts = (await monitor.query(`ALERTS{job="${job}"}`)).map(({ labels }) => labels);
  const named = (wanted: string) =>
    new Set(alerts.filter(({ severity }) => severity === wanted).map(({ alertname }) => alertname));
  expect(named('critical')).toEqual(new Set(critical));
  expect([...named('warning')]).toEqual(expect.arrayContaining([...warnings]));
  for (const { code } of alerts) if (code !== undefined) expect(code).toBe(cause);
  return alerts;
}

const pagesOf = (job: string) =>
  monitor.alertmanager.pages.filter((page) => page.job === job).map(({ alertname }) => alertname);

async function capture(directory: string, jobs: readonly string[], from: number): Promise<void> {
  const to = Math.floor(Date.now() / 1000);
  const browser = await chromium.launch({ executablePath: '/usr/bin/chromium' });
  try {
    const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
    for (const job of jobs) {
      await page.goto(`${monitor.urlOf(job)}&from=${from}&to=${to}`);
      await page.waitForSelector('body[data-state="drawn"]');
      await page.screenshot({ path: join(directory, `${job}.${from}-${to}.png`) });
    }
  } finally {
    await browser.close();
  }
}

afterAll(() => place.remove());

describe.runIf(canStage)(
  'the dashboard and the alerts',
  { concurrent: true, timeout: 900_000 },
  () => {
    const healthy = { verdict: 'healthy', cause: 'NO_PROBLEMS' } as const;

    beforeAll(async () => {
      monitor = await startMonitor(program!, screens ?? place.path, isFull ? 5 : 2);
    }, 600_000);
    afterAll(() => monitor?.stop());

    test.for(incidents)('$name', async (incident, context) => {
      const stage = await open(incident.options ?? {}, context);
      const job = `cairn-${incident.name.replace(/\W+/g, '-')}`;
      const jobOf = (name: string): string => `${job}.${name}`;
      // Either follower may succeed a killed leader.
      const followers =
        incident.member === 'leader' ? [stage.observer, stage.follower] : [stage.observer];
      monitor.scrape(job, stage);
      for (const name of followers) monitor.scrape(jobOf(name), stage, [name]);
      if (!incident.isIdle) stage.startLoad();
      for (const each of [job, ...followers.map(jobOf)])
        await eventually(() => expectDiagnosis(each, stage, healthy));
      await eventually(async () =>
        expect(await monitor.query(`cairn:channel_known{job="${job}"}`)).toHaveLength(1),
      );
      const from = Math.ceil(Date.now() / 1000) + 5;
      await sleep(HEALTHY_MS);

      await incident.inject(stage);
      // To show that nobody is paged, the slowest rule group must have been evaluated.
      await sleep(Math.max(INCIDENT_MS, incident.critical.length === 0 ? 20_000 : 0));
      await eventually(() => expectDiagnosis(job, stage, incident));
      const leader = await stage.cluster.leader();
      const partial = jobOf(followers.find((name) => name !== leader) ?? stage.observer);
      if (screens !== undefined) await capture(screens, [job, partial], from);
      await eventually(() => expectDiagnosis(partial, stage, incident.fromFollower ?? incident));
      const alerts = await eventually(() => expectAlerts(job, incident));

      if (!isFull) await monitor.alertmanager.fire(alerts);
      await eventually(async () => {
        const pages = isFull ? pagesOf(job) : await monitor.alertmanager.paging(job);
        expect(pages.toSorted()).toEqual(
          incident.critical.filter((name) => !incident.inhibited?.includes(name)),
        );
      });
    });

    test('a rolling upgrade from 0.11 pages nobody', async (context) => {
      const released = pathToFileURL(await releasedCode('0.11.0', 'cli', context.skip));
      const cli = join(place.path, 'cairn-0.11.mjs');
      writeFileSync(cli, `import { main } from '${released}';\nawait main();`);
      const stage = await open({ program: cli }, context);
      const { cluster } = stage;
      const job = 'cairn-upgrade';
      monitor.scrape(job, stage);
      stage.startLoad();
      for (const name of [stage.observer, stage.follower, stage.leader]) {
        await eventually(async () => {
          const leader = await cluster.waitForLeader();
          await expectDiagnosis(job, stage, healthy);
          expect(await monitor.read(job, 'Leader')).toEqual([leader]);
          expect(await monitor.read(job, 'Cluster size')).toEqual(['3']);
          expect(Number(await monitor.read(job, 'Height'))).toBeGreaterThan(1);
          expect(await monitor.query(`ALERTS{job="${job}",severity="critical"}`)).toEqual([]);
        });
        await cluster.stop(name);
        cluster.upgrade(name);
        await stage.start(name);
        await stage.waitForCatchUp(name);
        await sleep(isFull ? 70_000 : 5_000);
      }
      await eventually(() => expectDiagnosis(job, stage, healthy));
      const fired = `ALERTS{job="${job}",severity="critical",alertstate="firing"}`;
      expect(await monitor.query(`last_over_time(${fired}[1h])`)).toEqual([]);
      expect(pagesOf(job)).toEqual([]);
    });
  },
);
