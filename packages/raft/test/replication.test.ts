/** Tests replication, commitment and flow control. Brackets give etcd's test name. */

import type { Message, ProgressStatus } from '@cairn/raft';
import { describe, expect, test } from 'vitest';
import {
  bytes,
  conf,
  defaults,
  emptyDisk,
  entriesOf,
  id,
  index,
  Network,
  term,
} from './network.ts';
import {
  acknowledged,
  append,
  ballot,
  brief,
  granted,
  heartbeatResponse,
  rejected,
  Solo,
  type SoloSetting,
} from './solo.ts';

/** Returns a leader of term 1 whose no-op is on every member. */
function leader(setting: SoloSetting = {}): Solo {
  const solo = new Solo(setting);
  solo.lead();
  const others = solo.core.status.progress.filter(({ id: member }) => member !== 1);
  for (const { id: from } of others)
    solo.step(acknowledged(from, solo.core.term, solo.core.lastIndex));
  return solo;
}

const progressOf = (solo: Solo, member: number): ProgressStatus => {
  const found = solo.core.status.progress.find((each) => each.id === member);
  if (found === undefined) throw new Error(`${member} is not tracked`);
  return found;
};

describe('commit', () => {
  test('proposals reach every member and commit under any leader [LogReplication]', () => {
    const net = new Network(3);
    net.campaign(1);
    net.propose(1, 'a');
    net.campaign(2);
    net.propose(2, 'b');
    for (const each of [1, 2, 3]) expect(net.node(each).data).toEqual(['a', 'b']);
  });

  test('a single voter commits alone [SingleNodeCommit]', () => {
    const net = new Network(1);
    net.campaign(1);
    net.propose(1, 'a');
    net.propose(1, 'b');
    expect(net.core(1).commit).toBe(3);
  });

  test('without a quorum nothing commits [Proposal]', () => {
    const net = new Network(3);
    net.campaign(1);
    net.isolate(1);
    net.propose(1, 'x');
    expect(net.core(1).commit).toBe(1);
  });

  test("older entries commit only with one of the leader's term [CannotCommitWithoutNewTermEntry]", () => {
    const net = new Network(5);
    net.campaign(1);
    net.split([1, 2], [3, 4, 5]);
    net.propose(1, 'x');
    net.propose(1, 'y');
    expect(net.core(1).commit).toBe(1);
    net.split([2, 3, 4, 5], [1]);
    net.drop = (message) => message.from === 1 || message.to === 1 || message.type === 'append';
    net.campaign(2);
    expect([net.core(2).role, net.core(2).commit]).toEqual(['leader', 1]);
    // Committing the new term's no-op also commits the older entries [CommitWithoutNewTermEntry].
    net.isolate(1);
    net.tick(2);
    expect(net.core(2).commit).toBe(4);
  });

  test('figure 8: an entry of an older term on a majority is not committed by counting', () => {
    const solo = new Solo({ voters: [1, 2, 3, 4, 5], terms: [1, 2], term: 3 });
    solo.campaign();
    for (const from of [2, 3]) solo.step(granted(from, 4));
    for (const from of [2, 3]) solo.step(acknowledged(from, 4, 2));
    expect(solo.core.commit).toBe(0);
  });

  test.each([
    [[2], [1], 1],
    [[2, 1], [2], 1],
    [[1, 1, 2], [2, 2, 2], 2],
    [[2, 1, 2, 1], [2, 2], 1],
    [[2, 2, 2, 1, 1], [2, 2], 2],
  ])(
    'match indexes %j over a log of terms %j commit at most what a majority holds [Commit]',
    (matches) => {
      const voters = matches.map((_, at) => at + 1);
      const solo = new Solo({ voters });
      solo.lead();
      solo.propose('x');
      const others = matches.slice(1);
      others.forEach((match, at) => {
        solo.step(acknowledged(at + 2, 1, match));
      });
      const sorted = [2, ...others].sort((a, b) => a - b);
      const quorum = Math.floor(matches.length / 2) + 1;
      expect(solo.core.commit).toBe(sorted[sorted.length - quorum]);
    },
  );

  test('a new commit index is sent immediately', () => {
    const solo = leader();
    solo.propose('x');
    expect(brief(solo.step(acknowledged(2, 1, 2)))).toEqual([
      '2<append 1/2 [] commit 2',
      '3<append 1/2 [] commit 2',
    ]);
  });

  test('a proposal returns its term and index, and a follower rejects it [ProposalByProxy]', () => {
    const net = new Network(3);
    net.campaign(1);
    expect(net.propose(1, 'x')).toEqual({ ok: true, term: 1, index: 2 });
    expect(net.core(2).propose(bytes('y'))).toEqual({ ok: false, reason: 'notLeader', leader: 1 });
  });

  test('old messages change nothing [OldMessages]', () => {
    const net = new Network(3);
    net.campaign(1);
    net.campaign(2);
    net.campaign(1);
    net.core(1).step(append(2, 2, { prev: [2, 2], entries: entriesOf([2], 3) }));
    net.settle();
    net.propose(1, 'x');
    for (const each of [1, 2, 3]) expect(net.node(each).log).toBe('1/1 2/2 3/3 3/4');
  });
});

