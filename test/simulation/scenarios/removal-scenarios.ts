/**
 * Who leaves a channel: what it may still do, and what it must not.
 */
import { nodeOf } from '@cairn/ledger';
import { changedBatch, propose } from '../faults/admin.ts';
import type { SentMessage } from '../oracle/observer.ts';
import { CHANNEL, type Harness, isAnyVote, losing } from './harness.ts';
import type { Scenario } from './scenario.ts';

const OTHER = 'another';
const four = { orderers: 4 };
const fourWithAnother = { ...four, channels: [CHANNEL, OTHER] };

export const removalScenarios: readonly Scenario[] = [
  {
    key: 'B-52',
    name: 'a leader that is removed leaves, and disturbs nobody after it',
    bugs: ['B-52', 'B-33'],
    options: four,
    play(stage) {
      stage.begin();
      const rest = ['orderer2', 'orderer3', 'orderer4'];
      stage.change('orderer1', { orderer1: null });
      const next = stage.untilLeader(rest);
      stage.committed('without', next);
      const term = stage.term(next);
      stage.crash('orderer1');
      stage.start('orderer1');
      stage.run(6_000);
      stage.check(stage.term(next) <= term + 1, 'the term stays');
      stage.check(stage.leader !== 'orderer1', 'orderer1 does not lead');
      stage.crash('orderer1');
      stage.finish(rest);
    },
  },
  {
    key: 'B-52 elected',
    name: 'a leader that finishes its own removal ends with it',
    bugs: ['B-52'],
    options: four,
    play(stage) {
      stage.begin();
      const rest = ['orderer2', 'orderer3', 'orderer4'];
      // The new members, the membership change, the next leader's empty entry, and the end of the change.
      const last = stage.channel('orderer1').status.last + 4;
      const isLastStep = ({ message }: SentMessage) =>
        message.type === 'append' &&
        message.entries.some(({ kind, index }) => kind === 'config' && index >= last);
      stage.post.rule = losing((sent) => isLastStep(sent) && sent.to !== 'orderer1');
      stage.change('orderer1', { orderer1: null });
      const next = stage.untilLeader(rest);
      stage.until('orderer1 has it', () => stage.channel('orderer1').status.last >= last);
      stage.crash(next);
      stage.post.rule = losing((sent) => isAnyVote(sent) && sent.from !== 'orderer1');
      stage.untilLeader(['orderer1']);
      stage.pass();
      const others = rest.filter((name) => name !== next);
      stage.committed('without', stage.untilLeader(others));
      stage.check(!stage.channel('orderer1').isLeader, 'orderer1 does not lead');
      stage.crash('orderer1');
      stage.finish(rest);
    },
  },
  {
    key: 'B-53',
    name: 'who is removed and added again is another node',
    bugs: ['B-53'],
    options: four,
    play(stage) {
      stage.begin();
      stage.crash('orderer4');
      const rest = ['orderer1', 'orderer2', 'orderer3'];
      stage.change('orderer1', { orderer4: null });
      stage.until('it has no node', () => !nodeOf(stage.channel('orderer1').config, 'orderer4'));
      stage.until('the change is finished', () => stage.isSettled('orderer1'));
      stage.change('orderer1', { orderer4: 'learner' });
      stage.start('orderer4');
      const { config } = stage.channel('orderer1');
      const node = () => nodeOf(stage.channel('orderer1').config, 'orderer4');
      stage.until('it has a node again', () => node() !== undefined);
      stage.check(node()?.id === config.nextNodeId, 'its id is a new one');
      stage.finish(rest);
    },
  },
  {
    key: 'removed from one',
    name: 'who is removed from one channel counts in its others after a restart',
    bugs: [],
    options: fourWithAnother,
    play(stage) {
      stage.begin();
      stage.change('orderer1', { orderer4: null });
      untilItKnows(stage, 'orderer4');
      stage.crash('orderer4', 'orderer3');
      stage.start('orderer4');
      const leads = () => stage.cluster.leader(OTHER)?.channel ?? null;
      const isProposed = () => {
        const channel = leads();
        return channel !== null && propose(channel, changedBatch(channel.config, 7, 50)!);
      };
      stage.until('somebody leads the other channel', isProposed);
      stage.until('three of four commit there', () => {
        const own = stage.node('orderer4').channel(OTHER);
        return own?.config.batch.maxTransactions === 7;
      });
      stage.check(!stage.channel('orderer4').isLeader, 'it does not lead where it was removed');
      stage.finish(['orderer1', 'orderer2', 'orderer3']);
    },
  },
  {
    key: 'removed voter',
    name: 'who is removed votes on for those who do not know yet that they need it no more',
    bugs: [],
    options: fourWithAnother,
    play(stage) {
      stage.begin();
      const others = ['orderer2', 'orderer3'];
      const channel = stage.channel('orderer1');
      stage.change('orderer1', { orderer4: null });
      stage.until('the change is entered', () => channel.config.outgoing.length > 0, 2_000);
      // Its end needs both others now, and they have it before its leader hears of that.
      stage.post.rule = losing(({ from, to }) => from === 'orderer4' && to === 'orderer1');
      const begun = channel.status.last;
      stage.until('both others have its end', () => {
        const { last } = channel.status;
        return last > begun && others.every((name) => stage.channel(name).status.last === last);
      });
      stage.post.rule = losing(({ from, to }) => from === 'orderer1' && others.includes(to));
      untilItKnows(stage, 'orderer4');
      stage.crash('orderer1', 'orderer4');
      stage.check(
        others.every((name) => stage.channel(name).config.outgoing.length > 0),
        'the others know nothing of the end',
      );
      stage.pass();
      stage.run(5_000);
      stage.check(stage.leader === null, 'two of four elect nobody');
      stage.start('orderer4');
      stage.untilLeader(others);
      stage.finish(['orderer1', ...others]);
    },
  },
];

/** It was removed, and its disk knows. */
function untilItKnows(stage: Harness, name: string): void {
  stage.until(`${name} knows that it is removed`, () => !stage.channel(name).membership.isMember);
  stage.run(500);
}
