/** Scenarios for durability, crash recovery and damaged data. */

import { CHANNEL, dropping, type Harness, isGrant, isVote, type Submitted } from './harness.ts';
import type { Scenario } from './scenario.ts';

const five = { orderers: 5 };

/** Commits a block on orderers 1 to 3 of five, and keeps it from reaching the other two. */
function commitOnBareQuorum(harness: Harness): void {
  harness.begin();
  const behind = ['orderer4', 'orderer5'];
  harness.interceptor.rule = dropping(
    ({ to, message }) =>
      behind.includes(to) && message.type === 'append' && message.entries.length > 0,
  );
  harness.committed('kept', 'orderer1');
}

export const durabilityScenarios: readonly Scenario[] = [
  {
    key: 'stalled disk',
    name: "another node leads for as long as the leader's disk is stalled",
    play(harness) {
      harness.begin();
      harness.stall('orderer1', 12_000);
      const inFlight = harness.submit('in-flight', 'orderer1', 10_000);
      harness.until(
        'another one leads',
        () => [null, 'orderer1'].indexOf(harness.leader) < 0,
        1_500,
      );
      const next = harness.untilLeader(['orderer2', 'orderer3']);
      harness.committed('meanwhile', next);
      harness.until('the client is told to ask again', () => inFlight.reply !== null, 300);
      harness.check(inFlight.reply?.status === 504, 'it may be ordered');
      harness.check(
        harness.committed('in-flight', next).reply?.duplicate === true,
        'it was ordered',
      );
      const before = harness.leaders.length;
      harness
        .channel(next)
        .leadership.transferTo(harness.channel(next).membership.nodeNamed('orderer1')!);
      harness.run(3_000);
      harness.crash(next);
      harness.run(3_000);
      harness.start(next);
      harness.run(3_000);
      const leaders = harness.leaders.slice(before).map(({ node }) => node);
      harness.check(!leaders.includes('orderer1'), 'it does not lead while its disk stands still');
      harness.finish();
    },
  },
  {
    key: 'durable vote',
    name: 'a vote is on disk before it is sent',
    play(harness) {
      harness.begin();
      harness.crash('orderer1');
      const before = harness.interceptor.sent.length;
      harness.stall('orderer3', 6_000);
      harness.interceptor.rule = dropping(
        (sent) => sent.from === 'orderer3' && sent.message.type === 'vote',
      );
      harness.until(
        'orderer2 asks for votes',
        () => harness.interceptor.sent.slice(before).some(isVote),
        5_000,
      );
      harness.run(500);
      const grants = harness.interceptor.sent
        .slice(before)
        .filter((sent) => isGrant(sent) && sent.from === 'orderer3');
      harness.check(grants.length === 0, 'no vote leaves before it is on disk');
      harness.crash('orderer3');
      harness.finish();
    },
  },
  {
    key: 'durable vote request',
    name: 'a candidate asks for votes only once its term and own vote are on disk',
    play(harness) {
      harness.begin();
      const before = harness.interceptor.sent.length;
      harness.crash('orderer1');
      harness.stall('orderer2', 8_000);
      harness.interceptor.rule = dropping(
        ({ from, message }) => from === 'orderer3' && message.type === 'vote',
      );
      harness.run(5_000);
      const submission = harness.interceptor.sent.slice(before).filter(isVote);
      harness.check(
        submission.every(({ from }) => from !== 'orderer2'),
        'no vote request leaves before the disk has it',
      );
      harness.crash('orderer2');
      harness.finish();
    },
  },
  {
    key: 'vote from before a crash',
    name: 'a vote granted before the candidate crashed does not count after it',
    play(harness) {
      harness.begin();
      harness.crash('orderer1');
      const mute = ({ from, message }: { from: string; message: { type: string } }) =>
        from === 'orderer3' && message.type === 'vote';
      harness.interceptor.rule = (sent) => (mute(sent) ? 'drop' : isGrant(sent) ? 'hold' : 'pass');
      harness.until('a vote is granted', () => harness.interceptor.held.length > 0);
      harness.crash('orderer2');
      harness.start('orderer2');
      const { term } = harness.interceptor.held[0]!.message;
      harness.interceptor.release();
      harness.run(200);
      harness.check(
        harness.leaders.every((each) => each.term !== term),
        `nobody leads in term ${term}`,
      );
      harness.finish();
    },
  },
  {
    key: 'durable append',
    name: 'an append is acknowledged only once it is on disk',
    play(harness) {
      harness.begin();
      const before = harness.commit('orderer1');
      harness.stall('orderer3', 3_000);
      harness.interceptor.rule = dropping(
        ({ from, to }) => from === 'orderer2' || to === 'orderer2',
      );
      const submission = harness.submit('slow', 'orderer1');
      harness.run(800);
      checkNotCommitted(harness, submission, before);
      harness.crash('orderer1', 'orderer3');
      harness.finish();
    },
  },
  {
    key: 'atomic write',
    name: 'the term, vote, truncation and entries reach the disk atomically',
    play(harness) {
      harness.begin();
      for (const moment of ['beforeWrite', 'afterWrite', 'beforeSync', 'afterSync'] as const) {
        const old = harness.untilLeader();
        leaveBehind(harness, old, moment);
        harness.node(old).crashPoint = { at: 'disk', moment };
        harness.pass();
        harness.run(1_500);
        harness.start(old);
        harness.untilAgreed();
      }
      harness.finish();
    },
  },
  {
    key: 'durable leader copy',
    name: 'a leader counts its own copy only once it is on its disk',
    play(harness) {
      harness.begin();
      const before = harness.commit('orderer1');
      harness.stall('orderer1', 3_000);
      harness.interceptor.rule = dropping(({ to }) => to === 'orderer3');
      const submission = harness.submit('half', 'orderer1');
      harness.run(700);
      checkNotCommitted(harness, submission, before);
      harness.crash('orderer1');
      harness.finish();
    },
  },
  {
    key: 'disk error',
    name: 'a disk error stops the process, and a restart recovers',
    play: (harness) => failingDisk(harness, 'error'),
  },
  {
    key: 'full disk',
    name: 'a full disk stops the process without a partial write',
    options: { channels: [CHANNEL, 'another'] },
    play: (harness) => failingDisk(harness, 'full'),
  },
  {
    key: 'no room',
    name: 'an orderer stops writing below half of its disk reserve, and resumes automatically',
    play(harness) {
      harness.begin();
      // Fill orderer3's disk. The other two still form a majority, so the leader keeps sending
      // entries.
      harness.fill('orderer3', 0);
      harness.run(2_000);
      const before = harness.channel('orderer3').status.last;
      harness.committed('early', 'orderer1');
      harness.run(1_000);
      const after = harness.channel('orderer3').status.last;
      harness.check(after === before, 'nothing is appended to a full disk');
      harness.fill('orderer3', Number.POSITIVE_INFINITY);
      harness.run(1_000);
      harness.finish();
    },
  },
  {
    key: 'overwritten pending write',
    name: 'a pending write does not make entries durable that have replaced its content',
    options: five,
    play(harness) {
      harness.begin();
      const index = harness.channel('orderer1').status.last + 1;
      const side = ['orderer2', 'orderer4', 'orderer5'];
      harness.stall('orderer3', 10_000);
      const { stalledUntilMs } = harness.node('orderer3').disk.behaviour;
      harness.interceptor.rule = dropping(
        ({ from, to }) => side.includes(from) !== side.includes(to),
      );
      harness.submit('replaced', 'orderer1');
      harness.until('orderer3 has it', () => harness.channel('orderer3').status.last >= index);
      harness.crash('orderer1');
      harness.untilLeader(side);
      harness.pass();
      harness.until('orderer3 knows it committed', () => harness.commit('orderer3') >= index);
      harness.whenDurable = (node) => {
        if (node === 'orderer3') harness.stall(node, 1_000);
      };
      const isDone = () => harness.node('orderer3').disk.behaviour.stalledUntilMs > stalledUntilMs;
      harness.until('the write under way is done', isDone);
      harness.whenDurable = () => {};
      harness.run(500);
      harness.check(
        harness.channel('orderer3').status.applied < index,
        'nothing is applied that is not on the own disk',
      );
      harness.crash('orderer3');
      harness.finish();
    },
  },
  {
    key: 'reads after restart',
    name: 'served blocks are still available after a restart, without a leader',
    play(harness) {
      harness.begin();
      harness.committed('shown', 'orderer1');
      harness.run(300);
      const heights = harness.names.map((name) => harness.channel(name).visible.height);
      harness.crash(...harness.names);
      for (const [at, name] of harness.names.entries()) {
        harness.start(name);
        harness.run(500);
        const { height: visibleHeight } = harness.channel(name).visible;
        harness.check(visibleHeight >= heights[at]!, `${name} shows ${visibleHeight} blocks again`);
        harness.crash(name);
      }
      harness.finish();
    },
  },
  {
    key: 'damaged record',
    name: 'a record that does not match its checksum is not used',
    play(harness) {
      harness.begin();
      damagedStart(harness, 'S', (state) => {
        state[15]! ^= 1;
      });
    },
  },
  {
    key: 'torn record',
    name: 'a torn record is not used',
    play(harness) {
      harness.begin();
      damagedStart(harness, 'L', (entry) => {
        entry.fill(0, entry.length / 2);
      });
    },
  },
  {
    key: 'damaged block',
    name: 'a damaged block is never served',
    play(harness) {
      harness.begin();
      for (let each = 0; each < 5; each++) harness.committed(`block-${each}`, 'orderer1');
      harness.run(2_500);
      harness.crash('orderer3');
      harness.damage('orderer3', 'B', (block) => flip(block, block.length - 2), 3);
      harness.allowedErrors.add('RECORD_DAMAGED');
      harness.start('orderer3');
      harness.run(500);
      const whole = harness.channel('orderer1');
      for (let number = 0; number < whole.height; number++) {
        const bytes = served(harness, number);
        const isRight =
          bytes === null || Buffer.compare(bytes, whole.visible.bytesOf(number)) === 0;
        harness.check(isRight, `orderer3 shows another block ${number}`);
      }
      harness.finish(['orderer1', 'orderer2']);
    },
  },
  {
    key: 'damaged last entry',
    name: 'a damaged last entry is not mistaken for the end of the log',
    play(harness) {
      harness.begin();
      damagedStart(harness, 'L', (entry) => flip(entry, 3));
    },
  },
  {
    key: 'lost directory',
    name: 'a member whose directory is gone does not vote',
    options: five,
    play(harness) {
      harness.begin();
      harness.interceptor.rule = dropping(({ from, to }) =>
        [from, to].some((name) => name === 'orderer4' || name === 'orderer5'),
      );
      harness.committed('kept', 'orderer1');
      // Restart every node, so that the others can know of orderer3's old data directory only from
      // their own disks.
      harness.crash(...harness.names);
      harness.node('orderer3').disk.wipe();
      harness.allowedErrors.add('VOTER_DIRECTORY_EMPTY');
      harness.pass();
      harness.start('orderer3', 'orderer4', 'orderer5');
      harness.run(6_000);
      harness.check(harness.leader === null, 'nobody leads without what was committed');
      harness.finish(['orderer1', 'orderer2', 'orderer4', 'orderer5']);
    },
  },
  {
    key: 'last copy',
    name: 'a damaged member keeps its data until a quorum without it has every committed block',
    options: five,
    play(harness) {
      commitOnBareQuorum(harness);
      harness.crash('orderer3');
      harness.allowedErrors.add('DATA_DAMAGED');
      harness.damage('orderer3', 'B', (block) => block.fill(0));
      harness.start('orderer3');
      const hasDiscarded = () => harness.node('orderer3').orderer!.store.left().length > 0;
      harness.run(10_000);
      harness.check(
        !hasDiscarded(),
        'orderer3 keeps its copy while only two others have the block',
      );
      harness.pass();
      harness.until('orderer3 replaces its copy once the others have the block', hasDiscarded);
      harness.finish();
    },
  },
  {
    key: 'replaced copy',
    name: 'a damaged copy keeps a block that the others have lost, also across a restart',
    play(harness) {
      harness.begin();
      for (let each = 0; each < 40; each++) harness.committed(`block-${each}`, 'orderer1');
      harness.run(2_500);
      harness.crash('orderer3');
      harness.allowedErrors.add('RECORD_DAMAGED').add('DATA_DAMAGED');
      harness.damage('orderer3', 'B', (block) => block.fill(0));
      harness.start('orderer3');
      const node = harness.node('orderer3');
      harness.until(
        'orderer3 starts a new copy',
        () => node.orderer!.store.left().length > 0,
        15_000,
      );
      const damageOthers = () => {
        for (const name of ['orderer1', 'orderer2']) {
          const { content } = harness.node(name).disk;
          const back = content.keys().filter((key) => key[5] === 'B').length - 1 - 20;
          harness.damage(name, 'B', (block) => flip(block, 9), back);
        }
      };
      damageOthers();
      harness.run(3_000);
      harness.crash('orderer3');
      harness.start('orderer3');
      harness.run(3_000);
      const oldKeys = () =>
        node.disk.content.keys().filter((key) => key.startsWith('\x10\0\0\0\0'));
      harness.check(oldKeys().length > 0, 'the old copy is kept while the new one is incomplete');
      // Flipping the same bit again repairs the block.
      damageOthers();
      harness.until('the old copy is deleted', () => oldKeys().length === 0, 60_000);
      harness.check(node.disk.files.length === 0, 'no block was abandoned');
      harness.finish();
    },
  },
  {
    key: 'replaced directory',
    name: 'a new directory does not vote as the one that it replaces',
    options: five,
    play(harness) {
      commitOnBareQuorum(harness);
      harness.crash('orderer3');
      const wiped = harness.node('orderer3');
      wiped.disk.wipe();
      harness.start('orderer3');
      harness.run(3_000);
      // A current leader does not yet invite the wiped orderer to rejoin, but a leader of release
      // 0.6 would. Simulate that invitation.
      const { channelId } = harness.channel('orderer1');
      wiped.orderer!.bootstrap.invited('orderer1', CHANNEL, channelId, true);
      harness.until('orderer3 has the channel', () => wiped.channel(CHANNEL) !== undefined);
      harness.crash('orderer1', 'orderer2');
      harness.pass();
      harness.run(6_000);
      harness.check(harness.leader === null, 'nobody leads without what was committed');
      harness.finish();
    },
  },
  {
    key: 'founded anew',
    name: 'two of three members with empty directories do not start a second history',
    play(harness) {
      const lost = ['orderer1', 'orderer2'];
      harness.begin();
      const precious = harness.committed('precious', 'orderer1');
      harness.untilAgreed();
      harness.run(1_000);
      for (const name of lost) harness.node(name).disk.backUp();
      harness.crash(...harness.names);
      for (const name of lost) harness.node(name).disk.wipe();
      harness.start(...lost);
      harness.run(6_000);
      harness.check(harness.leader === null, 'two empty directories elect nobody');
      const after = lost.map((name) => harness.submit('after', name, 500));
      harness.run(2_000);
      harness.check(
        after.every(({ reply }) => reply?.status === 503),
        `nothing is acknowledged: ${JSON.stringify(after)}`,
      );
      harness.start('orderer3');
      harness.run(2_000);
      const { height } = harness.channel('orderer3');
      harness.check(height > precious.reply!.block!, 'the one that has the ledger keeps it');
      harness.crash(...lost);
      for (const name of lost) harness.node(name).disk.rollBack();
      harness.finish();
    },
  },
  {
    key: 'restored directory',
    name: 'a member whose directory lacks acknowledged data does not vote',
    play(harness) {
      harness.begin();
      harness.crash('orderer3');
      harness.node('orderer3').disk.backUp();
      harness.start('orderer3');
      restartFromBackup(harness);
    },
  },
  {
    key: 'restore detected by acknowledgements',
    name: "a restored copy that looks like a crash is detected by the orderer's acknowledgements",
    play(harness) {
      harness.begin();
      harness.node('orderer3').disk.backUp();
      restartFromBackup(harness);
    },
  },
  {
    key: 'undetectable restore',
    name: 'votes are not requested from a member that could not detect an older copy of the candidate',
    play(harness) {
      harness.begin();
      harness.crash('orderer1', 'orderer3');
      harness.stall('orderer2', 10_000);
      // As a candidate whose vote is not on disk, orderer2 would grant no pre-vote.
      harness.interceptor.rule = dropping(
        ({ from, message }) => from === 'orderer2' && message.type === 'vote',
      );
      const before = harness.interceptor.sent.length;
      harness.start('orderer3');
      const sent = () => harness.interceptor.sent.slice(before);
      const isRequested = () => sent().some((each) => each.from === 'orderer3' && isVote(each));
      const isEncouraged = () =>
        sent().some(
          ({ from, message }) =>
            from === 'orderer2' && message.type === 'voteResponse' && message.granted,
        );
      harness.until('orderer2 would vote for orderer3', isEncouraged, 8_000);
      harness.run(100);
      harness.check(!isRequested(), 'the start of orderer3 is not on the disk of orderer2 yet');
      harness.finish();
    },
  },
  {
    key: 'restore detected by start count',
    name: 'a restored copy is detected by its start count after the others forget its acknowledgements',
    play(harness) {
      harness.begin();
      harness.crash('orderer3');
      harness.node('orderer3').disk.backUp();
      harness.start('orderer3');
      harness.untilAgreed();
      restartFromBackup(harness, ['orderer1', 'orderer2']);
    },
  },
];

