/** Mutants that misreport a channel's health, grouped by the rules in `health-mode.ts`. */
import type { Mutant } from './mutant.ts';

const common = { expects: ['health'], profile: 'health' };
const verdict = 'packages/transport/src/health/verdict.ts';
const leaderView = 'packages/orderer/src/monitoring/health/leader-view.ts';
const followerView = 'packages/orderer/src/monitoring/health/follower-view.ts';

export const healthMutants: readonly Mutant[] = [
  // Rule 1
  {
    ...common,
    name: 'health ignores full disks',
    does: 'a channel whose majority has no disk space counts as working',
    file: verdict,
    find: 'withSpace.length < quorum',
    replace: 'withSpace.length < 0',
  },
  {
    ...common,
    name: 'health ignores stalled commits',
    does: 'a leader that exchanges heartbeats counts as committing',
    file: 'packages/orderer/src/monitoring/health/trends.ts',
    find: 'if (isStalled || this',
    replace: 'if (isStalled && this',
  },
  {
    ...common,
    name: 'health ignores a freeze',
    does: 'a frozen channel counts as working',
    file: leaderView,
    find: 'if (config.frozen)',
    replace: 'if (config.removed)',
  },
  {
    ...common,
    name: 'health needs no leader',
    does: 'a member that hears a majority reports a working channel',
    file: verdict,
    find: 'leader === null && voterSets.length > 0',
    replace: 'leader === null && voterSets.length < 0',
  },
  // Rule 2
  {
    ...common,
    name: 'health summary not repeated',
    does: 'an unchanged report expires on the followers',
    file: 'packages/orderer/src/peers/health-summaries.ts',
    find: 'isSame && nowMs - sent.atMs < SUMMARY_INTERVAL_MS',
    replace: 'isSame',
  },
  {
    ...common,
    name: 'health not relayed by a full member',
    does: 'a member that has stopped replicating ignores the report of the leader',
    file: followerView,
    find: '(name === leader || !isReplicating)',
    replace: 'name === leader',
  },
  // Rule 3
  {
    ...common,
    name: 'health never forgets a slow disk',
    does: 'a channel stays degraded after a disk has recovered',
    file: 'packages/orderer/src/resources/disk-watch.ts',
    find: 'fast: -1, idle: -IDLE_SECOND_WEIGHT',
    replace: 'fast: 0, idle: 0',
  },
  // Rule 4
  {
    ...common,
    name: 'health always claims a spare',
    does: 'a channel with a bare quorum claims to tolerate a failure',
    file: verdict,
    find: '(each) => each.spares',
    replace: '(each) => each.spares || 1',
  },
  // Rule 5
  {
    ...common,
    name: 'health counts a full voter as a spare',
    does: 'every voter that responds to heartbeats counts as a spare',
    file: verdict,
    find: 'reliable.length - quorum',
    replace: 'up.length - quorum',
  },
  {
    ...common,
    name: 'health omits a silent member',
    does: 'a member that is down is not named',
    file: leaderView,
    find: 'if (!isExplained)',
    replace: 'if (!isExplained && peer.isHeard)',
  },
  // Rule 6
  {
    ...common,
    name: 'status ignores the report',
    does: "a channel's status is derived from the replies alone, although its leader reports its health",
    file: 'packages/client/src/administer/status/members.ts',
    find: 'leaderAmong(answers)?.health ?? null',
    replace: 'leaderAmong(answers.slice(0, 0))?.health ?? null',
  },
];
