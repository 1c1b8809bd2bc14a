/**
 * Tests that nothing is sent before it is on disk. The cases come from known persistence bugs in
 * other Raft implementations, and from etcd's scenarios about late acknowledgements from the local
 * disk.
 */

import { describe, expect, test } from 'vitest';
import { bytes, entriesOf, index, Network } from './network.ts';
import { acknowledged, append, ballot, brief, granted, heartbeat, Solo, vote } from './solo.ts';

const slow = (setting: ConstructorParameters<typeof Solo>[0] = {}): Solo => {
  const solo = new Solo(setting);
  solo.node.slowDisk = true;
  return solo;
};

/** Runs one turn without waiting for the disk. */
const say = (solo: Solo): string[] => brief(solo.node.turn());

describe('votes', () => {
  test('a grant waits for the write of term and vote', () => {
    const solo = slow();
    solo.core.step(vote(2, 3, [0, 0]));
    expect(say(solo)).toEqual([]);
    expect(brief(solo.node.flush())).toEqual(['2<grant@3']);
    expect(solo.node.disk.hard).toMatchObject({ term: 3, vote: 2 });
  });

  test('a vote that is not yet on disk is not sent, and is lost in a crash', () => {
    const solo = slow();
    solo.core.step(vote(2, 3, [0, 0]));
    say(solo);
    solo.node.crash();
    solo.core.step(vote(3, 3, [0, 0]));
    say(solo);
    expect(brief(solo.node.flush())).toEqual(['3<grant@3']);
  });

  test("a vote request waits for the candidate's own vote to be written", () => {
    const solo = slow();
    solo.core.campaign();
    expect(say(solo)).toEqual([]);
    expect(solo.node.disk.hard.term).toBe(0);
    expect(brief(solo.node.flush())).toEqual(['2<vote@1 0/0', '3<vote@1 0/0']);
    expect(solo.node.disk.hard).toMatchObject({ term: 1, vote: 1 });
  });

  test('a single voter leads only when its vote is on disk', () => {
    const solo = slow({ voters: [1] });
    solo.core.campaign();
    say(solo);
    expect(solo.core.role).toBe('candidate');
    solo.node.flush();
    expect(solo.core.role).toBe('leader');
  });

  test("an earlier write does not count as the write of the candidate's own vote", () => {
    const solo = slow({ voters: [1], term: 1 });
    solo.core.step(append(2, 1, { entries: entriesOf([1]) }));
    say(solo);
    solo.core.campaign();
    say(solo);
    solo.node.flush(1);
    expect([solo.core.role, solo.node.disk.hard.term]).toEqual(['candidate', 1]);
    solo.node.flush(1);
    expect([solo.core.role, solo.node.disk.hard.term]).toEqual(['leader', 2]);
  });

  test('a self-vote that reaches the disk after stepping down does not count [CandidateSelfVoteAfterLostElection]', () => {
    const solo = slow({ voters: [1] });
    solo.core.campaign();
    say(solo);
    solo.core.step(heartbeat(2, 1));
    solo.node.flush();
    expect([solo.core.role, solo.core.leader]).toEqual(['follower', 2]);
  });

  test("a candidate's own pre-vote does not count as a vote [CandidateDeliversPreCandidateSelfVoteAfterBecomingCandidate]", () => {
    const solo = slow({ options: { preVote: true } });
    solo.core.campaign();
    solo.core.step({ ...granted(2, 1), pre: true } as never);
    say(solo);
    expect(solo.core.role).toBe('candidate');
    solo.node.flush();
    expect(solo.core.role).toBe('candidate');
    solo.core.step(granted(2, 1));
    expect(solo.core.role).toBe('leader');
  });
});