/** Restarts orderer3 from its backup, after restarting the given other nodes. */
function restartFromBackup(harness: Harness, restarted: readonly string[] = []): void {
  harness.committed('kept', 'orderer1');
  harness.untilAgreed();
  harness.crash('orderer3');
  harness.node('orderer3').disk.rollBack();
  for (const name of restarted) {
    harness.crash(name);
    harness.start(name);
  }
  harness.allowedErrors.add('DATA_OLDER_THAN_ACKNOWLEDGED');
  harness.start('orderer3');
  harness.until('orderer3 is told', () => harness.channel('orderer3').state === 'failed', 5_000);
  harness.finish(['orderer1', 'orderer2']);
}

/** Isolates the leader with uncommitted entries, while the others elect a new leader and commit. */
function leaveBehind(harness: Harness, old: string, word: string): void {
  harness.interceptor.rule = dropping(({ from, to }) => from === old || to === old);
  for (let each = 0; each < 3; each++) harness.submit(`alone-${word}-${each}`, old, 300);
  const next = harness.untilLeader(harness.names.filter((name) => name !== old));
  harness.committed(`together-${word}`, next);
}

function failingDisk(harness: Harness, failure: 'error' | 'full'): void {
  harness.begin();
  harness.allowedErrors.add('WRITE_FAILED');
  harness.node('orderer1').disk.behaviour.failure = failure;
  const submission = harness.submit('lost', 'orderer1', 3_000);
  harness.until('the process ends', () => !harness.node('orderer1').isAlive, 1_000);
  const next = harness.untilLeader(['orderer2', 'orderer3']);
  harness.committed('after', next);
  harness.start('orderer1');
  harness.until('it is answered', () => submission.reply !== null);
  harness.check(submission.reply?.status !== 200, 'who cannot write says nothing good');
  harness.finish();
}