describe('the receiver', () => {
  test.each([
    [[3, 2], [], 3, '2<reject 3 hint 2/2', 0],
    [[3, 3], [], 3, '2<reject 3 hint 2/2', 0],
    [[1, 1], [], 1, '2<ack 1', 1],
    [[0, 0], [2], 1, '2<ack 1', 1],
    [[2, 2], [2, 2], 3, '2<ack 4', 3],
    [[2, 2], [2], 4, '2<ack 3', 3],
    [[1, 1], [2], 4, '2<ack 2', 2],
    [[1, 1], [], 3, '2<ack 1', 1],
    [[2, 2], [], 4, '2<ack 2', 2],
  ] as const)(
    'an append after %j with entries %j and commit %i gets %s, commit %i [HandleMsgApp]',
    (prev, terms, commit, reply, committed) => {
      const solo = new Solo({ terms: [1, 2] });
      const message = append(2, 3, { prev, commit, entries: entriesOf(terms, prev[0] + 1) });
      expect(brief(solo.step(message))).toEqual([reply]);
      expect(solo.core.commit).toBe(committed);
    },
  );

  test('a commit notification gets no response, but a resent append does', () => {
    const solo = new Solo();
    const news = append(2, 1, { prev: [2, 1], commit: 2 });
    expect(brief(solo.step(append(2, 1, { entries: entriesOf([1, 1]) })))).toEqual(['2<ack 2']);
    expect(solo.step(news)).toEqual([]);
    expect(solo.core.commit).toBe(2);
    expect(brief(solo.step(news))).toEqual(['2<ack 2']);
  });

  test('a commit notification gets a response if nothing was acknowledged in this term', () => {
    const solo = new Solo({ terms: [1, 1] });
    expect(brief(solo.step(append(2, 2, { prev: [2, 1], commit: 2 })))).toEqual(['2<ack 2']);
  });

  test('a lost acknowledgement is repeated after the next heartbeat', () => {
    const net = new Network(3);
    net.campaign(1);
    net.drop = (message) => message.type === 'appendResponse' && message.from === 3;
    net.propose(1, 'a');
    net.drop = () => false;
    const matchOf3 = () => net.core(1).status.progress.find((each) => each.id === 3)!.match;
    expect([net.core(3).commit, matchOf3()]).toEqual([2, 1]);
    net.tick(1);
    expect(matchOf3()).toBe(2);
  });

  test('a matching prefix never causes a truncation', () => {
    const solo = new Solo();
    solo.step(append(2, 1, { entries: entriesOf([1, 1, 1]) }));
    solo.step(append(2, 1, { entries: entriesOf([1]), commit: 1 }));
    expect(solo.node.log).toBe('1/1 1/2 1/3');
  });

  test('no message truncates committed entries', () => {
    const solo = new Solo();
    solo.step(append(2, 1, { entries: entriesOf([1, 1]), commit: 2 }));
    const output = solo.step(append(3, 9, { entries: entriesOf([9]) }));
    expect([brief(output), solo.node.log]).toEqual([['3<ack 2'], '1/1 1/2']);
  });

  test.each([
    ['a gap', append(2, 1, { entries: entriesOf([1], 3) })],
    ['falling terms', append(2, 3, { entries: entriesOf([2, 1]) })],
    ['a term beyond the leader’s', append(2, 1, { entries: entriesOf([2]) })],
    ['an unsafe index', append(2, 1, { commit: 0, prev: [2 ** 53 - 1, 1] })],
  ])('%s is ignored [I-23]', (_, message) => {
    const solo = new Solo();
    const before = solo.core.status.last;
    solo.step(message);
    expect(solo.core.status.last).toBe(before);
  });

  test('a second leader in the same term is ignored', () => {
    const solo = new Solo();
    solo.step(append(2, 1, { entries: entriesOf([1]) }));
    expect(solo.step(append(3, 1, { entries: entriesOf([1, 1]) }))).toEqual([]);
    expect(solo.node.log).toBe('1/1');
  });
});

