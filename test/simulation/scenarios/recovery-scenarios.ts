/** Scenarios in which members without a recovery compete with members that know of it. */
import { utf8 } from '@cairn/ledger';
import type { MemoryBus } from '@cairn/testing/memory';
import { headerNames, jsonIn, RECOVERY_TERM_INCREMENT, type RecoverReply } from '@cairn/transport';
import { subjects } from '../world/cluster.ts';
import { CHANNEL, dropping, type Harness } from './harness.ts';
import type { Scenario } from './scenario.ts';

const OLD = ['orderer1', 'orderer2'];
const SURVIVOR = 'orderer3';
/** After this long, the members of a new cluster have measured their round trips. */
const FIRST_POLL_MS = 4_000;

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
  harness.run(FIRST_POLL_MS);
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

/** Returns how long a read takes, or infinity if it fails. */
function timeRead(harness: Harness, bus: MemoryBus, subject: string, body: string): number {
  const { world } = harness.cluster;
  const startMs = world.nowMs;
  const outcomes: boolean[] = [];
  const options = { timeoutMs: 5_000, headers: { [headerNames.detour]: 'true' } };
  bus.request(subject, utf8(body), options, (outcome) =>
    outcomes.push(outcome.kind === 'reply' && Object(jsonIn(outcome.message)).status === 200),
  );
  harness.until('the read ends', () => outcomes.length > 0);
  return outcomes[0] ? world.nowMs - startMs : Number.POSITIVE_INFINITY;
}

/** Pauses all other members, which stay connected, and reads from the survivor for 20 seconds. */
function checkReadsBesideHungMajority(harness: Harness, survivor: string): void {
  const { cluster } = harness;
  for (const name of harness.names) cluster.network.addDelay(name, 10);
  harness.begin();
  harness.run(FIRST_POLL_MS);
  for (const name of harness.names) if (name !== survivor) harness.node(name).pause();
  const subject = subjects.fetchFrom(CHANNEL, survivor);
  const [bus, rival] = [cluster.connectClient('reader'), cluster.connectClient('rival')];
  const outageMs = cluster.world.nowMs;
  // These reads keep a check under way, so that the measured ones must also wait for the next check.
  const readInBackground = (): void => {
    const options = { timeoutMs: 5_000, headers: { [headerNames.detour]: 'true' } };
    rival.request(subject, utf8('1'), options, () => {});
    if (cluster.world.nowMs < outageMs + 25_000) cluster.world.in(40, readInBackground);
  };
  readInBackground();
  harness.run(5_000);
  for (let count = 0; cluster.world.nowMs < outageMs + 25_000; count++) {
    const body = count % 2 === 0 ? '1' : 'transaction warm';
    const tookMs = timeRead(harness, bus, subject, body);
    harness.check(tookMs <= 250, `the read "${body}" is served within 250 ms, not ${tookMs}`);
  }
  harness.finish();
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
    key: 'distant former leader',
    name: 'a distant leader that was cut off waits long enough to learn of the recovery',
    play(harness) {
      const { network } = harness.cluster;
      network.addDelay(SURVIVOR, 100);
      loseRunningLeader(harness, () => {
        network.setCut('orderer1', SURVIVOR, true);
        network.setCut(SURVIVOR, 'orderer1', true);
      });
      checkFormerLeader(harness, () => harness.pass());
    },
  },
  {
    key: 'hung followers',
    name: 'a leader serves stored blocks within 250 ms once its followers have hung for 5 s',
    play: (harness) => checkReadsBesideHungMajority(harness, 'orderer1'),
  },
  {
    key: 'hung majority',
    name: 'a follower serves stored blocks within 250 ms once the other members have hung for 5 s',
    play: (harness) => checkReadsBesideHungMajority(harness, SURVIVOR),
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
