/** Removed, re-created and lost channels in a cluster with one owner, in virtual time. */
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { setChannelsListed } from '@cairn/cluster';
import { exitCodes } from '@cairn/platform';
import { deriveDirectoryId, renumberData } from '@cairn/store';
import { recordingTerminal, run } from '@cairn/test/support/session';
import { expect, test } from 'vitest';
import { Deployment } from './deployment.ts';
import { COMMAND } from './virtual-host.ts';

const start = () => Deployment.start('oneOwner');

async function expectUnavailable(it: Deployment, line: string): Promise<string> {
  const { exitCode, text } = await it.run(line);
  expect(exitCode, `${line}: ${text}`).toBe(exitCodes.unavailable);
  return text;
}

test('without a quorum, only a forced leave deletes a copy, and no removal is recorded', async () => {
  const it = await start();
  it.host.kill('orderer2', 'orderer3');
  it.wait(5_000);
  for (const option of ['--yes', '--out @change.yaml'])
    await expectUnavailable(it, `channel remove -c trade --force ${option}`);
  expect(it.storedHeights(['orderer1']).size).toBe(1);
  await it.must('member leave orderer1 -c trade --force --yes');
  expect(it.storedHeights(['orderer1']).size).toBe(0);
  expect(existsSync(it.directory().removedGenesis('trade'))).toBe(false);
});

test('an outdated record of a removal does not justify deleting the last copy', async () => {
  const it = await start();
  renameSync(it.directory().genesis('trade'), it.directory().removedGenesis('trade'));
  for (const name of ['orderer2', 'orderer3']) it.loseDisk(name);
  it.wait(5_000);
  await expectUnavailable(it, 'channel remove -c trade');
  await expectUnavailable(it, 'orderer remove orderer1');
  for (const name of ['orderer2', 'orderer3']) it.startOrderer(name);
  it.wait(5_000);
  await expectUnavailable(it, 'member leave orderer1 -c trade');
  expect(await it.examine()).not.toContain('member leave');
  expect(it.storedHeights(['orderer1']).size).toBe(1);
});

test.each(['member leave orderer3 -c trade', 'channel remove -c trade --yes'])(
  'a restored copy of a removed channel is not a lost majority, and "%s" deletes it',
  async (line) => {
    const it = await start();
    const backup = new Map(it.host.disks.get('orderer3'));
    await it.must('channel remove -c trade --yes');
    it.host.kill('orderer3');
    it.host.disks.set('orderer3', backup);
    expect(await it.must('orderer start orderer3')).toContain('member leave orderer3 -c trade');
    for (const text of [(await it.run('status')).text, await it.examine()]) {
      expect(text).toMatch(/trade was removed.*member leave orderer3 -c trade/);
      expect(text).not.toMatch(/recover|mount/);
    }
    await it.must(line);
    expect(it.storedHeights().size).toBe(0);
  },
);

test('the leftover copy of a re-created channel is deleted without a prompt', async () => {
  const it = await start();
  it.host.kill('orderer3');
  await it.must('member remove orderer3 -c trade');
  await it.must('channel remove -c trade --yes');
  it.write('trade.yaml', 'channel: trade\nmembers: [orderer1, orderer2]');
  await it.must('channel create -f @trade.yaml');
  it.startOrderer('orderer3');
  it.wait(5_000);
  expect(await it.examine()).toContain('cairn member leave');
  await it.must('member leave orderer3 -c trade');
  await it.must('status');
});

const SUBMIT = 'submit -c trade --author {seed} payment';

/** Leaves the directory as if the commands had run in another one. Returns the outdated file. */
async function recreateElsewhere(it: Deployment): Promise<string> {
  const path = it.directory().genesis('trade');
  const outdated = readFileSync(path);
  await it.must('channel remove -c trade --yes');
  await it.must('channel create -f @channels');
  rmSync(it.directory().removedGenesis('trade'));
  writeFileSync(path, outdated);
  it.wait(3_000);
  return path;
}

test('commands follow a channel that was re-created from another directory', async () => {
  const it = await start();
  const path = await recreateElsewhere(it);
  for (const line of [SUBMIT, 'status']) expect(await it.must(line)).toContain(path);
  expect(await it.examine()).toContain(path);
  await it.must('orderer rotate-key orderer1');
  await it.must('channel remove -c trade --yes');
  expect((await it.run('status')).text).toContain('No channels');
});

test('while an orderer is silent, commands name the outdated genesis file instead', async () => {
  const it = await start();
  const path = await recreateElsewhere(it);
  it.host.kill('orderer5');
  for (const line of [
    SUBMIT,
    'status',
    'channel remove -c trade --yes',
    'orderer rotate-key orderer1',
  ]) {
    const { exitCode, text } = await it.run(line);
    expect(exitCode, text).not.toBe(0);
    expect(text).toMatch(/channels\/trade\.genesis.*delete that file/);
  }
  rmSync(path);
  await it.must(SUBMIT);
});

