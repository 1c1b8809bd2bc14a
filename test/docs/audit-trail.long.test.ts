/** Runs docs/guides/audit-trail.md and its programs as written, and adds outages. */

import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, vi } from 'vitest';
import { commandsIn } from '../cli/support.ts';
import { environmentWithoutSettings } from '../support/command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { type GuardedProcess, startGuarded } from '../support/guarded-process.ts';
import { freePorts } from '../support/ports.ts';
import { findPostgres, type PostgresServer, startPostgres } from '../support/postgres-server.ts';
import { until } from '../support/until.ts';
import { checkout } from './checkout.ts';
import { story } from './story.ts';

vi.setConfig({ hookTimeout: 240_000 });

const page = readFileSync(join(checkout, 'docs/guides/audit-trail.md'), 'utf8');
const steps = [...page.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, text = '']) => text);
const RECORD_EVENT_4 = 'node app.js record acme event-4 2026-12-03T09:00Z user-9 login';
const started: GuardedProcess[] = [];
let logCount = 0;
let healthPort: number;
let directory: GuardedDirectory;
let postgres: PostgresServer;
let projection: GuardedProcess;

const pathOf = (name: string): string => join(directory.path, name);
const cairn = (...words: string[]) => commandsIn(pathOf('.cairn')).done(...words);

function nextStep(words: string): string {
  expect(steps[0]).toContain(words);
  return steps.shift()!;
}

async function start(script: string): Promise<GuardedProcess> {
  // The directory's guard finds a background process only by the path in its command line.
  const guarded = script.replaceAll('app.js', `'${pathOf('app.js')}'`);
  // A reader stays in one terminal, so the exported variable applies to every step.
  const lines = [`cd '${directory.path}'`, /^export .*/m.exec(page)![0], guarded];
  const shell = await startGuarded({
    command: 'bash',
    parameters: ['-ec', lines.join('\n')],
    outputFile: pathOf(`step-${logCount++}.log`),
    environment: {
      ...environmentWithoutSettings(),
      PATH: `${findPostgres()}:${process.env.PATH}`,
      PGHOST: '127.0.0.1',
      PGPORT: `${postgres.port}`,
      HEALTH_PORT: `${healthPort}`,
      PGUSER: 'cairn',
      PGDATABASE: 'postgres',
    },
  });
  started.push(shell);
  return shell;
}

async function run(script: string): Promise<string> {
  const shell = await start(script);
  expect(await shell.ended, shell.output()).toBe(0);
  return shell.output();
}

async function fail(script: string): Promise<string> {
  const shell = await start(script);
  expect(await shell.ended, shell.output()).toBe(1);
  return shell.output();
}

async function untilProjected(tenant: string, count: number): Promise<void> {
  const query = `SELECT count(*) FROM events NATURAL JOIN tenants WHERE name = '${tenant}'`;
  const isProjected = () => postgres.sql(query) === `${count}`;
  await until(
    `${tenant} has ${count} rows`,
    () => isProjected() || !projection.isRunning(),
    90_000,
  );
  expect(projection.isRunning(), projection.output()).toBe(true);
}

const untilLogged = (program: GuardedProcess, text: string) =>
  until(text, () => program.output().includes(text), 90_000);

async function readHealth(): Promise<string> {
  await untilLogged(projection, '/health');
  const response = await fetch(`http://127.0.0.1:${healthPort}/health`);
  return `${response.status} ${await response.text()}`;
}

beforeAll(async () => {
  healthPort = (await freePorts(1))[0]!;
  postgres = await startPostgres();
  directory = makeGuardedDirectory('cairn-trail-', { hasDetached: true });
  symlinkSync(join(checkout, 'node_modules'), pathOf('node_modules'));
  writeFileSync(pathOf('package.json'), '{"type":"module"}');
  // The packed client has the same files as the checkout: see test/deploy/packages.long.test.ts.
  await run(nextStep('cairn up').replace('node_modules/@cairn/client', `'${checkout}'`));
});
afterAll(async () => {
  await Promise.all(started.map((shell) => shell.kill()));
  await directory?.remove();
  await postgres?.close();
});

const step = story('the guide works from the first signup to the audit, through outages', {
  skip: findPostgres() === null,
});

step("a tenant's channel has the spare key, and accepts only the service's events", async () => {
  await run(nextStep('signup acme'));
  await run(nextStep('event-1'));
  const spareKey = readFileSync(pathOf('.cairn/keys/admin.spare.pub'), 'utf8').trim();
  expect(await cairn('admin', 'list', '-c', 'tenant-acme')).toContain(spareKey);
  await expect(cairn('submit', '-c', 'tenant-acme', 'forged')).rejects.toThrow('writers policy');
  expect(await fail('node app.js record acm a b c d')).toContain('Unknown tenant: acm');
});

step('a repeated signup saves the same channel id, even if the first did not save it', async () => {
  const saved = postgres.sql('SELECT * FROM tenants');
  await run('node app.js signup acme');
  postgres.sql('DELETE FROM tenants');
  await run('node app.js signup acme');
  expect(postgres.sql('SELECT * FROM tenants')).toBe(saved);
});

step('the unit tests pass', async () => {
  expect(await run(nextStep('node --test'))).toMatch(/ pass 2\n/);
});

step('events are projected', async () => {
  projection = await start(`exec ${nextStep('project')}`);
  await untilProjected('acme', 1);
  expect(await readHealth()).toBe('200 {}');
  expect(await fail('node app.js project')).toContain('Set HEALTH_PORT to a free port');
});

