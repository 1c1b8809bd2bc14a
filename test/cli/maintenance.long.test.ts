/**
 * Runs each procedure in `docs/operations/recover.md` to completion, starting from a severe loss.
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { decodeSeed, encodeKey, encodeSeed, orThrow } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { probeNatsServer } from '@cairn/transport';
import { afterEach, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { cairn } from '../support/command.ts';
import { copyData } from '../support/copy-data.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { findNatsServer } from '../support/nats-server.ts';
import { settled } from '../support/settled.ts';
import { until } from '../support/until.ts';
import { anyFreePorts, commandsIn } from './support.ts';

const ends: (() => Promise<unknown>)[] = [];

afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end();
}, 60_000);

async function startedCluster(orderers: number, channels: readonly string[] = ['mychannel']) {
  const directory = makeGuardedDirectory('cairn-maintenance-', { hasDetached: true });
  const dir = join(directory.path, '.cairn');
  const definitions = join(directory.path, 'channels');
  mkdirSync(definitions);
  for (const name of channels) writeFileSync(join(definitions, `${name}.yaml`), `channel: ${name}`);
  const commands = commandsIn(dir);
  const up = () => cairn(['up', '--detach', '--dir', dir, '--channels-dir', definitions]);
  ends.push(() => directory.remove());
  ends.push(() => commands.here('down'));
  const words = ['up', '--detach', '--dir', dir, '--channels-dir', definitions, ...anyFreePorts];
  const first = await cairn([...words, '--orderers', `${orderers}`]);
  expect(first.exitCode, first.stderr).toBe(0);
  /** Makes a backup outside the cluster directory. */
  const backUp = async (orderer: string): Promise<string> => {
    // A receipt needs only a majority, so this member can still be behind.
    await settled(dir);
    const copy = join(directory.path, `copy-of-${orderer}`);
    const { path } = JSON.parse(await commands.done('backup', orderer, '--json'));
    copyData(path, copy);
    return copy;
  };
  const wipe = (orderer: string): void => {
    for (const file of readdirSync(join(dir, 'data', orderer))) {
      rmSync(join(dir, 'data', orderer, file), { recursive: true });
    }
  };
  const submit = async (id: string, channel = 'mychannel') =>
    JSON.parse(await commands.done('submit', '-c', channel, 'x', '--id', id, '--json'));
  return { ...commands, dir, definitions, up, backUp, wipe, submit };
}

test.each([1, 3])(
  'the channels of %i orderers are recovered from a single backup',
  async (count) => {
    const cluster = await startedCluster(count, ['audit', 'mychannel']);
    const { done, here, up, backUp, wipe, submit } = cluster;
    await submit('before');
    const copy = await backUp('orderer1');
    await done('down');
    for (let at = 1; at <= count; at++) wipe(`orderer${at}`);
    await done('restore', copy, 'orderer1');
    await up();
    const recovered = await here('recover', '--all', '--yes');
    expect(recovered.stdout, recovered.stderr).toMatch(/leads audit.*leads mychannel/s);
    const status = await here('status');
    expect(status, status.stdout).toMatchObject({ exitCode: 0 });
    expect(await submit('before')).toMatchObject({ block: 1, duplicate: true });
    await settled(cluster.dir);
    expect(await done('recover', '--all', '--yes')).toMatch(/No channels need recovery/);
  },
  300_000,
);

test('a surviving learner continues alone until the voter returns', async () => {
  const { done, here, submit, wipe, dir } = await startedCluster(1);
  await done('orderer', 'add', 'orderer2');
  await done('member', 'add', 'orderer2', '-c', 'mychannel', '--learner');
  await done('orderer', 'add', 'orderer3');
  const replace = ['member', 'replace', 'orderer2', 'orderer3', '-c', 'mychannel', '--dry-run'];
  const { members } = JSON.parse(await done(...replace, '--json'));
  expect(members).toContainEqual({ name: 'orderer3', role: 'learner' });
  await done('orderer', 'remove', 'orderer3');
  await submit('before');
  await settled(dir);
  await done('kill', 'orderer1');
  const isKnown = async () => {
    const { channels } = JSON.parse((await here('status', '--json')).stdout);
    return channels[0].leader === null;
  };
  await until('the learner knows no leader', isKnown, 20_000);
  expect(await done('recover', '-c', 'mychannel', '--yes')).toMatch(/orderer2 leads mychannel/);
  expect(await submit('before')).toMatchObject({ duplicate: true });
  wipe('orderer1');
  await done('start', 'orderer1');
  expect(await submit('after')).toMatchObject({ duplicate: false });
  await done('verify', '-c', 'mychannel');
}, 300_000);

