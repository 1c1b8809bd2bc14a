/** Scenarios in which members without a recovery compete with members that know of it. */
import { utf8 } from '@cairn/ledger';
import { headerNames, jsonIn, RECOVERY_TERM_INCREMENT, type RecoverReply } from '@cairn/transport';
import { subjects } from '../world/cluster.ts';
import { CHANNEL, dropping, type Harness } from './harness.ts';
import type { Scenario } from './scenario.ts';

const OLD = ['orderer1', 'orderer2'];
const SURVIVOR = 'orderer3';

/** Stops the old members, and recovers the channel on the survivor. */
function loseMajority(harness: Harness): void {
  harness.begin();
  harness.crash(...OLD);
  recoverOnSurvivor(harness);
}

function recoverOnSurvivor(harness: Harness): void {
  harness.run(5_000);
  harness.stopOracles();
  const bus = harness.cluster.connectClient('administrator');
  const request = (hash: string | null): RecoverReply => {
    const replies: RecoverReply[] = [];
    const body = utf8(JSON.stringify({ channel: CHANNEL, hash }));
    bus.request(subjects.admin(SURVIVOR, 'recover'), body, { timeoutMs: 5_000 }, (outcome) => {
      if (outcome.kind === 'reply') replies.push(jsonIn(outcome.message) as RecoverReply);
    });
    harness.until('the survivor replies', () => replies.length > 0);
    return replies[0]!;
  };
  harness.check(request(request(null).hash).recovered, 'the channel is recovered');
  harness.untilLeader([SURVIVOR]);
  harness.run(500);
}

/** Recovers the channel without the transaction `lost`, after `vanish` has taken its leader away. */
function loseRunningLeader(harness: Harness, vanish: () => void): void {
  harness.allowedErrors.add('CHANNEL_FORKED');
  harness.begin();
  harness.crash(SURVIVOR);
  harness.committed('lost', 'orderer1');
  harness.run(500);
  vanish();
  harness.crash('orderer2');
  harness.start(SURVIVOR);
  recoverOnSurvivor(harness);
}

/** Asks the former leader about `lost` at the moment when `reappear` brings it back. */
function checkFormerLeader(harness: Harness, reappear: () => void): void {
  const statuses: number[] = [];
  const options = { timeoutMs: 5_000, headers: { [headerNames.detour]: 'true' } };
  const bus = harness.cluster.connectClient('reader');
  const subject = subjects.fetchFrom(CHANNEL, 'orderer1');
  bus.request(subject, utf8('transaction lost'), options, (outcome) => {
    if (outcome.kind === 'reply') statuses.push(Object(jsonIn(outcome.message)).status);
  });
  const resubmission = harness.submit('lost', 'orderer1');
  reappear();
  harness.until('the former leader replies', () => statuses.length > 0 && !!resubmission.reply);
  harness.check(statuses[0] !== 200, 'it does not confirm the abandoned transaction');
  harness.check(resubmission.reply?.status !== 200, 'it does not repeat the abandoned receipt');
}

export const recoveryScenarios: readonly Scenario[] = [
  {
    key: 'paused former leader',
    name: 'a leader that was paused during a recovery confirms nothing when it resumes',
    play(harness) {
      const leader = harness.node('orderer1');
      loseRunningLeader(harness, () => {
        // This acknowledgement arrives during the pause, and later looks like a sign of a quorum.
        harness.stall('orderer2', 300);
        harness.submit('pending', 'orderer1');
        harness.run(100);
        leader.pause();
        harness.run(500);
      });
      checkFormerLeader(harness, () => {
        harness.run(100);
        leader.resume();
      });
    },
  },
  {
    key: 'cut-off former leader',
    name: 'a leader that was cut off during a recovery confirms nothing when its network returns',
    play(harness) {
      const { network } = harness.cluster;
      loseRunningLeader(harness, () => {
        network.setCut('orderer1', SURVIVOR, true);
        network.setCut(SURVIVOR, 'orderer1', true);
      });
      checkFormerLeader(harness, () => harness.pass());
    },
  },
  {
    key: 'old candidate',
    name: 'a copy that waits for a recovery does not vote for a member that lacks it',
    play(harness) {
      loseMajority(harness);
      harness.interceptor.rule = () => 'drop';
      harness.start('orderer1');
      harness.until('orderer1 is fenced', () => harness.channel('orderer1').fence.isFenced);
      harness.crash(SURVIVOR);
      harness.pass();
      const elections = harness.leaders.length;
      harness.start('orderer2');
      harness.run(20_000);
      harness.check(harness.leaders.length === elections, 'the old history elects no leader');
      harness.finish();
    },
  },
  {
    key: 'starting voter',
    name: 'a starting copy does not vote until it has checked the other members',
    play(harness) {
      harness.begin();
      harness.crash(...OLD, SURVIVOR);
      harness.run(1_000);
      const elections = harness.leaders.length;
      harness.start(...OLD);
      // This copy's checks take as long as its start waits for them.
      const { fence } = harness.channel('orderer2');
      fence.checks.check = () => {};
      harness.run(500);
      harness.check(fence.isHeld, 'orderer2 is still starting');
      harness.check(harness.leaders.length === elections, 'nobody is elected with its vote');
      harness.untilLeader(OLD);
      harness.finish();
    },
  },
  {
    key: 'old leader',
    name: 'a recovered copy does not follow an old leader, even in a higher term',
    play(harness) {
      loseMajority(harness);
      harness.interceptor.rule = dropping(({ message }) => message.type === 'append');
      harness.start(...OLD);
      // Like orderers of release 0.13, these never check, and adopt the recovered leader's term.
      for (const name of OLD) {
        const { fence } = harness.channel(name);
        fence.checks.check = () => {};
        fence.admits = () => true;
      }
      const hasAdopted = (name: string) => harness.term(name) > RECOVERY_TERM_INCREMENT;
      harness.until('the old members adopt the term', () => OLD.every(hasAdopted));
      harness.crash(SURVIVOR);
      harness.pass();
      harness.committed('lost', harness.untilLeader(OLD));
      // Each transfer raises the term, which ends up above that of the survivor's next election.
      for (const name of [...OLD, ...OLD]) harness.lead(name);
      harness.start(SURVIVOR);
      const followsOld = () => OLD.includes(harness.channel(SURVIVOR).leaderName ?? '');
      const hasFollowed = harness.cluster.world.runUntil(followsOld, 20_000);
      harness.check(!hasFollowed, 'the survivor ignores the old leader');
      harness.committed('later', SURVIVOR);
    },
  },
];
