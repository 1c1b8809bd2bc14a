/** Scenarios for membership changes during faults. */
import { LedgerError } from '@cairn/ledger';
import { changedBatch, propose } from '../faults/admin.ts';
import type { SentMessage } from '../oracle/observer.ts';
import { CHANNEL, dropping, type Harness, isAnyVote, partition } from './harness.ts';
import type { Scenario } from './scenario.ts';

const four = { orderers: 4 };
const five = { orderers: 5 };

export const membershipScenarios: readonly Scenario[] = [
  {
    key: 'unapplied configuration',
    name: 'no member campaigns while a committed configuration is unapplied',
    play(harness) {
      harness.begin();
      const channel = harness.channel('orderer1');
      harness.stall('orderer2', 8_000);
      harness.check(propose(channel, changedBatch(channel.config, 7, 50)!), 'it is proposed');
      const { last } = channel.status;
      harness.until('orderer2 knows it committed', () => harness.commit('orderer2') >= last, 2_000);
      harness.crash('orderer1');
      harness.interceptor.rule = dropping((sent) => isAnyVote(sent) && sent.from === 'orderer3');
      const before = harness.interceptor.sent.length;
      harness.run(4_000);
      const stood = harness.interceptor.sent
        .slice(before)
        .filter((sent) => sent.from === 'orderer2' && isAnyVote(sent));
      harness.check(stood.length === 0, 'orderer2 does not stand');
      harness.finish();
    },
  },
  {
    key: 'unnoticed promotion',
    name: 'a voter votes even before it learns of its promotion',
    options: four,
    play(harness) {
      harness.begin();
      harness.changeMembers('orderer1', { orderer4: 'learner' });
      const isFed = ({ to, message }: SentMessage) =>
        to === 'orderer4' && message.type === 'append';
      harness.interceptor.rule = dropping(isFed);
      harness.change('orderer1', { orderer4: 'voter' });
      const isDone = (name: string) =>
        harness.channel(name).config.members.every(({ role }) => role === 'voter');
      const three = ['orderer1', 'orderer2', 'orderer3'];
      harness.until('it is done', () =>
        three.every((name) => isDone(name) && harness.channel(name).config.outgoing.length === 0),
      );
      harness.crash('orderer1');
      harness.untilLeader(['orderer2', 'orderer3']);
      harness.finish();
    },
  },
  {
    key: 'learners in a quorum',
    name: 'learners do not count',
    options: five,
    play(harness) {
      harness.begin();
      harness.changeMembers('orderer1', { orderer4: 'learner', orderer5: 'learner' });
      const before = harness.commit('orderer1');
      harness.interceptor.rule = partition(
        ['orderer1', 'orderer4', 'orderer5'],
        ['orderer2', 'orderer3'],
      );
      const submission = harness.submit('learnt', 'orderer1', 8_000);
      harness.run(300);
      harness.check(
        harness.commit('orderer1') === before && submission.reply === null,
        'learners commit nothing',
      );
      harness.change('orderer1', { orderer4: 'voter', orderer5: 'voter' });
      harness.run(400);
      harness.check(harness.commit('orderer1') === before, 'not even what would make them voters');
      harness.finish();
    },
  },
  {
    key: 'learner as candidate',
    name: 'a learner never stands for election',
    options: four,
    play(harness) {
      harness.begin();
      harness.changeMembers('orderer1', { orderer4: 'learner' });
      harness.crash('orderer1', 'orderer2', 'orderer3');
      const before = harness.interceptor.sent.length;
      harness.run(5_000);
      harness.check(
        !harness.interceptor.sent.slice(before).some(isAnyVote),
        'orderer4 asks for no votes',
      );
      harness.finish();
    },
  },
  {
    key: 'configuration from a new leader',
    name: 'a new leader proposes a configuration only after an entry of its own term is committed',
    options: five,
    play(harness) {
      harness.begin();
      const next = enterJoint(harness, { orderer5: 'learner' });
      harness.interceptor.rule = dropping(
        ({ to, message }) => to === next && message.type === 'appendResponse',
      );
      const before = harness.interceptor.sent.length;
      // Wait long enough for the new leader to learn that a majority has stored the handover (the
      // outgoing voters' signed proof of the change).
      harness.run(2_500);
      const early = harness.interceptor.sent
        .slice(before)
        .filter(({ message }) => isConfigOf(message, message.term));
      harness.check(early.length === 0, 'no configuration before an own commit');
      harness.pass();
      harness.until('the change is finished', () => {
        const leader = harness.leader;
        return leader !== null && harness.channel(leader).config.outgoing.length === 0;
      });
      harness.finish();
    },
  },
  {
    key: 'configuration fence',
    name: 'nothing is proposed after a configuration until it is applied',
    play(harness) {
      harness.begin();
      const channel = harness.channel('orderer1');
      const { last } = channel.status;
      harness.interceptor.rule = dropping(({ message }) => message.type === 'appendResponse');
      harness.check(propose(channel, changedBatch(channel.config, 1, 50)!), 'it is proposed');
      for (let each = 0; each < 5; each++) harness.submit(`behind-${each}`, 'orderer1');
      harness.run(300);
      harness.check(channel.status.last === last + 1, 'nothing stands behind it');
      harness.finish();
    },
  },
  {
    key: 'concurrent changes',
    name: 'only one of two concurrent changes by different leaders takes effect',
    options: five,
    play(harness) {
      harness.begin();
      const rest = ['orderer2', 'orderer3', 'orderer4', 'orderer5'];
      harness.interceptor.rule = partition(['orderer1'], rest);
      harness.change('orderer1', { orderer5: 'learner' });
      const next = harness.untilLeader(rest);
      harness.committed('between', next);
      harness.change(next, { orderer4: 'learner' });
      harness.until('it is made', () => {
        const { config } = harness.channel(next);
        return config.outgoing.length === 0 && config.members[3]?.role === 'learner';
      });
      harness.interceptor.rule = () => 'pass';
      harness.untilAgreed();
      const roles = harness
        .channel('orderer1')
        .config.members.map(({ role }) => role[0])
        .join('');
      harness.check(roles === 'vvvlv', `one of the two is made: ${roles}`);
      harness.finish();
    },
  },
  {
    key: 'uncommitted configuration',
    name: 'an uncommitted configuration elects no leader after a restart',
    play(harness) {
      harness.begin();
      harness.interceptor.rule = partition(['orderer1'], ['orderer2', 'orderer3']);
      harness.change('orderer1', { orderer2: null, orderer3: null });
      harness.run(100);
      harness.crash(...harness.names);
      harness.start('orderer1');
      harness.run(5_000);
      harness.check(harness.leader === null, 'orderer1 does not elect itself');
      harness.interceptor.rule = dropping((sent) => isAnyVote(sent) && sent.from === 'orderer1');
      harness.start('orderer2', 'orderer3');
      harness.untilLeader(['orderer2', 'orderer3']);
      harness.finish();
    },
  },
  {
    key: 'overwritten configuration',
    name: 'a configuration that another leader has overwritten takes no effect',
    options: four,
    play(harness) {
      harness.begin();
      harness.changeMembers('orderer1', { orderer4: 'learner' });
      const joint = harness.channel('orderer1').status.last + 2;
      harness.interceptor.rule = dropping(
        ({ message }) =>
          message.type === 'append' && message.entries.some(({ index }) => index >= joint),
      );
      harness.change('orderer1', { orderer4: 'voter' });
      harness.until(
        'orderer1 alone has it',
        () => harness.channel('orderer1').status.last >= joint,
      );
      harness.interceptor.rule = partition(['orderer1'], ['orderer2', 'orderer3']);
      // With orderer4 down, the next leader does not start the membership change.
      harness.crash('orderer4');
      const next = harness.untilLeader(['orderer2', 'orderer3']);
      harness.committed('instead', next);
      harness.pass();
      harness.until('orderer1 follows', () => harness.commit('orderer1') >= joint);
      harness.check(!isJoint(harness, 'orderer1'), 'no exchange has begun');
      harness.run(1_000);
      const { outgoing } = harness.channel('orderer1').status.conf;
      harness.check(outgoing.length === 0, 'Raft has not applied the overwritten configuration');
      harness.start('orderer4');
      harness.until('orderer4 is promoted', () => harness.isSettled('orderer1'));
      harness.finish();
    },
  },
  {
    key: 'joint commit',
    name: 'in a joint configuration the new voters alone commit nothing',
    options: five,
    play(harness) {
      harness.begin();
      const leader = enterJoint(harness, { orderer4: 'learner', orderer5: 'learner' }, 'orderer1');
      harness.check(
        leader !== '' && isJoint(harness, 'orderer1'),
        'orderer1 leads a joint configuration',
      );
      const before = harness.commit('orderer1');
      harness.interceptor.rule = (sent) =>
        isPair(sent, 'orderer1', 'orderer2') && !isSecondConfig(sent) ? 'pass' : 'drop';
      const submission = harness.submit('two', 'orderer1', 8_000);
      harness.run(600);
      harness.check(
        harness.commit('orderer1') === before && submission.reply === null,
        'two of five commit nothing',
      );
      harness.finish();
    },
  },
  {
    key: 'joint election',
    name: 'in a joint configuration, the new voters alone cannot elect a leader',
    options: five,
    play(harness) {
      harness.begin();
      enterJoint(harness, { orderer4: 'learner', orderer5: 'learner' }, 'orderer1');
      harness.crash('orderer1', 'orderer4', 'orderer5');
      harness.interceptor.rule = () => 'pass';
      harness.run(200);
      harness.crash('orderer2', 'orderer3');
      harness.start('orderer2', 'orderer3');
      harness.run(5_000);
      const joint = ['orderer2', 'orderer3'].filter((name) => isJoint(harness, name));
      harness.check(joint.length === 2, 'both are in the joint configuration');
      harness.check(harness.leader === null, 'two of five elect nobody');
      harness.finish();
    },
  },
  {
    key: 'change during faults',
    name: 'a change of members, a partition and crashes together lose nothing',
    options: five,
    play(harness) {
      harness.begin();
      harness.interceptor.rule = partition(
        ['orderer1'],
        ['orderer2', 'orderer3', 'orderer4', 'orderer5'],
      );
      for (let each = 0; each < 5; each++) harness.submit(`alone-${each}`, 'orderer1', 2_000);
      const next = harness.untilLeader(['orderer2', 'orderer3', 'orderer4', 'orderer5']);
      harness.committed('together', next);
      const gone = ['orderer2', 'orderer3', 'orderer4', 'orderer5'].find((name) => name !== next)!;
      harness.change(next, { [gone]: 'learner' });
      harness.run(3);
      for (let each = 0; each < 5; each++) harness.submit(`meanwhile-${each}`, next, 2_000);
      harness.run(2);
      harness.crash(...harness.names.filter((name) => name !== 'orderer1' && name !== gone));
      harness.run(3_000);
      harness.finish();
    },
  },
  {
    key: 'promotion of a crashed member',
    name: 'promoting a member that is down does not affect availability',
    options: four,
    play(harness) {
      harness.begin();
      harness.changeMembers('orderer1', { orderer4: 'learner' });
      harness.crash('orderer4');
      const term = harness.term('orderer1');
      harness.change('orderer1', { orderer4: 'voter' });
      harness.run(5_000);
      harness.check(
        harness.leader === 'orderer1' && harness.term('orderer1') === term,
        'orderer1 still leads',
      );
      harness.committed('goes-on', 'orderer1');
      harness.finish();
    },
  },
  {
    key: 'no voters',
    name: 'a configuration without voters is rejected',
    play(harness) {
      harness.begin();
      const nobody = { orderer1: null, orderer2: null, orderer3: null };
      const listeners = { orderer1: 'learner', orderer2: 'learner', orderer3: 'learner' } as const;
      for (const roles of [nobody, listeners]) {
        try {
          harness.changed('orderer1', roles);
          harness.fail('the ledger refuses it');
        } catch (error) {
          if (!(error instanceof LedgerError)) throw error;
        }
      }
      harness.finish();
    },
  },
  {
    key: 'transfer to a learner',
    name: 'leadership is never handed to a learner',
    options: four,
    play(harness) {
      harness.begin();
      harness.changeMembers('orderer1', { orderer4: 'learner' });
      const channel = harness.channel('orderer1');
      channel.leadership.transferTo(channel.membership.nodeNamed('orderer4')!);
      harness.run(2_000);
      harness.check(harness.leader === 'orderer1', 'orderer1 still leads');
      harness.finish();
    },
  },
];