describe('progress', () => {
  test('the probe state sends one append, and the replicate state streams [ProgressPaused, LeaderIncreaseNext]', () => {
    const solo = new Solo();
    solo.campaign();
    expect(brief(solo.step(granted(2, 1))).length).toBe(2);
    for (const data of ['a', 'b', 'c']) expect(solo.propose(data)).toEqual([]);
    expect(brief(solo.step(acknowledged(2, 1, 1)))).toEqual([
      '2<append 1/1 [1/2 1/3 1/4] commit 1',
    ]);
    expect(progressOf(solo, 2)).toMatchObject({ state: 'replicate', match: 1, next: 5 });
    expect(brief(solo.propose('d'))).toEqual(['2<append 1/4 [1/5] commit 1']);
  });

  test('a heartbeat response resumes a paused probe [ProgressResumeByHeartbeatResp]', () => {
    const solo = new Solo();
    solo.lead();
    expect(progressOf(solo, 2).paused).toBe(true);
    expect(brief(solo.step(heartbeatResponse(2, 1)))).toEqual(['2<append 0/0 [1/1] commit 0']);
    // The probe resumes only once per response [HandleHeartbeatResp].
    expect(solo.propose('x')).toEqual([]);
  });

  test('the stream respects the size limit for appends [ProgressFlowControl]', () => {
    const solo = leader({ options: { appendBytesMax: 10 } });
    solo.step({ ...heartbeatResponse(2, 1) });
    solo.core.unreachable(id(2));
    for (const data of ['0123456789', 'abcdefghij', 'xy', 'z']) solo.core.propose(bytes(data));
    const output = brief(solo.drain()).filter((line) => line.startsWith('2<'));
    expect(output).toEqual(['2<append 1/1 [1/2] commit 1']);
    const next = brief(solo.step(acknowledged(2, 1, 2))).filter((line) => /^2<.*\[.+\]/.test(line));
    expect(next).toEqual(['2<append 1/2 [1/3] commit 2', '2<append 1/3 [1/4 1/5] commit 2']);
  });

  test('a full window pauses the stream until a response arrives [MsgAppFlowControlFull, MoveForward]', () => {
    const solo = leader({ options: { inflightAppendsMax: 2 } });
    const to2 = (output: string[]): string[] => output.filter((line) => line.startsWith('2<'));
    expect(to2(brief(solo.propose('a')))).toHaveLength(1);
    expect(to2(brief(solo.propose('b')))).toHaveLength(1);
    expect(to2(brief(solo.propose('c')))).toEqual([]);
    expect(progressOf(solo, 2)).toMatchObject({ inflight: 2, inflightFull: true, paused: true });
    const freed = to2(brief(solo.step(acknowledged(2, 1, 2))));
    expect(freed).toEqual(['2<append 1/3 [1/4] commit 2']);
  });

  test('the byte limit of the window also pauses the stream', () => {
    const solo = leader({ options: { inflightBytesMax: 4 } });
    solo.propose('abcd');
    expect(brief(solo.propose('e'))).toEqual([]);
  });

  /** Returns a leader whose member 2 lacks these entries. By default, an append holds 4 bytes. */
  function behind(
    entries: readonly string[],
    options: Partial<typeof defaults> = { appendBytesMax: 4, catchUpBytesMax: () => 128 },
  ): Solo {
    const solo = leader({ options });
    for (const data of entries) {
      solo.core.propose(bytes(data));
      solo.step(acknowledged(3, 1, solo.core.lastIndex));
    }
    solo.core.unreachable(id(2));
    return solo;
  }

  const to2 = (output: Message[]): string[] =>
    brief(output).filter((line) => /^2<append.*\[.+\]/.test(line));

  test('few bytes are in flight to a member that lacks committed entries', () => {
    const solo = behind(['aaaa', 'bbbb', 'cccc', 'dddd', 'eeee']);
    expect(to2(solo.step(heartbeatResponse(2, 1)))).toEqual(['2<append 1/1 [1/2] commit 6']);
    expect(to2(solo.step(acknowledged(2, 1, 2)))).toHaveLength(2);
    expect(progressOf(solo, 2)).toMatchObject({ inflightFull: false, paused: true });
    expect(to2(solo.propose('f'))).toEqual([]);
    expect(to2(solo.step(acknowledged(2, 1, 3)))).toEqual(['2<append 1/4 [1/5] commit 6']);
  });

  test('few entries are in flight to a member, however small they are', () => {
    const solo = behind([...'abcdefghij'], { appendEntriesMax: 2, inflightEntriesMax: 4 });
    expect(to2(solo.step(heartbeatResponse(2, 1)))).toEqual(['2<append 1/1 [1/2 1/3] commit 11']);
    expect(to2(solo.step(acknowledged(2, 1, 3)))).toEqual([
      '2<append 1/3 [1/4 1/5] commit 11',
      '2<append 1/5 [1/6 1/7] commit 11',
    ]);
    expect(progressOf(solo, 2)).toMatchObject({ inflightFull: true, paused: true });
    expect(to2(solo.step(acknowledged(2, 1, 5)))).toEqual(['2<append 1/7 [1/8 1/9] commit 11']);
  });

  test('the catch-up window grows while the member responds to each heartbeat in time', () => {
    const solo = behind(Array.from({ length: 60 }, () => 'aaaa'));
    const inflight = () => progressOf(solo, 2).inflight;
    const heartbeat = () => solo.tick(defaults.heartbeatTicks);
    let acknowledgedUpTo = 1;
    const acknowledge = () => solo.step(acknowledged(2, 1, ++acknowledgedUpTo));
    solo.step(heartbeatResponse(2, 1));
    acknowledge();
    expect(inflight()).toBe(2);
    for (const expected of [2, 4, 8, 16, 32, 32]) {
      heartbeat();
      solo.step(heartbeatResponse(2, 1));
      acknowledge();
      expect(inflight()).toBe(expected);
    }
    // A heartbeat counts as unanswered only when the next heartbeat is due.
    heartbeat();
    for (const expected of [16, 8, 4, 2, 2]) {
      heartbeat();
      while (inflight() > expected) acknowledge();
      acknowledge();
      expect(inflight()).toBe(expected);
    }
  });

  test('a member that responds to many heartbeats in a burst gets one copy of an append', () => {
    const solo = new Solo();
    solo.lead();
    const replies = Array.from({ length: 5 }, () => brief(solo.step(heartbeatResponse(2, 1))));
    expect(replies.flat()).toEqual(['2<append 0/0 [1/1] commit 0']);
    solo.tick();
    expect(brief(solo.step(heartbeatResponse(2, 1)))).toHaveLength(1);
  });

  test('heartbeats recover a full window whose appends were all lost [RecvHeartbeat]', () => {
    const net = new Network(3, { inflightAppendsMax: 2 });
    net.campaign(1);
    net.drop = (message) => message.to === 3;
    for (const data of ['a', 'b', 'c', 'd']) net.propose(1, data);
    net.heal();
    net.tick(1);
    net.tick(1);
    expect(net.node(3).data).toEqual(['a', 'b', 'c', 'd']);
  });

  test('an unreachable member is probed from its match index [RecvMsgUnreachable]', () => {
    const solo = leader();
    solo.propose('a');
    expect(progressOf(solo, 2)).toMatchObject({ state: 'replicate', match: 1, next: 3 });
    solo.core.unreachable(id(2));
    expect(progressOf(solo, 2)).toMatchObject({ state: 'probe', match: 1, next: 2 });
  });

  test('a member that rejects entries it had acknowledged gets no append until it responds to a heartbeat', () => {
    const solo = leader();
    solo.propose('a');
    solo.core.unreachable(id(2));
    const rejection = rejected(2, 1, 1, [0, 0]);
    expect(brief(solo.step(rejection))).toEqual([]);
    expect(brief(solo.step(heartbeatResponse(2, 1)))).toHaveLength(1);
    expect(brief(solo.step(rejection))).toEqual([]);
    expect(progressOf(solo, 2)).toMatchObject({ state: 'probe', match: 1, next: 2 });
  });

  test('a late rejection keeps nextIndex above matchIndex [LogReplicationWithReorderedMessage]', () => {
    const solo = leader();
    solo.propose('a');
    solo.step(acknowledged(2, 1, 2));
    solo.step(rejected(2, 1, 1, [0, 0]));
    expect(progressOf(solo, 2)).toMatchObject({ state: 'replicate', match: 2, next: 3 });
    solo.step(acknowledged(2, 1, 1));
    expect(progressOf(solo, 2)).toMatchObject({ match: 2, next: 3 });
  });

  test.each([
    ['a stale rejection', rejected(2, 1, 9, [0, 0]), 'probe', 0, 2],
    ['a rejection of the probe', rejected(2, 1, 1, [0, 0]), 'probe', 0, 1],
    ['an acknowledgement', acknowledged(2, 1, 2), 'replicate', 2, 3],
    ['an acknowledgement of nothing', acknowledged(2, 1, 0), 'replicate', 0, 3],
    ['an acknowledgement beyond the log', acknowledged(2, 1, 99), 'probe', 0, 2],
  ] as const)(
    '%s changes the progress according to the table [LeaderAppResp]',
    (_, message, state, match, next) => {
      const solo = new Solo({ terms: [1], term: 0 + 1, vote: 0 });
      solo.campaign();
      solo.step(granted(3, 2));
      solo.step({ ...message, term: term(2) });
      expect(progressOf(solo, 2)).toMatchObject({ state, match, next });
    },
  );

  test("a response whose only purpose is to report a newer term is not taken to mean that the member's log is empty", () => {
    // As in an orderer, the log starts after an entry that every member has.
    const solo = leader({ base: [1, 1] });
    solo.propose('a');
    solo.step(acknowledged(2, solo.core.term, 3));
    // The node is re-elected in a newer term while member 3 responds to its older messages.
    solo.step(ballot(2, solo.core.term + 1, false));
    solo.lead();
    const { term: current } = solo.core;
    const reply = solo.step(acknowledged(3, current, 0));
    expect(reply).toEqual([]);
    expect(progressOf(solo, 3)).toMatchObject({ state: 'probe', match: 0, next: 4 });
    solo.step(acknowledged(3, current, 3));
    expect(progressOf(solo, 3)).toMatchObject({ state: 'replicate', match: 3 });
  });

  test('an acknowledgement ends the wait of a probe [MsgAppRespWaitReset]', () => {
    const solo = new Solo();
    solo.lead();
    solo.step(acknowledged(2, 1, 1));
    expect(brief(solo.propose('x'))).toEqual(['2<append 1/1 [1/2] commit 1']);
    expect(brief(solo.step(acknowledged(3, 1, 1)))).toEqual(['3<append 1/1 [1/2] commit 1']);
  });

  test('heartbeats carry min(match, commit) [BcastBeat]', () => {
    const solo = leader();
    solo.propose('x');
    solo.step(acknowledged(2, 1, 2));
    expect(brief(solo.tick())).toEqual(['2<heartbeat commit 2', '3<heartbeat commit 1']);
  });

  test('only leaders send heartbeats [RecvMsgBeat]', () => {
    const solo = new Solo({ options: { electionTicks: 50 } });
    expect(solo.tick(10)).toEqual([]);
  });

  test('a diverged log of 1,000 entries in two terms is repaired in few round trips [FastLogRejection]', () => {
    const mine = [...Array(500).fill(1), ...Array(500).fill(3)] as number[];
    const theirs = [...Array(500).fill(1), ...Array(500).fill(2)] as number[];
    const net = new Network(2, {}, (member) => {
      const disk = emptyDisk(conf([1, 2]));
      disk.entries = entriesOf(member === 1 ? mine : theirs);
      disk.hard = { ...disk.hard, term: term(4) };
      return disk;
    });
    net.campaign(1);
    expect(net.node(2).log).toBe(net.node(1).log);
    const rejections = net.sent.filter((each) => each.type === 'appendResponse' && each.reject);
    expect(rejections.length).toBeLessThanOrEqual(3);
  });

  test('learners receive entries and are not counted [LearnerLogReplication]', () => {
    const net = new Network(2, {}, () => emptyDisk(conf([1], { learners: [2] })));
    net.campaign(1);
    net.isolate(2);
    net.propose(1, 'x');
    expect(net.core(1).commit).toBe(2);
    net.heal();
    net.tick(1);
    expect(net.node(2).data).toEqual(['x']);
  });
});

describe('limits', () => {
  test('the size of committed but unapplied entries is limited [CommitPagination]', () => {
    const solo = new Solo({ options: { applyBytesMax: 2 } });
    solo.node.slowApply = true;
    solo.core.step(append(2, 1, { entries: entriesOf([1, 1, 1]), commit: 3 }));
    const first = solo.core.take();
    solo.core.persisted(first.write?.seq ?? 0);
    solo.node.disk.entries = [...(first.write?.entries ?? [])];
    expect(solo.core.take().commit.map((entry) => entry.index)).toEqual([1]);
    expect(solo.core.hasEffects()).toBe(false);
    solo.core.applied(index(1));
    expect(solo.core.take().commit.map((entry) => entry.index)).toEqual([2]);
    expect(() => solo.core.applied(index(3))).toThrow(/only 2 was handed out/);
  });

  test('a restart returns the committed but unapplied entries page by page', () => {
    const solo = new Solo({ terms: [1, 1, 1, 1], commit: 3, options: { applyBytesMax: 3 } });
    solo.drain();
    expect(solo.node.applied.map((entry) => entry.index)).toEqual([1, 2, 3]);
  });
});
