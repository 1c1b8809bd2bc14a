/**
 * Lists every step of an orderer or its store that destroys data, gives up an identity, or writes a
 * block outside normal ordering. Each step must wait while its evidence is unavailable, and succeed
 * afterward. A new step of this kind needs a row.
 */
import { expect, test } from 'vitest';
import * as files from './file-trials.ts';
import * as members from './member-trials.ts';
import type { Trial } from './trial.ts';

type Row = [step: string, evidence: string, obstacle: string, start: () => Trial | Promise<Trial>];

// biome-ignore format: a table is easier to read than six lines for each step
const rows: readonly Row[] = [
  ['deleting a replayed log', 'a readable copy of every record that may be needed',
    'the last record is unreadable', files.replayWithUnreadableRecord],
  ['deleting a replayed log', 'a readable copy of every record that may be needed',
    'the whole log is unreadable', files.replayWithUnreadableLog],
  ['starting a new log', "the previous log, another voter, or an operator's acceptance",
    "the only voter's log is elsewhere", files.startWithoutLog],
  ['giving up a lost log', 'an intact membership that has another voter',
    'the config block is damaged', files.loseLogWithUnknownMembership],
  ['accepting the loss of a log', "an operator's command, and the directory's lock",
    'the data is in use', files.acceptLossWhileLocked],
  ['deleting a leftover log', 'its blocks in the data file',
    'the log is unreadable', files.deleteUnreadableLeftover],
  ['salvaging a data file', 'pages that were read and are invalid',
    'the file is unreadable', files.salvageUnreadableFile],
  ['salvaging a data file', "its log, another voter, or an operator's acceptance",
    "the only voter's log is elsewhere", files.salvageWithoutLog],
  ['restoring over existing data', 'a complete and checked copy of the backup',
    'the backup is unreadable', files.restoreUnreadableBackup],
  ['renumbering stopped data', 'every commit of its log',
    'the last record is unreadable', files.renumberWithUnreadableRecord],
  ['converting data for an earlier release', 'every commit of its log',
    'the last record is unreadable', files.downgradeWithUnreadableRecord],
  ['deleting an unfinished backup', 'a writer that has exited or given up',
    'its writer is silent', files.deleteBackupOfSilentWriter],
  ['pruning blocks', 'their bytes, read back from every archive',
    'an archive is silent', members.pruneWithSilentArchive],
  ['deleting a damaged copy', 'each block, committed to the new copy',
    'the other members are silent', members.replaceCopyWithSilentPeers],
  ['rebuilding the Raft state as a new node', 'a failed checksum, and an intact latest block',
    'the latest block is unreadable', members.rebuildWithUnreadableBlock],
  ['giving up the identity of an outdated copy', "a member's proof, and a leader's invitations",
    'the other members are silent', members.renumberWithSilentPeers],
  ["replacing a member's node", "that member's signed request from another directory",
    'the member is silent', members.replaceSilentNode],
  ['truncating uncommitted blocks', 'conflicting entries from a later leader',
    'the other members are silent', members.truncateWithSilentPeers],
  ['truncating blocks that a recovery abandoned', 'a saved copy of each block',
    'the copy cannot be written', members.abandonWithFailingDisk],
  ["deleting a channel's copy", "an administrator's request, and a committed or approved removal",
    'the other members are silent', members.leaveWithSilentPeers],
  ['writing the blocks of a recovery', "an administrator's request for this log, and no quorum",
    'a majority responds', members.recoverWithQuorum],
];

test.each(rows)('%s needs %s, and waits while %s', async (_step, _evidence, _obstacle, start) => {
  const trial = await start();
  const before = trial.lastCopy();
  await trial.attempt();
  expect(await trial.isDone(), 'the step is taken without evidence').toBe(false);
  expect(trial.lastCopy()).toEqual(before);
  await trial.removeObstacle();
  await trial.attempt();
  expect(await trial.isDone(), 'the step succeeds with evidence').toBe(true);
});
