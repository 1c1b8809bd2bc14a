import type { Index, MemberId, Message } from '@cairn/raft';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { bytes, id, index, type NodeOptions, term } from './network.ts';
import { acknowledged, brief, granted, heartbeat, heartbeatResponse, Solo, vote } from './solo.ts';

type Act =
  | { readonly kind: 'ticks'; readonly count: number }
  | { readonly kind: 'hear'; readonly message: Message }
  | { readonly kind: 'campaign' | 'propose' | 'drain' };

const member = fc.constantFrom(2, 3, 4);
const near = fc.constantFrom(1, 2, 3, 4);
const hear = (message: fc.Arbitrary<Message>): fc.Arbitrary<Act> =>
  message.map((each) => ({ kind: 'hear', message: each }));
const act: fc.Arbitrary<Act> = fc.oneof(
  fc.integer({ min: 1, max: 25 }).map((count) => ({ kind: 'ticks' as const, count })),
  hear(fc.tuple(member, near, near).map(([from, at, commit]) => heartbeat(from, at, commit))),
  hear(fc.tuple(member, near).map(([from, at]) => heartbeatResponse(from, at))),
  hear(fc.tuple(member, near, near).map(([from, at, upTo]) => acknowledged(from, at, upTo))),
  hear(fc.tuple(member, near).map(([from, at]) => granted(from, at))),
  hear(fc.tuple(member, near).map(([from, at]) => vote(from, at, [4, 2]))),
  fc.constantFrom('campaign', 'propose', 'drain').map((kind) => ({ kind }) as const),
);

/** The slow path, which processes every tick and every message. */
function plainly({ core }: Solo, each: Act): Message[] {
  if (each.kind === 'ticks') for (let done = 0; done < each.count; done++) core.tick();
  else if (each.kind === 'hear') core.step(each.message);
  return [];
}

/** The fast path, which skips whatever it can. Returns the responses that are due. */
function quietly({ core }: Solo, each: Act): Message[] {
  if (each.kind === 'hear') return hearQuietly(core, each.message);
  const sent: Message[] = [];
  const send = (to: MemberId, commit: Index) =>
    sent.push({ ...heartbeat(1, core.term, commit), to });
  for (let left = each.kind === 'ticks' ? each.count : 0; left > 0;) {
    const passed = Math.min(core.quietTicks, left);
    core.passQuietTicks(passed);
    left -= passed;
    if (left === 0) break;
    if (!core.tickQuietly(send)) core.tick();
    left -= 1;
  }
  return sent;
}

function hearQuietly(core: Solo['core'], message: Message): Message[] {
  const { from, term: at } = message;
  if (message.type === 'heartbeat' && core.hearQuietHeartbeat(from, at, message.commit)) {
    return [heartbeatResponse(1, at)].map((reply) => ({ ...reply, to: from }));
  }
  if (message.type === 'heartbeatResponse' && core.hearQuietResponse(from, at)) return [];
  core.step(message);
  return [];
}

function saidBy(solo: Solo, each: Act, act: (solo: Solo, each: Act) => Message[]): string[] {
  const replies = act(solo, each);
  if (each.kind === 'campaign') solo.core.campaign();
  if (each.kind === 'propose') solo.core.propose(bytes('x'));
  return brief([...replies, ...solo.drain()]);
}

function leading(options: Partial<NodeOptions>): Solo {
  const leader = new Solo({ options });
  leader.lead();
  return leader;
}

/** Runs one tick, followed by responses from a majority. */
function tickHeard(leader: Solo): void {
  leader.tick(1);
  leader.step(heartbeatResponse(2, leader.core.term));
}

