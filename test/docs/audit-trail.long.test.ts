/** Runs docs/guides/audit-trail.md as written, and adds an outage before the audit. The tests run in order. */
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, test as anyTest, beforeAll, expect, vi } from 'vitest';
import { commandsIn } from '../cli/support.ts';
import { environmentWithoutSettings } from '../support/command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { type GuardedProcess, startGuarded } from '../support/guarded-process.ts';
import { findPostgres, type PostgresServer, startPostgres } from '../support/postgres-server.ts';
import { until } from '../support/until.ts';
import { checkout } from './checkout.ts';

vi.setConfig({ testTimeout: 240_000, hookTimeout: 240_000 });

const test = anyTest.skipIf(findPostgres() === null);

const page = readFileSync(join(checkout, 'docs/guides/audit-trail.md'), 'utf8');
const fencesOf = (wanted: string): string[] =>
  [...page.matchAll(/^```(\w+)\n(.*?)^```$/gms)].flatMap(([, language, text = '']) =>
    language === wanted ? [text] : [],
  );
const steps = fencesOf('sh');
const started: GuardedProcess[] = [];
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
    outputFile: pathOf(`step-${started.length}.log`),
    environment: {
      ...environmentWithoutSettings(),
      PGHOST: '127.0.0.1',
      PGPORT: `${postgres.port}`,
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

async function untilProjected(tenant: string, count: number): Promise<void> {
  const isProjected = () =>
    postgres.sql("SELECT to_regclass('events')") !== '' &&
    postgres.sql(`SELECT count(*) FROM events WHERE channel = 'tenant-${tenant}'`) === `${count}`;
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
  const response = await fetch(/http:\S+health/.exec(projection.output())![0]);
  return `${response.status} ${await response.text()}`;
}

beforeAll(async () => {
  postgres = await startPostgres();
  directory = makeGuardedDirectory('cairn-trail-', { hasDetached: true });
  symlinkSync(join(checkout, 'node_modules'), pathOf('node_modules'));
  writeFileSync(pathOf('package.json'), '{"type":"module"}');
  for (const code of fencesOf('js')) writeFileSync(pathOf(/^\/\/ (\S+)/.exec(code)![1]!), code);
  await run(nextStep('cairn up'));
});
afterAll(async () => {
  await Promise.all(started.map((shell) => shell.kill()));
  await directory?.remove();
  await postgres?.close();
});

test('the unit test passes', async () => {
  expect(await run(nextStep('node --test'))).toMatch(/ pass 1\n/);
});

test("a tenant's channel has the spare key, and its events are projected", async () => {
  await run(nextStep('signup acme'));
  projection = await start(`exec ${nextStep('project')}`);
  const spareKey = readFileSync(pathOf('.cairn/keys/admin.spare.pub'), 'utf8').trim();
  expect(await cairn('admin', 'list', '-c', 'tenant-acme')).toContain(spareKey);
  await untilProjected('acme', 1);
  expect(await readHealth()).toMatch(/^200 /);
});

test('the projection reports a lost database connection, and exits for a restart', async () => {
  // The pool closes idle connections, so start with a fresh one.
  await projection.kill();
  const sessions = "FROM pg_stat_activity WHERE application_name = 'restarted' AND state = 'idle'";
  projection = await start('PGAPPNAME=restarted exec node app.js project');
  const terminate = `SELECT pg_terminate_backend(pid) ${sessions}
    AND query NOT LIKE '%CREATE%' AND state_change < now() - interval '2 seconds'`;
  await until('the connection is terminated', () => postgres.sql(terminate) !== '', 90_000);
  expect(await projection.ended).toBe(1);
  expect(projection.output()).toContain('Lost the connection to PostgreSQL');
  projection = await start('exec node app.js project');
});

test('a signup names a stopped member, while recording continues', async () => {
  expect(await run(nextStep('signup globex'))).toMatch(
    /orderer3.*globex is pending.*event-2 is in block.*globex is ready/s,
  );
  await untilProjected('acme', 2);
});

test('malformed events are projected, and pages split events with the same time', async () => {
  const malformed = ['7', '{"time":"soon","actor":{}}', '{"actor":"\\u0000\\ud800"}'];
  const ordinary = Array.from({ length: 60 }, (_, at) =>
    JSON.stringify({ time: '2026-11-01T09:00:00.123Z', actor: 'user-7', action: `view-${at}` }),
  );
  writeFileSync(pathOf('events.jsonl'), `${ordinary.join('\n')}\n`);
  for (const payload of malformed) await cairn('submit', '-c', 'tenant-globex', payload);
  await cairn('submit', '-c', 'tenant-globex', '--lines', pathOf('events.jsonl'));
  await untilProjected('globex', 63);
  const first = await run('node page.js globex user-7');
  const [, time, id] = [...first.matchAll(/(\S+Z) +│ +('\S+')/g)].at(-1)!;
  const second = await run(`node page.js globex user-7 ${time} ${id}`);
  const pages = [first, second].map((text) => text.match(/view-\d+/g)!);
  expect(pages.map(({ length }) => length)).toEqual([50, 10]);
  expect(new Set(pages.flat()).size).toBe(60);
});

test('programs that start while all orderers are down log the cause', async () => {
  await projection.kill();
  const orderers = ['orderer1', 'orderer2', 'orderer3'];
  for (const name of orderers) await cairn('orderer', 'stop', name, '--force');
  projection = await start('exec node app.js project');
  // The signal that the guide recommends for web requests must not hide the cause.
  const [signal] = /AbortSignal\.timeout\(\w+\)/.exec(page)!;
  const app = readFileSync(pathOf('app.js'), 'utf8');
  writeFileSync(pathOf('request.js'), app.replaceAll('stop.signal', signal));
  const signup = await start('exec node request.js signup acme');
  const recording = await start(
    'exec node request.js record acme event-3 2026-12-03T09:00Z user-9 login',
  );
  expect(await Promise.all([signup.ended, recording.ended])).toEqual([1, 1]);
  expect(signup.output()).toContain('orderer1');
  expect(recording.output()).toContain('No orderer of channel mychannel answers');
  await untilLogged(projection, 'Waiting: NO_ANSWER');
  expect(await readHealth()).toMatch(/^503 .*NO_ANSWER/);
  for (const name of orderers) await commandsIn(pathOf('.cairn')).startUnready(name);
  await untilLogged(projection, 'Resumed');
  await expect.poll(readHealth, { timeout: 90_000, interval: 500 }).toContain('"healthy"');
});

test('an event waits for a frozen channel, logs the reason, and is projected once', async () => {
  await cairn('channel', 'freeze', '-c', 'tenant-acme');
  const recording = await start(
    'exec node app.js record acme event-3 2026-12-03T09:00Z user-9 login',
  );
  await untilLogged(recording, 'Waiting: FROZEN');
  await cairn('channel', 'unfreeze', '-c', 'tenant-acme');
  await recording.ended;
  expect(recording.output()).toMatch(/Resumed\nevent-3 is in block/);
  await untilProjected('acme', 3);
});

test('the projection starts after a tenant was removed, and stops cleanly', async () => {
  await cairn('channel', 'remove', '-c', 'tenant-globex', '--yes');
  projection.signal('SIGTERM');
  expect(await projection.ended, projection.output()).toBe(0);
  projection = await start('exec node app.js project');
  await run('node app.js record acme event-4 2026-12-04T09:00Z user-9 logout');
  await untilProjected('acme', 4);
});

test('an auditor verifies and reads the trail offline', async () => {
  await run(nextStep('cairn down'));
  expect(await run(nextStep('--csv'))).toContain('The trail is complete');
  expect(readFileSync(pathOf('acme.csv'), 'utf8')).toMatch(
    /event-1.*login.*event-2.*close-2026-q4/s,
  );
});

test("a tenant sees one actor's events, newest first, and none of another tenant", async () => {
  const shown = await run(nextStep('page.js'));
  expect(shown.match(/(event|view)-\d+/g)).toEqual(['event-2', 'event-1']);
  expect(steps).toEqual([]);
});
