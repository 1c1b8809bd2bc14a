/** Scenarios for terms, votes and leadership. */
import type { SentMessage } from '../oracle/observer.ts';
import { CHANNEL, dropping, type Harness, isAnyVote, isVote, partition } from './harness.ts';
import type { Scenario } from './scenario.ts';

const five = { orderers: 5 };
const others = ['orderer2', 'orderer3'];

export const electionScenarios: readonly Scenario[] = [
  {
    key: 'binding vote',
    name: "a member's vote remains binding after it hears from a leader of that term",
    play(harness) {
      const third = 'orderer3';
      harness.interceptor.rule = (sent) =>
        isRejection(sent) || isPreVoteAfterFirst(sent) || (isAnyVote(sent) && sent.from === third)
          ? 'drop'
          : isVote(sent)
            ? 'hold'
            : 'pass';
      harness.start(...harness.names);
      const request = () => harness.interceptor.held.filter(({ to }) => to === third);
      const candidates = () => [...new Set(request().map(({ from }) => from))];
      harness.until('two are candidates', () => candidates().length === 2);
      // Pick a node that is still a candidate. One of the two might have started the next election
      // already, and would ignore the vote.
      const isCandidate = (name: string) => harness.node(name).view(CHANNEL)?.role === 'candidate';
      const first = candidates().find(isCandidate)!;
      const second = candidates().find((name) => name !== first)!;
      const { term } = harness.interceptor.held[0]!.message;
      harness.interceptor.release((sent) => sent.from === first && sent.to === third);
      harness.until(`${second} follows`, () => harness.node(second).view(CHANNEL)?.leader !== 0);
      harness.interceptor.rule = (sent) =>
        isAnyVote(sent) || sent.from === first || sent.to === first ? 'drop' : 'pass';
      harness.until(
        `${second} has lost it`,
        () => harness.node(second).view(CHANNEL)?.leader === 0,
      );
      const before = harness.interceptor.sent.length;
      harness.interceptor.release((sent) => sent.from === first && sent.to === second);
      harness.run(300);
      const granted = harness.interceptor.sent
        .slice(before)
        .some(
          ({ from, message }) =>
            from === second &&
            message.type === 'voteResponse' &&
            message.granted &&
            message.term === term,
        );
      harness.check(!granted, `${second} does not vote twice in term ${term}`);
      harness.finish();
    },
  },
  {
    key: 'asked early',
    name: 'a starting member requests votes right after the handshake, not a full timeout later',
    play(harness) {
      const startTwo = (): void => {
        harness.start('orderer1');
        harness.run(100);
        harness.start('orderer2');
        harness.until('one of them leads', () => harness.leader !== null, 500);
      };
      // Only a new channel campaigns before the handshake. A restarted one checks the members first.
      startTwo();
      harness.run(500);
      harness.crash('orderer1', 'orderer2');
      startTwo();
      harness.finish();
    },
  },
  {
    key: 'pre-vote deadlock',
    name: 'a longer log in a lower term and a shorter log in a higher term still elect a leader',
    play(harness) {
      const [leader, follower] = inflateTerm(harness);
      harness.crash(leader);
      harness.interceptor.rule = () => 'pass';
      harness.until(`${follower} leads`, () => harness.leader === follower, 12_000);
      harness.finish();
    },
  },
  {
    key: 'stuck in a higher term',
    name: 'a member stuck in a higher term rejoins without any log being truncated',
    play(harness) {
      const [leader] = inflateTerm(harness);
      const { last } = harness.channel(leader).status;
      harness.interceptor.rule = () => 'pass';
      harness.untilAgreed();
      harness.check(harness.channel(leader).status.commit >= last, 'nothing was cut');
      harness.finish();
    },
  },
  {
    key: 'stale acknowledgement',
    name: 'an acknowledgement of an older term proves nothing in a newer one',
    options: five,
    play(harness) {
      harness.begin();
      const side = ['orderer3', 'orderer4', 'orderer5'];
      harness.interceptor.rule = ({ from, to, message }) => {
        if (side.includes(from) !== side.includes(to)) return 'drop';
        return message.type === 'appendResponse' && from === 'orderer2' ? 'hold' : 'pass';
      };
      for (let each = 0; each < 4; each++) {
        harness.submit(`cut-${each}`, 'orderer1', 9_000);
        harness.run(120);
      }
      const { last } = harness.channel('orderer2').status;
      harness.untilLeader(side);
      harness.interceptor.rule = ({ from, message }) =>
        message.type === 'appendResponse' && from === 'orderer2' && message.term < 3
          ? 'hold'
          : 'pass';
      harness.run(1_500);
      harness.lead('orderer1');
      harness.interceptor.rule = dropping(
        ({ from, to }) => from === 'orderer1' && to !== 'orderer3',
      );
      for (let each = 0; each < 3; each++) {
        harness.submit(`two-disks-${each}`, 'orderer1');
        harness.run(120);
      }
      const before = harness.commit('orderer1');
      harness.interceptor.release((sent) => sent.message.type === 'appendResponse');
      harness.run(100);
      harness.check(
        harness.commit('orderer1') === before,
        `commit stays at ${before}, where ${last} was acknowledged once`,
      );
      harness.finish();
    },
  },
  {
    key: 'lagging candidate',
    name: 'a member that is behind does not starve one that is not',
    play(harness) {
      harness.begin();
      harness.interceptor.rule = dropping(({ to }) => to === 'orderer3');
      for (let each = 0; each < 5; each++) harness.committed(`more-${each}`, 'orderer1');
      harness.until(
        'orderer2 has it',
        () => harness.commit('orderer2') === harness.commit('orderer1'),
      );
      harness.crash('orderer1');
      harness.interceptor.rule = () => 'pass';
      harness.until('orderer2 leads', () => harness.leader === 'orderer2', 10_000);
      harness.finish();
    },
  },
  {
    key: 'disruptive member',
    name: 'a member that cannot reach the leader neither raises the term nor deposes the leader',
    play(harness) {
      harness.begin();
      const term = harness.term('orderer1');
      harness.cluster.network.setCut('orderer1', 'orderer3', true);
      harness.run(6_000);
      harness.check(harness.leader === 'orderer1', 'orderer1 still leads');
      harness.cluster.network.setCut('orderer3', 'orderer1', true);
      harness.cluster.network.setCut('orderer2', 'orderer3', true);
      harness.run(4_000);
      const terms = harness.names.map((name) => harness.term(name));
      harness.check(
        terms.every((each) => each === term),
        `all stay in term ${term}: ${terms}`,
      );
      harness.finish();
    },
  },
  {
    key: 'star partition',
    name: 'in a star partition, terms grow slowly and nothing is lost',
    options: five,
    play(harness) {
      harness.begin();
      const term = harness.term('orderer1');
      harness.interceptor.rule = dropping(
        ({ from, to }) => from !== 'orderer5' && to !== 'orderer5',
      );
      harness.submit('half-way', 'orderer1', 3_000);
      harness.run(15_000);
      const terms = Math.max(...harness.names.map((name) => harness.term(name)));
      harness.check(terms <= term + 15, `terms grew from ${term} to ${terms} in 15 s`);
      harness.finish();
    },
  },
  {
    key: 'single voter',
    name: 'a single voter elects itself',
    options: { orderers: 1 },
    play(harness) {
      harness.begin();
      harness.committed('alone', 'orderer1');
      harness.crash('orderer1');
      harness.finish();
    },
  },
  {
    key: 'late pre-vote',
    name: 'a pre-vote that arrives after its candidate has won starts no election',
    options: five,
    play(harness) {
      harness.begin();
      harness.crash('orderer1');
      harness.interceptor.rule = ({ from, message }) =>
        from === 'orderer5' && message.type === 'voteResponse' && message.pre ? 'hold' : 'pass';
      const rest = ['orderer2', 'orderer3', 'orderer4', 'orderer5'];
      const leader = harness.untilLeader(rest);
      // Wait until the others follow. Before that, another candidate could use the held vote to
      // win.
      const others = rest.filter((name) => name !== leader);
      harness.until('the others follow', () =>
        others.every((name) => harness.node(name).view(CHANNEL)?.role === 'follower'),
      );
      const term = harness.term(leader);
      harness.interceptor.release();
      harness.run(3_000);
      harness.check(
        harness.leader === leader && harness.term(leader) === term,
        `${leader} still leads`,
      );
      harness.finish();
    },
  },
  {
    key: 'former candidate',
    name: "a former candidate's delayed messages have no effect after it becomes a follower",
    play(harness) {
      harness.begin();
      harness.crash('orderer1');
      harness.stall('orderer2', 9_000);
      harness.interceptor.rule = dropping(
        ({ from, message }) => from === 'orderer3' && message.type === 'vote',
      );
      const isCandidate = () => harness.node('orderer2').view(CHANNEL)?.role === 'candidate';
      harness.until('orderer2 is a candidate', isCandidate);
      harness.interceptor.rule = dropping((sent) => isAnyVote(sent) && sent.from === 'orderer2');
      harness.start('orderer1');
      const leader = harness.untilLeader(['orderer1', 'orderer3']);
      harness.interceptor.rule = () => 'pass';
      harness.until(
        'orderer2 follows',
        () => harness.node('orderer2').view(CHANNEL)?.role === 'follower',
      );
      const term = harness.term(leader);
      harness.until(
        'its disk resumes',
        () => harness.cluster.world.nowMs > 30_000 || !isStalled(harness),
        12_000,
      );
      harness.run(2_000);
      harness.check(
        harness.term(leader) === term && harness.leader === leader,
        `${leader} still leads`,
      );
      harness.finish();
    },
  },
  {
    key: 'entry of an older term',
    name: 'an entry of an older term is not committed by counting (Figure 8)',
    options: five,
    play(harness) {
      harness.begin();
      const large = Buffer.alloc(250 * 1024, 'x');
      const first = harness.channel('orderer1').status.last + 1;
      harness.interceptor.rule = partition(
        ['orderer1', 'orderer2'],
        ['orderer3', 'orderer4', 'orderer5'],
      );
      for (let each = 0; each < 4; each++) {
        harness.submit(
          `large-${each}`,
          'orderer1',
          900,
          Buffer.concat([large, Buffer.from([each])]),
        );
        harness.run(105);
      }
      harness.until(
        'orderer2 has some',
        () => harness.channel('orderer2').status.last >= first + 2,
      );
      harness.crash('orderer1', 'orderer2');
      // Elect a different leader, and keep the entry that it appends from reaching any other node.
      harness.interceptor.rule = dropping(({ from, message }) => {
        return (
          message.type === 'append' || (isAnyVote({ message } as never) && from !== 'orderer5')
        );
      });
      harness.untilLeader(['orderer5']);
      harness.run(100);
      harness.crash('orderer5');
      // Re-elect the first leader. Its old entries reach a majority, but its new entry does not.
      harness.start('orderer1', 'orderer2');
      harness.interceptor.rule = dropping(({ from, to, message }) => {
        if (message.type === 'vote') return from !== 'orderer1';
        if (message.type !== 'append') return false;
        const isOwn = message.entries.some(({ term }) => term === message.term);
        return isOwn && harness.channel(to).status.last >= message.prevIndex;
      });
      harness.untilLeader(['orderer1']);
      harness.until(
        'a majority has the old entry',
        () => harness.channel('orderer3').status.last >= first,
        900,
      );
      harness.run(50);
      harness.check(
        harness.commit('orderer1') < first,
        'the old entries are not committed by counting',
      );
      harness.crash('orderer1');
      harness.start('orderer5');
      harness.interceptor.rule = dropping(
        ({ from, message }) => message.type === 'vote' && from !== 'orderer5',
      );
      harness.untilLeader(['orderer5']);
      harness.finish();
    },
  },
  {
    key: 'shorter but newer log',
    name: 'a shorter log with a newer entry wins over a longer one',
    play(harness) {
      harness.begin();
      harness.interceptor.rule = partition(['orderer1'], others);
      for (let each = 0; each < 6; each++) {
        harness.submit(`long-${each}`, 'orderer1', 900);
        harness.run(105);
      }
      const next = harness.untilLeader(others);
      harness.committed('newer', next);
      harness.crash(next);
      harness.interceptor.rule = () => 'pass';
      const last = others.find((name) => name !== next)!;
      harness.until(`${last} leads`, () => harness.leader === last);
      harness.finish();
    },
  },
  {
    key: 'delayed transfer',
    name: 'a delayed leadership transfer has no effect',
    play(harness) {
      harness.begin();
      const term = harness.term('orderer1');
      harness.interceptor.rule = ({ message }) => (message.type === 'timeoutNow' ? 'hold' : 'pass');
      const channel = harness.channel('orderer1');
      channel.leadership.transferTo(channel.membership.nodeNamed('orderer3')!);
      harness.until('it is on the way', () => harness.interceptor.held.length > 0);
      harness.until('it is given up', () => channel.status.transferee === 0);
      harness.committed('meanwhile', 'orderer1');
      harness.untilAgreed();
      harness.interceptor.release();
      harness.run(1_500);
      harness.check(
        harness.leader === 'orderer1' && harness.term('orderer1') === term,
        'orderer1 still leads',
      );
      harness.finish();
    },
  },
  {
    key: 'transfer to a lagging member',
    name: 'leadership is handed to a member that is behind once it has caught up',
    play(harness) {
      harness.begin();
      harness.interceptor.rule = dropping(({ to }) => to === 'orderer3');
      for (let each = 0; each < 5; each++) harness.committed(`more-${each}`, 'orderer1');
      harness.interceptor.rule = () => 'pass';
      const channel = harness.channel('orderer1');
      channel.leadership.transferTo(channel.membership.nodeNamed('orderer3')!);
      harness.until('orderer3 leads', () => harness.leader === 'orderer3', 3_000);
      harness.finish();
    },
  },
  {
    key: 'transfer to a crashed member',
    name: 'a leadership transfer to a crashed member is aborted',
    play(harness) {
      harness.begin();
      const channel = harness.channel('orderer1');
      harness.crash('orderer3');
      channel.leadership.transferTo(channel.membership.nodeNamed('orderer3')!);
      const submission = harness.submit('after', 'orderer1', 6_000);
      harness.until('it is answered', () => submission.reply !== null);
      harness.check(submission.reply?.status === 200, 'proposals are taken again');
      harness.finish();
    },
  },
  {
    key: 'paused leader',
    name: 'a leader that was paused for long does no harm when it resumes',
    play(harness) {
      harness.begin();
      harness.submit('before', 'orderer1', 2_000);
      harness.node('orderer1').pause();
      const next = harness.untilLeader(others);
      for (let each = 0; each < 10; each++) harness.committed(`meanwhile-${each}`, next);
      harness.run(8_000);
      const late = harness.submit('late', 'orderer1', 4_000);
      harness.node('orderer1').resume();
      harness.until('it is answered', () => late.reply !== null);
      harness.check(late.reply?.status !== 200, 'who leads no more says so');
      harness.finish();
    },
  },
];