const isJoint = (harness: Harness, name: string): boolean =>
  harness.channel(name).config.outgoing.length > 0;

const isPair = ({ from, to }: SentMessage, one: string, other: string): boolean =>
  (from === one && to === other) || (from === other && to === one);

const isConfigOf = (message: SentMessage['message'], term: number): boolean =>
  message.type === 'append' &&
  message.entries.some((entry) => entry.kind === 'config' && entry.term === term);

let secondConfigAt = 0;

const isSecondConfig = ({ message }: SentMessage): boolean =>
  message.type === 'append' &&
  message.entries.some(({ kind, index }) => kind === 'config' && index >= secondConfigAt);

/**
 * Starts a membership change and blocks its final step, so that all nodes stay in the joint
 * configuration. Then crashes the leader, unless the leader is the node `stays`. Returns the
 * current leader.
 */
function enterJoint(harness: Harness, roles: Parameters<Harness['change']>[1], stays = ''): string {
  const [first] = harness.names as [string];
  // The first config entry changes the members, and the second enters the joint configuration.
  const joint = harness.channel(first).status.last + 2;
  secondConfigAt = joint + 1;
  harness.interceptor.rule = dropping(isSecondConfig);
  harness.change(first, roles);
  harness.until('all are in the joint configuration', () =>
    harness.names.every((name) => harness.node(name).view(CHANNEL)!.applied >= joint),
  );
  if (stays === first) return first;
  harness.crash(first);
  return harness.untilLeader(harness.names.filter((name) => name !== first));
}
