/** An orderer with the `operators` setting obeys only those keys. */
import { readFileSync } from 'node:fs';
import { encodeKey, toBase64, toHex } from '@cairn/ledger';
import { type Bus, headerNames } from '@cairn/transport';
import { describe, expect, test, vi } from 'vitest';
import { CHALLENGE_ROTATION_MS } from '../../src/endpoints/operators.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import {
  type AdminRequest,
  challengeOf,
  otherParty,
  owner,
  send,
  sendSigned,
  setOperators,
  sign,
} from '../support/operator.ts';
import { changeMembers } from '../support/removal.ts';

const channel = 'mychannel';
const orderer = 'orderer1';

/** Starts two orderers with the same operator. `isFounded` is false if they have no channel yet. */
function started(isFounded = true) {
  const cluster = new MemoryCluster({ seed: 80, orderers: 2 });
  setOperators(cluster);
  if (!isFounded) for (const node of cluster.nodes) node.founded.add(channel);
  cluster.start();
  if (isFounded) cluster.awaitLeader();
  else cluster.world.runFor(10);
  const { hash, bytes } = cluster.genesis.get(channel)!;
  return { cluster, channelId: toHex(hash), genesis: toBase64(bytes) };
}

const query = (cluster: MemoryCluster) =>
  send(cluster, { orderer, verb: 'join', body: { step: 'ask', channel } }).json;

const isDrained = (cluster: MemoryCluster): boolean =>
  cluster.call(subjects.infoFrom(channel, orderer), '').message!.header(headerNames.drained) !==
  undefined;

/** A request that the orderer would carry out, and a check of whether it has. */
interface Situation extends Omit<AdminRequest, 'orderer'> {
  readonly cluster: MemoryCluster;
  readonly isDone: () => boolean;
}

/** Stops the other voter, and waits until the orderer has noticed. */
function loseQuorum(cluster: MemoryCluster): void {
  cluster.kill('orderer2');
  cluster.world.runFor(4_000);
}

const situations: Record<string, () => Situation> = {
  'join prepare'() {
    const { cluster, genesis } = started(false);
    const body = { step: 'prepare', genesis, instead: null };
    return { cluster, verb: 'join', body, isDone: () => query(cluster).state === 'prepared' };
  },
  'join begin'() {
    const { cluster, genesis, channelId } = started(false);
    const prepare = { step: 'prepare', genesis, instead: null };
    sendSigned(cluster, { orderer, verb: 'join', body: prepare });
    const body = { step: 'begin', channel, channelId };
    return { cluster, verb: 'join', body, isDone: () => query(cluster).state === 'active' };
  },
  'join expect'() {
    const { cluster, channelId } = started();
    changeMembers(cluster, (members) =>
      members.map((each) => (each.name === orderer ? { ...each, role: 'learner' } : each)),
    );
    cluster.world.runFor(1_000);
    cluster.kill(orderer);
    cluster.wipe(orderer);
    cluster.start(orderer);
    const isDone = () => cluster.world.runUntil(() => !!cluster.channelOf(orderer), 4_000);
    return { cluster, verb: 'join', body: { step: 'expect', channel, channelId }, isDone };
  },
  leave() {
    const { cluster } = started();
    changeMembers(cluster, (members) => members.filter(({ name }) => name !== orderer));
    cluster.world.runFor(4_000);
    const isDone = () => query(cluster).state === 'none';
    return { cluster, verb: 'leave', body: { channel }, isDone };
  },
  drain() {
    const { cluster } = started();
    return { cluster, verb: 'drain', body: {}, isDone: () => isDrained(cluster) };
  },
  undrain() {
    const { cluster } = started();
    sendSigned(cluster, { orderer, verb: 'drain', body: {} });
    return { cluster, verb: 'undrain', body: {}, isDone: () => !isDrained(cluster) };
  },
  backup() {
    const { cluster } = started();
    return { cluster, verb: 'backup', body: {}, isDone: () => cluster.backups.length > 0 };
  },
  'backup-finish'() {
    const { cluster } = started();
    const backup = { orderer, verb: 'backup', body: { finish: true } };
    const { path } = sendSigned(cluster, backup).json;
    const isDone = () => cluster.recordedBackups.size > 0;
    return { cluster, verb: 'backup-finish', body: { path, outcome: 'arrived' }, isDone };
  },
  download() {
    const { cluster } = started();
    const isDone = () => cluster.world.runUntil(() => cluster.backups.length > 0, 500);
    return { cluster, verb: 'download', body: { key: encodeKey(otherParty.publicKey) }, isDone };
  },
  transfer() {
    const { cluster } = started();
    const body = { channel, to: orderer };
    sendSigned(cluster, { orderer: 'orderer2', verb: 'transfer', body });
    cluster.world.runFor(500);
    expect(cluster.awaitLeader()).toBe(orderer);
    const isDone = () => cluster.world.runUntil(() => cluster.leader()?.name !== orderer, 500);
    return { cluster, verb: 'transfer', body: { channel, to: 'orderer2' }, isDone };
  },
  recover() {
    const { cluster } = started();
    loseQuorum(cluster);
    const query = { orderer, verb: 'recover', body: { channel, hash: null } };
    const { hash } = send(cluster, query).json;
    const isDone = () => send(cluster, query).json.hash !== hash;
    return { cluster, verb: 'recover', body: { channel, hash }, isDone };
  },
};

