/**
 * A channel that names its writers: one script for each place where the rule about them is asked.
 */
import { changeSettings, encodeKey } from '@cairn/ledger';
import { propose } from '../faults/admin.ts';
import { standardLimits } from '../world/cluster.ts';
import type { Harness, Submitted } from './harness.ts';
import { losing } from './harness.ts';
import type { Scenario } from './scenario.ts';

const bugs = ['writers'];
const oneBlock = { ...standardLimits.pipeline, blocksInFlightMax: 1 };

function refused(stage: Harness, asked: Submitted, code: string): void {
  stage.until(`${asked.id} is answered`, () => asked.reply !== null);
  const found = asked.reply?.error?.code;
  stage.check(found === code, `${asked.id} is refused with ${code}, not ${found}`);
}

/** A leader that asks nobody and takes everything. */
function makeLawless(stage: Harness, leader: string): void {
  const { submissions } = stage.channel(leader);
  submissions.receive = (request) => {
    for (let at = 0; at < request.count; at++) submissions.queue.push(request, at);
  };
  submissions.dropInvalid = (runs) => [...runs];
}

export const writerScenarios: readonly Scenario[] = [
  {
    key: 'writers at admission',
    name: 'what nobody may write never takes a place in the queue',
    bugs,
    options: { hasWriters: true, limits: { ...standardLimits, pipeline: oneBlock } },
    play(stage) {
      stage.begin();
      // Nothing commits meanwhile, so what is admitted stays in the queue.
      stage.post.rule = losing(({ message }) => message.type === 'append');
      for (let at = 0; at < 20; at++) {
        stage.submit(`before-${at}`, 'orderer1', 3_000);
        stage.run(10);
      }
      const { queue } = stage.channel('orderer1').submissions;
      const before = queue.count;
      const strangers = [
        stage.submit('unsigned', 'orderer1', 3_000, undefined, 'none'),
        stage.submit('strange', 'orderer1', 3_000, undefined, 'stranger'),
        stage.submit('forged', 'orderer1', 3_000, undefined, 'forged'),
      ];
      stage.run(100);
      stage.check(queue.count === before, `${queue.count - before} of them wait in the queue`);
      const codes = ['NOT_SIGNED', 'NOT_A_WRITER', 'NOT_SIGNED'];
      for (const [at, asked] of strangers.entries()) refused(stage, asked, codes[at]!);
      stage.finish();
    },
  },
  {
    key: 'writers at the cut',
    name: 'what waits when a channel names its writers is asked again',
    bugs,
    options: { orderers: 1 },
    play(stage) {
      stage.begin();
      const channel = stage.channel('orderer1');
      const writers = { keys: [encodeKey(stage.node('orderer1').signer.publicKey)] };
      // The settings are in force only after the submission has come.
      stage.stall('orderer1', 200);
      stage.until('the settings are taken', () =>
        propose(channel, changeSettings(channel.config, { policies: { writers } })),
      );
      // Admitted under the settings before, and cut under these.
      refused(stage, stage.submit('waiting', 'orderer1'), 'NOT_SIGNED');
      stage.until('it may be open again', () =>
        propose(channel, changeSettings(channel.config, { policies: {} })),
      );
      stage.finish();
    },
  },
  {
    key: 'writers and a lying leader',
    name: 'no follower acknowledges a forbidden write, from any leader',
    bugs,
    options: { hasWriters: true },
    play(stage) {
      stage.begin();
      const others = stage.names.filter((name) => name !== 'orderer1');
      stage.ends.add('AUTHOR');
      const before = stage.channel('orderer1').height;
      makeLawless(stage, 'orderer1');
      stage.submit('forged', 'orderer1', 1_000, undefined, 'forged');
      stage.until('the followers have stopped', () =>
        others.every((name) => stage.channel(name).problem?.code === 'AUTHOR'),
      );
      stage.check(stage.channel('orderer1').height === before, 'nothing was committed');
    },
  },
];
