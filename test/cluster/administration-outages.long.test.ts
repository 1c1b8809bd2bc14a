/** Administration never acts on silence, or on one member's old view. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { askOrderer, surveyCluster } from '@cairn/client/administration';
import {
  applyFileChange,
  changeChannel,
  changeMembersEverywhere,
  commitRemoval,
  completeRemoval,
  createQueries,
  deleteCopies,
  findChannelCopies,
  finishChange,
  planAllRecoveries,
  planFileChange,
  planLeave,
  planRecovery,
  planRemoval,
  readAllChannelStates,
  readBaseSettings,
  readChangeFile,
  readChannelState,
  readConfirmedState,
  recoverChannel,
  requireApprovals,
  sendChange,
  transferLeadership,
} from '@cairn/cluster';
import { removeOrderer } from '@cairn/cluster/orderers';
import { checkRotation } from '@cairn/cluster/rotation';
import type { ChannelSettings } from '@cairn/ledger';
import { assert, expect, test } from 'vitest';
import { elapse, type VirtualCluster, withVirtualCluster } from './virtual-cluster.ts';

const frozen = (frozen: boolean) => (settings: ChannelSettings) => ({ ...settings, frozen });

async function leave(cluster: VirtualCluster, name: string, force = false) {
  const context = cluster.connect();
  const { deletions, loss } = await planLeave('audit', [name], { force }, context);
  await deleteCopies(deletions, {}, context);
  expect(await askOrderer(name, 'audit', context)).toMatchObject({ state: 'none' });
  return loss;
}

async function writeFreeze(cluster: VirtualCluster) {
  const out = join(cluster.clusterDir.directory, 'change.yaml');
  await changeChannel('audit', frozen(true), { out }, cluster.connect());
  const change = readChangeFile(out);
  const apply = async (context = cluster.connect(10_000)) =>
    applyFileChange(await planFileChange(change, {}, createQueries(context)), {}, context);
  return { change, apply };
}

/** Moves the channel from a to c while its learner b is down. b returns with the old settings. */
async function moveWithoutLearner(cluster: VirtualCluster) {
  await cluster.create('audit', ['a']);
  await cluster.changeMembers('audit', [], ['b'], { learner: true });
  const freeze = await writeFreeze(cluster);
  await freeze.apply();
  await cluster.kill('b');
  await changeChannel('audit', frozen(false), {}, cluster.connect());
  await cluster.changeMembers('audit', ['b'], []);
  await cluster.changeMembers('audit', ['a'], ['c']);
  await cluster.start('b');
  expect(await cluster.connect().client.channel('audit').infoOf('b')).toMatchObject({
    leader: null,
    frozen: true,
  });
  return freeze;
}

const rotate = (cluster: VirtualCluster, name: string, signWith?: string) =>
  checkRotation({ ...cluster.connect(), name, input: { signWith } });

test("commands use the leader's view, even if a former member gets every shared request", () =>
  withVirtualCluster(async (cluster) => {
    const { change, apply } = await moveWithoutLearner(cluster);
    expect(await readChannelState('audit', cluster.connect())).toMatchObject({
      kind: 'confirmed',
      orderer: 'c',
      config: { frozen: false },
    });
    await expect(rotate(cluster, 'c')).rejects.toThrow('c is the only voter of audit');
    await expect(apply()).rejects.toMatchObject({ code: 'CONFIG_STALE' });
    await expect(readBaseSettings(change, cluster.connect())).rejects.toMatchObject({
      code: 'CONFIG_STALE',
    });
    expect(await transferLeadership('audit', 'c', cluster.connect())).toBe('c');
    const replacement = { leaving: ['c'], joining: ['d'] };
    expect(
      await changeMembersEverywhere(
        await readAllChannelStates(cluster.connect()),
        replacement,
        {},
        cluster.connect(),
        () => {},
      ),
    ).toBe(1);
    expect(await leave(cluster, 'b')).toBeNull();
  }));