function expectRejected(
  cluster: MemoryCluster,
  request: AdminRequest,
  headers: Record<string, string>,
  reason: string,
): void {
  const { error } = send(cluster, request, headers).json;
  expect(error).toMatchObject({ code: 'NOT_AN_OPERATOR', retryable: false });
  expect(error.message).toContain(reason);
}

describe.each(Object.entries(situations))('%s', (_, create) => {
  test('changes nothing unless an operator has signed it, and is accepted once', () => {
    const { cluster, isDone, ...rest } = create();
    const request = { orderer, ...rest };
    const reject = (headers: Record<string, string>, reason: string) =>
      expectRejected(cluster, request, headers, reason);
    const challenge = challengeOf(cluster, orderer);
    const signedAs = (other: Partial<AdminRequest>) =>
      sign(cluster, { ...request, ...other }, undefined, challenge);
    reject({}, 'not signed');
    reject(sign(cluster, request, otherParty), 'is not one of them');
    const { [headerNames.author]: author = '' } = signedAs({});
    reject({ ...sign(cluster, request, otherParty), [headerNames.author]: author }, 'not match');
    reject(signedAs({ body: { ...request.body, channel: 'other' } }), 'not match');
    reject(signedAs({ verb: request.verb === 'drain' ? 'undrain' : 'drain' }), 'not match');
    reject(signedAs({ orderer: 'orderer2' }), 'not match');
    reject({ ...signedAs({}), [headerNames.nonce]: '00' }, 'not match');
    reject({ ...signedAs({}), [headerNames.signature]: 'zz' }, 'must be 64 bytes');
    reject(sign(cluster, request, undefined, '0'.repeat(32)), 'has expired');
    expect(isDone()).toBe(false);

    const headers = signedAs({});
    expect(send(cluster, request, headers).status).toBe(200);
    expect(isDone()).toBe(true);
    reject(headers, 'already been used');
    cluster.kill(orderer);
    cluster.start(orderer);
    challengeOf(cluster, orderer);
    reject(headers, 'has expired');
    const later = sign(cluster, request);
    // Stop the channel's timers, which would make the next minute slow to simulate.
    cluster.kill('orderer2');
    cluster.world.runFor(2 * CHALLENGE_ROTATION_MS);
    reject(later, 'has expired');
  });
});

test('a signature is still accepted, once, after its challenge has been replaced', () => {
  const { cluster } = started(false);
  const request = { orderer, verb: 'drain', body: {} };
  const [used, unused] = [sign(cluster, request), sign(cluster, request)];
  expect(send(cluster, request, used).status).toBe(200);
  cluster.world.runFor(CHALLENGE_ROTATION_MS);
  const challenge = challengeOf(cluster, orderer);
  expect(challenge).not.toBe(used[headerNames.challenge]);
  expectRejected(cluster, request, used, 'already been used');
  expectRejected(cluster, request, { ...used, [headerNames.challenge]: challenge }, 'not match');
  expect(send(cluster, request, unused).status).toBe(200);
});

test('the fields of a query do not exempt another request from signing', () => {
  const { cluster } = started(false);
  for (const verb of ['drain', 'undrain', 'backup', 'leave', 'transfer']) {
    expectRejected(cluster, { orderer, verb, body: { step: 'ask', hash: null } }, {}, 'not signed');
  }
  const body = { step: 'expect', hash: null };
  expectRejected(cluster, { orderer, verb: 'join', body }, {}, 'not signed');
});

