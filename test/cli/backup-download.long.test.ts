/** `cairn orderer backup --download` with real orderers: access, slow links, and each way to fail. */
import { spawnSync } from 'node:child_process';
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { publicKeyOf } from '@cairn/cluster';
import { namesIn } from '@cairn/platform/files';
import { DOWNLOAD_DIRECTORY, isUnfinishedBackup, lastBackupMs } from '@cairn/store';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { commandsIn } from '../deploy/support/manual.ts';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import {
  type CommandResult,
  cairnHere,
  cairnProgram,
  environmentWithoutSettings,
} from '../support/command.ts';
import { withFullDisk } from '../support/file-faults.ts';
import { temporaryFolder } from '../support/folder.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { startTcpProxy } from '../support/tcp-proxy.ts';
import { until } from '../support/until.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

const SECRET = 'confidential-payment';

let cluster: TestCluster;
let folder: string;
let recordedMs: number | null;

const data = () => cluster.place('orderer1').data;
const keyFile = (name: string) => join(cluster.directory, 'keys', `${name}.nk`);
const wordsFor = (dir = cluster.directory) => [
  'orderer',
  'backup',
  'orderer1',
  '--download',
  folder,
  '--dir',
  dir,
];
const download = (...words: string[]) => cairnHere([...wordsFor(), ...words]);
/** Uses the administrator's login, with the signing keys of another directory. */
const downloadFrom = (dir: string, ...words: string[]) =>
  cairnHere([...wordsFor(dir), '--server', cluster.natsUrl, '--nkey', keyFile('admin'), ...words]);

beforeAll(async () => {
  cluster = await startCluster({ orderers: 1 });
  const channel = (await cluster.sdk()).channel('mychannel');
  for (let block = 0; block < 4; block++) await channel.submit(SECRET.repeat(5_000));
});
beforeEach(async () => {
  folder = temporaryFolder();
  if (!cluster.isRunning('orderer1')) await cluster.start('orderer1');
  await cluster.waitForLeader();
  recordedMs = lastBackupMs(data());
});
afterAll(() => cluster?.close());

async function expectNothingLeft() {
  expect(namesIn(folder)).toEqual([]);
  // The orderer acknowledges a cancellation before its copying process has exited.
  await expect.poll(() => namesIn(data()), { timeout: 20_000 }).not.toContain(DOWNLOAD_DIRECTORY);
  expect(lastBackupMs(data())).toBe(recordedMs);
}

async function expectFailure({ exitCode, stdout, stderr }: CommandResult, reason: string) {
  expect(stderr.replaceAll(/\s+/g, ' ')).toContain(reason);
  expect(exitCode).toBeGreaterThan(0);
  expect(stdout).toBe('');
  await expectNothingLeft();
}

const expectSuccess = ({ exitCode, stderr }: CommandResult) => expect(exitCode, stderr).toBe(0);

/** A slow link to NATS, which records the bytes that the command receives. */
async function startSlowLink() {
  const carried: Buffer[] = [];
  const proxy = await startTcpProxy(cluster.natsUrl, {
    kilobitsPerSecond: 512,
    onServerData: (chunk) => carried.push(chunk),
  });
  onTestFinished(() => proxy.close());
  return {
    words: ['--server', proxy.url],
    proxy,
    carried: () => Buffer.concat(carried),
    untilUnderway: () =>
      until('the transfer is underway', async () => Buffer.concat(carried).length > 30_000, 60_000),
  };
}

test('a download is private, is recorded as a backup, and can be restored', async () => {
  const result = await download('--json');
  expectSuccess(result);
  const { path, channels, warnings } = JSON.parse(result.stdout);
  expect({ channels, warnings }).toMatchObject({ channels: [{ state: 'current' }], warnings: [] });
  expect(namesIn(folder)).toEqual([basename(path)]);
  expect(statSync(join(path, 'data.mdb')).mode & 0o777).toBe(0o600);
  expect(lastBackupMs(data())).toBeGreaterThan(recordedMs ?? 0);
  expect(namesIn(data())).not.toContain(DOWNLOAD_DIRECTORY);
  const to = temporaryFolder();
  expectSuccess(
    await cairnHere(['orderer', 'restore', path, '--to', to, '--dir', cluster.directory]),
  );
  expect(readFileSync(join(to, 'data.mdb')).includes(SECRET)).toBe(true);
  // A command that is killed during the verification leaves these files for the next one to delete.
  renameSync(path, `${path}.part`);
  expect(isUnfinishedBackup(`${path}.part`), namesIn(`${path}.part`).join()).toBe(true);
});

test('simultaneous downloads to one folder each keep their copy', async () => {
  for (const result of await Promise.all([download(), download()])) expectSuccess(result);
  expect(namesIn(folder)).toHaveLength(2);
});

test('a slow link carries no plaintext, and the transfer resumes after a disconnection', async () => {
  const link = await startSlowLink();
  const result = download(...link.words);
  await link.untilUnderway();
  link.proxy.disconnect();
  expectSuccess(await result);
  expect(link.carried().length).toBeGreaterThan(400_000);
  expect(link.carried().length).toBeLessThan(1_000_000);
  expect(link.carried().includes(SECRET)).toBe(false);
});

test("an application's login is rejected, and so is an administrator's login alone", async () => {
  await expectFailure(
    await download('--nkey', keyFile('client')),
    'requires an administrator login',
  );
  const dir = temporaryFolder();
  await expectFailure(await downloadFrom(dir), 'The request is not signed.');
  await expectFailure(
    await downloadFrom(dir, '--sign-with', keyFile('client')),
    'is not an administrator of mychannel',
  );
});