describe('an idle Raft group', () => {
  test('behaves exactly as if every tick and message had been processed', async () => {
    await fc.assert(
      fc.property(
        fc.array(act, { maxLength: 60 }),
        fc.integer({ min: 1, max: 99 }),
        fc.boolean(),
        (acts, seed, restsWhenIdle) => {
          const setting = { terms: [1, 1, 2], commit: 2, seed, options: { restsWhenIdle } };
          const [plain, quiet] = [new Solo(setting), new Solo(setting)];
          for (const each of acts) {
            const { quietTicks } = plain.core;
            expect(saidBy(quiet, each, quietly)).toEqual(saidBy(plain, each, plainly));
            expect(quiet.core.status).toEqual(plain.core.status);
            expect(quiet.core.quietTicks).toBe(plain.core.quietTicks);
            // A host may propose first, and apply the skipped ticks later.
            if (each.kind === 'propose') expect(quiet.core.quietTicks).toBe(quietTicks);
          }
        },
      ),
      { numRuns: 500 },
    );
  });

  test('gets heartbeats less often once its log has not grown for a while', () => {
    const leader = leading({ heartbeatTicks: 2, restsWhenIdle: true });
    const heartbeatsIn = (ticks: number) => {
      const sent = leader.tick(ticks).filter(({ type, to }) => type === 'heartbeat' && to === 2);
      return sent.length;
    };
    expect([heartbeatsIn(50), heartbeatsIn(40)]).toEqual([25, 10]);
    leader.propose('x');
    // A heartbeat that was already scheduled is still sent on time.
    expect([heartbeatsIn(4), heartbeatsIn(40)]).toEqual([1, 20]);
  });

  test('has its leader step down at a heartbeat if no majority responds', () => {
    const leader = leading({ checkQuorum: true, restsWhenIdle: true });
    for (let tick = 0; tick < 97; tick++) tickHeard(leader);
    const quiet = [];
    while (leader.core.isLeader && quiet.length < 30) {
      quiet.push(leader.core.quietTicks);
      leader.tick(1);
    }
    expect(leader.core.isLeader).toBe(false);
    // Only the ticks that send heartbeats are needed, which is one in four.
    expect(quiet.filter((ticks) => ticks === 0).length).toBeLessThanOrEqual(quiet.length / 4 + 1);
  });

  test('keeps its leader despite vote requests, as long as a majority receives its heartbeats', () => {
    const leader = leading({ checkQuorum: true, restsWhenIdle: true });
    for (let tick = 0; tick < 150; tick++) {
      tickHeard(leader);
      const output = leader.step(vote(3, leader.core.term + 1, [9, 1], { pre: true }));
      expect(output.filter(({ type }) => type === 'voteResponse')).toEqual([]);
    }
    expect(leader.core.isLeader).toBe(true);
  });

  test('cannot skip a tick that has work to do', () => {
    const solo = new Solo({ terms: [1] });
    const { quietTicks } = solo.core;
    expect(() => solo.core.passQuietTicks(quietTicks + 1)).toThrow('cannot skip a tick');
    solo.core.passQuietTicks(quietTicks);
    expect(solo.core.quietTicks).toBe(0);
  });

  test('does not take the fast path for a message with new information', () => {
    const follower = new Solo({ terms: [1, 1], term: 2, commit: 1 });
    const hear = (from: number, at: number, commit: number) =>
      follower.core.hearQuietHeartbeat(id(from), term(at), index(commit));
    expect(hear(2, 2, 1)).toBe(false);
    follower.step(heartbeat(2, 2, 1));
    expect(hear(2, 2, 1)).toBe(true);
    expect([hear(3, 2, 1), hear(2, 1, 1), hear(2, 3, 1), hear(2, 2, 2)]).not.toContain(true);
    expect(follower.core.hasEffects()).toBe(false);
    const leader = new Solo({ terms: [1] });
    leader.lead();
    const respond = (from: number, at: number) => leader.core.hearQuietResponse(id(from), term(at));
    expect(respond(2, leader.core.term)).toBe(false);
    leader.step(acknowledged(2, leader.core.term, leader.core.lastIndex));
    expect(respond(2, leader.core.term)).toBe(true);
    expect([respond(3, leader.core.term), respond(2, 1), respond(1, 2)]).not.toContain(true);
  });

  test('reports when it has only messages to send, and nothing to write or apply', () => {
    const leader = new Solo({ terms: [1] });
    leader.lead();
    expect(leader.core.hasOnlyMessages).toBe(false);
    expect(leader.core.tickQuietly(() => {})).toBe(true);
    leader.core.tick();
    expect(leader.core.tickQuietly(() => {})).toBe(false);
    expect(leader.core.hasOnlyMessages).toBe(true);
    expect(brief(leader.core.takeMessages())).toEqual([
      '2<heartbeat commit 0',
      '3<heartbeat commit 0',
    ]);
    expect(leader.core.hasEffects()).toBe(false);
    expect(() => leader.core.takeMessages()).toThrow('other effects are pending');
    leader.core.propose(bytes('x'));
    expect(leader.core.hasOnlyMessages).toBe(false);
  });
});