describe('an election with a slow disk', () => {
  const options = { preVote: true, checkQuorum: true };
  const LONG_TICKS = 100;

  /** Returns a candidate of term 1 whose timeout has expired, so that it requests pre-votes again. */
  function timedOutCandidate(): Solo {
    const solo = new Solo({ options });
    solo.campaign();
    solo.step(ballot(2, 1, true, true));
    solo.tick(LONG_TICKS);
    expect([solo.core.role, solo.core.term]).toEqual(['preCandidate', 1]);
    return solo;
  }

  test('a voter neither campaigns nor grants a pre-vote until its vote is on disk', () => {
    const solo = slow({ options });
    solo.core.step(vote(2, 1, [0, 0]));
    for (let tick = 0; tick < LONG_TICKS; tick++) solo.core.tick();
    solo.core.step(vote(2, 2, [0, 0], { pre: true }));
    expect(say(solo)).toEqual([]);
    expect(brief(solo.node.flush())).toEqual(['2<grant@1']);
    solo.core.tick();
    solo.core.step(vote(2, 2, [0, 0], { pre: true }));
    expect(say(solo)).toEqual(['2<grant@2']);
  });

  test('a repeated vote request does not make a voter wait for a write that never comes', () => {
    const solo = new Solo({ options });
    solo.step(vote(2, 1, [0, 0]));
    solo.step(vote(2, 1, [0, 0]));
    expect(brief(solo.tick(LONG_TICKS))).toContain('2<pre-vote@2 0/0');
  });

  test("a candidate's timeout starts when its requests are sent", () => {
    const solo = slow({ options });
    solo.core.campaign();
    solo.core.step(ballot(2, 1, true, true));
    for (let tick = 0; tick < LONG_TICKS; tick++) solo.core.tick();
    say(solo);
    solo.node.flush();
    solo.core.tick();
    expect([solo.core.role, solo.core.term]).toEqual(['candidate', 1]);
  });

  test('a vote that arrives after the timeout still elects the candidate', () => {
    const solo = timedOutCandidate();
    solo.step(granted(2, 1));
    expect([solo.core.role, solo.core.term]).toEqual(['leader', 1]);
  });

  test('a late vote does not count as a pre-vote', () => {
    const solo = new Solo({ options, voters: [1, 2, 3, 4, 5] });
    solo.campaign();
    for (const from of [2, 3]) solo.step(ballot(from, 1, true, true));
    solo.tick(LONG_TICKS);
    solo.step(granted(2, 1));
    solo.step(ballot(3, 2, true, true));
    expect([solo.core.role, solo.core.term]).toEqual(['preCandidate', 1]);
  });

  test.each(['stepping down', 'a restart'])(
    'repeated votes do not elect it again after %s',
    (end) => {
      const solo = timedOutCandidate();
      solo.step(granted(2, 1));
      if (end === 'a restart') solo.node.crash();
      solo.tick(LONG_TICKS);
      for (const from of [2, 3]) solo.step(granted(from, 1));
      expect([solo.core.role, solo.core.term]).toEqual(['preCandidate', 1]);
    },
  );
});

describe('entries', () => {
  test('an acknowledgement waits until the entries are on disk', () => {
    const solo = slow();
    solo.core.step(append(2, 1, { entries: entriesOf([1, 1]) }));
    expect(say(solo)).toEqual([]);
    expect(solo.node.disk.entries).toEqual([]);
    expect(brief(solo.node.flush())).toEqual(['2<ack 2']);
    expect([solo.node.log, solo.node.disk.hard.term]).toEqual(['1/1 1/2', 1]);
  });

  test('the term, vote, commit index, truncation and entries are one write', () => {
    const solo = slow({ terms: [1, 1, 1] });
    solo.core.step(append(2, 4, { prev: [1, 1], commit: 2, entries: entriesOf([4, 4], 2) }));
    const { write } = solo.core.take();
    expect(write).toMatchObject({
      seq: 1,
      hard: { term: 4, vote: 0, commit: 2 },
      truncateFrom: 2,
      entries: [{ index: 2 }, { index: 3 }],
    });
  });

  test('a leader counts only its own durable entries [ProgressLeader]', () => {
    const solo = slow();
    solo.core.campaign();
    say(solo);
    solo.node.flush();
    solo.core.step(granted(2, 1));
    say(solo);
    solo.core.propose(bytes('x'));
    say(solo);
    solo.core.step(acknowledged(2, 1, 2));
    expect(solo.core.commit).toBe(0);
    solo.node.flush(1);
    expect(solo.core.commit).toBe(1);
    solo.node.flush();
    expect(solo.core.commit).toBe(2);
  });

  test("a leader's self-acknowledgement is ignored after a term change [LeaderMsgAppSelfAckAfterTermChange]", () => {
    const solo = slow({ voters: [1, 2] });
    solo.core.campaign();
    say(solo);
    solo.node.flush();
    solo.core.step(granted(2, 1));
    say(solo);
    solo.core.step(append(2, 2));
    solo.node.flush();
    expect([solo.core.role, solo.core.commit, solo.core.term]).toEqual(['follower', 0, 2]);
  });

  test('a late acknowledgement of overwritten entries does not cover their replacements', () => {
    const solo = slow();
    const write = (at: number, terms: number[]): void => {
      solo.core.step(append(at, at, { entries: entriesOf(terms), commit: at === 4 ? 1 : 0 }));
      say(solo);
    };
    write(2, [2]);
    write(3, [3]);
    write(4, [2]);
    expect(solo.core.commit).toBe(1);
    solo.node.flush(1);
    say(solo);
    expect(solo.node.applied).toEqual([]);
    solo.node.flush(1);
    say(solo);
    expect(solo.node.applied).toEqual([]);
    solo.node.flush(1);
    say(solo);
    expect(solo.node.applied.map((entry) => entry.term)).toEqual([2]);
  });

  test('acknowledgements are cumulative and never run ahead of the disk', () => {
    const solo = slow({ voters: [1] });
    solo.core.campaign();
    expect(() => solo.core.persisted(7)).toThrow(/only 0 were issued/);
    const first = solo.core.take();
    expect(first.write?.seq).toBe(1);
    solo.core.persisted(1);
    solo.core.persisted(1);
    expect(solo.core.role).toBe('leader');
  });

  test('a pending acknowledgement is withdrawn when its entries are truncated', () => {
    const solo = slow();
    solo.core.step(append(2, 1, { entries: entriesOf([1, 1, 1]) }));
    solo.core.step(append(3, 2, { prev: [1, 1], entries: entriesOf([2], 2) }));
    say(solo);
    expect(brief(solo.node.flush())).toEqual(['3<ack 2']);
    expect(solo.node.log).toBe('1/1 2/2');
  });

  test('entries are applied only when they are committed and on disk', () => {
    const solo = slow();
    solo.core.step(append(2, 1, { entries: entriesOf([1, 1]), commit: 2 }));
    say(solo);
    expect([solo.core.commit, solo.node.applied.length]).toEqual([2, 0]);
    solo.node.flush();
    say(solo);
    expect(solo.node.applied.length).toBe(2);
  });
});

