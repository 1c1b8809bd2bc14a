/** Only a channel's only voter needs an operator to give up its write-ahead log. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { acceptLogLoss } from '@cairn/store';
import { expect, test } from 'vitest';
import type { MemoryCluster } from '../support/memory-cluster.ts';
import { awaitVoters, changeMembers } from '../support/removal.ts';
import { crashOrderer, damageStructure, hashFiles, restart } from './crashed-orderer.ts';

const ONLY_VOTER = /only voter of mychannel.*accept-log-loss/;
const ignore = (): void => {};

const keepVoter = (voter: string) => (cluster: MemoryCluster) => {
  changeMembers(cluster, (members) =>
    members.map((member) => (member.name === voter ? member : { ...member, role: 'learner' })),
  );
  awaitVoters(cluster, [voter]);
  cluster.awaitLeader();
};

test.each([
  ['one of two voters', 2, ignore],
  ['one of three voters', 3, ignore],
  ['the learner of an only voter', 2, keepVoter('orderer2')],
])('%s rejoins by itself', async (_, orderers, change) => {
  const { directory, log, intact } = await crashOrderer(orderers, change);
  rmSync(log);
  expect((await restart(directory)).identity).not.toBe(intact.identity);
});

test('an orderer that became the only voter just before the crash does not start', async () => {
  const { directory, log } = await crashOrderer(3, keepVoter('orderer1'));
  rmSync(log);
  await expect(restart(directory)).rejects.toThrow(ONLY_VOTER);
});

test.each([
  ['an intact', ignore, [/^damaged-\d+\.wal$/, /^data.mdb$/]],
  ['a damaged', damageStructure, [/^damaged-\d+\.mdb$/, /^damaged-\d+\.wal$/, /^data.mdb$/]],
])('an only voter with %s data file starts once the loss is accepted', async (_, damage, kept) => {
  const { directory, data, log, intact } = await crashOrderer();
  writeFileSync(log, readFileSync(log).fill(0));
  damage(data);
  const before = hashFiles(directory);
  await expect(restart(directory)).rejects.toThrow(ONLY_VOTER);
  expect(hashFiles(directory)).toEqual(before);
  expect(await acceptLogLoss(directory, ignore)).toContain('the latest blocks may be missing');
  expect(Object.keys(hashFiles(directory))).toEqual(kept.map((it) => expect.stringMatching(it)));
  const { height, identity } = await restart(directory);
  expect([height, identity === intact.identity]).toEqual([intact.height - 2, false]);
});

test.each([
  ['an intact', ignore],
  ['a damaged', damageStructure],
])('accepting a loss gives up nothing if %s data file has its log', async (_, damage) => {
  const { directory, data, intact } = await crashOrderer();
  damage(data);
  expect(await acceptLogLoss(directory, ignore)).toBeNull();
  expect(Object.keys(hashFiles(directory)).join()).not.toContain('damaged');
  expect(await restart(directory)).toEqual(intact);
});