test('an operator deletes a stale copy without approvals, but not while a majority responds', () => {
  const admins = { keys: [encodeKey(otherParty.publicKey)], required: 1 };
  const cluster = new MemoryCluster({ seed: 80, orderers: 2, policies: { admins } });
  setOperators(cluster);
  cluster.start();
  cluster.awaitLeader();
  const { channelId, hasOperators } = query(cluster);
  expect(hasOperators).toBe(true);
  const request = { orderer, verb: 'leave', body: { channel, ended: { channelId } } };
  expect(sendSigned(cluster, request).json.error.code).toBe('STILL_A_MEMBER');
  loseQuorum(cluster);
  expect(sendSigned(cluster, request).json.state).toBe('none');
});

describe('a download from an orderer without operators', () => {
  const request = { orderer, verb: 'download', body: { key: encodeKey(owner.publicKey) } };
  const admins = { keys: [encodeKey(owner.publicKey)], required: 1 };

  function setUp(policies: { admins?: typeof admins }) {
    const cluster = new MemoryCluster({ seed: 80, orderers: 1, policies });
    cluster.start();
    cluster.awaitLeader();
    return { cluster, challenge: send(cluster, request).message!.header(headerNames.challenge) };
  }

  test("needs an administrator's signature, which is valid once and for one recipient", () => {
    const { cluster, challenge } = setUp({ admins });
    const headers = sign(cluster, request, owner, challenge);
    const foreign = sign(cluster, request, otherParty, challenge);
    const redirected = { ...request, body: { key: encodeKey(otherParty.publicKey) } };
    expectRejected(cluster, request, {}, 'not signed');
    expectRejected(cluster, request, foreign, 'not an administrator of mychannel');
    expectRejected(cluster, redirected, headers, 'not match');
    expect(send(cluster, request, headers).status).toBe(200);
    expectRejected(cluster, request, headers, 'already been used');
    cluster.world.runFor(500);
    expect(cluster.backups).toEqual([orderer]);
  });

  test('is rejected if no channel has administrators', () => {
    const { cluster, challenge } = setUp({});
    expectRejected(cluster, request, sign(cluster, request, owner, challenge), 'no channel with');
  });

  test('accepts neither a path nor an invalid key', () => {
    const { cluster, challenge } = setUp({ admins });
    for (const body of [{ ...request.body, to: 'copy' }, { key: 'U' }, {}]) {
      const headers = sign(cluster, { ...request, body }, owner, challenge);
      expect(send(cluster, { ...request, body }, headers).json.error.code).toBe(
        'MALFORMED_REQUEST',
      );
    }
  });
});

describe('the table of who may send each request', () => {
  const page = readFileSync(new URL('../../../../docs/reference/nats.md', import.meta.url), 'utf8');
  const [, section = ''] = page.split('\n## Who may send each request\n');
  const rows = [...section.split('\n## ')[0]!.matchAll(/^\| (`.*?) \| .*? \| (.*?) \|$/gm)].map(
    ([, requests = '', signature = '']) => ({
      verbs: [...requests.split(' with ')[0]!.matchAll(/`([\w-]+)`/g)].map(([, verb]) => verb!),
      isReserved: /operator/i.test(signature),
    }),
  );

  function subscribedSubjects(): string[] {
    const { clientBus } = new MemoryCluster({ seed: 80, orderers: 1 });
    const subscribe = vi.spyOn(Object.getPrototypeOf(clientBus) as Bus, 'subscribe');
    started();
    const all = subscribe.mock.calls.map(([subject]) => subject);
    subscribe.mockRestore();
    return all.filter((subject) => !subject.startsWith('_INBOX.'));
  }

  test('lists every subject to which an orderer subscribes', () => {
    const verbOf = (subject: string): string => {
      const [first, second, third, fourth] = subject.split('.');
      if (first === '$SRV') return second!;
      return second === 'admin' ? fourth! : second === 'heartbeat' ? second : third!;
    };
    const served = subscribedSubjects();
    expect(new Set(rows.flatMap(({ verbs }) => verbs))).toEqual(new Set(served.map(verbOf)));
  });

  test('reserves the requests that are tested here, which include every administrative verb', () => {
    const tested = new Set(Object.keys(situations).map((name) => name.split(' ')[0]));
    const reserved = rows.filter(({ isReserved }) => isReserved).flatMap(({ verbs }) => verbs);
    expect(new Set(reserved)).toEqual(tested);
    const served = subscribedSubjects().filter((subject) => subject.includes('.admin.'));
    const verbs = new Set(served.map((subject) => subject.split('.')[3]));
    expect(verbs).toEqual(new Set([...tested, 'backup-progress', 'download-step']));
  });
});

test("a backup's progress needs no signature", () => {
  const { json } = send(started(false).cluster, { orderer, verb: 'backup-progress', body: {} });
  expect(json).toEqual({ status: 200, orderer, doneBytes: 0, totalBytes: 0, pending: 0 });
});
