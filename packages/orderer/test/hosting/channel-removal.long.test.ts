/** Tests removing a channel: a final config block, after which every orderer deletes its data. */
import { toHex } from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import {
  followerIn,
  NAMES,
  propose,
  remove,
  removedWhileDown,
  restart,
  started,
} from '../support/removal.ts';
import { changeTo } from '../support/settings.ts';

const submit = subjects.submit('mychannel');

const leave = (cluster: MemoryCluster, name: string) =>
  cluster.call(subjects.admin(name, 'leave'), '{"channel":"mychannel"}').json;
const query = (cluster: MemoryCluster, name: string) =>
  cluster.call(subjects.admin(name, 'join'), '{"step":"ask","channel":"mychannel"}').json;

function removeChannel(cluster: MemoryCluster): void {
  const leading = cluster.channelOf(cluster.awaitLeader());
  expect(changeTo(leading, { removed: true })).toEqual([]);
  const isKnown = () => NAMES.every((name) => cluster.channelOf(name).membership.isChannelRemoved);
  expect(cluster.world.runUntil(isKnown, 5_000), 'all know of it').toBe(true);
}

/** Returns the size of an orderer's stored data for its first channel. */
const recordsOf = (cluster: MemoryCluster, name: string): number =>
  [...cluster.node(name).content.keys()].filter((key) => key.startsWith('\x10\0\0\0\0')).length;

describe('a removed channel', () => {
  test('permanently rejects new transactions, looks up old ones, and serves its blocks', () => {
    const cluster = started(501);
    removeChannel(cluster);
    expect(cluster.call(submit, 'x', { 'Nats-Msg-Id': 'after' }).json).toMatchObject({
      status: 410,
      id: 'after',
      error: { code: 'CHANNEL_REMOVED', retryable: false },
    });
    const again = cluster.call(submit, 'before', { 'Nats-Msg-Id': 'before' }).json;
    expect(again).toMatchObject({ status: 200, block: 1, duplicate: true });
    expect(cluster.call(subjects.fetch('mychannel'), 'newest').json.block.number).toBe(2);
    expect(cluster.call(subjects.info('mychannel'), '').json).toMatchObject({ removed: true });
  });

  test("ends its readers' streams with a dedicated error code when it is deleted", () => {
    const cluster = started(503);
    removeChannel(cluster);
    const statuses: (string | undefined)[] = [];
    const inbox = cluster.clientBus.createInbox();
    cluster.clientBus.subscribe(inbox, (message) => statuses.push(message.header('Status')));
    const request = new TextEncoder().encode('{"start":"next"}');
    cluster.clientBus.publish(subjects.deliver('mychannel'), request, { reply: inbox });
    cluster.world.runFor(100);
    for (const name of NAMES) leave(cluster, name);
    expect(statuses.filter((status) => status !== '100')).toEqual(['410']);
  });

  test('is deleted on request, which frees its name and does not affect other channels', () => {
    const cluster = started(502);
    expect(leave(cluster, 'orderer1')).toMatchObject({ error: { code: 'STILL_A_MEMBER' } });
    removeChannel(cluster);
    for (const name of NAMES) {
      expect(query(cluster, name)).toMatchObject({ state: 'active', removed: true, channels: 2 });
      const left = { state: 'none', channels: 1, left: [expect.any(String)] };
      expect(leave(cluster, name)).toMatchObject(left);
      expect(leave(cluster, name)).toMatchObject(left);
    }
    cluster.world.runFor(2_000);
    expect(NAMES.map((name) => recordsOf(cluster, name))).toEqual([0, 0, 0, 0]);
    expect(cluster.call(subjects.info('mychannel'), '').status).toBe(503);
    expect(cluster.call(subjects.submit('audit'), 'x').status).toBe(200);
    const [old] = cluster.genesis.values();
    const later = new MemoryCluster({ seed: 502, orderers: 4, batch: { timeoutMs: 7 } });
    const [genesis] = later.genesis.values();
    const prepare = (bytes: Uint8Array) =>
      JSON.stringify({
        step: 'prepare',
        genesis: Buffer.from(bytes).toString('base64'),
        instead: null,
      });
    const join = subjects.admin('orderer1', 'join');
    expect(cluster.call(join, prepare(old!.bytes)).json.error.code).toBe('CHANNEL_REMOVED');
    for (const name of NAMES) cluster.found(name, genesis!);
    cluster.awaitLeader();
    const receipt = cluster.call(submit, 'new').json;
    expect(receipt).toMatchObject({ block: 1, channelId: toHex(genesis!.hash) });
    for (const name of NAMES) restart(cluster, name);
    expect(cluster.call(submit, 'newer').json).toMatchObject({ block: 2 });
  });

  test('reappears when an older copy is restored, and can then be deleted by channel id', () => {
    const cluster = started(507);
    const copy = new Map(cluster.node('orderer1').content);
    const { channelId } = cluster.channelOf('orderer1').identity;
    const leaveEnded = (id: string) =>
      cluster.call(
        subjects.admin('orderer1', 'leave'),
        JSON.stringify({ channel: 'mychannel', ended: { channelId: id, approvals: [] } }),
      ).json;
    const kept = { error: { code: 'STILL_A_MEMBER' } };
    expect(leaveEnded(channelId), 'while a majority answers').toMatchObject(kept);
    removeChannel(cluster);
    for (const name of NAMES) leave(cluster, name);
    cluster.kill('orderer1');
    const { content } = cluster.node('orderer1');
    content.clear();
    for (const [key, value] of copy) content.set(key, value);
    cluster.start('orderer1');
    cluster.world.runFor(5_000);
    expect(leave(cluster, 'orderer1')).toMatchObject(kept);
    expect(leaveEnded('ab'.repeat(32)), 'another ledger').toMatchObject(kept);
    expect(leaveEnded(channelId)).toMatchObject({ state: 'none', left: [channelId] });
  });

  test('is not sent again to orderers that have deleted it, even while others keep it', () => {
    const cluster = started(503);
    removeChannel(cluster);
    leave(cluster, followerIn(cluster));
    cluster.world.runFor(10_000);
    const holders = NAMES.filter((name) => cluster.channelOf(name) !== undefined);
    expect(holders).toHaveLength(3);
  });

  test.each(Array.from({ length: 12 }, (_, at) => at))(
    'is deleted by a repeated request if a kill interrupts the first request (%i)',
    (at) => {
      const cluster = started(510 + at);
      removeChannel(cluster);
      const subject = subjects.admin('orderer1', 'leave');
      cluster.request(subject, '{"channel":"mychannel"}', {}, 1_000);
      cluster.world.runFor(498 + at);
      restart(cluster, 'orderer1');
      expect(leave(cluster, 'orderer1')).toMatchObject({ state: 'none' });
      cluster.world.runFor(1_000);
      expect(recordsOf(cluster, 'orderer1')).toBe(0);
      expect(cluster.problemsOf('orderer1')).toEqual([]);
      cluster.awaitLeader('audit');
      expect(cluster.call(subjects.submit('audit'), 'x').status).toBe(200);
    },
  );
});

