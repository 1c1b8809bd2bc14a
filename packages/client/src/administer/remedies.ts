/** Every problem that a channel can have, with the recommended action. */
export const remedies = {
  RUNS_TWICE:
    'Look for a leftover process or a copied configuration. Each orderer needs its own login.',
  NO_ANSWER: 'Start its orderers ("cairn up" starts a whole local cluster), or correct the name.',
  NO_LEADER: 'Start more members; if enough are running, check their logs and NATS.',
  NO_QUORUM: 'Start the members that are down; "cairn up" starts an entire local cluster.',
  MAJORITY_LOST: 'Read docs/operations/recover.md before you change anything.',
  NO_SPARE: 'Start the others.',
  NO_VOTE: 'Wait. This resolves itself as long as the channel has a leader.',
  NOT_FOUNDED:
    'Start its members, or mount their data directories. Only a new channel needs "cairn channel create".',
  NO_CONSENT:
    'Ask the owner of the orderer to run "cairn channel join", or remove the orderer with "cairn member remove".',
  MEMBER_LEAVING:
    'Keep it running until the new voters have joined, or remove them with "cairn member remove".',
  DATA_LOST:
    "If the channel has a leader, wait. Otherwise, mount or restore the orderer's data directory.",
  MEMBER_DOWN: "Check the orderer's log for the cause, then start the orderer.",
  MEMBER_APART: 'Check its disk, the NATS permissions of its user, and the end of its log.',
  ROUTE_DOWN: 'Read CairnPeerSilent in docs/operations/alerts.md.',
  RELEASES_APART: 'Read docs/operations/upgrade.md.',
  NOT_CERTIFIED: 'Read CairnNotCertified in docs/operations/alerts.md.',
  EXCHANGE_UNPROVED:
    'If their keys are lost, give auditors a trusted state: "cairn channel info -c CHANNEL --state".',
  MEMBER_LAGS: 'Wait; if it does not catch up, check its disk.',
  CHANNEL_ID_DIFFERS:
    'Delete a leftover copy of a removed channel with "cairn member leave". Otherwise, read "Two ledgers with one name" in docs/operations/recover.md.',
  TIME_AHEAD:
    'A majority of the clocks was ahead, or still is: correct them. The timestamps recover automatically.',
  CLOCK_OFF: 'Run a time service (chrony, systemd-timesyncd) on its machine.',
  CHANNEL_REMOVED: 'Start the members that are down, then repeat the removal.',
  CHANNEL_FORKED:
    'Keep the directory of that orderer, and read CairnChannelForked in docs/operations/alerts.md.',
  CHANNEL_STOPPED: 'Read CairnChannelFailed in docs/operations/alerts.md.',
  DISK_FULL: 'Free some space on that disk, or enlarge it; the orderer resumes automatically.',
  OLD_BLOCKS_STAY: 'Read "Troubleshooting" in docs/operations/archive.md.',
  DATA_DAMAGED:
    'Damaged blocks are repaired from other members or an archive. For the id index, or if the damage persists, read CairnDataDamaged in docs/operations/alerts.md.',
  DATA_UNVERIFIED: 'Wait for the check to finish. Until then, keep any damaged file or backup.',
} as const;

export type ProblemCode = keyof typeof remedies;
