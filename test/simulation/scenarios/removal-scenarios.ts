/** Scenarios for what a removed member may and may not do. */
import { nodeOf } from '@cairn/ledger';
import { changedBatch, propose } from '../faults/admin.ts';
import type { SentMessage } from '../oracle/observer.ts';
import { CHANNEL, dropping, type Harness, isAnyVote } from './harness.ts';
import type { Scenario } from './scenario.ts';

const OTHER = 'another';
const four = { orderers: 4 };
const fourWithAnother = { ...four, channels: [CHANNEL, OTHER] };

export const removalScenarios: readonly Scenario[] = [
  {
    key: 'removed leader',
    name: 'a removed leader steps down and does not disrupt the cluster',
    options: four,
    play(harness) {
      harness.begin();
      const rest = ['orderer2', 'orderer3', 'orderer4'];
      harness.change('orderer1', { orderer1: null });
      const next = harness.untilLeader(rest);
      harness.committed('without', next);
      const term = harness.term(next);
      harness.crash('orderer1');
      harness.start('orderer1');
      harness.run(6_000);
      harness.check(harness.term(next) <= term + 1, 'the term stays');
      harness.check(harness.leader !== 'orderer1', 'orderer1 does not lead');
      harness.crash('orderer1');
      harness.finish(rest);
    },
  },
  {
    key: 'leader completes its removal',
    name: 'a leader that completes its own removal steps down',
    options: four,
    play(harness) {
      harness.begin();
      const rest = ['orderer2', 'orderer3', 'orderer4'];
      // The removal takes four entries: the new member list, the joint configuration, the next
      // leader's no-op, and the final configuration.
      const last = harness.channel('orderer1').status.last + 4;
      const isLastStep = ({ message }: SentMessage) =>
        message.type === 'append' &&
        message.entries.some(({ kind, index }) => kind === 'config' && index >= last);
      harness.interceptor.rule = dropping((sent) => isLastStep(sent) && sent.to !== 'orderer1');
      harness.change('orderer1', { orderer1: null });
      const next = harness.untilLeader(rest);
      harness.until('orderer1 has it', () => harness.channel('orderer1').status.last >= last);
      harness.crash(next);
      harness.interceptor.rule = dropping((sent) => isAnyVote(sent) && sent.from !== 'orderer1');
      harness.untilLeader(['orderer1']);
      harness.pass();
      const others = rest.filter((name) => name !== next);
      harness.committed('without', harness.untilLeader(others));
      harness.check(!harness.channel('orderer1').isLeader, 'orderer1 does not lead');
      harness.crash('orderer1');
      harness.finish(rest);
    },
  },
  {
    key: 'member added again',
    name: 'a member that is removed and added again gets a new node id',
    options: four,
    play(harness) {
      harness.begin();
      harness.crash('orderer4');
      const rest = ['orderer1', 'orderer2', 'orderer3'];
      harness.change('orderer1', { orderer4: null });
      harness.until(
        'it has no node',
        () => !nodeOf(harness.channel('orderer1').config, 'orderer4'),
      );
      harness.until('the change is finished', () => harness.isSettled('orderer1'));
      harness.change('orderer1', { orderer4: 'learner' });
      harness.start('orderer4');
      const { config } = harness.channel('orderer1');
      const node = () => nodeOf(harness.channel('orderer1').config, 'orderer4');
      harness.until('it has a node again', () => node() !== undefined);
      harness.check(node()?.id === config.nextNodeId, 'its id is a new one');
      harness.finish(rest);
    },
  },
  {
    key: 'removed from one',
    name: 'an orderer that is removed from one channel still votes in its others after a restart',
    options: fourWithAnother,
    play(harness) {
      harness.begin();
      harness.change('orderer1', { orderer4: null });
      awaitRemoval(harness, 'orderer4');
      harness.crash('orderer4', 'orderer3');
      harness.start('orderer4');
      const leads = () => harness.cluster.leader(OTHER)?.channel ?? null;
      const isProposed = () => {
        const channel = leads();
        return channel !== null && propose(channel, changedBatch(channel.config, 7, 50)!);
      };
      harness.until('the other channel has a leader', isProposed);
      harness.until('three of four commit there', () => {
        const own = harness.node('orderer4').channel(OTHER);
        return own?.config.batch.maxTransactions === 7;
      });
      harness.check(!harness.channel('orderer4').isLeader, 'it does not lead where it was removed');
      harness.finish(['orderer1', 'orderer2', 'orderer3']);
    },
  },
  {
    key: 'removed voter',
    name: 'a removed member keeps voting for members that have not learned of its removal',
    options: fourWithAnother,
    play(harness) {
      harness.begin();
      const others = ['orderer2', 'orderer3'];
      const channel = harness.channel('orderer1');
      harness.change('orderer1', { orderer4: null });
      harness.until('the change is entered', () => channel.config.outgoing.length > 0, 2_000);
      // Drop orderer4's messages to the leader, so that the final config entry needs both other
      // followers. They store the entry before the leader learns that they have done so.
      harness.interceptor.rule = dropping(
        ({ from, to }) => from === 'orderer4' && to === 'orderer1',
      );
      const begun = channel.status.last;
      harness.until('both others have its end', () => {
        const { last } = channel.status;
        return last > begun && others.every((name) => harness.channel(name).status.last === last);
      });
      harness.interceptor.rule = dropping(
        ({ from, to }) => from === 'orderer1' && others.includes(to),
      );
      awaitRemoval(harness, 'orderer4');
      harness.crash('orderer1', 'orderer4');
      harness.check(
        others.every((name) => harness.channel(name).config.outgoing.length > 0),
        'the others know nothing of the end',
      );
      harness.pass();
      harness.run(5_000);
      harness.check(harness.leader === null, 'two of four elect nobody');
      harness.start('orderer4');
      harness.untilLeader(others);
      harness.finish(['orderer1', ...others]);
    },
  },
];

/** Waits until the node has applied its own removal and stored it. */
function awaitRemoval(harness: Harness, name: string): void {
  harness.until(
    `${name} knows that it is removed`,
    () => !harness.channel(name).membership.isMember,
  );
  harness.run(500);
}