test('a key that contradicts a key file is rejected if no channel confirms it', async () => {
  const dir = temporaryFolder();
  mkdirSync(join(dir, 'keys'));
  copyFileSync(keyFile('client'), join(dir, 'keys', 'orderer1.signing.nk'));
  const result = await downloadFrom(dir, '--sign-with', keyFile('orderer1.signing'));
  await expectFailure(result, 'no channel confirmed a rotation');
});

test("a local orderer's key must match its seed, and an unknown key causes a warning", async () => {
  const dir = temporaryFolder();
  const signed = ['--sign-with', keyFile('orderer1.signing')];
  mkdirSync(join(dir, 'orderers'));
  const settings = { directory: data(), keys: { signingSeedFile: keyFile('client') } };
  writeFileSync(join(dir, 'orderers', 'orderer1.yaml'), JSON.stringify(settings));
  await expectFailure(await downloadFrom(dir, ...signed), 'another party is responding');
  const result = await downloadFrom(temporaryFolder(), ...signed, '--json');
  expect(JSON.parse(result.stdout).warnings).toEqual([
    expect.stringContaining('not authenticated'),
  ]);
});

test('a target disk that fills up during the transfer fails the command', async () => {
  await expectFailure((await withFullDisk(5, download))!, 'the disk is full');
});

test('Ctrl-C deletes the partial copy on both sides', async () => {
  const [link, interrupt] = [await startSlowLink(), new AbortController()];
  const logged = cluster.log('orderer1').length;
  const result = cairnHere([...wordsFor(), ...link.words], { signal: interrupt.signal });
  await link.untilUnderway();
  interrupt.abort();
  expect((await result).exitCode).toBe(130);
  await expectNothingLeft();
  await until(
    'the orderer cancels',
    async () =>
      cluster
        .log('orderer1')
        .slice(logged)
        .some(({ msg }) => msg.includes('by its caller')),
    30_000,
  );
});

test('a killed command leaves no data file, and the next download cleans up', async () => {
  const link = await startSlowLink();
  const command = await startGuarded({
    command: process.execPath,
    parameters: [cairnProgram, ...wordsFor(), ...link.words],
    outputFile: join(temporaryFolder(), 'output'),
    environment: environmentWithoutSettings(),
  });
  await link.untilUnderway();
  command.signal('SIGKILL');
  await command.ended;
  const unfinished = namesIn(folder).find((name) => name.endsWith('.part'))!;
  expect(namesIn(join(folder, unfinished)).toSorted()).toEqual(['data.mdb.lease', 'data.mdb.part']);
  expect(lastBackupMs(data())).toBe(recordedMs);
  expectSuccess(await download());
  expect(namesIn(folder)).toEqual([expect.stringMatching(/Z$/)]);
});

test('a killed orderer fails the command, and deletes an unfinished copy at its next start', async () => {
  const link = await startSlowLink();
  const result = download(...link.words, '--timeout-ms', '3000');
  await link.untilUnderway();
  await cluster.kill('orderer1');
  await expectFailure(await result, 'stopped or lost its connection during the download');
  mkdirSync(join(data(), DOWNLOAD_DIRECTORY, 'copy'), { recursive: true });
  await cluster.start('orderer1');
  await expectNothingLeft();
});

test("the manual's commands fail if the orderer is down, although an earlier backup exists", async () => {
  const [commands] = commandsIn('backup.md#back-up-a-remote-orderer');
  const script = `node=$1 program=$2 dir=$3; cairn() { "$node" "$program" "$@" --dir "$dir"; }
    ${commands!.replaceAll('orderer3', 'orderer1')}`;
  const run = () =>
    spawnSync('sh', ['-c', script, 'sh', process.execPath, cairnProgram, cluster.directory], {
      cwd: folder,
      env: environmentWithoutSettings(),
      encoding: 'utf8',
    });
  expect(run()).toMatchObject({ status: 0, stdout: expect.stringContaining('verified') });
  await cluster.stop('orderer1');
  const { status, stderr } = run();
  expect(stderr).toContain('orderer1 did not respond');
  expect(status).toBeGreaterThan(0);
  expect(namesIn(join(folder, 'backups'))).toHaveLength(1);
});

test('an orderer that serves only the backup subjects of release 0.12 is reported as too old', async () => {
  await cluster.stop('orderer1');
  const nats = await cluster.bare('orderer1');
  const subscription = nats.subscribe('cairn.admin.orderer1.backup-progress', {
    callback: (_, message) => void message.respond('{}'),
  });
  onTestFinished(() => subscription.unsubscribe());
  await nats.flush();
  await expectFailure(await download(), 'requires release 0.13');
});

test('with operators, another organization is rejected although it administers every channel', async () => {
  await cluster.stop('orderer1');
  appendFileSync(
    cluster.place('orderer1').config,
    `operators: [${publicKeyOf(keyFile('admin.signing'))}]\n`,
  );
  await cluster.start('orderer1');
  await cluster.waitForLeader();
  const other = await downloadFrom(
    temporaryFolder(),
    '--sign-with',
    keyFile('admin.spare.signing'),
  );
  await expectFailure(other, 'is not one of them');
  expectSuccess(await download());
});

test('a copy with a damaged block is neither kept nor recorded', async () => {
  await cluster.stop('orderer1');
  const path = join(data(), 'data.mdb');
  const damaged = readFileSync(path, 'latin1').replaceAll(SECRET, SECRET.toUpperCase());
  writeFileSync(path, damaged, 'latin1');
  await cluster.start('orderer1');
  const nats = await cluster.bare('admin');
  const ping = () => nats.request('cairn.admin.orderer1.backup-progress').catch(() => null);
  await until('the orderer responds', ping, 60_000);
  await expectFailure(await download(), 'failed verification');
});
