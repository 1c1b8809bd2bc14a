/** Removed, re-created and lost channels in a cluster with one owner, in virtual time. */
import { existsSync, renameSync } from 'node:fs';
import { exitCodes } from '@cairn/transport';
import { expect, test } from 'vitest';
import { Deployment } from './deployment.ts';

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
  expect(it.storedHeights(['orderer1']).size).toBe(1);
});

test('the leftover copy of a re-created channel is deleted without a prompt', async () => {
  const it = await start();
  it.host.kill('orderer3');
  await it.must('member remove orderer3 -c trade');
  await it.must('channel remove -c trade --yes');
  it.write('trade.yaml', 'channel: trade\nmembers: [orderer1, orderer2]');
  await it.must('channel create -f @trade.yaml');
  it.startOrderer('orderer3');
  it.wait(5_000);
  await it.must('member leave orderer3 -c trade');
  await it.must('status');
});
