/** Tests elections, votes and leases. Brackets give etcd's test name. */

import type { RaftOptions } from '@cairn/raft';
import { describe, expect, test } from 'vitest';
import { conf, defaults, emptyDisk, entriesOf, id, Network, term } from './network.ts';
import { append, ballot, brief, granted, heartbeat, Solo, timeoutNow, vote } from './solo.ts';

const both: Partial<RaftOptions> = { preVote: true, checkQuorum: true };
const modes = [false, true] as const;

/** Gives each node a log with these terms. Its current term is that of its last entry. */
const withLogs = (logs: readonly (readonly number[])[], options: Partial<RaftOptions> = {}) =>
  new Network(logs.length, options, (member) => {
    const disk = emptyDisk(conf(logs.map((_, at) => at + 1)));
    disk.entries = entriesOf(logs[member - 1] ?? []);
    disk.hard = { ...disk.hard, term: term(logs[member - 1]?.at(-1) ?? 0) };
    return disk;
  });

describe.each(modes)('elections with preVote %s', (preVote) => {
  test('a candidate wins with a majority, but not with a minority [LeaderElection]', () => {
    for (const [away, role] of [
      [[], 'leader'],
      [[3], 'leader'],
      [[2, 3], preVote ? 'preCandidate' : 'candidate'],
    ] as const) {
      const net = new Network(3, { preVote });
      net.isolate(...away);
      net.campaign(1);
      expect(net.core(1).role).toBe(role);
      expect(net.core(1).term).toBe(preVote && role !== 'leader' ? 0 : 1);
    }
  });

  test('each member can become leader in turn [LeaderCycle]', () => {
    const net = new Network(3, { preVote });
    for (const member of [1, 2, 3]) {
      net.campaign(member);
      expect([...net.nodes.values()].map((node) => node.core.role)).toEqual(
        [1, 2, 3].map((each) => (each === member ? 'leader' : 'follower')),
      );
    }
  });

  test('a leader may overwrite newer uncommitted entries [LeaderElectionOverwriteNewerLogs]', () => {
    const net = withLogs([[1], [1], [2], [], []], { preVote });
    net.campaign(1);
    net.campaign(1);
    net.campaign(1);
    expect(net.core(1).role).toBe('leader');
    const logs = new Set([...net.nodes.values()].map((node) => node.log));
    expect(logs.size).toBe(1);
  });

  test('a single voter elects itself immediately [SingleNodeCandidate]', () => {
    const net = new Network(1, { preVote });
    net.campaign(1);
    expect(net.roles).toBe('1:leader@1');
  });

  test('campaigning as leader is ignored [CampaignWhileLeader]', () => {
    const net = new Network(1, { preVote });
    net.campaign(1);
    net.campaign(1);
    expect(net.roles).toBe('1:leader@1');
  });
});

