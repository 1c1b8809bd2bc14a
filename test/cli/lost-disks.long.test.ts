/**
 * Tests disk failures that an operator encounters: a restored backup, an old copy that was put back
 * by hand, and flipped bits in a data file. The orderer becomes a voter again and never serves
 * wrong data.
 */
import { copyFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterStatus } from '@cairn/client/administration';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { flipBits, randomBit, readDataFile, regionsOf, seededBelow } from '../support/bit-flips.ts';
import { type CommandResult, cairn } from '../support/command.ts';
import { copyData } from '../support/copy-data.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { settled } from '../support/settled.ts';
import { anyFreePorts, commandsIn } from './support.ts';

const directory = makeGuardedDirectory('cairn-lost-disks-', { hasDetached: true });
const dir = join(directory.path, '.cairn');
const { here, done } = commandsIn(dir);

let submitted = 0;
async function submit(count: number): Promise<void> {
  const lines = Array.from({ length: count }, () => `payment ${submitted++} ${'x'.repeat(500)}`);
  const { exitCode, stderr } = await cairn(
    ['submit', '-c', 'mychannel', '--lines', '-', '--dir', dir],
    { input: `${lines.join('\n')}\n` },
  );
  expect(exitCode, stderr).toBe(0);
}

/**
 * Waits until all three orderers vote and hold the same verified blocks. A damaged block may be
 * found and replaced only when it is first read.
 */
async function expectWhole(): Promise<void> {
  const findProblem = async (): Promise<string | null> => {
    // The next test may give another orderer a new identity, so every channel needs its voters.
    const { stdout } = await here('status', '--json');
    const { channels }: ClusterStatus = JSON.parse(stdout);
    if (channels.some(({ up, problems }) => up < 3 || problems.length > 0)) return stdout;
    const verified = await here('verify', '-c', 'mychannel');
    return verified.stdout.includes('the same on all 3') ? null : verified.stdout + verified.stderr;
  };
  await expect.poll(findProblem, { timeout: 90_000, interval: 500 }).toBeNull();
}

beforeAll(async () => {
  const up = await cairn(['up', '--detach', '--orderers', '3', '--dir', dir, ...anyFreePorts]);
  expect(up.exitCode, up.stderr).toBe(0);
  await submit(300);
  await settled(dir);
}, 90_000);

afterAll(async () => {
  await here('down');
  await directory.remove();
});

const data = (orderer: string) => join(dir, 'data', orderer);

/** Follows the advice of an orderer that cannot tell whether it is a channel's only voter. */
async function acceptLogLoss(orderer: string, refusal: CommandResult): Promise<void> {
  expect(refusal).toMatchObject({
    exitCode: 5,
    stderr: expect.stringMatching(/membership is damaged too.*cairn orderer accept-log-loss/),
  });
  await done('orderer', 'accept-log-loss', data(orderer));
  await done('start', orderer);
}

describe('an orderer with a lost disk', () => {
  test('is restored from a backup that was made while it ran', async () => {
    const { path } = JSON.parse(await done('backup', 'orderer2', '--json'));
    expect(await done('verify', '--data', path)).toContain('mychannel');
    await submit(50);
    expect((await here('restore', path, 'orderer2')).stderr).toMatch(/in use by process/);
    await done('stop', 'orderer2');
    const kept = join(directory.path, 'kept');
    copyData(path, kept);
    expect((await here('restore', kept, 'orderer2')).stderr).toMatch(
      /already contains data.*--replace/,
    );
    rmSync(data('orderer2'), { recursive: true });
    await done('restore', kept, 'orderer2');
    await done('start', 'orderer2');
    await expectWhole();
  }, 120_000);

  test("is seeded from another member's backup, and then votes", async () => {
    const { path } = JSON.parse(await done('orderer', 'backup', 'orderer1', '--json'));
    await done('orderer', 'stop', 'orderer3');
    rmSync(data('orderer3'), { recursive: true });
    await submit(50);
    await done('orderer', 'restore', path, 'orderer3');
    expect(await done('verify', '--data', data('orderer3'))).toContain('mychannel');
    await done('orderer', 'start', 'orderer3');
    await expectWhole();
    // Without the source of the backup, a quorum needs the seeded member.
    await done('orderer', 'stop', 'orderer1');
    await submit(10);
    await done('orderer', 'start', 'orderer1');
    await expectWhole();
  }, 120_000);

  test('recovers from an old copy that was restored by hand', async () => {
    const old = join(directory.path, 'old.mdb');
    const { path } = JSON.parse(await done('backup', 'orderer1', '--json'));
    copyFileSync(join(path, 'data.mdb'), old);
    await submit(50);
    await done('stop', 'orderer1');
    copyFileSync(old, join(data('orderer1'), 'data.mdb'));
    await done('start', 'orderer1');
    await expectWhole();
  }, 120_000);

  test('needs an operator to accept a lost log if a membership is damaged too', async () => {
    await done('kill', 'orderer3');
    rmSync(join(data('orderer3'), 'data.wal'));
    const path = join(data('orderer3'), 'data.mdb');
    const record = regionsOf(readDataFile(path)).find(({ name }) => name === 'value of channel')!;
    flipBits(path, [record.start * 8]);
    await acceptLogLoss('orderer3', await here('start', 'orderer3'));
    await submit(20);
    await expectWhole();
  }, 180_000);

  test.each([1, 30, 100])(
    'recovers from %i flipped bits',
    async (flips) => {
      await done('kill', 'orderer3');
      flipRandomBits(join(data('orderer3'), 'data.mdb'), flips);
      const started = await here('start', 'orderer3');
      // Rarely, the flips destroy both the newest transaction, which the log builds on, and a
      // membership. The file's layout depends on timing, so no seed can rule that out.
      if (started.exitCode !== 0) await acceptLogLoss('orderer3', started);
      await submit(20);
      await expectWhole();
    },
    180_000,
  );
});

