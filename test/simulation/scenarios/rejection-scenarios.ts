/**
 * Scenarios in which a submission with an unknown outcome is retried under the same id. The reply
 * to the retry must remain true when the first attempt commits. There is one scenario for each row
 * of `order/submissions/outcomes.ts` that could get this wrong, and one for the order of a batch.
 */
import { changeSettings, encodeBodyTransaction, parseTxId } from '@cairn/ledger';
import { encodeBatch } from '@cairn/transport';
import { propose } from '../faults/admin.ts';
import { standardLimits, subjects } from '../world/cluster.ts';
import { CHANNEL, dropping, type Harness, partition, type Submitted } from './harness.ts';
import type { Scenario } from './scenario.ts';

const ID = 'pay-1';
const oneBlock = { ...standardLimits.pipeline, blocksInFlightMax: 1 };

function freeze(harness: Harness, leader: string, frozen: boolean): void {
  const channel = harness.channel(leader);
  // A new leader rejects settings until it has committed an entry of its own term.
  harness.until('the settings are taken', () =>
    propose(channel, changeSettings(channel.config, { frozen })),
  );
  harness.until('they are in force', () => channel.config.frozen === frozen);
}

/** Leaves the first attempt in this leader's log, and on no other disk. */
function strand(harness: Harness, leader: string): void {
  const first = harness.submit(ID, leader, 300);
  harness.run(600);
  harness.check(first.reply?.error?.code === 'OUTCOME_UNKNOWN', 'its outcome is unknown');
}

function checkRetry(harness: Harness, repeated: Submitted, among?: readonly string[]): void {
  harness.until('the repeated one is answered', () => repeated.reply !== null);
  harness.finish(among);
  const { reply } = repeated;
  const isUnknown = reply?.error === undefined || reply.error.code === 'OUTCOME_UNKNOWN';
  const after = harness.committed(ID, harness.untilLeader(among));
  harness.check(after.reply?.duplicate === true, 'the first one was ordered after all');
  harness.check(isUnknown, `and the repeated one was told ${reply?.error?.code}`);
}

export const rejectionScenarios: readonly Scenario[] = [
  {
    key: 'stale refusal',
    name: 'a deposed leader issues no final rejection',
    play(harness) {
      harness.begin();
      freeze(harness, 'orderer1', true);
      harness.untilAgreed();
      const others = ['orderer2', 'orderer3'];
      harness.interceptor.rule = partition(['orderer1'], others);
      harness.node('orderer1').pause();
      const next = harness.untilLeader(others);
      freeze(harness, next, false);
      harness.interceptor.rule = dropping(() => true);
      strand(harness, next);
      harness.node('orderer1').resume();
      harness.check(harness.channel('orderer1').isLeader, 'orderer1 knows of no other leader');
      const repeated = harness.submit(ID, 'orderer1', 2_000);
      harness.run(50);
      // With the third node down, only the node whose log holds the first attempt can win the
      // election.
      const among = ['orderer1', next];
      harness.crash(...harness.names.filter((name) => !among.includes(name)));
      checkRetry(harness, repeated, among);
    },
  },
  {
    key: 'young refusal',
    name: 'a leader that has not committed an entry yet issues no final rejection',
    options: { limits: { ...standardLimits, pipeline: oneBlock } },
    play(harness) {
      harness.begin();
      harness.interceptor.rule = dropping(({ message }) => message.type === 'append');
      strand(harness, 'orderer1');
      harness.node('orderer1').pause();
      const next = harness.untilLeader(['orderer2', 'orderer3']);
      // Fill the pipeline, so that the retry waits in the queue until its deadline.
      harness.submit('before', next);
      harness.run(100);
      const repeated = harness.submit(ID, next, 150);
      harness.run(400);
      harness.crash(next);
      checkRetry(
        harness,
        repeated,
        harness.names.filter((name) => name !== next),
      );
    },
  },
  {
    key: 'refusal of a follower',
    name: 'a follower issues no final rejection',
    play(harness) {
      harness.begin();
      harness.interceptor.rule = dropping(({ message }) => message.type === 'append');
      strand(harness, 'orderer1');
      checkRetry(harness, harness.submit(ID, 'orderer2'));
    },
  },
  {
    key: 'prefix of a batch',
    name: 'a full queue admits no transaction of a batch after one that it rejected',
    options: { limits: { ...standardLimits, queue: { transactionsMax: 100, bytesMax: 1_024 } } },
    play(harness) {
      harness.begin();
      const members = [600, 600, 1].map((bytes, at) => {
        const transaction = { id: parseTxId(`row-${at}`), payload: new Uint8Array(bytes) };
        return { transaction, bodyBytes: encodeBodyTransaction(transaction).length };
      });
      const subject = subjects.batchTo(CHANNEL, 'orderer1');
      const client = harness.cluster.connectClient('client');
      client.request(subject, encodeBatch(members), { timeoutMs: 5_000 }, () => {});
      harness.run(2_000);
      const isOrdered = (id: string): boolean =>
        harness
          .node('orderer1')
          .orderer!.store.channel(harness.channel('orderer1').channelId)
          .lookup(id) !== null;
      harness.check(isOrdered('row-0') && !isOrdered('row-1'), 'only one large transaction fits');
      harness.check(
        !isOrdered('row-2'),
        'the small transaction does not overtake the rejected one',
      );
    },
  },
];
