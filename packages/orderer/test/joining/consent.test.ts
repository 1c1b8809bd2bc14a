/** An orderer with `operators` reports when it waits for consent, which its owner can withdraw. */
import { toHex } from '@cairn/ledger';
import { consentStateIn } from '@cairn/transport';
import { expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { send, sendSigned, setOperators } from '../support/operator.ts';

const channel = 'mychannel';
const orderer = 'orderer1';

function start(orderers: number, channels = [channel]) {
  const cluster = new MemoryCluster({ seed: 90, orderers, channels });
  setOperators(cluster);
  cluster.start();
  cluster.awaitLeader();
  const { hash, bytes: genesis } = cluster.genesis.get(channel)!;
  const step = (step: string, channelId = toHex(hash)) =>
    sendSigned(cluster, { orderer, verb: 'join', body: { step, channel, channelId } }).json;
  const state = () =>
    consentStateIn(cluster.call(subjects.infoFrom(channel, orderer), '').message!);
  const restart = (whileDown = () => {}) => {
    cluster.kill(orderer);
    whileDown();
    cluster.start(orderer);
    cluster.world.runFor(5_000);
  };
  const pin = () => cluster.pins.set(orderer, [{ name: channel, genesis }]);
  return { cluster, step, state, restart, pin };
}

test('an emptied orderer waits for consent, unless its configuration pins the channel', () => {
  const { cluster, state, restart, pin } = start(3);
  const awaited = () => cluster.node(orderer).orderer!.consent.awaited;
  restart(() => cluster.wipe(orderer));
  expect([state(), awaited()]).toEqual(['unjoined', [channel]]);
  restart(pin);
  expect([state(), awaited()]).toEqual([undefined, []]);
  expect(cluster.channelOf(orderer).membership.isMember).toBe(true);
});

test('a withdrawal needs no leader, outlasts a restart and a pin, and keeps blocks and votes', () => {
  const { cluster, step, state, restart, pin } = start(2);
  expect(cluster.call(subjects.submit(channel), 'first').status).toBe(200);
  cluster.awaitHeight(2);
  cluster.kill('orderer2');
  expect(step('withdraw', '0'.repeat(64)).withdrawn).toBeUndefined();
  expect(step('withdraw')).toMatchObject({ withdrawn: true, storedHeight: 2 });
  cluster.start('orderer2');
  restart(pin);
  expect([state(), cluster.leader()]).toEqual(['withdrawn', null]);

  expect(step('expect')).toMatchObject({ state: 'active', height: 2 });
  restart();
  expect(cluster.call(subjects.submit(channel), 'second').json.block).toBe(2);
});

test('a withdrawn copy is deleted only if the request names its ledger', () => {
  const { cluster, step } = start(2);
  const { channelId } = step('withdraw');
  const leave = (body: object) => sendSigned(cluster, { orderer, verb: 'leave', body }).json;
  expect(leave({ channel }).error.code).toBe('STILL_A_MEMBER');
  expect(leave({ channel, ended: { channelId } }).state).toBe('none');
});

test('a withdrawn copy in a stale data directory resumes as a new node', () => {
  const { cluster, step, restart } = start(3, [channel, 'other']);
  const { directory } = cluster.channelOf(orderer).membership;
  step('withdraw');
  const snapshot = new Map(cluster.node(orderer).content);
  step('expect');
  restart();
  restart(() => {
    cluster.node(orderer).content = snapshot;
  });
  step('expect');
  expect(cluster.channelOf(orderer).membership.directory).not.toBe(directory);
});

test('only an operator can withdraw', () => {
  const { cluster, restart } = start(1);
  const body = { step: 'withdraw', channel, channelId: toHex(cluster.genesis.get(channel)!.hash) };
  const attempt = () => send(cluster, { orderer, verb: 'join', body }).json.error.code;
  expect(attempt()).toBe('NOT_AN_OPERATOR');
  restart(() => cluster.operators.clear());
  expect(attempt()).toBe('NOT_ALLOWED');
});
