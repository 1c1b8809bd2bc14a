/**
 * Administers a cluster whose NATS server is in operator mode, with exactly the permissions that
 * Cairn generates. Each orderer has its own directory, as it would on its own machine, and the
 * cluster directory keeps `keys/admin.nk`, which the server refuses.
 */
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { clusterDirectoryAt, requireOrderer } from '@cairn/cluster';
import { makeAuthority } from '@cairn/test/support/authority';
import { cairnProgram, environmentWithoutSettings } from '@cairn/test/support/command';
import { makeGuardedDirectory } from '@cairn/test/support/guarded-directory';
import { once } from '@cairn/test/support/once';
import { OperatorModeNats } from '@cairn/test/support/operator-mode';
import { OrdererProcess } from '@cairn/test/support/orderer-process';
import { cairn } from '@cairn/test/support/session';
import { until } from '@cairn/test/support/until';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Action, steps } from './steps.ts';

const directory = makeGuardedDirectory('cairn-operator-mode-');
const at = (...parts: string[]) => join(directory.path, ...parts);
const nats = new OperatorModeNats();
const orderers = new Map<string, OrdererProcess>();
const PORTS = '--nats-port 0 --http-port 0 --operations-port 0';
const [OWNER, ACME] = ['cluster', 'acme/cluster'];

function run(line: string, dir = OWNER) {
  const user = dir === ACME ? 'acme-admin' : 'admin';
  return cairn([...line.replaceAll('@', `${directory.path}/`).split(' '), '--dir', at(dir)], {
    CAIRN_NATS_URL: nats.server.url,
    CAIRN_CREDS: at(dir, 'keys', `${user}.creds`),
    CAIRN_USER: user,
    PATH: process.env.PATH!,
    EDITOR: 'sed -i.old /maxTransactions/s/77/78/',
  });
}

async function done(line: string, dir = OWNER): Promise<void> {
  const { exitCode, notes } = await run(line, dir);
  expect(exitCode, notes).toBe(0);
}

const settingsOf = (name: string) => ({
  CAIRN_NATS_SERVERS: nats.server.url,
  CAIRN_NATS_CREDENTIALS_FILE: at(name, 'keys', `${name}.creds`),
  CAIRN_LOG_FILE: '-',
});

function onMachine(name: string, line: string, exported = {}) {
  const files = ['--config', orderers.get(name)!.place.config, '--dir', at(name)];
  return cairn([...line.split(' '), ...files], { ...settingsOf(name), ...exported });
}

async function launch(orderer: OrdererProcess): Promise<void> {
  const { name, operations } = orderer.place;
  await orderer.launch([cairnProgram], {
    ...environmentWithoutSettings(),
    ...settingsOf(name),
  });
  await orderer.waitFor('it started', async () => (await fetch(`${operations}/metrics`)).ok, 50);
}

/** Copies only the orderer's own files to its machine, and starts it. */
async function start(name: string, dir = OWNER): Promise<void> {
  const own = [`orderers/${name}.yaml`, `keys/${name}.creds`, `keys/${name}.signing.nk`];
  for (const file of [...own, 'http-users.json']) cpSync(at(dir, file), at(name, file));
  const orderer = new OrdererProcess({
    ...requireOrderer(clusterDirectoryAt(at(dir)), name),
    config: at(name, own[0]!),
    log: at(`${name}.log`),
  });
  orderers.set(name, orderer);
  await launch(orderer);
}

async function act(action: Action): Promise<void> {
  const [verb, name = ''] = action.split(' ');
  if (verb === 'issueUsers') return await nats.issueUsers(directory.path);
  if (verb === 'start') return await start(name);
  const orderer = orderers.get(name)!;
  if (verb === 'kill') return await orderer.kill();
  orderer.current!.signal('SIGTERM');
  await orderer.current!.ended;
  const { exitCode, notes } = await onMachine(name, 'orderer rotate-key');
  expect(exitCode, notes).toBe(0);
  await launch(orderer);
}

