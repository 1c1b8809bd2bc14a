/** Every problem that a channel can have. The CLI, REST, the console and the metrics share it. */

/** From best to worst. A verdict's position is the value of `cairn_channel_health`. */
export const verdicts = ['healthy', 'degraded', 'unknown', 'unavailable'] as const;
export type Verdict = (typeof verdicts)[number];

/** An error makes `cairn doctor` fail. */
export const severities = ['error', 'warning'] as const;
export type Severity = (typeof severities)[number];

export interface ProblemRow {
  readonly severity: Severity;
  /** The best verdict that a channel with this problem can have. */
  readonly verdict: Verdict;
  /** Present if a voter with this problem cannot be relied on to replace a failed voter. */
  readonly isNoSpare?: true;
  readonly title: string;
  readonly message: string;
  readonly nextStep: string;
  readonly runbook: string;
}

/** Worse verdicts come first, and causes precede their symptoms. */
const rows = {
  // No receipt can be relied on, because a request may reach either history.
  TWO_HISTORIES: {
    severity: 'error',
    verdict: 'unavailable',
    title: 'Two histories',
    message: 'Two histories of the channel are running, and receipts from one will be void.',
    nextStep: 'Stop the applications. "cairn status" shows both histories, and how to end one.',
    runbook: 'docs/operations/alerts.md#cairntwohistories',
  },
  CHANNEL_REMOVED: {
    severity: 'warning',
    verdict: 'unavailable',
    title: 'Channel removed',
    message: 'The channel was removed and accepts no transactions.',
    nextStep: 'Start the members that are down, then repeat the removal.',
    runbook: 'docs/operations/operate.md',
  },
  NOT_FOUNDED: {
    severity: 'error',
    verdict: 'unavailable',
    title: 'No data',
    message: 'No running orderer has the channel.',
    nextStep:
      'Start its members, or mount their data directories. Only a new channel needs "cairn channel create".',
    runbook: 'docs/operations/recover.md',
  },
  RECOVERIES_TIED: {
    severity: 'error',
    verdict: 'unavailable',
    title: 'Two recoveries',
    message: 'The channel was recovered separately on two sides, and both have stopped.',
    nextStep: 'Compare the two histories with "cairn status", and recover from the one to keep.',
    runbook: 'docs/operations/alerts.md#cairnchannelforked',
  },
  MAJORITY_LOST: {
    severity: 'error',
    verdict: 'unavailable',
    title: 'Recovery needed',
    message: 'A majority of the voters has lost its data.',
    nextStep: 'Read docs/operations/recover.md before you change anything.',
    runbook: 'docs/operations/recover.md',
  },
  MAJORITY_FULL: {
    severity: 'error',
    verdict: 'unavailable',
    title: 'Disks full',
    message: 'Too few voters have disk space, so transactions are rejected.',
    nextStep: 'Free some space on the full disks, or enlarge them; ordering resumes automatically.',
    runbook: 'docs/operations/alerts.md#cairndiskalmostfull',
  },
  NO_QUORUM: {
    severity: 'error',
    verdict: 'unavailable',
    title: 'Quorum lost',
    message: 'Too few voters are up to order transactions.',
    nextStep: 'Start the members that are down.',
    runbook: 'docs/operations/alerts.md#cairnnoleader',
  },
  NO_LEADER: {
    severity: 'error',
    verdict: 'unavailable',
    title: 'No leader',
    message: 'The channel has no leader.',
    nextStep: 'Start more members; if enough are running, check their logs and NATS.',
    runbook: 'docs/operations/alerts.md#cairnnoleader',
  },
  COMMIT_STALLED: {
    severity: 'error',
    verdict: 'unavailable',
    title: 'Commits stalled',
    message: 'The leader has been unable to commit for several seconds.',
    nextStep: 'Check the disks of the voters, and the network between them.',
    runbook: 'docs/operations/alerts.md#cairnsubmissionsstuck',
  },
  // Follows the outages, because unfreezing needs a channel that can commit.
  FROZEN: {
    severity: 'warning',
    verdict: 'unavailable',
    title: 'Frozen',
    message: 'An administrator has frozen the channel: it serves blocks but rejects transactions.',
    nextStep: 'To accept transactions again, run "cairn channel unfreeze -c CHANNEL".',
    runbook: 'docs/operations/alerts.md#cairnchannelunavailable',
  },
  NATS_DISCONNECTED: {
    severity: 'error',
    verdict: 'unknown',
    title: 'NATS unreachable',
    message: 'The orderer is running, but has no connection to NATS.',
    nextStep: "Start the NATS server, or repair the orderer's connection to it.",
    runbook: 'docs/operations/alerts.md#cairnnatsdisconnected',
  },
  NO_ANSWER: {
    severity: 'error',
    verdict: 'unknown',
    title: 'No orderer responding',
    message: 'No orderer responds for the channel.',
    nextStep: 'Start its orderers, or correct the name.',
    runbook: 'docs/operations/alerts.md#cairnordererdown',
  },
  HISTORY_UNREACHABLE: {
    severity: 'error',
    verdict: 'unknown',
    title: 'Only fenced copies',
    message: "No member with the channel's current history can be reached from here.",
    nextStep:
      'Start or reconnect the orderer on which the channel was recovered: see "cairn status".',
    runbook: 'docs/operations/alerts.md#cairnchannelforked',
  },
  MEMBER_REMOVED: {
    severity: 'error',
    verdict: 'unknown',
    title: 'Removed from channel',
    message: 'Only removed orderers respond. The remaining members may still be ordering.',
    nextStep:
      "If you run the remaining members, start them. Otherwise, ask the channel's administrators to add you again.",
    runbook: 'docs/operations/alerts.md#cairnordererdown',
  },
  LEADER_UNREACHABLE: {
    severity: 'error',
    verdict: 'unknown',
    title: 'Leader unreachable',
    message: 'Other members have a leader that cannot be reached from here.',
    nextStep: "Check the route between this NATS server and the leader's.",
    runbook: 'docs/operations/alerts.md#cairnpeersilent',
  },
  NOT_REPORTED: {
    severity: 'warning',
    verdict: 'unknown',
    title: 'Not reported',
    message: "The leader has not reported the channel's health.",
    nextStep: 'Run "cairn status". Leaders report health from release 0.10 on.',
    runbook: 'docs/operations/upgrade.md',
  },
  RECOVERY_IGNORED: {
    severity: 'error',
    verdict: 'degraded',
    isNoSpare: true,
    title: 'Unapproved recovery',
    message: "The orderer has a recovery that the channel's administrators have not approved.",
    nextStep: 'Stop the applications. "cairn status" shows both histories, and how to end one.',
    runbook: 'docs/operations/alerts.md#cairntwohistories',
  },
  CHANNEL_FORKED: {
    severity: 'error',
    verdict: 'degraded',
    isNoSpare: true,
    title: 'Ledger forked',
    message: "The member's copy has stopped, because the channel continued with another history.",
    nextStep:
      'Once the channel has a leader, run "cairn member add ORDERER -c CHANNEL". It keeps the abandoned blocks.',
    runbook: 'docs/operations/alerts.md#cairnchannelforked',
  },
  CHANNEL_ID_DIFFERS: {
    severity: 'error',
    verdict: 'degraded',
    title: 'Two ledgers, one name',
    message: 'Orderers serve different ledgers under this name.',
    nextStep:
      'Delete a leftover copy of a removed channel with "cairn member leave". Otherwise, read "Two ledgers with one name" in docs/operations/recover.md.',
    runbook: 'docs/operations/recover.md',
  },
  CHANNEL_STOPPED: {
    severity: 'error',
    verdict: 'degraded',
    isNoSpare: true,
    title: 'Stopped on a member',
    message: 'The member has stopped the channel after an error.',
    nextStep: 'Read CairnChannelFailed in docs/operations/alerts.md.',
    runbook: 'docs/operations/alerts.md#cairnchannelfailed',
  },
  DISK_FULL: {
    severity: 'error',
    verdict: 'degraded',
    isNoSpare: true,
    title: 'Disk full',
    message: "The member's disk is full.",
    nextStep: 'Free some space on that disk, or enlarge it; the orderer resumes automatically.',
    runbook: 'docs/operations/alerts.md#cairndiskalmostfull',
  },
  WRONG_KEY: {
    severity: 'error',
    verdict: 'degraded',
    isNoSpare: true,
    title: 'Wrong signing key',
    message: 'The member signs with a key that the channel does not list.',
    nextStep:
      'Restore its signing key. If the key is lost, add a new orderer, and run "cairn member replace".',
    runbook: 'docs/operations/recover.md',
  },
  DATA_LOST: {
    severity: 'error',
    verdict: 'degraded',
    isNoSpare: true,
    title: 'Data lost',
    message: "The member does not have the channel's blocks.",
    nextStep:
      "If the channel has a leader, wait. Otherwise, mount or restore the orderer's data directory.",
    runbook: 'docs/operations/recover.md',
  },
  BLOCK_REJECTED: {
    severity: 'error',
    verdict: 'degraded',
    isNoSpare: true,
    title: 'Block rejected',
    message: 'The member cannot catch up, because it keeps rejecting a block from the leader.',
    nextStep:
      'Find the invalid copy with "cairn verify", and read CairnBlocksRefused in docs/operations/alerts.md.',
    runbook: 'docs/operations/alerts.md#cairnblocksrefused',
  },
  DATA_DAMAGED: {
    severity: 'error',
    verdict: 'degraded',
    title: 'Data damaged',
    message: 'The member has damaged data.',
    nextStep:
      'Damaged blocks are repaired from other members or an archive. For the id index, or if the damage persists, read CairnDataDamaged in docs/operations/alerts.md.',
    runbook: 'docs/operations/alerts.md#cairndatadamaged',
  },
  DATA_UNVERIFIED: {
    severity: 'error',
    verdict: 'degraded',
    title: 'Data being verified',
    message: 'The member is checking its stored data.',
    nextStep: 'Wait for the check to finish. Until then, keep any damaged file or backup.',
    runbook: 'docs/operations/alerts.md#cairndatadamaged',
  },
  RUNS_TWICE: {
    severity: 'warning',
    verdict: 'degraded',
    title: 'Orderer runs twice',
    message: "Several processes use the member's name.",
    nextStep:
      'Look for a leftover process or a copied configuration. Each orderer needs its own login.',
    runbook: 'docs/operations/operate.md',
  },
  RELEASES_APART: {
    severity: 'warning',
    verdict: 'degraded',
    title: 'Incompatible releases',
    message: 'The member runs a release that others cannot work with.',
    nextStep: 'Read docs/operations/upgrade.md.',
    runbook: 'docs/operations/alerts.md#cairnreleasesapart',
  },
  ROUTE_DOWN: {
    severity: 'warning',
    verdict: 'degraded',
    isNoSpare: true,
    title: 'NATS route down',
    message: 'The member is running, but another member cannot reach it.',
    nextStep:
      'Repair the route between their NATS servers: see CairnPeerSilent in docs/operations/alerts.md.',
    runbook: 'docs/operations/alerts.md#cairnpeersilent',
  },
  MEMBER_DOWN: {
    severity: 'warning',
    verdict: 'degraded',
    isNoSpare: true,
    title: 'Member down',
    message: 'The member is down, or disconnected from NATS.',
    nextStep: "Check the orderer's log for the cause, then start the orderer.",
    runbook: 'docs/operations/alerts.md#cairnmembersdown',
  },
  NO_CONSENT: {
    severity: 'warning',
    verdict: 'degraded',
    isNoSpare: true,
    title: 'Awaiting consent',
    message: "The member is waiting for its owner's consent.",
    nextStep:
      'Ask the owner of the orderer to run "cairn channel join", or remove the orderer with "cairn member remove".',
    runbook: 'docs/operations/alerts.md#cairnawaitingconsent',
  },
  DISK_SLOW: {
    severity: 'warning',
    verdict: 'degraded',
    isNoSpare: true,
    title: 'Slow disk',
    message: "Writes to the member's disk keep taking half a second or more.",
    nextStep: 'Reduce the other load on that disk, or replace the disk.',
    runbook: 'docs/operations/alerts.md#cairnslowdisk',
  },
  MEMBER_APART: {
    severity: 'warning',
    verdict: 'degraded',
    isNoSpare: true,
    title: 'Member not replicating',
    message: 'The member is running, but acknowledges no blocks.',
    nextStep:
      'Check its disk, its NATS permissions and its log. If it needs pruned blocks, check the archive.',
    runbook: 'docs/operations/alerts.md#cairnmembersdown',
  },
  MEMBER_SLOW: {
    severity: 'warning',
    verdict: 'degraded',
    isNoSpare: true,
    title: 'Member too slow',
    message: 'The member is seconds behind the leader, and is not catching up.',
    nextStep: "Check the member's disk, CPU and network, or reduce the write rate.",
    runbook: 'docs/operations/alerts.md#cairnfollowerlags',
  },
  NO_VOTE: {
    severity: 'warning',
    verdict: 'degraded',
    isNoSpare: true,
    title: 'Catching up, no vote yet',
    message: 'The member gets its vote when it has received all blocks.',
    nextStep: 'Wait if the channel has a leader. Otherwise, read docs/operations/recover.md.',
    runbook: 'docs/operations/alerts.md#cairnfollowerlags',
  },
  MEMBER_LAGS: {
    severity: 'warning',
    verdict: 'degraded',
    isNoSpare: true,
    title: 'Member catching up',
    message: 'The member is seconds behind the leader.',
    nextStep: 'Wait; if it does not catch up, check its disk.',
    runbook: 'docs/operations/alerts.md#cairnfollowerlags',
  },
  MEMBER_LEAVING: {
    severity: 'warning',
    verdict: 'degraded',
    title: 'Member leaving',
    message: 'A removed member votes until the new voters are ready.',
    nextStep:
      'Keep it running until the new voters have joined, or remove them with "cairn member remove".',
    runbook: 'docs/operations/operate.md',
  },
  OVERLOADED: {
    severity: 'warning',
    verdict: 'degraded',
    title: 'Overloaded',
    message: 'Transactions arrive faster than the leader can order them.',
    nextStep: 'Reduce the write rate, or spread the load over more channels.',
    runbook: 'docs/operations/alerts.md#cairnoverloaded',
  },
  SUBMISSIONS_REJECTED: {
    severity: 'warning',
    verdict: 'degraded',
    title: 'Writers rejected',
    message: 'The leader rejects most transactions as unauthorized or invalid.',
    nextStep: 'Check the errors that the applications receive, their keys, and the writers policy.',
    runbook: 'docs/operations/alerts.md#cairnsubmissionsfailing',
  },
  DISK_LOW: {
    severity: 'warning',
    verdict: 'degraded',
    title: 'Disk nearly full',
    message: "The member's disk is nearly full.",
    nextStep: 'Free some space, prune old blocks, or enlarge the disk.',
    runbook: 'docs/operations/alerts.md#cairndiskalmostfull',
  },
  NOT_CERTIFIED: {
    severity: 'warning',
    verdict: 'degraded',
    title: 'Blocks not certified',
    message: 'Blocks are waiting for the signatures of a majority.',
    nextStep: 'Read CairnNotCertified in docs/operations/alerts.md.',
    runbook: 'docs/operations/alerts.md#cairnnotcertified',
  },
  NO_SPARE: {
    severity: 'warning',
    verdict: 'degraded',
    title: 'No spare voter',
    message: 'One more failure stops ordering.',
    nextStep: 'Restore the other voters before you stop any orderer.',
    runbook: 'docs/operations/alerts.md#cairnonefailurefromstopping',
  },
  OLD_BLOCKS_STAY: {
    severity: 'warning',
    verdict: 'healthy',
    title: 'Pruning blocked',
    message: 'The member cannot prune old blocks.',
    nextStep: 'Read "Troubleshooting" in docs/operations/archive.md.',
    runbook: 'docs/operations/alerts.md#cairnoldblocksstay',
  },
  EXCHANGE_UNPROVED: {
    severity: 'warning',
    verdict: 'healthy',
    title: 'Membership change unproved',
    message: 'No member can prove a change of the voters.',
    nextStep:
      'If their keys are lost, give auditors a trusted state: "cairn channel info -c CHANNEL --state".',
    runbook: 'docs/operations/alerts.md#cairnnotcertified',
  },
  TIME_AHEAD: {
    severity: 'warning',
    verdict: 'healthy',
    title: 'Timestamps ahead',
    message: 'The newest block has a timestamp in the future.',
    nextStep:
      'A majority of the clocks was ahead, or still is: correct them. The timestamps recover automatically.',
    runbook: 'docs/operations/alerts.md#cairnclocksapart',
  },
  CLOCK_OFF: {
    severity: 'warning',
    verdict: 'healthy',
    title: 'Clock skew',
    message: "The member's clock differs from the other clocks.",
    nextStep: 'Run a time service (chrony, systemd-timesyncd) on its machine.',
    runbook: 'docs/operations/alerts.md#cairnclocksapart',
  },
} satisfies Record<string, ProblemRow>;

/** One of the codes in `docs/reference/health.md#problems`. */
export type ProblemCode = keyof typeof rows;

export const problemTable: Readonly<Record<ProblemCode, ProblemRow>> = rows;
export const problemCodes = Object.keys(rows) as readonly ProblemCode[];
