/**
 * An orderer that was removed from a channel gets no new blocks, so it serves only requests that
 * address it by name.
 */
import { utf8, utf8Decode } from '@cairn/ledger';
import { EVERY_USER, headerNames, subjectsOf } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { type MemoryCluster, subjects } from '../support/memory-cluster.ts';
import {
  addAgain,
  followerIn,
  NAMES,
  propose,
  remove,
  restart,
  started,
} from '../support/removal.ts';

const CHANNEL = 'mychannel';
const submit = subjects.submit(CHANNEL);

/** Each endpoint exists both with and without a user token. */
const senders = [subjects, subjectsOf(subjects.prefix, EVERY_USER)];

const shared = senders.flatMap(({ fetch, info, transaction, deliver }) =>
  [fetch, info, transaction, deliver].map((subject) => subject(CHANNEL)),
);

const ownOf = (name: string): string[] =>
  senders.flatMap(({ fetchFrom, infoFrom, submitTo, batchTo }) =>
    [fetchFrom, infoFrom, submitTo, batchTo].map((subject) => subject(CHANNEL, name)),
  );

const everything = (name: string): string[] => [...shared, ...ownOf(name)].toSorted();

/** Returns the channel's subjects that the orderer reports to service discovery. */
function servedBy(cluster: MemoryCluster, orderer: string): string[] {
  const { clientBus, world } = cluster;
  const inbox = clientBus.createInbox();
  const served: string[] = [];
  const subscription = clientBus.subscribe(inbox, ({ payload }) => {
    const { metadata, endpoints } = JSON.parse(utf8Decode(payload)!);
    if (metadata.orderer !== orderer || metadata.channel !== CHANNEL) return;
    served.push(...endpoints.map(({ subject }: { readonly subject: string }) => subject));
  });
  clientBus.publish('$SRV.INFO.cairn', new Uint8Array(0), { reply: inbox });
  world.runFor(100);
  subscription.close();
  return served;
}

/** A stream reader that resubscribes at the next block whenever its stream ends or is rejected. */
class Follower {
  readonly numbers: number[] = [];
  /** The status and message that ended each stream, or the code that rejected it. */
  readonly ends: (readonly [string | undefined, string | undefined])[] = [];
  readonly #cluster: MemoryCluster;

  constructor(cluster: MemoryCluster) {
    this.#cluster = cluster;
    this.#request();
  }

  #request(): void {
    const { clientBus } = this.#cluster;
    const inbox = clientBus.createInbox();
    const subscription = clientBus.subscribe(inbox, (message) => {
      const status = message.header(headerNames.status);
      const number = message.header(headerNames.block);
      if (number !== undefined) this.numbers.push(Number(number));
      if (message.reply !== null) clientBus.publish(message.reply, new Uint8Array(0));
      if (number !== undefined || status === '100') return;
      const rejected = message.payload.length > 0 ? JSON.parse(utf8Decode(message.payload)!) : null;
      this.ends.push([status ?? rejected.error.code, message.header(headerNames.error)]);
      subscription.close();
      this.#request();
    });
    const wish = { start: this.numbers.length, content: 'header' };
    clientBus.publish(subjects.deliver(CHANNEL), utf8(JSON.stringify(wish)), { reply: inbox });
  }
}

const NO_MEMBER = 'This orderer is no longer a member of the channel. Its members serve it.';
const upTo = (height: number) => Array.from({ length: height }, (_, number) => number);

/** Queries the shared endpoints often enough to reach every orderer, and returns the replies. */
function queryAll(cluster: MemoryCluster, id: string): Set<string> {
  const replies = new Set<string>();
  for (let turn = 0; turn < 2 * NAMES.length; turn++) {
    const { height } = cluster.call(subjects.info(CHANNEL), '').json;
    const { state } = cluster.call(subjects.transaction(CHANNEL), id).json;
    const newest = cluster.call(subjects.fetch(CHANNEL), 'newest').json.block.number;
    replies.add(`height ${height}, newest ${newest}, ${state}`);
  }
  return replies;
}

/**
 * Keeps starting new readers throughout an orderer's removal from the channel, and returns them.
 */
function followersOfLeaving(seed: number): readonly Follower[] {
  const cluster = started(seed);
  const removed = followerIn(cluster);
  const isLeft = () =>
    cluster.channelOf(removed).config.members.every(({ name }) => name !== removed);
  propose(cluster, removed, CHANNEL);
  const followers: Follower[] = [];
  while (!isLeft()) {
    followers.push(new Follower(cluster));
    cluster.world.runFor(0.3);
  }
  cluster.world.runFor(500);
  cluster.call(submit, 'after');
  // The last block of the removal may still be pending, so wait for it and not for a fixed time.
  cluster.world.runUntil(() => followers.every(({ numbers }) => numbers.length >= 6), 2_000);
  return followers;
}