test('a restored orderer handles channels that were removed or recreated since the backup', async () => {
  const { done, here, backUp, wipe, submit, definitions } = await startedCluster(3, [
    ...['again', 'audit', 'mychannel', 'trial'],
  ]);
  const copy = await backUp('orderer3');
  await done('channel', 'remove', '-c', 'trial', '--yes');
  await done('channel', 'remove', '-c', 'again', '--yes');
  await done('channel', 'create', '-f', join(definitions, 'again.yaml'));
  await submit('new', 'again');
  await done('member', 'remove', 'orderer3', '-c', 'audit');
  await done('stop', 'orderer3');
  wipe('orderer3');
  expect(await here('restore', copy, 'orderer3')).toMatchObject({
    exitCode: 1,
    stderr: expect.stringMatching(/another ledger named again.*--force/s),
  });
  await done('restore', copy, 'orderer3', '--force');
  const started = await here('start', 'orderer3');
  expect(started, started.stderr).toMatchObject({
    exitCode: 0,
    stderr: expect.stringMatching(
      /Delete them with "cairn member leave orderer3 -c (?:trial|again|audit)(?: --dir \S+)?"/,
    ),
  });
  const revived = await here('recover', '-c', 'trial', '--yes');
  expect(revived).toMatchObject({
    exitCode: 1,
    stderr: expect.stringMatching(/was removed after/),
  });
  expect(await done('channel', 'remove', '-c', 'trial', '--yes')).toMatch(/trial is removed/);
  for (const channel of ['again', 'audit']) {
    await done('member', 'leave', 'orderer3', '-c', channel);
  }
  expect(await done('start', 'orderer3')).toMatch(/was already running/);
  expect(await submit('new', 'again')).toMatchObject({ duplicate: true });
  expect(await done('verify', '-c', 'again')).toMatch(/orderer3/);
}, 300_000);

test('an orderer on a separate disk can be removed, and a removed member keeps its old blocks', async () => {
  const { done, up, dir, submit } = await startedCluster(1);
  // Use a different file system, like a mounted disk.
  const disk = mkdtempSync('/dev/shm/cairn-data-');
  ends.push(async () => rmSync(disk, { recursive: true }));
  symlinkSync(disk, join(dir, 'data', 'orderer3'));
  for (const name of ['orderer2', 'orderer3']) await done('orderer', 'add', name);
  await done('member', 'add', 'orderer2,orderer3', '--all');
  await done('member', 'remove', 'orderer2', '--all');
  await done('member', 'remove', 'orderer3', '-c', 'mychannel');
  expect(await done('orderer', 'remove', 'orderer3')).toMatch(/no longer in the cluster/);
  expect(readdirSync(join(dir, 'removed', 'orderer3', 'data'))).toContain('data.mdb');
  await done('down');
  const again = await up();
  expect(again, again.stderr).toMatchObject({
    exitCode: 0,
    stderr: expect.not.stringMatching(/!/),
  });
  await submit('still-here');
  // A new orderer with the same name must find an empty directory.
  await done('orderer', 'add', 'orderer3');
  await done('member', 'replace', 'orderer1', 'orderer3', '--all');
  await submit('with-a-new-orderer3');
}, 300_000);

test('an orderer with a custom data directory is restored, gets a new key, and is removed', async () => {
  const { done, dir, backUp, submit } = await startedCluster(3);
  const copy = await backUp('orderer3');
  await done('stop', 'orderer3');
  const moved = join(dir, 'larger-disk');
  renameSync(join(dir, 'data', 'orderer3'), moved);
  const file = join(dir, 'orderers', 'orderer3.yaml');
  const text = readFileSync(file, 'utf8');
  writeFileSync(file, text.replace(/^directory: .*$/m, `directory: ${moved}`));
  expect(await done('restore', copy, 'orderer3', '--force')).toContain(moved);
  await done('start', 'orderer3');
  await done('orderer', 'rotate-key', 'orderer3');
  await submit('with-a-new-key');
  await settled(dir);
  expect(await done('verify', '-c', 'mychannel')).toMatch(/the same on all 3/);
  await done('member', 'remove', 'orderer3', '--all');
  await done('orderer', 'remove', 'orderer3');
  expect(readdirSync(join(dir, 'removed', 'orderer3', 'data'))).toContain('data.mdb');
}, 300_000);

test('orderers can be started one at a time after a power failure', async () => {
  const { done } = await startedCluster(3);
  for (const orderer of ['orderer1', 'orderer2', 'orderer3']) await done('kill', orderer);
  expect(await done('start', 'orderer1')).toMatch(
    /started; mychannel has 1 of 3 voters up and needs 2: start another orderer/,
  );
  expect(await done('start', 'orderer2')).toMatch(/started\n$/);
  expect(await done('start', 'orderer3')).toMatch(/started\n$/);
}, 300_000);