test('an orderer that no responding member knows about keeps its key and its channels', () =>
  withVirtualCluster(async (cluster) => {
    await moveWithoutLearner(cluster);
    await cluster.kill('a', 'c');
    const context = cluster.connect();
    expect(await readChannelState('audit', context)).toMatchObject({
      kind: 'stale',
      orderer: 'b',
      silent: ['a'],
    });
    const removing = removeOrderer('c', context, context.observer, async () => {});
    await expect(removing).rejects.toThrow('audit may need c');
    expect(existsSync(cluster.clusterDir.signingSeed('c'))).toBe(true);
    const removal = changeMembersEverywhere(
      await readAllChannelStates(context),
      { leaving: ['c'], joining: [] },
      {},
      context,
      () => {},
    );
    await expect(removal).rejects.toMatchObject({ code: 'NO_LEADER' });
    await expect(writeFreeze(cluster)).rejects.toThrow(
      'They are the view of b. a did not respond.',
    );
    expect(await rotate(cluster, 'd')).toMatchObject({ channels: [] });

    await cluster.kill('b');
    expect(await readChannelState('audit', cluster.connect())).toMatchObject({
      kind: 'unknown',
      silent: ['a', 'b', 'c'],
      error: { retryable: true },
    });
    expect(await planAllRecoveries({ force: false }, context)).toEqual({
      recoveries: [],
      skipped: ['audit'],
    });
    await expect(readConfirmedState('audti', context)).rejects.toMatchObject({
      code: 'CHANNEL_NOT_FOUND',
    });
  }));

test("a former member's departure does not justify deleting the last copy", () =>
  withVirtualCluster(async (cluster) => {
    await cluster.create('audit', ['a', 'b', 'c']);
    await cluster.kill('a');
    await cluster.changeMembers('audit', ['c'], ['d']);
    expect(await leave(cluster, 'c')).toBeNull();
    await cluster.kill('b', 'd');
    await cluster.start('a');
    const context = cluster.connect();
    expect(await findChannelCopies('audit', context, ['a'])).toEqual({ stale: [] });
    await expect(leave(cluster, 'a')).rejects.toThrow(/Nothing was deleted.*b did not respond/);
    await expect(planRemoval('audit', context)).rejects.toThrow('Nothing was deleted');
    expect(await planRecovery('audit', { force: false }, context)).toMatchObject({
      chosen: { orderer: 'a' },
      silent: ['b'],
    });
    expect(await leave(cluster, 'a', true)).toContain('a may have the last copy of audit');
  }));

test('a verified removal justifies deleting a copy that missed it, until the channel is recovered', () =>
  withVirtualCluster(async (cluster) => {
    await cluster.create('audit', ['a', 'b', 'c']);
    await cluster.kill('c');
    await cluster.changeMembers('audit', ['c'], []);
    const context = { ...cluster.connect(), input: {} };
    await expect(leave(cluster, 'a', true)).rejects.toMatchObject({ code: 'STILL_A_MEMBER' });
    const plan = await planRemoval('audit', context);
    assert(plan.step === 'commit');
    const { next } = await commitRemoval(plan, {}, context);
    expect(await completeRemoval(next!, {}, context)).toEqual(['a', 'b']);
    await cluster.start('c');
    expect(await planLeave('audit', ['c'], {}, context)).toMatchObject({
      deletions: [{ status: 'channelRemoved' }],
      loss: null,
    });
    await expect(planRecovery('audit', { force: false }, context)).rejects.toThrow('was removed');

    const recovery = await planRecovery('audit', { force: true }, context);
    await recoverChannel(recovery, await requireApprovals(recovery, context), context);
    await cluster.changeMembers('audit', ['a', 'b'], []);
    await cluster.changeMembers('audit', [], ['d']);
    await cluster.kill('d');
    await expect(leave(cluster, 'c')).rejects.toThrow('Nothing was deleted');
  }));