const flip = (bytes: Uint8Array, at: number): void => {
  bytes[at]! ^= 4;
};

function damagedStart(harness: Harness, table: string, change: (value: Uint8Array) => void): void {
  harness.committed('before', 'orderer1');
  harness.untilAgreed();
  const { directory } = harness.channel('orderer3').membership;
  harness.crash('orderer3');
  harness.damage('orderer3', table, change);
  harness.allowedErrors.add('RECORD_DAMAGED').add('DATA_DAMAGED');
  harness.start('orderer3');
  harness.run(1_000);
  const isRenumbered = harness.channel('orderer3').membership.directory !== directory;
  harness.check(isRenumbered, 'orderer3 takes part only under a new identity');
  harness.committed('after', harness.untilLeader(['orderer1', 'orderer2']));
  harness.finish();
}

function served(harness: Harness, number: number): Uint8Array | null {
  const channel = harness.node('orderer3').channel(CHANNEL);
  if (channel === undefined || number >= channel.visible.height) return null;
  try {
    return channel.visible.bytesOf(number);
  } catch {
    return null;
  }
}

/**
 * Checks that a submission on only one disk is uncommitted. `before` is the earlier commit index.
 */
function checkNotCommitted(harness: Harness, submission: Submitted, before: number): void {
  harness.check(submission.reply === null, 'nobody is told of what one disk has');
  harness.check(harness.commit('orderer1') === before, 'nothing is committed by one disk');
}