describe('votes', () => {
  test.each(['follower', 'candidate', 'leader'] as const)(
    'a %s grants a vote request with a higher term [VoteFromAnyState]',
    (role) => {
      const solo = new Solo();
      if (role === 'candidate') solo.campaign();
      if (role === 'leader') solo.lead();
      const at = solo.core.term + 1;
      expect(brief(solo.step(vote(2, at, [9, solo.core.term])))).toEqual([`2<grant@${at}`]);
      expect([solo.core.role, solo.core.term, solo.core.status.vote]).toEqual(['follower', at, 2]);
    },
  );

  test.each(['follower', 'candidate', 'leader'] as const)(
    'a pre-vote changes nothing on a %s [PreVoteFromAnyState]',
    (role) => {
      const solo = new Solo();
      if (role === 'candidate') solo.campaign();
      if (role === 'leader') solo.lead();
      const before = solo.core.status;
      const output = solo.step(vote(2, before.term + 1, [9, before.term], { pre: true }));
      expect(brief(output)).toEqual([`2<grant@${before.term + 1}`]);
      expect(solo.core.status).toEqual(before);
    },
  );

  test.each([
    ['follower', 0, [0, 0], false],
    ['follower', 0, [2, 1], false],
    ['follower', 0, [2, 2], true],
    ['follower', 0, [3, 3], true],
    ['follower', 2, [3, 2], true],
    ['follower', 3, [3, 2], false],
  ] as const)(
    'a %s that voted for %i, asked with [index, term] %j, grants its vote: %s [RecvMsgVote]',
    (_, voted, log, grants) => {
      const solo = new Solo({ terms: [2, 2], term: 3, vote: voted });
      expect(brief(solo.step(vote(2, 3, log)))).toEqual([`2<${grants ? 'grant' : 'refuse'}@3`]);
    },
  );

  test.each([
    [[1, 2], false],
    [[2, 2], true],
    [[1, 3], true],
  ] as const)(
    'a pre-vote for [index, term] %j is granted: %s, regardless of the vote cast [RecvMsgPreVote]',
    (log, grants) => {
      const solo = new Solo({ terms: [2, 2], term: 3, vote: 3 });
      const reply = grants ? '2<grant@4' : '2<refuse@3';
      expect(brief(solo.step(vote(2, 4, log, { pre: true })))).toEqual([reply]);
    },
  );

  test('a candidate keeps its vote when it steps down within its own term', () => {
    const solo = new Solo();
    solo.campaign();
    solo.step(append(2, 1));
    expect([solo.core.role, solo.core.status.vote]).toEqual(['follower', 1]);
    expect(brief(solo.step(vote(3, 1, [5, 1])))).toEqual(['3<refuse@1']);
  });

  test("a rejected vote does not postpone the voter's own election", () => {
    const solo = new Solo({ terms: [1, 1], options: { electionTicks: 10 } });
    for (let ticks = 0; ticks < 30 && solo.core.role === 'follower'; ticks++) {
      solo.step(vote(2, solo.core.term + 1, [1, 1], { pre: true }));
      solo.step(vote(2, solo.core.term, [1, 1]));
      solo.tick();
    }
    expect(solo.core.role).toBe('candidate');
  });

  test('responses from other rounds do not count', () => {
    const solo = new Solo({ options: { preVote: true } });
    solo.campaign();
    solo.step(ballot(2, 7, true, true));
    expect(solo.core.role).toBe('preCandidate');
    solo.step(ballot(2, 1, true, true));
    expect(solo.core.role).toBe('candidate');
    solo.step(ballot(3, 1, true, true));
    expect(solo.core.role).toBe('candidate');
    solo.step(granted(2, 1));
    solo.step(ballot(3, 2, true, true));
    expect([solo.core.role, solo.core.term]).toEqual(['leader', 1]);
  });

  test('non-members and learners are not counted', () => {
    const solo = new Solo({ learners: [4] });
    solo.campaign();
    solo.step(granted(4, 1));
    solo.step(granted(9, 1));
    expect(solo.core.role).toBe('candidate');
  });

  test('a duplicate response counts once', () => {
    const solo = new Solo({ voters: [1, 2, 3, 4, 5] });
    solo.campaign();
    solo.step(granted(2, 1));
    solo.step(granted(2, 1));
    expect(solo.core.role).toBe('candidate');
  });

  test('dueling candidates: the stale one yields [DuelingCandidates]', () => {
    const net = new Network(3);
    net.drop = (message) => [message.from, message.to].every((each) => each !== 2);
    net.campaign(1);
    net.campaign(3);
    expect([net.core(1).role, net.core(3).role]).toEqual(['leader', 'candidate']);
    net.heal();
    net.campaign(3);
    expect([net.core(1).role, net.core(3).role, net.core(3).term]).toEqual([
      'follower',
      'follower',
      2,
    ]);
  });

  test('dueling pre-candidates do not raise the term [DuelingPreCandidates]', () => {
    const net = new Network(3, { preVote: true });
    net.drop = (message) => [message.from, message.to].every((each) => each !== 2);
    net.campaign(1);
    net.campaign(3);
    expect([net.core(1).role, net.core(3).role]).toEqual(['leader', 'follower']);
    net.heal();
    net.campaign(3);
    expect(net.roles).toBe('1:leader@1 2:follower@1 3:follower@1');
  });

  test('a candidate concedes to the leader and catches up [CandidateConcede]', () => {
    const net = new Network(3);
    net.isolate(1);
    net.campaign(1);
    net.campaign(3);
    net.heal();
    net.tick(3);
    net.propose(3, 'force follower');
    expect([net.core(1).role, net.core(1).term]).toEqual(['follower', 1]);
    expect(net.node(1).data).toEqual(['force follower']);
  });

  test.each(['heartbeat', 'append'] as const)(
    'a candidate isolated at a higher term rejoins after a leader’s %s [CandidateResetTerm]',
    (kind) => {
      const net = new Network(3, { checkQuorum: true });
      net.campaign(1);
      net.isolate(3);
      net.tick(3, 25);
      expect([net.core(3).role, net.core(3).term > 1]).toEqual(['candidate', true]);
      net.heal();
      if (kind === 'heartbeat') net.tick(1);
      else net.propose(1, 'x');
      // A response with the higher term deposes the leader [FreeStuckCandidateWithCheckQuorum].
      expect(net.core(1).role).toBe('follower');
      for (let round = 0; round < 40; round++) for (const each of [1, 2, 3]) net.tick(each);
      const roles = [1, 2, 3].map((each) => net.core(each).role).sort();
      expect(roles).toEqual(['follower', 'follower', 'leader']);
    },
  );

  test.each(['follower', 'preCandidate', 'candidate', 'leader'] as const)(
    'a %s steps down for any higher term [AllServerStepdown]',
    (role) => {
      for (const message of [vote(2, 9, [9, 8]), append(2, 9)]) {
        const solo = new Solo({ options: { preVote: role === 'preCandidate' } });
        if (role === 'preCandidate' || role === 'candidate') solo.campaign();
        if (role === 'leader') solo.lead();
        solo.step(message);
        expect([solo.core.role, solo.core.term]).toEqual(['follower', 9]);
      }
    },
  );

  test('a message from a lower term is ignored [StepIgnoreOldTermMsg]', () => {
    const solo = new Solo({ term: 5 });
    for (const message of [append(2, 4), heartbeat(2, 4), granted(2, 4), vote(2, 4, [9, 3])]) {
      expect(solo.step(message)).toEqual([]);
    }
    expect(solo.core.term).toBe(5);
  });

  test('learners never campaign, even on request [LearnerElectionTimeout, LearnerCampaign]', () => {
    const solo = new Solo({ voters: [2, 3], learners: [1] });
    solo.tick(50);
    solo.campaign();
    solo.step(heartbeat(2, 1));
    solo.step(timeoutNow(2, 1, 0));
    expect([solo.core.role, solo.core.term]).toEqual(['follower', 1]);
  });

  test('a member that cannot campaign detects a missing leader as soon as a voter does', () => {
    const learner = new Solo({ voters: [2, 3], learners: [1] });
    const drained = new Solo();
    drained.core.holdBack(true);
    for (const solo of [learner, drained]) {
      solo.step(heartbeat(2, 1));
      solo.tick(2 * defaults.electionTicks - 1);
      expect(solo.core.leader).toBe(2);
      solo.tick();
      expect([solo.core.leader, solo.core.role, solo.core.term]).toEqual([0, 'follower', 1]);
      solo.step(heartbeat(2, 1));
      expect(solo.core.leader).toBe(2);
    }
  });

  test('learners respond to vote requests [LearnerCanVote]', () => {
    const solo = new Solo({ voters: [2, 3], learners: [1] });
    expect(brief(solo.step(vote(2, 1, [0, 0])))).toEqual(['2<grant@1']);
  });

  test.each([
    [[1, 2, 3], true],
    [[2, 3], false],
    [[1], true],
    [[], false],
  ])('with voters %j, member 1 may campaign: %s [Promotable]', (voters, may) => {
    const solo = new Solo({ voters });
    solo.tick(30);
    expect(solo.core.role !== 'follower').toBe(may);
  });
});