test('a change waits only for its own members, and a wait that times out reports the block', () =>
  withVirtualCluster(async (cluster) => {
    await cluster.create('audit', ['a']);
    const { settings } = await cluster.changeMembers('audit', [], ['b'], { dryRun: true });
    await cluster.kill('b');
    const sent = await changeChannel('audit', () => settings, { detach: true }, cluster.connect());
    expect(await (await writeFreeze(cluster)).apply()).toMatchObject({ receipt: { block: 2 } });
    await expect(finishChange(sent, {}, cluster.connect(21_000))).rejects.toThrow(
      'was committed in block 1, but is not complete after 21000 ms: waiting for b.',
    );
    expect(cluster.notes.slice(-2)).toEqual([
      'audit: waiting for b',
      'audit: this is taking longer than usual; run "cairn status -c audit" for details',
    ]);
    await cluster.changeMembers('audit', ['b'], []);
    await expect(finishChange(sent, {}, cluster.connect())).rejects.toThrow(
      'a later change has undone it for b',
    );
  }));

test('a dry run, a change file and a real run report the same risks', () =>
  withVirtualCluster(async (cluster) => {
    await cluster.create('audit', ['a', 'b', 'c']);
    const out = join(cluster.clusterDir.directory, 'change.yaml');
    for (const input of [{ dryRun: true }, { out }, {}]) {
      await cluster.changeMembers('audit', ['a'], ['d'], input);
      expect(cluster.notes.splice(0)[0]).toContain('audit stops if site site-c is lost');
    }
    await cluster.kill('b');
    const { warnings } = await cluster.changeMembers('audit', ['c'], [], { out });
    expect(warnings[0]).toContain('only 1 of 2 voters up (not b)');
  }));

test('a change warns about an outdated lack of a quorum only if the leader has not checked it', () =>
  withVirtualCluster(async (cluster) => {
    await cluster.create('audit', ['a', 'b', 'c']);
    const { settings } = await cluster.changeMembers('audit', ['c'], [], { dryRun: true });
    await cluster.kill('b');
    const state = await readConfirmedState('audit', cluster.connect());
    await cluster.start('b');
    const warningsWith = async (input: { dryRun?: boolean; force?: boolean }) =>
      (await sendChange(state, () => settings, input, cluster.connect())).warnings.join('\n');
    expect(await warningsWith({ dryRun: true, force: true })).toContain('not a quorum');
    expect(await warningsWith({ dryRun: true })).not.toContain('not a quorum');
    expect(await warningsWith({})).not.toContain('not a quorum');
  }));

test('a rotation that lacks signatures offers a change that can be signed in turn', () =>
  withVirtualCluster(async (cluster) => {
    await cluster.create('audit', ['a', 'b', 'c']);
    await expect(rotate(cluster, 'a', cluster.clusterDir.signingSeed('d'))).rejects.toThrow(
      '"cairn member replace a NEW -c audit --out change.yaml"',
    );
  }));

test('a leadership transfer fails if a voter other than the requested one takes over', () =>
  withVirtualCluster(async (cluster) => {
    await cluster.create('audit', ['a', 'b', 'c']);
    expect(await transferLeadership('audit', 'a', cluster.connect())).toBe('a');
    const context = cluster.connect();
    // The leader receives a request for c, as if another administrator had sent one first.
    const request: typeof context.bus.request = (subject, _, ...rest) =>
      context.bus.request(subject, Buffer.from('{"channel":"audit","to":"c"}'), ...rest);
    const patient = { ...context.patient, bus: { request, flush: () => context.bus.flush() } };
    await expect(transferLeadership('audit', 'b', { ...context, patient })).rejects.toThrow(
      'c took over audit instead of b',
    );
  }));

test('channels are surveyed and changed at a round trip of 500 ms', () =>
  withVirtualCluster(async (cluster) => {
    await cluster.create('audit', ['a', 'b', 'c']);
    cluster.oneWayMs = 250;
    await elapse(3_000);
    expect(await readAllChannelStates(cluster.connect())).toMatchObject([
      { kind: 'confirmed', silent: [] },
    ]);
    const { channels } = await surveyCluster(cluster.connect(), [], { channels: [], orderers: [] });
    expect(channels).toMatchObject([{ channel: 'audit', up: 3 }]);
    await cluster.changeMembers('audit', ['a'], ['d']);
    expect(await leave(cluster, 'a')).toBeNull();
  }));