test('an orderer can delete its copy of a channel only after it was removed from the members', () => {
  const cluster = started(504);
  const name = followerIn(cluster);
  expect(leave(cluster, name)).toMatchObject({ status: 409, error: { code: 'STILL_A_MEMBER' } });
  remove(cluster, name);
  cluster.world.runFor(2_000);
  expect(leave(cluster, name)).toMatchObject({ state: 'none' });
  expect(cluster.call(submit, 'x').status).toBe(200);
});

describe('an orderer can delete a channel after missing its own removal', () => {
  const left = (cluster: MemoryCluster, name: string) =>
    cluster.world.runUntil(() => leave(cluster, name).state === 'none', 10_000);

  test('because it was down', () => {
    const cluster = started(505);
    const name = removedWhileDown(cluster);
    expect(left(cluster, name)).toBe(true);
    expect(cluster.call(submit, 'x').status).toBe(200);
  });

  test.each([0, 2, 4, 6, 8, 12, 20])(
    'because it was partitioned %i ms after the change was proposed',
    (afterMs) => {
      const cluster = started(506);
      const name = followerIn(cluster);
      propose(cluster, name, 'mychannel');
      cluster.world.runFor(afterMs);
      cluster.isCut = (from, to) => [from, to].includes(name);
      cluster.world.runFor(3_000);
      cluster.isCut = () => false;
      expect(left(cluster, name)).toBe(true);
      // Rebalancing may be transferring the leadership right now.
      cluster.awaitLeader();
      expect(cluster.call(submit, 'x').status).toBe(200);
    },
  );
});
