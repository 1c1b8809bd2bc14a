/** Tests the leader's replies to settings changes, and when the new settings take effect. */
import {
  approveSettings,
  asHash,
  type ChannelSettings,
  encodeKey,
  fromHex,
  settingsOf,
  toHex,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { beforeEach, describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const submit = subjects.submit('mychannel');
const configure = subjects.configure('mychannel');
const signers = [1, 2, 3].map((fill) => nodeCrypto.createSigner(new Uint8Array(32).fill(fill)));

let cluster: MemoryCluster;

beforeEach(() => {
  cluster = new MemoryCluster({ seed: 3, orderers: 3 });
  cluster.start();
  cluster.awaitLeader();
});

/** Returns the current settings and the reference that a change must include. */
function inForce() {
  const { config, configAt, identity } = cluster.channelOf(cluster.awaitLeader());
  const { settledBy } = cluster.call(subjects.info('mychannel'), '').json;
  expect(settledBy).toBe(toHex(configAt.settledBy));
  return { settings: settingsOf(config), settledBy, channelId: identity.channelId };
}

const bodyOf = (settings: ChannelSettings, settledBy: string, more: object = {}): string =>
  JSON.stringify({ config: settings, settledBy, ...more });

function change(settings: Partial<ChannelSettings>, more: object = {}) {
  const { settings: before, settledBy } = inForce();
  return cluster.call(configure, bodyOf({ ...before, ...settings }, settledBy, more)).json;
}

const slower = { maxTransactions: 7, preferredBytes: 1000, maxTransactionBytes: 500, timeoutMs: 9 };

describe('a settings change', () => {
  test('returns the receipt of its config block, once it is committed', () => {
    const receipt = change({ batch: slower });
    expect(receipt).toMatchObject({ status: 200, id: 'config-1', block: 1, duplicate: false });
    cluster.awaitHeight(2);
    const [, block] = cluster.blocksOf(cluster.awaitLeader());
    expect(receipt.blockHash).toBe(toHex(block!.hash));
    expect(cluster.channelOf(cluster.awaitLeader()).config.batch).toEqual(slower);
  });

  test('is rejected as malformed if it is nested thousands of levels deep', () => {
    const levels = `${'{"a":'.repeat(10_000)}1${'}'.repeat(10_000)}`;
    const { json } = cluster.call(configure, `{"settledBy":"00","config":${levels}}`);
    expect(json.error.code).toBe('MALFORMED_REQUEST');
  });

  test('is applied once, however often it is sent', () => {
    const { settings, settledBy } = inForce();
    const body = bodyOf({ ...settings, batch: slower }, settledBy);
    const first = cluster.call(configure, body).json;
    change({ batch: { ...slower, timeoutMs: 10 } });
    expect(cluster.call(configure, body).json).toEqual({ ...first, duplicate: true });
  });

  test('is resent to the next leader if the leader crashes', () => {
    const { settings, settledBy } = inForce();
    const body = bodyOf({ ...settings, batch: slower }, settledBy);
    const leader = cluster.awaitLeader();
    cluster.isCut = (from) => from === leader;
    const lost = cluster.request(configure, body, {}, 3_000);
    cluster.world.runUntil(() => lost.done, 5_000);
    expect(lost.json?.error.code ?? 'silence').toMatch(/OUTCOME_UNKNOWN|silence/);
    cluster.kill(leader);
    cluster.isCut = () => false;
    cluster.awaitLeader();
    expect(cluster.call(configure, body).json).toMatchObject({
      status: 200,
      id: expect.stringMatching(/config-\d/),
    });
  });

  test.each([
    ['that are in force already', {}, {}, 'NO_CHANGE'],
    ['made for older settings', { frozen: true }, { settledBy: 'ab'.repeat(32) }, 'CONFIG_STALE'],
    ['without a voter', { members: [] }, {}, 'MALFORMED_REQUEST'],
    ['of another channel', { channel: 'other' as never }, {}, 'MALFORMED_REQUEST'],
    ['with an unknown field', { colour: 'red' } as object, {}, 'MALFORMED_REQUEST'],
    ['with a request of another form', {}, { dryrun: true }, 'MALFORMED_REQUEST'],
  ])('to settings %s is rejected', (_, settings, more, code) => {
    expect(change(settings, more)).toMatchObject({
      error: { code, message: expect.stringMatching(/^[A-Z].*\.$/) },
    });
    expect(cluster.channelOf(cluster.awaitLeader()).configAt.number).toBe(0);
  });

  test('with too many new keys is rejected before the slow key checks', () => {
    const members = Array.from({ length: 33 }, (_, at) => {
      const { publicKey } = nodeCrypto.createSigner(new Uint8Array(32).fill(100 + at));
      return { name: `new${at}` as never, key: encodeKey(publicKey), role: 'learner' as const };
    });
    const rejected = { error: { code: 'MALFORMED_REQUEST' } };
    const reply = change({ members });
    expect(reply).toMatchObject(rejected);
    expect(reply.error.message).toContain('at most 32 new keys');
    expect(change({ members: members.slice(1) }).error.message).not.toContain('new keys');
  });

  test('changes nothing in a dry run, but is validated like a real change', () => {
    expect(change({ batch: slower }, { dryRun: true })).toMatchObject({
      status: 200,
      dryRun: true,
    });
    expect(change({}, { dryRun: true })).toMatchObject({ error: { code: 'NO_CHANGE' } });
    cluster.world.runFor(500);
    expect(cluster.channelOf(cluster.awaitLeader()).configAt.number).toBe(0);
  });

  test('is rejected unless forced if too few of the remaining voters are running to form a majority', () => {
    const [down, leaving] = cluster.nodes.filter(({ name }) => name !== cluster.awaitLeader());
    cluster.kill(down!.name);
    cluster.world.runFor(3_000);
    const { settings, settledBy } = inForce();
    const members = settings.members.filter(({ name }) => name !== leaving!.name);
    const rejected = cluster.call(configure, bodyOf({ ...settings, members }, settledBy)).json;
    expect(rejected.error).toMatchObject({ code: 'QUORUM_AT_RISK' });
    expect(rejected.error.message).toContain(down!.name);
    const dryRun = bodyOf({ ...settings, members }, settledBy, { dryRun: true, force: true });
    expect(cluster.call(configure, dryRun).json).toMatchObject({ dryRun: true });
  });

  test.each([
    ['responds', false, { dryRun: true }],
    ['stays silent', true, { error: { code: 'QUORUM_AT_RISK' } }],
  ])('is deferred until a new leader knows whether a voter %s', (_, staysCut, outcome) => {
    // Followers exchange no messages, so the successor will not have heard from the third voter.
    cluster.world.runFor(3_000);
    const leaving = cluster.awaitLeader();
    const [successor, slow] = cluster.nodes.map(({ name }) => name).filter((it) => it !== leaving);
    const { settings, settledBy } = inForce();
    const members = settings.members.filter(({ name }) => name !== leaving);
    const body = bodyOf({ ...settings, members }, settledBy, { dryRun: true });
    cluster.isCut = (from, to) => from === slow && to === successor;
    cluster.channelOf(leaving).leadership.transfer(successor!);
    cluster.world.runFor(200);
    expect(cluster.awaitLeader()).toBe(successor);
    expect(cluster.call(configure, body).json.error).toMatchObject({
      code: 'CHANGE_IN_PROGRESS',
      retryable: true,
      message: expect.stringContaining(slow!),
    });
    if (!staysCut) cluster.isCut = () => false;
    cluster.world.runFor(1_000);
    expect(cluster.call(configure, body).json).toMatchObject(outcome);
  });

  test('is temporarily rejected while another change is in progress', () => {
    const { settings, settledBy } = inForce();
    const first = cluster.request(configure, bodyOf({ ...settings, batch: slower }, settledBy));
    const second = cluster.request(configure, bodyOf({ ...settings, frozen: true }, settledBy));
    cluster.world.runUntil(() => first.done && second.done, 5_000);
    expect(first.json).toMatchObject({ status: 200 });
    expect(second.json.error).toMatchObject({ code: 'CHANGE_IN_PROGRESS', retryable: true });
  });
});

describe('with an administrator policy, a change', () => {
  const keys = signers.map((signer) => encodeKey(signer.publicKey)).sort();

  function approved(by: readonly number[], settings: Partial<ChannelSettings>) {
    const { settings: before, settledBy, channelId } = inForce();
    const next = { ...before, ...settings };
    const at = { channelId: asHash(fromHex(channelId)), settledBy: asHash(fromHex(settledBy)) };
    const approvals = by
      .map((index) => approveSettings(nodeCrypto, signers[index]!, at, next))
      .sort((left, right) => (left.key < right.key ? -1 : 1));
    return cluster.call(configure, bodyOf(next, settledBy, { approvals })).json;
  }

  test('needs the signatures that the current policy requires', () => {
    const policies = { admins: { keys: keys.slice(0, 2), required: 2 } };
    const known = signers.map((signer) => keys.indexOf(encodeKey(signer.publicKey)));
    const [first, second, stranger] = [0, 1, 2].map((position) => known.indexOf(position));
    // If an administrator key that cannot sign were added, no further change could be approved.
    expect(change({ policies }).error).toMatchObject({
      code: 'NOT_APPROVED',
      message: expect.stringContaining(keys[0]!),
    });
    expect(approved([first!, second!], { policies })).toMatchObject({ status: 200 });
    const rejected = { error: { code: 'NOT_APPROVED' } };
    expect(approved([], { frozen: true })).toMatchObject(rejected);
    expect(approved([first!], { frozen: true })).toMatchObject(rejected);
    expect(approved([first!, stranger!], { frozen: true })).toMatchObject(rejected);
    expect(approved([first!, second!], { frozen: true })).toMatchObject({ status: 200 });
  });
});

describe('a frozen channel', () => {
  test('accepts no new transaction, and still reports the outcome of an old one', () => {
    const before = cluster.call(submit, 'x', { 'Nats-Msg-Id': 'before' }).json;
    change({ frozen: true });
    const rejected = cluster.call(submit, 'x', { 'Nats-Msg-Id': 'after' }).json;
    expect(rejected).toMatchObject({ id: 'after', error: { code: 'FROZEN', retryable: true } });
    const again = cluster.call(submit, 'x', { 'Nats-Msg-Id': 'before' }).json;
    expect(again).toEqual({ ...before, duplicate: true });
    change({ frozen: false });
    expect(cluster.call(submit, 'x', { 'Nats-Msg-Id': 'after' }).json).toMatchObject({ block: 4 });
  });

  test('rejects the transactions that were queued when it was frozen', () => {
    const { settings, settledBy } = inForce();
    const frozen = cluster.request(configure, bodyOf({ ...settings, frozen: true }, settledBy));
    cluster.world.runFor(1);
    const waiting = cluster.request(submit, 'x');
    cluster.world.runUntil(() => frozen.done && waiting.done, 5_000);
    expect(waiting.json.error).toMatchObject({ code: 'FROZEN' });
  });
});

describe('new tick settings', () => {
  test('take effect without a restart, so a lost leader is replaced sooner', () => {
    const gapMs = (): number => {
      const leader = cluster.awaitLeader();
      const fromMs = cluster.world.nowMs;
      // Partition the leader instead of killing it, because an exit is detected without a timeout.
      cluster.isCut = (from, to) => from === leader || to === leader;
      cluster.world.runUntil(() => ![leader, undefined].includes(cluster.leader()?.name), 10_000);
      const gap = cluster.world.nowMs - fromMs;
      cluster.isCut = () => false;
      cluster.world.runFor(5_000);
      return gap;
    };
    expect(gapMs()).toBeGreaterThan(900);
    change({ raft: { tickMs: 20, electionTicks: 10, heartbeatTicks: 2 } });
    cluster.world.runFor(100);
    expect(gapMs()).toBeLessThan(500);
    change({ raft: { tickMs: 100, electionTicks: 30, heartbeatTicks: 2 } });
    cluster.world.runFor(100);
    // The last heartbeat can be two ticks old, and the first tick can follow it immediately.
    expect(gapMs()).toBeGreaterThan((30 - 2 - 1) * 100);
  });
});
