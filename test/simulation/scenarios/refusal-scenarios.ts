/**
 * A submission ends as unknown and is repeated under its id. Whatever refuses the repeated one must not be contradicted when
 * the first one commits: one script for each row of `submissions/outcomes.ts` that can be wrong.
 */
import { changeSettings } from '@cairn/ledger';
import { propose } from '../faults/admin.ts';
import { standardLimits } from '../world/cluster.ts';
import { groups, type Harness, losing, type Submitted } from './harness.ts';
import type { Scenario } from './scenario.ts';

const ID = 'pay-1';
const oneBlock = { ...standardLimits.pipeline, blocksInFlightMax: 1 };

function freeze(stage: Harness, leader: string, frozen: boolean): void {
  const channel = stage.channel(leader);
  // A new leader takes no settings before it has committed an entry of its own.
  stage.until('the settings are taken', () =>
    propose(channel, changeSettings(channel.config, { frozen })),
  );
  stage.until('they are in force', () => channel.config.frozen === frozen);
}

/** The first submission: in the log of this leader, and on no other disk. */
function strand(stage: Harness, leader: string): void {
  const first = stage.submit(ID, leader, 300);
  stage.run(600);
  stage.check(first.reply?.error?.code === 'OUTCOME_UNKNOWN', 'its outcome is unknown');
}

function judge(stage: Harness, repeated: Submitted, among?: readonly string[]): void {
  stage.until('the repeated one is answered', () => repeated.reply !== null);
  stage.finish(among);
  const { reply } = repeated;
  const isUnknown = reply?.error === undefined || reply.error.code === 'OUTCOME_UNKNOWN';
  const after = stage.committed(ID, stage.untilLeader(among));
  stage.check(after.reply?.duplicate === true, 'the first one was ordered after all');
  stage.check(isUnknown, `and the repeated one was told ${reply?.error?.code}`);
}

export const refusalScenarios: readonly Scenario[] = [
  {
    key: 'stale refusal',
    name: 'a leader that another one has replaced refuses no id for good',
    bugs: ['promise 4'],
    play(stage) {
      stage.begin();
      freeze(stage, 'orderer1', true);
      stage.untilAgreed();
      const others = ['orderer2', 'orderer3'];
      stage.post.rule = groups(['orderer1'], others);
      stage.node('orderer1').pause();
      const next = stage.untilLeader(others);
      freeze(stage, next, false);
      stage.post.rule = losing(() => true);
      strand(stage, next);
      stage.node('orderer1').resume();
      stage.check(stage.channel('orderer1').isLeader, 'orderer1 knows of no other leader');
      const repeated = stage.submit(ID, 'orderer1', 2_000);
      stage.run(50);
      // Without the third, only the log with the first submission can win.
      const among = ['orderer1', next];
      stage.crash(...stage.names.filter((name) => !among.includes(name)));
      judge(stage, repeated, among);
    },
  },
  {
    key: 'young refusal',
    name: 'a leader that has committed nothing yet refuses no id for good',
    bugs: ['promise 4'],
    options: { limits: { ...standardLimits, pipeline: oneBlock } },
    play(stage) {
      stage.begin();
      stage.post.rule = losing(({ message }) => message.type === 'append');
      strand(stage, 'orderer1');
      stage.node('orderer1').pause();
      const next = stage.untilLeader(['orderer2', 'orderer3']);
      // It fills the pipeline, so that the next one waits in the queue until its deadline.
      stage.submit('before', next);
      stage.run(100);
      const repeated = stage.submit(ID, next, 150);
      stage.run(400);
      stage.crash(next);
      judge(
        stage,
        repeated,
        stage.names.filter((name) => name !== next),
      );
    },
  },
  {
    key: 'refusal of a follower',
    name: 'an orderer that does not lead refuses no id for good',
    bugs: ['promise 4'],
    play(stage) {
      stage.begin();
      stage.post.rule = losing(({ message }) => message.type === 'append');
      strand(stage, 'orderer1');
      judge(stage, stage.submit(ID, 'orderer2'));
    },
  },
];