test('an orderer is needed while the other voters are slow, but not once they have stopped', async () => {
  const it = await start();
  it.host.kill('orderer3');
  it.host.delayMs = (from, to) => (from === 'orderer1' && to === COMMAND ? 20_000 : 1);
  expect((await it.run('orderer stop orderer2')).text).toContain(
    'orderer1 did not respond in time',
  );
  expect(it.host.orderer('orderer2')).toBeDefined();
  it.host.kill('orderer1');
  await it.must('orderer stop orderer2');
});

test('a channel without any copy blocks only its members, and can be replaced', async () => {
  const it = await start();
  it.write('books.yaml', 'channel: books\nmembers: [orderer4]');
  await it.must('channel create -f @books.yaml');
  it.loseDisk('orderer4');
  it.startOrderer('orderer4');
  await it.must('orderer remove orderer5');
  await it.must('orderer rotate-key orderer1');
  const path = it.directory().genesis('books');
  expect(await expectUnavailable(it, 'orderer remove orderer4')).toContain(`delete ${path}`);
  rmSync(path);
  await it.must('channel create -f @books.yaml');
  await it.must('channel remove -c books --yes');
  await it.must('orderer remove orderer4');
});

test('a channel that was recovered onto a later member is not reported as lost', async () => {
  const it = await start();
  await it.must('member add orderer4 -c trade');
  for (const name of ['orderer1', 'orderer2', 'orderer3']) it.loseDisk(name);
  it.wait(5_000);
  await it.must('recover --all --yes');
  // The original members are queried before the leader's invitation reaches them.
  it.host.delayMs = (...ends) => (ends.includes(COMMAND) ? 1 : 2_000);
  expect(await it.must('up --detach')).not.toContain('mount or restore');
});

test('a channel with one voter gets no advice to wait, or to bring back members', async () => {
  const it = await start();
  it.write('books.yaml', 'channel: books\nmembers: [orderer1]');
  await it.must('channel create -f @books.yaml');
  const { text } = await it.run('orderer stop orderer1');
  expect(text).toMatch(/books needs 3 voters.*--force/);
  expect(text).not.toContain('Wait');

  it.host.kill('orderer1');
  await renumberData(it.directory().data('orderer1'), deriveDirectoryId(randomBytes(8)));
  it.startOrderer('orderer1');
  it.wait(10_000);
  const advice = await it.must('recover --all --yes');
  expect(advice).toMatch(/leads books.*cairn verify/s);
  expect(advice).not.toContain('member add');
});

test('an interrupted backup reports that the orderer continues', async () => {
  const it = await start();
  const controller = new AbortController();
  it.host.delayMs = () => {
    if (it.host.backups.length > 0) controller.abort();
    return 1;
  };
  const { terminal, notes } = recordingTerminal();
  const words = it.expand('orderer backup orderer1 --to @backups --dir @acme').split(' ');
  const exitCode = await it.host.drive(run(words, { terminal, signal: controller.signal }));
  expect(exitCode).toBe(exitCodes.interrupted);
  expect(notes.join()).toMatch(/orderer1 continues.*its data directory/);
});

test('status does not deny a channel that a silent orderer may have', async () => {
  const it = await start();
  it.write('solo.yaml', 'channel: solo\nmembers: [orderer4]');
  await it.must('channel create -f @solo.yaml');
  // A channel that the library creates leaves no trace in the cluster directory.
  rmSync(it.directory().genesis('solo'));
  await it.host.drive(setChannelsListed(it.directory(), ['solo'], false));
  expect((await it.run('status -c typo')).exitCode).toBe(exitCodes.notFound);
  it.host.kill('orderer4');
  expect(await expectUnavailable(it, 'status -c solo')).toMatch(/unknown.*but orderer4 did not/);
});

test('a removal advises removing a restored member, which is already running', async () => {
  const it = await start();
  const remove = 'channel remove -c trade --yes';
  it.host.kill('orderer3');
  expect(await expectUnavailable(it, remove)).toContain('Start orderer3');
  await renumberData(it.directory().data('orderer3'), deriveDirectoryId(randomBytes(8)));
  it.startOrderer('orderer3');
  it.wait(5_000);
  const advice = await expectUnavailable(it, remove);
  expect(advice).toMatch(/after a restore.*member remove orderer3 -c trade/);
  expect(advice).not.toContain('Start');
  await it.must('member remove orderer3 -c trade');
  await it.must(remove);
  expect(it.storedHeights().size).toBe(0);
});

test('a channel that was removed from another copy of the directory is not an outage', async () => {
  const it = await start();
  it.write('books.yaml', 'channel: books\nmembers: [orderer1, orderer2, orderer3]');
  await it.must('channel create -f @books.yaml');
  const listing = readFileSync(it.path('acme', 'cluster.json'));
  await it.must('channel remove -c trade --yes');
  writeFileSync(it.path('acme', 'cluster.json'), listing);
  renameSync(it.directory().removedGenesis('trade'), it.directory().genesis('trade'));
  expect(await it.must('status')).not.toContain('trade');
  expect(await it.examine()).not.toContain('trade');

  it.host.kill('orderer1', 'orderer2', 'orderer3');
  expect(await expectUnavailable(it, 'status')).toContain('trade');
});
