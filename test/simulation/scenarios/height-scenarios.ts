/** Scenarios in which an orderer that lacks the latest block is queried for the ledger's height. */
import { subjects } from '../world/cluster.ts';
import { CHANNEL, dropping, type Harness, partition } from './harness.ts';
import type { Scenario } from './scenario.ts';

interface SubmissionReply {
  readonly error?: { readonly retryable: boolean };
  readonly block?: { readonly number: number };
  readonly leader?: string | null;
  readonly height?: number;
}

/** NATS picks the orderer that serves a request, so several are needed to reach each. */
const REPETITIONS = 16;

/** Some orderer has shown a ledger of this height, so no later reply may report a shorter one. */
function checkReads(harness: Harness, height: number): void {
  const bus = harness.cluster.connectClient('height-reader');
  const requests = Array.from({ length: REPETITIONS }).flatMap(() => [
    [subjects.fetch(CHANNEL), 'newest'] as const,
    [subjects.info(CHANNEL), ''] as const,
  ]);
  const replies: SubmissionReply[] = [];
  for (const [subject, text] of requests) {
    bus.request(subject, Buffer.from(text), { timeoutMs: 10_000 }, (outcome) => {
      if (outcome.kind === 'reply')
        replies.push(JSON.parse(`${Buffer.from(outcome.message.payload)}`));
    });
  }
  harness.until('the reads are answered', () => replies.length === requests.length);
  for (const { error, block, leader, height: reported } of replies) {
    // Without a leader, `info` describes only the orderer that replies.
    if (error?.retryable || leader === null) continue;
    const seen = block === undefined ? reported : block.number + 1;
    harness.check(
      seen !== undefined && seen >= height,
      `a reply has height ${seen}, not ${height}`,
    );
  }
}

export const heightScenarios: readonly Scenario[] = [
  {
    key: 'height on a lagging follower',
    name: 'a follower that lacks the latest block reports no older one as the latest',
    play(harness) {
      harness.begin();
      harness.interceptor.rule = dropping(
        ({ to, message }) => to === 'orderer3' && message.type === 'append',
      );
      checkReads(harness, harness.committed('latest', 'orderer1').reply!.block! + 1);
      harness.finish();
    },
  },
  {
    key: 'height on a deposed leader',
    name: 'a deposed leader does not report its own last block as the latest',
    play(harness) {
      harness.begin();
      const others = ['orderer2', 'orderer3'];
      harness.interceptor.rule = partition(['orderer1'], others);
      harness.node('orderer1').pause();
      const { reply } = harness.committed('latest', harness.untilLeader(others));
      harness.node('orderer1').resume();
      harness.check(harness.channel('orderer1').isLeader, 'orderer1 knows of no other leader');
      checkReads(harness, reply!.block! + 1);
      harness.finish();
    },
  },
  {
    key: 'height on a slow disk',
    name: 'a leader whose disk is behind does not omit a block that a follower has shown',
    play(harness) {
      harness.begin();
      const { height } = harness.channel('orderer1');
      harness.stall('orderer1', 300);
      harness.submit('latest', 'orderer1');
      harness.until('a follower has the block', () => harness.channel('orderer2').height > height);
      harness.check(harness.channel('orderer1').height === height, 'the leader lacks the block');
      checkReads(harness, height + 1);
      harness.finish();
    },
  },
  {
    key: 'height in transit',
    name: "a follower does not answer a new read with the leader's reply to an earlier one",
    play(harness) {
      harness.begin();
      const { cluster } = harness;
      harness.interceptor.rule = dropping(
        ({ to, message }) => to === 'orderer3' && message.type === 'append',
      );
      cluster.network.clog('orderer1', 'orderer3', cluster.world.nowMs + 90);
      const bus = cluster.connectClient('earlier-reader');
      for (let count = 0; count < REPETITIONS; count++) {
        bus.request(subjects.info(CHANNEL), new Uint8Array(0), { timeoutMs: 10_000 }, () => {});
      }
      harness.run(20);
      checkReads(harness, harness.committed('latest', 'orderer1').reply!.block! + 1);
      harness.finish();
    },
  },
];