/** Matches pre-votes for any election after the first. */
const isPreVoteAfterFirst = ({ message }: SentMessage): boolean =>
  message.type === 'vote' && message.pre && message.term > 2;

const isRejection = ({ message }: SentMessage): boolean =>
  message.type === 'voteResponse' && !message.granted;

const isStalled = (harness: Harness): boolean =>
  harness.node('orderer2').disk.behaviour.stalledUntilMs > harness.cluster.world.nowMs;

/**
 * Makes orderer2 raise its term five times in failed elections. It is then partitioned while the
 * others elect a leader in a lower term and commit. Returns that leader and its follower.
 */
function inflateTerm(harness: Harness): [leader: string, follower: string] {
  harness.begin();
  const term = harness.term('orderer1');
  harness.crash('orderer1');
  harness.interceptor.rule = dropping(
    (sent) => isVote(sent) || (isAnyVote(sent) && sent.from === 'orderer3'),
  );
  harness.until('orderer2 has raised its term', () => harness.term('orderer2') >= term + 5, 60_000);
  harness.interceptor.rule = partition(['orderer1', 'orderer3'], ['orderer2']);
  harness.start('orderer1');
  const leader = harness.untilLeader(['orderer1', 'orderer3']);
  harness.committed('lower-term', leader);
  harness.check(
    harness.term(leader) < harness.term('orderer2') - 1,
    'orderer2 is in a higher term',
  );
  return [leader, leader === 'orderer1' ? 'orderer3' : 'orderer1'];
}