test('the commands find a NATS server that was restarted by hand', async () => {
  const { done, here, dir } = await startedCluster(3);
  const { pid } = JSON.parse(readFileSync(join(dir, 'run', 'nats-server.json'), 'utf8'));
  process.kill(pid, 'SIGKILL');
  const { nats } = JSON.parse(readFileSync(join(dir, 'cluster.json'), 'utf8'));
  await until(
    'the port is free',
    async () => (await probeNatsServer(nats).catch(() => null)) === null,
  );
  const server = await startGuarded({
    command: findNatsServer(),
    parameters: ['--config', join(dir, 'nats', 'nats-server.conf')],
    outputFile: join(dir, 'by-hand.log'),
  });
  ends.push(async () => {
    await server.kill();
  });
  await settled(dir);
  await done('stop', 'orderer3');
  expect(await here('stop', 'orderer2')).toMatchObject({
    exitCode: 1,
    stderr: expect.stringMatching(/Stopping orderer2 would halt ordering in mychannel/),
  });
  expect(await done('start', 'orderer3')).toMatch(/started/);
  await done('kill', 'orderer3');
  const up = await here('up', '--detach');
  expect(up).toMatchObject({
    exitCode: 0,
    stderr: expect.stringMatching(/NATS server at .* was started manually/),
  });
  expect(await done('down')).toMatch(/nats-server was started manually and is still running/);
  expect(server.isRunning()).toBe(true);
}, 300_000);

test('a change waits in a file until enough administrators have signed it', async () => {
  const { done, here, dir } = await startedCluster(1);
  const seed = join(dir, 'keys', 'second.signing.nk');
  writeFileSync(seed, `${encodeSeed(randomBytes(32))}\n`, { mode: 0o600 });
  const key = encodeKey(
    nodeCrypto.createSigner(orThrow(decodeSeed(readFileSync(seed, 'utf8').trim()))).publicKey,
  );
  const own = JSON.parse(await done('admin', 'list', '-c', 'mychannel', '--json')).own[0];
  const file = join(dir, 'change.yaml');
  const add = ['admin', 'add', key, '-c', 'mychannel', '--required', '2'];
  expect((await here(...add)).stderr).toMatch(/--out change.yaml/);
  const sign = ['channel', 'config', 'sign', '-f', file, '--sign-with', seed];
  const apply = ['channel', 'config', 'apply', '-f', file];
  for (const change of [
    add,
    ['channel', 'freeze', '-c', 'mychannel'],
    ['admin', 'remove', key, '-c', 'mychannel', '--required', '1'],
  ]) {
    expect(await done(...change, '--out', file)).toMatch(/Wrote the change/);
    await done(...sign);
    expect(await done(...apply)).toMatch(/took effect in block/);
  }
  expect(JSON.parse(await done('admin', 'list', '-c', 'mychannel', '--json'))).toMatchObject({
    administrators: expect.arrayContaining([own]),
    required: 1,
  });
  await done('channel', 'unfreeze', '-c', 'mychannel');
  // The file still says "frozen", so its old receipt must not pass for a new freeze.
  expect(await here(...apply)).toMatchObject({
    stdout: '',
    stderr: expect.stringContaining('have changed again since'),
  });
  expect((await here('channel', 'unfreeze', '-c', 'mychannel', '--out', file)).stderr).toContain(
    'was not written',
  );
}, 300_000);

test('a cluster with its own subject prefix starts, and keeps ordering when users change', async () => {
  const { done, here, dir } = await startedCluster(1);
  await done('down');
  const file = join(dir, 'orderers/orderer1.yaml');
  writeFileSync(file, readFileSync(file, 'utf8').replace('prefix: cairn', 'prefix: shop'));
  const up = await cairn(['up', '--detach', '--json', '--dir', dir]);
  expect(up.exitCode, up.stderr).toBe(0);
  await done('user', 'add', 'billing');
  expect((await here('user', 'add', 'other', '--prefix', 'cairn')).exitCode).toBe(2);
  await done('submit', '-c', 'mychannel', 'first', '--prefix', 'shop', '--user', 'billing');
  await done('user', 'remove', 'billing');
  await done('submit', '-c', 'mychannel', 'second', '--prefix', 'shop');
  const response = await fetch(`${JSON.parse(up.stdout).console}/v1/channels/mychannel`);
  expect(await response.json()).toMatchObject({ height: 3 });
}, 300_000);

test.runIf(process.getuid?.() === 0)(
  'after a first start as root, another user is told how to proceed',
  async () => {
    const { done, dir } = await startedCluster(1);
    await done('down');
    chmodSync(join(dir, '..'), 0o755);
    // Other users may be unable to reach the checkout, as on GitHub's runners, so the CLI is copied.
    const copy = join(dir, '..', 'checkout');
    for (const path of [
      'cli/bin',
      'cli/dist/bundle',
      'cli/package.json',
      'platform/package.json',
    ]) {
      cpSync(join(checkout, 'packages', path), join(copy, 'packages', path), { recursive: true });
    }
    const words = [join(copy, 'packages/cli/bin/cairn.js'), 'up', '--detach', '--dir', dir];
    const user = { uid: 65_534, gid: 65_534, cwd: copy };
    const failed = promisify(execFile)(process.execPath, words, user);
    await expect(failed).rejects.toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/root created the directory .* "sudo chown -R 65534 /),
    });
  },
  300_000,
);
