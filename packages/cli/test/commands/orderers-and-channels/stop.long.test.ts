/**
 * Tests `cairn orderer stop` while another command is changing the orderers and may need the vote
 * of the orderer to be stopped.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import {
  type ClusterDirectory,
  clusterDirectoryAt,
  runningProcess,
  withProcessLock,
} from '@cairn/cluster';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn } from '@cairn/test/support/session';
import { expect, onTestFinished, test } from 'vitest';

/** A cluster directory whose orderer1 is an idle process. */
async function homeWithOrderer(): Promise<ClusterDirectory> {
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  const entry = { name: 'orderer1', pid: null, http: '', operations: '', data: '', log: '' };
  const cluster = { nats: 'nats://127.0.0.1:1', creds: '', orderers: [entry], channels: [] };
  writeFileSync(clusterDir.clusterFile, JSON.stringify(cluster));
  const child = spawn('sleep', ['60'], { stdio: 'ignore' });
  onTestFinished(() => void child.kill('SIGKILL'));
  await once(child, 'spawn');
  mkdirSync(clusterDir.runDirectory);
  writeFileSync(clusterDir.run('orderer1'), JSON.stringify({ pid: child.pid }));
  return clusterDir;
}

test('stop waits for a command that is changing the orderers, and then stops the orderer', async () => {
  const clusterDir = await homeWithOrderer();
  const words = ['stop', 'orderer1', '--dir', clusterDir.directory];
  let stopping: ReturnType<typeof cairn> | null = null;
  await withProcessLock(clusterDir, async () => {
    stopping = cairn(words);
    const first = await Promise.race([stopping, new Promise((done) => setTimeout(done, 1_000))]);
    expect(first).toBeUndefined();
    expect(runningProcess(clusterDir, 'orderer1')).not.toBeNull();
  });
  expect(await stopping).toMatchObject({ exitCode: 0, out: 'orderer1: stopped' });
});

test.each(['stop orderer1 --force', 'kill orderer1', 'down'])(
  '%s does not wait for a command that is changing the orderers',
  async (line) => {
    const clusterDir = await homeWithOrderer();
    await withProcessLock(clusterDir, async () => {
      expect((await cairn([...line.split(' '), '--dir', clusterDir.directory])).exitCode).toBe(0);
      expect(runningProcess(clusterDir, 'orderer1')).toBeNull();
    });
  },
);

test.each(['remove orderer1', 'replace orderer1 orderer2'])(
  'member %s waits for a command that is changing the orderers and might stop one',
  async (line) => {
    const clusterDir = await homeWithOrderer();
    const words = ['member', ...line.split(' '), '-c', 'mychannel', '--dir', clusterDir.directory];
    let changing: ReturnType<typeof cairn> | null = null;
    await withProcessLock(clusterDir, async () => {
      changing = cairn(words);
      const first = await Promise.race([changing, new Promise((done) => setTimeout(done, 1_000))]);
      expect(first).toBeUndefined();
    });
    // Once the lock is released, the command looks for the orderers and finds none.
    expect((await changing!).notes).not.toContain('changing the orderers');
  },
);

test('the message about a held lock does not advise --force, which skips the quorum check', async () => {
  const clusterDir = await homeWithOrderer();
  const stop = () => cairn(['stop', 'orderer1', '--dir', clusterDir.directory]);
  const { notes } = await withProcessLock(clusterDir, stop);
  expect(notes).toMatch(new RegExp(`Process ${process.pid} is .*changing the orderers`));
  expect(notes).not.toContain('--force');
}, 30_000);