step('the projection reports a lost database connection, and exits for a restart', async () => {
  postgres.sql(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity
    WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()`);
  expect(await projection.ended).toBe(1);
  expect(projection.output()).toContain('terminating connection');
  projection = await start('exec node app.js project');
});

step('a signup names a stopped member, while recording continues', async () => {
  await cairn('orderer', 'stop', 'orderer3');
  expect(await fail('node app.js signup globex')).toContain('orderer3');
  await run('node app.js record acme event-3 2026-12-02T09:00Z user-7 export');
  await cairn('orderer', 'start', 'orderer3');
  await run('node app.js signup globex');
  await untilProjected('acme', 2);
});

step('malformed events are projected, and pages split events with the same time', async () => {
  const malformed = ['7', '{"time":"soon","actor":{}}', '{"actor":"\\u0000\\ud800"}'];
  const ordinary = Array.from({ length: 60 }, (_, at) =>
    JSON.stringify({ time: '2026-11-01T09:00:00.123Z', actor: 'user-7', action: `view-${at}` }),
  );
  writeFileSync(pathOf('events.jsonl'), `${ordinary.join('\n')}\n`);
  const submit = ['submit', '-c', 'tenant-globex', '--author', 'service'];
  for (const payload of malformed) await cairn(...submit, payload);
  await cairn(...submit, '--lines', pathOf('events.jsonl'));
  await untilProjected('globex', 63);
  const first = await run('node app.js page globex user-7');
  const [, time, id] = [...first.matchAll(/(\S+Z) +│ +('\S+')/g)].at(-1)!;
  const second = await run(`node app.js page globex user-7 ${time} ${id}`);
  const pages = [first, second].map((text) => text.match(/view-\d+/g)!);
  expect(pages.map(({ length }) => length)).toEqual([50, 10]);
  expect(new Set(pages.flat()).size).toBe(60);
});

step('programs that start while all orderers are down report the cause', async () => {
  await projection.kill();
  const orderers = ['orderer1', 'orderer2', 'orderer3'];
  for (const name of orderers) await cairn('orderer', 'stop', name, '--force');
  projection = await start('exec node app.js project');
  const [signup, recording] = await Promise.all([
    fail('node app.js signup initech'),
    fail(RECORD_EVENT_4),
  ]);
  expect(signup).toContain('orderer1');
  expect(recording).toMatch(/^OUTCOME_UNKNOWN \(NO_(LEADER|ANSWER)\)/);
  await untilLogged(projection, 'acme: NO_ANSWER');
  expect(await readHealth()).toMatch(/^503 .*"acme":"NO_ANSWER"/);
  for (const name of orderers) await commandsIn(pathOf('.cairn')).startUnready(name);
  await untilLogged(projection, 'acme: resumed');
  await expect.poll(readHealth, { timeout: 90_000, interval: 500 }).toBe('200 {}');
});

step(
  'an event for a frozen channel reports the cause, and its retry is projected once',
  async () => {
    await cairn('channel', 'freeze', '-c', 'tenant-acme');
    // The outcome is unknown only if an attempt got no reply before the timeout.
    expect(await fail(RECORD_EVENT_4)).toMatch(/^(FROZEN|OUTCOME_UNKNOWN \(FROZEN\)):/);
    await cairn('channel', 'unfreeze', '-c', 'tenant-acme');
    await run(RECORD_EVENT_4);
    await untilProjected('acme', 3);
  },
);

step(
  'a removed tenant, a wrong row or a note in a shared channel stops no other tenant',
  async () => {
    await cairn('channel', 'remove', '-c', 'tenant-globex', '--yes');
    await cairn('submit', '-c', 'mychannel', '--id', 'tenant-acme-closed', 'closed by support');
    await run('node app.js signup initech');
    postgres.sql(`UPDATE tenants SET channel_id = repeat('1', 64) WHERE name = 'initech';
    INSERT INTO tenants VALUES ('acme closed', repeat('2', 64))`);
    projection.signal('SIGTERM');
    expect(await projection.ended, projection.output()).toBe(0);
    projection = await start('exec node app.js project');
    await untilLogged(projection, 'initech: CHANNEL_MISMATCH');
    await untilLogged(projection, 'acme closed: ');
    await run('node app.js record acme event-5 2026-12-04T09:00Z user-9 logout');
    await untilProjected('acme', 4);
    expect(await readHealth()).toMatch(/^503 .*"initech":"CHANNEL_MISMATCH"/);
    expect(projection.output()).not.toContain('globex');
  },
);

step("a tenant sees one actor's events, newest first, and none of another tenant", async () => {
  const shown = await run(nextStep('page acme'));
  expect(shown.match(/(event|view)-\d+/g)).toEqual(['event-3', 'event-1']);
});

step(
  'an auditor verifies the trail offline, and each event is in exactly one quarter',
  async () => {
    await run(nextStep('cairn down'));
    const exportedIds = () =>
      readFileSync(pathOf('acme.csv'), 'utf8').match(/(event|close)-[\w-]+/g);
    const command = nextStep('--csv');
    expect(await run(command)).toContain('The trail is complete');
    expect(exportedIds()).toEqual(['close-2026-q4', 'event-2']);
    await run(command.replace(/--since (\S+) --until \S+/, '--until $1'));
    expect(exportedIds()).toEqual(['event-1', 'event-3', 'event-4', 'event-5']);
    expect(steps).toEqual([]);
  },
);