describe('an orderer that was removed from a channel', () => {
  test.each(['follower', 'leader'])(
    'as a former %s, serves no requests on the shared subjects',
    (role) => {
      const cluster = started(81);
      const removed = role === 'leader' ? cluster.awaitLeader() : followerIn(cluster);
      expect(servedBy(cluster, removed)).toEqual(expect.arrayContaining(shared));
      remove(cluster, removed);
      cluster.awaitLeader();
      expect(cluster.call(submit, 'after', { 'Nats-Msg-Id': 'after' }).status).toBe(200);
      cluster.world.runFor(100);
      expect(queryAll(cluster, 'after')).toEqual(new Set(['height 6, newest 5, committed']));
      expect(servedBy(cluster, removed)).toEqual(ownOf(removed));
      restart(cluster, removed);
      expect(servedBy(cluster, removed)).toEqual(ownOf(removed));
      expect(queryAll(cluster, 'after')).toEqual(new Set(['height 6, newest 5, committed']));
      expect(cluster.call(subjects.fetchFrom(CHANNEL, removed), '3').status).toBe(200);
      expect(cluster.call(subjects.infoFrom(CHANNEL, removed), '').json.height).toBe(5);
    },
  );

  test('serves its other channels as before', () => {
    const cluster = started(82);
    const removed = followerIn(cluster);
    remove(cluster, removed);
    for (const name of NAMES) if (name !== removed) cluster.kill(name);
    expect(cluster.call(subjects.info('audit'), '').status).toBe(200);
    expect(cluster.call(subjects.info(CHANNEL), '').status, 'nobody serves it').toBe(503);
  });

  test('stops serving when its removal begins, because it might never learn that the removal completed', () => {
    const cluster = started(83);
    const removed = followerIn(cluster);
    propose(cluster, removed, CHANNEL);
    const channel = cluster.channelOf(removed);
    expect(cluster.world.runUntil(() => channel.config.outgoing.length > 0, 1_000)).toBe(true);
    cluster.isCut = (from, to) => NAMES.includes(from) && to === removed;
    cluster.call(submit, 'after', { 'Nats-Msg-Id': 'after' });
    cluster.world.runFor(5_000);
    expect(channel.membership.isMember, 'as far as it knows').toBe(true);
    expect(servedBy(cluster, removed)).toEqual(ownOf(removed));
  });

  test('ends its streams, so that readers resume at the next block on another orderer', () => {
    const cluster = started(84);
    const followers = NAMES.flatMap(() => [new Follower(cluster), new Follower(cluster)]);
    cluster.world.runFor(500);
    const removed = followerIn(cluster);
    remove(cluster, removed);
    cluster.call(submit, 'after');
    cluster.world.runFor(100);
    for (const { numbers } of followers) expect(numbers).toEqual(upTo(6));
    expect(followers.flatMap(({ ends }) => ends)).toEqual([
      ['503', NO_MEMBER],
      ['503', NO_MEMBER],
    ]);
  });

  test('redirects waiting readers to another orderer, and does not report the block as missing', () => {
    const cluster = started(87);
    const removed = followerIn(cluster);
    const number = String(cluster.channelOf(removed).height + 3);
    const wait = { 'Cairn-Wait-Ms': '5000' };
    const fetch = (subject: string) => cluster.request(subject, number, wait);
    const shared = Array.from({ length: 2 * NAMES.length }, () => fetch(subjects.fetch(CHANNEL)));
    const own = fetch(subjects.fetchFrom(CHANNEL, removed));
    cluster.world.runFor(5);
    remove(cluster, removed);
    for (const payload of ['one', 'two', 'three']) cluster.call(submit, payload);
    cluster.world.runFor(6_000);
    const replies = new Set(shared.map(({ json }) => json.error?.code ?? json.status));
    expect(replies).toEqual(new Set([200, 'STOPPING']));
    expect(own.json.error.code, 'it says what it has').toBe('BLOCK_NOT_FOUND');
  });

  test('redirects readers whose request was in flight when it left', () => {
    // Whether a request arrives at exactly that moment depends on the seed.
    const codes = new Set<string | undefined>();
    for (let seed = 95; !codes.has('STOPPING'); seed++) {
      expect(seed, 'a wish was under way').toBeLessThan(110);
      for (const { numbers, ends } of followersOfLeaving(seed)) {
        expect(numbers).toEqual(upTo(6));
        for (const [code] of ends) codes.add(code);
      }
    }
  });

  test.each([
    ['learner', 9],
    ['voter', 11],
  ] as const)('serves everything again as soon as it is re-added as a %s', (role, height) => {
    const cluster = started(86);
    const removed = followerIn(cluster);
    remove(cluster, removed);
    cluster.call(submit, 'without it');
    addAgain(cluster, removed, role);
    expect(servedBy(cluster, removed).toSorted()).toEqual(everything(removed));
    const followers = NAMES.map(() => new Follower(cluster));
    cluster.call(submit, 'after', { 'Nats-Msg-Id': 'after' });
    cluster.world.runFor(500);
    expect(queryAll(cluster, 'after')).toEqual(
      new Set([`height ${height}, newest ${height - 1}, committed`]),
    );
    for (const follower of followers) {
      expect(follower).toMatchObject({ numbers: upTo(height), ends: [] });
    }
    restart(cluster, removed);
    expect(servedBy(cluster, removed).toSorted()).toEqual(everything(removed));
  });
});