async function prepareOrganizations(): Promise<void> {
  for (const name of ['acme', 'globex']) {
    const dir = `${name}/cluster`;
    await done(`init --organization ${name} ${PORTS}`, dir);
    mkdirSync(at(dir, 'tls'));
    makeAuthority(at(dir, 'tls')).certify('nats', 'DNS:localhost');
    const route = `localhost:${name === 'acme' ? 1 : 2}`;
    await done(`organization export --route ${route} --out @${name}.yaml`, dir);
  }
  await done('organization add @globex.yaml --yes', ACME);
  await nats.issueUsers(at('acme'));
}

beforeAll(async () => {
  await nats.start();
  mkdirSync(at('definitions'));
  for (const file of ['definitions/mychannel', 'left', 'right', 'trade'])
    writeFileSync(at(`${file}.yaml`), `channel: ${file.split('/').at(-1)}\n`);
  writeFileSync(at('lines'), 'a\nb\n');
  writeFileSync(at('batch'), '{"transactions":[{"id":"atomic-1","text":"a"}]}');
  await done(`init --orderers 3 --channels-dir @definitions ${PORTS}`);
  await nats.issueUsers(directory.path);
  await Promise.all(['orderer1', 'orderer2', 'orderer3'].map((name) => start(name)));
  await prepareOrganizations();
}, 180_000);

afterAll(async () => {
  await Promise.all([...orderers.values()].map((orderer) => orderer.kill()));
  await nats.stop();
  await directory.remove();
});

/** Each step builds on the previous one. */
const story: readonly (() => Promise<void>)[] = steps.map((step, index) =>
  once(async () => {
    await story[index - 1]?.();
    // Started late, because the commands of the other cluster would discover it.
    if (step.isOfAcme && !orderers.has('acme-1')) await start('acme-1', ACME);
    const { exitCode, out, notes } = await run(step.line, step.isOfAcme ? ACME : OWNER);
    const text = `${out}\n${notes}`;
    expect(exitCode, text).toBe(step.exitCode ?? 0);
    expect(text).toMatch(step.says);
    expect(text).not.toMatch(/cairn(\.js)? up\b/);
    if (step.saveAs !== undefined) writeFileSync(at(step.saveAs), out);
    for (const action of step.after ?? []) await act(action);
  }),
);

const logAfterStory = once(async () => {
  await story.at(-1)!();
  return nats.server.log();
});

test.each(steps.map(({ line }, index) => [line, story[index]!] as const))(
  'cairn %s',
  (_, runStep) => runStep(),
  180_000,
);

test('the server has denied no subject and no login', async () => {
  expect(await logAfterStory()).not.toMatch(/violation|authentication error/i);
}, 180_000);

test("doctor accepts an orderer's credentials, whichever login is exported", async () => {
  const { out } = await onMachine('orderer1', 'doctor', {
    CAIRN_CREDS: at(OWNER, 'keys/client.creds'),
    CAIRN_INBOX_PREFIX: '_INBOX.client',
  });
  expect(out).toMatch(/✓ permissions orderer1: It has orderer permissions/);
  expect(out).not.toMatch(/✗ login/);
}, 60_000);

test('an orderer whose login is revoked logs each error once a minute, not each attempt', async () => {
  const orderer = orderers.get('orderer1')!;
  const [before, startMs] = [orderer.logLines().length - 1, performance.now()];
  await nats.start(['orderer1']);
  const refusals = () => nats.server.log().match(/authentication error/g)?.length ?? 0;
  await until('the server has refused 50 attempts', () => refusals() >= 50, 120_000);
  const lines = orderer.logLines().slice(before);
  const minutes = Math.ceil((performance.now() - startMs) / 60_000);
  expect(lines.filter((line) => /refuses this login/.test(line))).toHaveLength(1);
  const errors = lines.filter((line) => /authorization.violation/i.test(line));
  expect(errors.length).toBeLessThanOrEqual(minutes + 1);
}, 180_000);
