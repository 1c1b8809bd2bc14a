/** Scenarios for replication with lost, delayed, duplicated and reordered messages. */
import type { SentMessage } from '../oracle/observer.ts';
import { CHANNEL, dropping, partition } from './harness.ts';
import type { Scenario } from './scenario.ts';

const five = { orderers: 5 };

export const replicationScenarios: readonly Scenario[] = [
  {
    key: 'unreliable network',
    name: 'duplicated, delayed and reordered messages have no effect',
    play(harness) {
      harness.begin();
      const { behaviour } = harness.cluster.network;
      Object.assign(behaviour, { repeatRate: 0.5, repeatWithinMs: 3_000, reorderRate: 0.9 });
      for (let each = 0; each < 30; each++) {
        harness.submit(`often-${each}`, harness.leader ?? 'orderer1', 4_000);
        harness.run(150);
        if (each === 15 && harness.leader !== null) harness.node(harness.leader).pause();
        if (each === 25) for (const name of harness.names) harness.node(name).resume();
      }
      harness.finish();
    },
  },
  {
    key: 'duplicate append',
    name: 'a duplicate append does not truncate later entries',
    play(harness) {
      harness.begin();
      // Replay protection drops duplicate frames, so deliver the duplicates directly to Raft.
      harness.interceptor.rule = ({ to, message }) => {
        const repeat = () => harness.node(to).channel(CHANNEL)?.receive(message);
        const isAppend = message.type === 'append' && message.entries.length > 0;
        if (isAppend) for (const ms of [90, 190, 290, 390]) harness.cluster.world.in(ms, repeat);
        return message.type === 'appendResponse' ? 'drop' : 'pass';
      };
      for (let each = 0; each < 4; each++) {
        harness.submit(`again-${each}`, 'orderer1');
        harness.run(105);
      }
      harness.run(200);
      harness.finish();
    },
  },
  {
    key: 'heartbeat to a diverged follower',
    name: 'a heartbeat commits nothing that the follower does not share',
    play(harness) {
      harness.begin();
      harness.interceptor.rule = partition(['orderer1'], ['orderer2', 'orderer3']);
      for (let each = 0; each < 8; each++) {
        harness.submit(`differs-${each}`, 'orderer1', 800);
        harness.run(102);
      }
      const before = harness.commit('orderer1');
      const next = harness.untilLeader(['orderer2', 'orderer3']);
      for (let each = 0; each < 3; each++) harness.committed(`agreed-${each}`, next);
      harness.interceptor.rule = dropping(
        ({ to, message }) => to === 'orderer1' && message.type === 'append',
      );
      harness.run(700);
      harness.check(
        harness.commit('orderer1') === before,
        'heartbeats commit nothing of another log',
      );
      harness.finish();
    },
  },
  {
    key: 'late answers',
    name: 'a late reply to an append from an older term is not mistaken for an empty log',
    play(harness) {
      harness.begin();
      const late = ({ from, to, message }: SentMessage) =>
        from === 'orderer1' && to === 'orderer2' && message.type === 'append';
      harness.interceptor.rule = (sent) => (late(sent) ? 'hold' : 'pass');
      for (let each = 0; each < 5; each++) harness.committed(`held-${each}`, 'orderer1');
      harness.interceptor.rule = (sent) => (late(sent) ? 'hold' : 'drop');
      harness.until('it leads no more', () => !harness.channel('orderer1').isLeader, 4_000);
      harness.interceptor.rule = dropping(late);
      harness.lead('orderer1');
      const term = harness.term('orderer1');
      harness.check(harness.term('orderer2') === term, 'orderer2 knows the term');
      harness.interceptor.release(({ message }) => message.term < term);
      harness.run(100);
      harness.finish();
    },
  },
  {
    key: 'acknowledgements during catch-up',
    name: 'a follower that catches up acknowledges only what it has',
    play(harness) {
      harness.begin();
      harness.interceptor.rule = dropping(({ to }) => to === 'orderer3');
      for (let each = 0; each < 15; each++) harness.committed(`missed-${each}`, 'orderer1');
      harness.interceptor.rule = () => 'pass';
      Object.assign(harness.cluster.network.behaviour, { reorderRate: 0.5 });
      for (let each = 0; each < 15; each++) {
        harness.submit(`live-${each}`, 'orderer1');
        harness.run(20);
      }
      harness.finish();
    },
  },
  {
    key: 'minority of disks',
    name: 'two disks of five commit nothing',
    options: five,
    play(harness) {
      harness.begin();
      const before = harness.commit('orderer1');
      harness.interceptor.rule = partition(
        ['orderer1', 'orderer2'],
        ['orderer3', 'orderer4', 'orderer5'],
      );
      const submission = harness.submit('two', 'orderer1', 8_000);
      harness.run(800);
      harness.check(harness.commit('orderer1') === before, 'nothing is committed by two of five');
      harness.check(submission.reply === null, 'nobody is told of it');
      harness.finish();
    },
  },
  {
    key: 'leader without a majority',
    name: 'a leader without a majority steps down and replies to all clients',
    play(harness) {
      harness.begin();
      harness.interceptor.rule = partition(['orderer1'], ['orderer2', 'orderer3']);
      const { last } = harness.channel('orderer1').status;
      const submission = Array.from({ length: 200 }, (_, at) =>
        harness.submit(`far-${at}`, 'orderer1', 3_000),
      );
      harness.until('it leads no more', () => !harness.channel('orderer1').isLeader, 4_000);
      harness.check(harness.channel('orderer1').status.last <= last + 12, 'its log is bounded');
      harness.until(
        'all are answered',
        () => submission.every(({ reply }) => reply !== null),
        6_000,
      );
      harness.run(300);
      harness.check(
        harness.channel('orderer1').submissions.openRequests === 0,
        'nothing is left open',
      );
      harness.finish();
    },
  },
  {
    key: 'lost appends',
    name: 'a follower that missed all appends catches up immediately',
    play(harness) {
      harness.begin();
      harness.interceptor.rule = dropping(
        ({ to, message }) => to === 'orderer3' && message.type === 'append',
      );
      for (let each = 0; each < 80; each++) harness.committed(`kept-${each}`, 'orderer1');
      harness.interceptor.rule = () => 'pass';
      harness.until(
        'it has caught up',
        () => harness.commit('orderer3') === harness.commit('orderer1'),
        2_000,
      );
      harness.finish();
    },
  },
  {
    key: 'diverged logs',
    name: 'diverged logs converge in a few messages, however long the difference',
    play(harness) {
      harness.begin();
      harness.interceptor.rule = partition(['orderer1'], ['orderer2', 'orderer3']);
      for (let each = 0; each < 9; each++) {
        harness.submit(`differs-${each}`, 'orderer1', 800);
        harness.run(102);
      }
      const next = harness.untilLeader(['orderer2', 'orderer3']);
      for (let each = 0; each < 12; each++) harness.committed(`agreed-${each}`, next);
      const before = harness.interceptor.sent.length;
      harness.interceptor.rule = () => 'pass';
      harness.untilAgreed();
      const rejected = harness.interceptor.sent
        .slice(before)
        .filter(
          ({ from, message }) =>
            from === 'orderer1' && message.type === 'appendResponse' && message.reject,
        );
      harness.check(rejected.length <= 4, `the logs met after ${rejected.length} refusals`);
      harness.finish();
    },
  },
  {
    key: 'overwritten transaction',
    name: 'no receipt is issued for a transaction whose entry was overwritten',
    play(harness) {
      harness.begin();
      harness.interceptor.rule = partition(['orderer1'], ['orderer2', 'orderer3']);
      const ids = ['one', 'two', 'three'];
      const submission = ids.map((id) => harness.submit(id, 'orderer1', 8_000));
      const next = harness.untilLeader(['orderer2', 'orderer3']);
      for (let each = 0; each < 3; each++) harness.committed(`other-${each}`, next);
      harness.interceptor.rule = () => 'pass';
      harness.until(
        'they are answered',
        () => submission.every(({ reply }) => reply !== null),
        10_000,
      );
      harness.check(
        submission.every(({ reply }) => reply?.status !== 200),
        'no receipt for what is not there',
      );
      harness.lead('orderer1');
      for (const id of ids) harness.committed(id, 'orderer1');
      harness.finish();
    },
  },
  {
    key: 'clock jumps',
    name: 'wall clock jumps of an hour cause no election, and timestamps never decrease',
    play(harness) {
      harness.begin();
      const term = harness.term('orderer1');
      for (const aheadMs of [3_600_000, -3_600_000, 0]) {
        harness.node('orderer1').clock.wallAheadMs = aheadMs;
        harness.committed(`at-${aheadMs}`, 'orderer1');
        harness.run(2_000);
      }
      harness.check(
        harness.leader === 'orderer1' && harness.term('orderer1') === term,
        'orderer1 still leads',
      );
      harness.node('orderer2').clock.wallAheadMs = -3_600_000;
      harness.lead('orderer2');
      harness.committed('behind', 'orderer2');
      harness.finish();
    },
  },
  {
    key: 'broken frames',
    name: 'broken frames are dropped, and change nothing',
    play(harness) {
      harness.begin();
      harness.cluster.network.behaviour.corruptRate = 0.5;
      harness.run(3_000);
      harness.crash('orderer1');
      harness.run(6_000);
      harness.start('orderer1');
      harness.run(3_000);
      harness.finish();
    },
  },
  {
    key: 'duplicate',
    name: 'an id is ordered once, whether the original is pending, recent or indexed',
    play(harness) {
      harness.begin();
      harness.interceptor.rule = dropping(({ from }) => from !== 'orderer1');
      const first = harness.submit('same', 'orderer1');
      const inTail = harness.submit('same', 'orderer1');
      harness.run(50);
      harness.pass();
      harness.until('both are answered', () => first.reply !== null && inTail.reply !== null);
      const recent = harness.committed('same', 'orderer1');
      harness.run(3_000);
      const indexed = harness.committed('same', 'orderer1');
      for (const { reply } of [inTail, recent, indexed]) {
        harness.check(
          reply?.block === first.reply?.block && reply?.index === first.reply?.index,
          'all receipts name one place',
        );
      }
      harness.finish();
    },
  },
  {
    key: 'duplicate after restart',
    name: 'an id is known to a leader that has just restarted, before the index has it',
    play(harness) {
      harness.begin();
      const first = harness.committed('same', 'orderer1');
      harness.run(300);
      harness.crash('orderer2');
      harness.start('orderer2');
      // Make orderer2 the leader within a second of the commit, while the committed ids are still
      // only in memory and not yet in the index.
      harness.lead('orderer2');
      const again = harness.committed('same', 'orderer2');
      harness.check(again.reply?.block === first.reply?.block, 'both receipts name one place');
      harness.finish();
    },
  },
  {
    key: 'late',
    name: 'a submission that times out while in flight is not reported as never ordered',
    play(harness) {
      harness.begin();
      harness.interceptor.rule = dropping(({ from }) => from !== 'orderer1');
      const impatient = harness.submit('in-flight', 'orderer1', 300);
      harness.run(600);
      harness.check(impatient.reply?.status === 504, 'the hasty one is answered');
      harness.finish();
    },
  },
  {
    key: 'cut ids',
    name: 'an id whose block was truncated is ordered when it is resubmitted',
    play(harness) {
      harness.begin();
      harness.interceptor.rule = partition(['orderer1'], ['orderer2', 'orderer3']);
      const submission = harness.submit('again', 'orderer1', 4_000);
      harness.untilLeader(['orderer2', 'orderer3']);
      harness.interceptor.rule = () => 'pass';
      harness.untilAgreed();
      harness.until('it is answered', () => submission.reply !== null);
      harness.lead('orderer1');
      harness.committed('again', 'orderer1');
      harness.finish();
    },
  },
  {
    key: 'late duplicate',
    name: 'a timed-out duplicate is not reported as never ordered while the original still waits',
    options: { limits: pipelineOfOne() },
    play(harness) {
      harness.begin();
      harness.interceptor.rule = dropping(({ from }) => from !== 'orderer1');
      harness.submit('in-flight', 'orderer1');
      harness.run(20);
      const patient = harness.submit('same', 'orderer1');
      const impatient = harness.submit('same', 'orderer1', 300);
      harness.run(600);
      harness.check(impatient.reply?.status === 504, 'the hasty one is answered');
      harness.check(impatient.reply?.error?.proposed !== false, 'it may still be ordered');
      harness.pass();
      harness.until('the patient one is answered', () => patient.reply !== null);
      harness.finish();
    },
  },
];

function pipelineOfOne() {
  return {
    queue: { transactionsMax: 20_000, bytesMax: 64 * 1024 * 1024 },
    pipeline: { blocksInFlightMax: 1, bytesInFlightMax: 4 * 1024 * 1024 },
    clockSkewMsMax: 10_000,
    deliverStreamsMax: 10,
    diskReserveBytes: 64 * 1024 * 1024,
  };
}