describe('the commit index', () => {
  test('forces no write by itself, but is stored with the next write or on request', () => {
    const solo = new Solo();
    solo.step(append(2, 1, { entries: entriesOf([1, 1]) }));
    solo.core.step(heartbeat(2, 1, 2));
    expect(solo.core.take().write).toBeNull();
    expect(solo.core.commit).toBe(2);
    solo.core.persistCommit();
    const { write } = solo.core.take();
    expect(write).toMatchObject({ hard: { term: 1, commit: 2 }, entries: [] });
    solo.core.persisted(write?.seq ?? 0);
    solo.core.persistCommit();
    expect(solo.core.take().write).toBeNull();
  });

  test('never decreases after a heartbeat or a restart [HandleHeartbeat]', () => {
    const solo = new Solo();
    solo.step(append(2, 1, { entries: entriesOf([1, 1]), commit: 2 }));
    solo.step(heartbeat(2, 1, 1));
    solo.step(append(2, 1, { prev: [0, 0], commit: 1, entries: entriesOf([1]) }));
    expect(solo.core.commit).toBe(2);
    solo.node.crash();
    expect(solo.core.commit).toBe(2);
  });

  test('is ignored if it is beyond the log, and the leader is told where the log ends', () => {
    const solo = new Solo();
    solo.step(append(2, 1, { entries: entriesOf([1]) }));
    const output = ['2<heartbeat answer', '2<reject 9 hint 1/1'];
    expect(brief(solo.step(heartbeat(2, 1, 9)))).toEqual(output);
    expect(solo.core.commit).toBe(0);
  });
});

test('a restart recovers exactly the last writes [I-15]', () => {
  const net = new Network(3);
  net.campaign(1);
  net.propose(1, 'a');
  const { term, vote: voted, commit, last } = net.core(2).status;
  net.node(2).crash();
  expect(net.core(2).status).toMatchObject({ term, vote: voted, commit, last, role: 'follower' });
  expect(net.core(2).termAt(index(2))).toBe(1);
});

test('an inconsistent stored state is rejected', () => {
  const boot = (hard: { commit: number }, applied: number) => () => {
    const solo = new Solo({ terms: [1, 1], commit: hard.commit });
    solo.node.disk.applied = index(applied);
    solo.node.crash();
  };
  expect(boot({ commit: 3 }, 0)).toThrow(/beyond the log/);
  expect(boot({ commit: 1 }, 2)).toThrow(/applied index is beyond commit/);
  expect(() => new Solo({ terms: [2], term: 1 })).toThrow(/never persisted/);
});
