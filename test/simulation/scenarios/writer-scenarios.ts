/** Scenarios for a channel with a writer policy, one for each place where it is enforced. */
import { changeSettings, encodeKey } from '@cairn/ledger';
import { propose } from '../faults/admin.ts';
import { standardLimits } from '../world/cluster.ts';
import type { Harness, Submitted } from './harness.ts';
import { dropping } from './harness.ts';
import type { Scenario } from './scenario.ts';

const oneBlock = { ...standardLimits.pipeline, blocksInFlightMax: 1 };

function rejected(harness: Harness, submission: Submitted, code: string): void {
  harness.until(`${submission.id} is answered`, () => submission.reply !== null);
  const found = submission.reply?.error?.code;
  harness.check(found === code, `${submission.id} is refused with ${code}, not ${found}`);
}

/** Makes the leader admit every transaction without checking it. */
function disableAdmissionChecks(harness: Harness, leader: string): void {
  const { submissions } = harness.channel(leader);
  submissions.receive = (request) => {
    for (let at = 0; at < request.count; at++) submissions.queue.push(request, at);
  };
  submissions.dropInvalid = (runs) => [...runs];
}

export const writerScenarios: readonly Scenario[] = [
  {
    key: 'writers at admission',
    name: 'an unauthorized transaction never enters the queue',
    options: { hasWriters: true, limits: { ...standardLimits, pipeline: oneBlock } },
    play(harness) {
      harness.begin();
      // Block commits, so that admitted transactions stay in the queue.
      harness.interceptor.rule = dropping(({ message }) => message.type === 'append');
      for (let at = 0; at < 20; at++) {
        harness.submit(`before-${at}`, 'orderer1', 3_000);
        harness.run(10);
      }
      const { queue } = harness.channel('orderer1').submissions;
      const before = queue.count;
      const strangers = [
        harness.submit('unsigned', 'orderer1', 3_000, undefined, 'none'),
        harness.submit('strange', 'orderer1', 3_000, undefined, 'stranger'),
        harness.submit('forged', 'orderer1', 3_000, undefined, 'forged'),
      ];
      harness.run(100);
      harness.check(queue.count === before, `${queue.count - before} of them wait in the queue`);
      const codes = ['NOT_SIGNED', 'NOT_A_WRITER', 'NOT_SIGNED'];
      for (const [at, submission] of strangers.entries()) rejected(harness, submission, codes[at]!);
      harness.finish();
    },
  },
  {
    key: 'writers at the cut',
    name: 'queued transactions are checked again when a writer policy takes effect',
    options: { orderers: 1 },
    play(harness) {
      harness.begin();
      const channel = harness.channel('orderer1');
      const writers = { keys: [encodeKey(harness.node('orderer1').signer.publicKey)] };
      // Delay the new settings until after the submission arrives.
      harness.stall('orderer1', 200);
      harness.until('the settings are taken', () =>
        propose(channel, changeSettings(channel.config, { policies: { writers } })),
      );
      // The transaction is admitted under the old settings, but its block is cut under the new
      // ones.
      rejected(harness, harness.submit('waiting', 'orderer1'), 'NOT_SIGNED');
      harness.until('it may be open again', () =>
        propose(channel, changeSettings(channel.config, { policies: {} })),
      );
      harness.finish();
    },
  },
  {
    key: 'writers and a lying leader',
    name: 'no follower acknowledges a forbidden write, from any leader',
    options: { hasWriters: true },
    play(harness) {
      harness.begin();
      const others = harness.names.filter((name) => name !== 'orderer1');
      harness.allowedErrors.add('AUTHOR');
      const before = harness.channel('orderer1').height;
      disableAdmissionChecks(harness, 'orderer1');
      harness.submit('forged', 'orderer1', 1_000, undefined, 'forged');
      harness.until('the followers have stopped', () =>
        others.every((name) => harness.channel(name).problem?.code === 'AUTHOR'),
      );
      harness.check(harness.channel('orderer1').height === before, 'nothing was committed');
    },
  },
];