test('a channel that has lost its majority continues with the remaining orderer', async () => {
  await done('stop', 'orderer3');
  await submit(1);
  const { path } = JSON.parse(await done('backup', 'orderer1', '--to', directory.path, '--json'));
  for (const orderer of ['orderer1', 'orderer2']) {
    await done('kill', orderer);
    rmSync(data(orderer), { recursive: true });
  }
  await done('restore', path, 'orderer1');
  await Promise.all(
    ['orderer1', 'orderer3'].map((it) => here('start', it, '--timeout-ms', '2000')),
  );
  const preview = async () =>
    (await here('recover', 'orderer3', '-c', 'mychannel', '--force')).stderr;
  await expect
    .poll(preview, { timeout: 60_000 })
    .toContain('abandons 1 of the blocks of mychannel on orderer1');
  await done('kill', 'orderer1');
  rmSync(data('orderer1'), { recursive: true });
  expect((await here('recover', '-c', 'mychannel')).stderr).toMatch(/lost permanently.*--yes/s);
  for (const channel of ['mychannel', 'audit']) {
    expect(await done('recover', '-c', channel, '--yes')).toContain(`orderer3 leads ${channel}`);
  }
  await submit(10);
  for (const orderer of ['orderer1', 'orderer2']) await done('start', orderer);
  await expectWhole();

  // An administrator has approved the recovery, so readers accept the blocks after it. A proof
  // still needs a trusted state that lists the remaining voters, because no chain of signatures
  // leads from block 0 to those voters.
  expect((await here('fetch', 'newest', '-c', 'mychannel')).stderr).toBe('');
  await done('submit', '-c', 'mychannel', 'x', '--id', 'late');
  const file = (name: string): string => join(directory.path, name);
  const [state, proof, policy] = [file('state'), file('proof'), file('policy')];
  writeFileSync(policy, await done('channel', 'info', '-c', 'mychannel', '--policy'));
  const prove = ['prove', 'late', '-c', 'mychannel', '--out', proof];
  expect((await here(...prove)).stderr).toMatch(/cairn channel info .*--state/);
  writeFileSync(state, await done('channel', 'info', '-c', 'mychannel', '--state'));
  await done(...prove, '--state', state);
  const verify = [
    'verify',
    '--proof',
    proof,
    '--genesis',
    join(dir, 'channels', 'mychannel.genesis'),
  ];
  expect((await here(...verify)).stderr).toMatch(/the latest output of .* pass it with --state/);
  expect(await done(...verify, '--state', state)).toMatch(/late is transaction 0/);
  expect(await done(...verify, '--state', state, '--policy', policy)).toContain('is met, but');
}, 180_000);

function flipRandomBits(path: string, count: number): void {
  const regions = regionsOf(readDataFile(path));
  const below = seededBelow(count);
  flipBits(
    path,
    Array.from({ length: count }, () => randomBit(regions, below)),
  );
}