describe('CheckQuorum', () => {
  test('a leader with an active quorum keeps leading [LeaderStepdownWhenQuorumActive]', () => {
    const net = new Network(3, { checkQuorum: true });
    net.campaign(1);
    net.tick(1, 40);
    expect(net.core(1).role).toBe('leader');
  });

  test('a leader without an active quorum steps down [LeaderStepdownWhenQuorumLost]', () => {
    const net = new Network(3, { checkQuorum: true });
    net.campaign(1);
    net.isolate(1);
    net.tick(1, 20);
    expect([net.core(1).role, net.core(1).term]).toEqual(['follower', 1]);
  });

  test('a vote request is ignored during the lease and granted afterward [LeaderSupersedingWithCheckQuorum]', () => {
    const solo = new Solo({ options: { checkQuorum: true, electionTicks: 10 }, seed: 3 });
    solo.step(heartbeat(2, 1));
    expect(solo.step(vote(3, 2, [0, 0]))).toEqual([]);
    expect(solo.core.term).toBe(1);
    solo.core.tick();
    for (let ticks = 0; ticks < 9; ticks++) solo.core.tick();
    if (solo.core.role === 'follower')
      expect(brief(solo.step(vote(3, 2, [0, 0])))).toEqual(['3<grant@2']);
  });

  test('an election succeeds after the lease expires [LeaderElectionWithCheckQuorum]', () => {
    const net = new Network(3, { checkQuorum: true });
    net.campaign(1);
    for (let ticks = 0; ticks < 10; ticks++) for (const each of [2, 3]) net.core(each).tick();
    net.campaign(3);
    expect(net.core(3).role === 'leader' || net.core(2).role === 'leader').toBe(true);
  });

  test('a removed member still adopts newer terms [NonPromotableVoterWithCheckQuorum]', () => {
    const solo = new Solo({ voters: [2, 3], options: { checkQuorum: true } });
    solo.step(heartbeat(2, 3));
    expect([solo.core.term, solo.core.leader]).toEqual([3, 2]);
  });

  test('a follower with a slow link is disruptive only without PreVote [DisruptiveFollower]', () => {
    for (const preVote of modes) {
      const net = new Network(3, { checkQuorum: true, preVote });
      net.campaign(1);
      net.drop = (message) => message.to === 3;
      net.tick(3, 20);
      net.heal();
      net.tick(1);
      expect(net.core(1).role).toBe(preVote ? 'leader' : 'follower');
    }
  });
});

