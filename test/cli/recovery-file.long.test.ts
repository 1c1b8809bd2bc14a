/** Recovers a channel whose two administrators never have their keys in one command. */
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { commandsIn, startLocalCluster } from './support.ts';

test('a recovery is written to a file, reviewed, signed in turn and applied', async () => {
  const cluster = await startLocalCluster(3);
  onTestFinished(() => cluster.close());
  const { here, done } = commandsIn(cluster.dir);
  const at = (name: string) => join(cluster.dir, '..', name);
  const channel = ['-c', 'mychannel'];
  const config = (step: string, file: string, ...more: string[]) =>
    here('channel', 'config', step, '-f', at(file), ...more);
  const other = ['--sign-with', at('other.nk')];
  renameSync(join(cluster.dir, 'keys', 'admin.spare.signing.nk'), at('other.nk'));

  // Leave two survivors without a quorum: the voter orderer1, and a learner that is behind.
  await done('member', 'add', 'orderer3', '--learner', ...channel);
  const { own } = JSON.parse(await done('admin', 'list', ...channel, '--json'));
  await done('admin', 'add', own[0], '--required', '2', ...channel, '--out', at('policy.yaml'));
  expect((await config('diff', 'policy.yaml')).stderr).toMatch(
    /current policy requires 1 signature: no more needed.*new policy requires 2 signatures: 1 more needed/s,
  );
  await config('sign', 'policy.yaml', ...other);
  expect(await config('apply', 'policy.yaml')).toMatchObject({ exitCode: 0 });
  expect((await config('diff', 'policy.yaml')).stderr).toContain('policy.yaml is stale');
  await done('orderer', 'stop', 'orderer3');
  const { block } = JSON.parse(await done('submit', 'kept', ...channel, '--json'));
  await done('fetch', `${block}`, ...channel, '--orderer', 'orderer1');
  await done('orderer', 'stop', 'orderer2', '--force');
  const hasNoLeader = async () =>
    JSON.parse((await here('status', ...channel, '--json')).stdout).channels[0].leader === null;
  expect(await hasNoLeader()).toBe(true);
  await done('orderer', 'start', 'orderer3');
  const lossy = ['recover', 'orderer3', ...channel, '--force', '--out', at('lossy.yaml')];
  await done(...lossy);

  expect(await here('recover', ...channel, '--yes')).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('cairn recover -c mychannel --out change.yaml'),
  });
  expect(await config('sign', 'lossy.yaml', ...other)).toMatchObject({
    stdout: expect.stringContaining('orderer1 has that block, and later ones that will be lost'),
    stderr: expect.stringMatching(/This recovery loses \d blocks? that orderer1 has/),
  });
  expect((await config('apply', 'lossy.yaml', '--yes')).stderr).toContain('Add --force');

  expect(await here('recover', ...channel, '--out', at('change.yaml'))).toMatchObject({
    stdout: expect.stringMatching(
      `orderer1 will continue as the only voter in mychannel, after block ${block} `,
    ),
    stderr: expect.stringMatching(
      /signed +U\w+\n +not signed +U\w+\n.*2 signatures: 1 more needed/,
    ),
  });
  expect((await config('apply', 'change.yaml', '--yes')).stderr).toContain('lacks approval');
  const text = readFileSync(at('change.yaml'), 'utf8');
  const edits = [
    [/blocks: \d+/, 'blocks: 99', 'is stale'],
    [/hash: .*/, `hash: ${'a'.repeat(64)}`, 'is stale'],
    [/signature: .*/, `signature: ${'a'.repeat(128)}`, 'was edited after it was signed'],
  ] as const;
  for (const [field, value, error] of edits) {
    writeFileSync(at('edited.yaml'), text.replace(field, value));
    expect((await config('sign', 'edited.yaml', ...other)).stderr).toContain(error);
    expect(readFileSync(at('edited.yaml'), 'utf8')).toBe(text.replace(field, value));
  }
  expect(await config('sign', 'change.yaml', ...other, ...channel)).toMatchObject({
    stdout: expect.stringMatching(
      /latest block of your orderer orderer3, and later.*2 signatures/s,
    ),
    stderr: expect.stringMatching(/no more needed\.\n$/),
  });
  expect((await config('apply', 'change.yaml')).stderr).toContain('Add --yes');
  expect((await config('apply', 'change.yaml', '--dry-run')).stdout).toContain('enough signatures');
  expect(await hasNoLeader()).toBe(true);

  expect(await config('apply', 'change.yaml', '--yes')).toMatchObject({ exitCode: 0 });
  await done('submit', 'after', ...channel);
  expect(await done('fetch', `${block}`, ...channel)).toContain('kept');
  expect((await config('sign', 'lossy.yaml')).stderr).toContain('needs no recovery');
}, 240_000);
