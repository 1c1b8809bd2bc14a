/**
 * Tests which keys `cairn orderer rotate-key --all` replaces after an interruption, and what it
 * reports.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { exitCodes } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn, recordingTerminal, run } from '@cairn/test/support/session';
import { beforeEach, expect, test, vi } from 'vitest';
import { withProcessLock } from '../../src/directory/lock.ts';
import { type ClusterDirectory, clusterDirectoryAt } from '../../src/directory/paths.ts';
import { rotateAll, unfinishedRotations } from '../../src/lifecycle/rotate-all.ts';

const DAY_MS = 24 * 60 * 60 * 1000;
const all = ['orderer1', 'orderer2', 'orderer3'];
let clusterDir: ClusterDirectory;

beforeEach(() => {
  clusterDir = clusterDirectoryAt(temporaryFolder());
  const orderers = all.map((name) => ({
    name,
    pid: null,
    http: '',
    operations: '',
    data: clusterDir.data(name),
    log: '',
  }));
  const cluster = { nats: 'nats://127.0.0.1:1', creds: '', orderers, channels: [] };
  writeFileSync(clusterDir.clusterFile, JSON.stringify(cluster));
});

/**
 * Runs a rotation of all keys, optionally interrupted, and returns the orderers whose keys it
 * started to rotate.
 */
async function round(first: string | null, interruptedAt = Number.POSITIVE_INFINITY) {
  const [rotated, notes]: [string[], string[]] = [[], []];
  const steps = {
    check: async () => {},
    rotate: async (name: string) => {
      rotated.push(name);
      const isInterrupted = rotated.length === interruptedAt;
      if (isInterrupted) writeFileSync(clusterDir.rotation(name), '');
      else rmSync(clusterDir.rotation(name), { force: true });
      return !isInterrupted;
    },
    note: (sentence: string) => void notes.push(sentence),
  };
  await rotateAll(clusterDir, first, steps);
  return { rotated, notes: notes.join('\n') };
}

test('repeating the command resumes an interrupted rotation of all keys, and reports that it is resuming', async () => {
  expect((await round('orderer2', 2)).rotated).toEqual(['orderer2', 'orderer1']);
  const { rotated, notes } = await round('orderer2');
  expect(rotated).toEqual(['orderer1', 'orderer3']);
  expect(notes).toMatch(/Resuming .* run this command again/);
  expect(unfinishedRotations(clusterDir)).toEqual([]);
  expect(await round('orderer2')).toEqual({
    rotated: ['orderer2', 'orderer1', 'orderer3'],
    notes: '',
  });
});

test.each([
  ['weeks later', 'orderer2', 20 * DAY_MS],
  ['after the theft of another key', 'orderer3', 0],
  ['when the clock was set back', 'orderer2', -20 * DAY_MS],
])(
  '%s, an interrupted rotation starts over and replaces every current key',
  async (_when, stolen, laterMs) => {
    await round('orderer2', 2);
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + laterMs });
    const { rotated, notes } = await round(stolen).finally(() => vi.useRealTimers());
    // The rotation of orderer1 was half done, so it is completed first, with the key that the
    // interrupted run generated.
    expect(rotated[0]).toBe('orderer1');
    expect(rotated.slice(1)).toEqual([stolen, ...all.filter((name) => name !== stolen)]);
    expect(notes).toContain('Starting a new rotation of all keys');
  },
);

test('the rotation starts over if the progress file of the previous rotation is damaged or has no date', async () => {
  const path = join(clusterDir.keysDirectory, 'rotations.json');
  await round('orderer1', 3);
  for (const text of ['{"first"', '{"first":"orderer1","left":["orderer3"]}']) {
    rmSync(clusterDir.rotation('orderer3'), { force: true });
    writeFileSync(path, text);
    expect((await round('orderer1')).rotated, text).toEqual(all);
  }
});

test('the suggested command includes --all until all keys are replaced', async () => {
  await round('orderer1', 2);
  const command = 'cairn orderer rotate-key orderer1 --all';
  expect(unfinishedRotations(clusterDir)).toEqual([{ names: ['orderer2', 'orderer3'], command }]);
  rmSync(clusterDir.rotation('orderer2'));
  expect(unfinishedRotations(clusterDir)).toEqual([{ names: ['orderer2', 'orderer3'], command }]);
  await round('orderer1');
  writeFileSync(clusterDir.rotation('orderer3'), '');
  expect(unfinishedRotations(clusterDir)).toEqual([
    { names: ['orderer3'], command: 'cairn orderer rotate-key orderer3' },
  ]);
});

test('Ctrl-C prints the command that finishes the rotation', async () => {
  await round('orderer1', 2);
  const words = ['orderer', 'rotate-key', 'orderer1', '--all', '--dir', clusterDir.directory];
  // The lock prevents the command from contacting the cluster, which is not running.
  await withProcessLock(clusterDir, async () => {
    const { terminal, notes } = recordingTerminal();
    const exitCode = await run(words, { terminal, signal: AbortSignal.abort() });
    expect(exitCode).toBe(exitCodes.interrupted);
    expect(notes.join('\n')).toMatch(
      /incomplete\. Run "cairn orderer rotate-key orderer1 --all.*" to continue with orderer2, orderer3/,
    );
    expect((await cairn(words)).notes).toContain('changing the orderers');
  });
  expect(existsSync(clusterDir.rotation('orderer2'))).toBe(true);
});