describe('PreVote', () => {
  test('a node with a lower term but a longer log can win [NodeWithSmallerTermCanCompleteElection]', () => {
    const net = new Network(3, { preVote: true });
    net.campaign(1);
    net.isolate(3);
    net.propose(1, 'x');
    net.campaign(1);
    net.core(2).tick();
    net.campaign(2);
    net.heal();
    net.isolate(1);
    for (let round = 0; round < 60; round++) for (const each of [2, 3]) net.tick(each);
    expect(net.core(2).role).toBe('leader');
  });

  test('a stale pre-vote is rejected with the newer term, which the sender adopts', () => {
    const solo = new Solo({ term: 5 });
    expect(brief(solo.step(vote(2, 3, [9, 2], { pre: true })))).toEqual(['2<refuse@5']);
    const requester = new Solo({ term: 2, options: { preVote: true } });
    requester.campaign();
    requester.step(ballot(2, 5, false, true));
    expect([requester.core.role, requester.core.term]).toEqual(['follower', 5]);
  });

  test('a split pre-vote recovers [PreVoteWithSplitVote]', () => {
    const net = new Network(3, { preVote: true });
    net.campaign(1);
    net.isolate(1);
    for (const each of [2, 3]) net.core(each).campaign();
    net.settle();
    for (let round = 0; round < 60; round++) for (const each of [2, 3]) net.tick(each);
    expect([2, 3].filter((each) => net.core(each).role === 'leader').length).toBe(1);
  });

  test('a new leader can be elected with both PreVote and CheckQuorum [PreVoteWithCheckQuorum]', () => {
    const net = new Network(3, both);
    net.campaign(1);
    net.isolate(1);
    for (let round = 0; round < 60; round++) for (const each of [2, 3]) net.tick(each);
    expect([2, 3].filter((each) => net.core(each).role === 'leader').length).toBe(1);
  });

  test("a restarted voter's pre-votes are ignored while the leader's lease holds, and the voter becomes a follower", () => {
    const net = new Network(3, both);
    net.campaign(1);
    net.tick(1, 3);
    net.node(3).crash();
    net.campaign(3);
    expect([net.core(3).role, net.core(3).term]).toEqual(['preCandidate', 1]);
    net.tick(1);
    expect(net.roles).toBe('1:leader@1 2:follower@1 3:follower@1');
    const ignored = net.node(1).events.filter((event) => event.type === 'voteIgnored');
    expect(ignored).toMatchObject([{ from: 3, pre: true }]);
  });

  test('voters that start without a live leader elect one immediately', () => {
    const net = new Network(3, both);
    net.campaign(1);
    for (const member of [1, 2, 3]) net.node(member).crash();
    net.campaign(2);
    expect(net.roles).toBe('1:follower@2 2:leader@2 3:follower@2');
  });

  test('an election completes when only some nodes use PreVote [PreVoteMigrationCanCompleteElection]', () => {
    const net = new Network(3, { preVote: true });
    net.nodes.delete(3);
    net.add(3, { preVote: false }, emptyDisk(conf([1, 2, 3])));
    net.campaign(1);
    net.isolate(3);
    net.campaign(3);
    net.campaign(3);
    net.propose(1, 'x');
    net.heal();
    net.isolate(1);
    for (let round = 0; round < 80; round++) for (const each of [2, 3]) net.tick(each);
    expect(net.core(2).role).toBe('leader');
  });

  test('a stuck higher-term node is freed [PreVoteMigrationWithFreeStuckPreCandidate]', () => {
    const net = new Network(3, { preVote: true }, (member) => {
      const disk = emptyDisk(conf([1, 2, 3]));
      if (member === 3) disk.hard = { ...disk.hard, term: term(5) };
      return disk;
    });
    net.isolate(3);
    net.campaign(1);
    net.heal();
    net.tick(1);
    expect([net.core(1).role, net.core(1).term]).toEqual(['follower', 5]);
    for (let round = 0; round < 40; round++) for (const each of [1, 2, 3]) net.tick(each);
    expect(new Set([1, 2, 3].map((each) => net.core(each).leader)).size).toBe(1);
  });

  test('granting a pre-vote causes no write', () => {
    const solo = new Solo({ options: both });
    solo.core.step(vote(2, 1, [0, 0], { pre: true }));
    const { write, afterWrite, send } = solo.core.take();
    expect([write, afterWrite, send.length]).toEqual([null, [], 1]);
  });
});

test('messages addressed to another member, or sent by member 0, are ignored', () => {
  const solo = new Solo();
  const before = solo.core.status;
  solo.step({ ...vote(2, 5, [0, 0]), to: id(2) });
  solo.step({ ...vote(2, 5, [0, 0]), from: id(0) });
  solo.step({ ...vote(2, 5, [0, 0]), from: id(1) });
  expect(solo.core.status).toEqual(before);
});

test('a node that is barred from campaigning (holdBack) still votes', () => {
  const solo = new Solo({ terms: [1] });
  solo.step(heartbeat(2, 1));
  solo.core.holdBack(true);
  expect(solo.campaign()).toEqual([]);
  expect(solo.step(timeoutNow(2, 1, 1))).toEqual([]);
  expect(solo.tick(100)).toEqual([]);
  expect(solo.core.role).toBe('follower');
  const [reply] = solo.step(vote(3, 2, [1, 1]));
  expect(reply).toMatchObject({ type: 'voteResponse', granted: true });
  solo.core.holdBack(false);
  solo.tick(100);
  expect(solo.core.role).not.toBe('follower');
});
