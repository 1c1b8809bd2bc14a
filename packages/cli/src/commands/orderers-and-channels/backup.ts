/** `cairn orderer backup` and `cairn orderer restore`. */

import { existsSync } from 'node:fs';
import {
  type BackupDownload,
  backUp,
  type ClusterDirectory,
  dataDirectoryOf,
  downloadBackup,
  findMissingChannels,
  readClusterFile,
  requireOrderer,
} from '@cairn/cluster';
import { realRandom } from '@cairn/platform';
import { deriveDirectoryId, LOST_RECORDS, restoreData, StoreError } from '@cairn/store';
import {
  formatCount,
  rejected,
  unlessInterrupted,
  usageError,
  verificationFailed,
} from '@cairn/toolkit';
import type { BackupChannel, BackupReply } from '@cairn/transport';
import { z } from 'zod';
import { defineCommand, quoteForShell, type Result } from '../../framework/command.ts';
import { type ConnectedSession, withAdministration } from '../../framework/connection.ts';
import {
  argument,
  commonOptions,
  connectionOptions,
  optionalOrdererArgument,
  optionalText,
  ordererArgument,
  setting,
  text,
  toggle,
} from '../../framework/options.ts';
import { withTypedCommands } from '../../framework/typed-commands.ts';
import { tick } from '../../terminal/present.ts';
import { withProgress } from '../../terminal/progress.ts';
import { type Terminal, warningLine } from '../../terminal/terminal.ts';
import { verifyData } from '../../verify/directory.ts';

const MEBIBYTE = 1024 ** 2;

function describeChannel({ channel, height }: BackupChannel): string {
  return `  ${channel}: ${height === null ? 'height unknown' : formatCount(height, 'block')}`;
}

function warningFor(orderer: string, copy: BackupChannel): string | null {
  const { channel, height, leaderHeight, state } = copy;
  const check = `See "cairn status -c ${channel}", or back up another member.`;
  switch (state) {
    case 'current':
      return null;
    case 'behind':
      if (height !== null && leaderHeight !== null && height >= leaderHeight) {
        return `${orderer} has a different history of ${channel} than the leader, probably because a recovery abandoned its latest blocks. ${check}`;
      }
      return `${orderer} is behind in ${channel}: it had ${height} of ${leaderHeight} blocks when the backup began. ${check}`;
    case 'unconfirmed':
      return `${orderer} could not reach a leader of ${channel}, so the backup may lack newer blocks. ${check}`;
    case 'stopped':
      return `${orderer} is not serving ${channel}, so its copy may be outdated or damaged. ${check}`;
    case 'damaged':
      return `${orderer} has damaged records in ${channel}, so the backup may lack blocks. ${check}`;
    case 'former':
      return `${orderer} is no longer a member of ${channel}, so its backups get no new blocks. Back up a current member.`;
    case 'removed':
      return `${channel} was removed, but the backup still contains its blocks.`;
  }
}

function warningsFor(
  orderer: string,
  { channels, unreadable = 0 }: BackupReply,
  missing: readonly string[],
): string[] {
  if (channels === undefined)
    return [
      `${orderer} did not report the backup's heights. Before release 0.10, an orderer can also return a backup that began before this command.`,
    ];
  const warnings = channels.flatMap((copy) => warningFor(orderer, copy) ?? []);
  if (channels.length === 0)
    warnings.push(`${orderer} has no channels, so the backup has no blocks.`);
  for (const channel of missing) {
    warnings.push(
      `${orderer} should hold ${channel}, but the backup has no usable copy of it. See "cairn status -c ${channel}", or back up another member.`,
    );
  }
  if (unreadable > 0) {
    warnings.push(
      `${orderer} has ${formatCount(unreadable, 'channel')} too damaged to identify, so the backup is incomplete. Check the log of ${orderer}, and back up another member.`,
    );
  }
  return warnings;
}

const stageRunnerFor =
  (terminal: Terminal): BackupDownload['runStage'] =>
  (label, work) =>
    withProgress(terminal, `${label} (MiB)`, 1, (progress) =>
      work((doneBytes, totalBytes) =>
        progress(Math.floor(doneBytes / MEBIBYTE), Math.ceil(totalBytes / MEBIBYTE)),
      ),
    );

async function describeBackup(
  reply: BackupReply,
  session: ConnectedSession,
  otherWarnings: readonly string[] = [],
) {
  const { orderer, path, channels = null } = reply;
  const missing = await unlessInterrupted(session.signal, findMissingChannels(reply, session));
  const warnings = [...warningsFor(orderer, reply, missing), ...otherWarnings];
  for (const warning of warnings) session.observer.onWarning(warning);
  return {
    json: { orderer, path, channels, warnings },
    lines: (channels ?? []).map(describeChannel),
  };
}

async function runBackup(
  orderer: string,
  to: string | undefined,
  session: ConnectedSession,
): Promise<Result> {
  const { terminal } = session;
  const reply = await stageRunnerFor(terminal)('backing up', (onProgress) =>
    backUp({ orderer, to, onProgress }, session),
  );
  const { json, lines } = await describeBackup(reply, session);
  const where = to === undefined ? 'Move it to another machine. ' : '';
  const next = `  ${where}To verify it, run "cairn verify --data ${quoteForShell(reply.path)}".`;
  const done = `${tick} ${orderer} has written ${reply.path}`;
  return { json, text: [done, ...lines, withTypedCommands(terminal, next)] };
}

async function runDownload(
  orderer: string,
  folder: string,
  session: ConnectedSession,
): Promise<Result> {
  const verify = async (directory: string): Promise<void> => {
    const { failure } = await verifyData(directory, {}, session).catch((error: unknown) => {
      if (error instanceof StoreError) return { failure: error };
      throw error;
    });
    if (failure === undefined) return;
    throw verificationFailed(
      `The backup of ${orderer} failed verification, and was not kept. Back up another member, or omit --download to keep an unverified copy on the orderer's machine.\n${failure.message}`,
    );
  };
  const runStage = stageRunnerFor(session.terminal);
  const reply = await downloadBackup({ orderer, folder, runStage, verify }, session);
  const { json, lines } = await describeBackup(reply, session, reply.warnings);
  const done = `${tick} Downloaded and verified the backup of ${orderer}: ${reply.path}`;
  return { json, text: [done, ...lines] };
}

export const backupCommand = defineCommand({
  name: 'orderer backup',
  formerly: 'backup',
  summary: 'Back up the data of a running orderer',
  examples: {
    'cairn orderer backup orderer5 --download backups':
      'download a backup to this machine and verify it',
    'cairn orderer backup orderer5':
      'write a backup on the machine of the orderer and print its path',
    'cairn orderer backup orderer5 --to /mnt/backups':
      'move the backup there; run this on the same machine as the orderer',
    'cairn verify --data PATH': 'verify every block in the backup',
    'cairn orderer restore PATH orderer5': 'restore the backup; the orderer must be stopped',
  },
  schema: z.object({
    orderer: ordererArgument,
    to: text('Move the backup to this directory, such as another disk or a network drive', {
      valueName: 'DIR',
    }),
    download: text('Download the backup to a new subdirectory of this directory, and verify it', {
      excludes: 'to',
      valueName: 'DIR',
    }),
    signWith: setting(
      optionalText,
      "Comma-separated signing seed files of the orderer's operators; default: the seed in --dir",
      { valueName: 'FILES' },
    ),
    ...connectionOptions,
  }),
  // An interrupted download deletes its partial copy before the command exits.
  handlesInterrupt: true,
  run: (input, session) => {
    const { orderer, to, download } = input;
    const work = withAdministration(input, { ...session, isLongRunning: false }, (connected) => {
      session.terminal.note(
        `Backing up ${orderer}. This can take hours, and ordering continues in the meantime.`,
      );
      return download === undefined
        ? runBackup(orderer, to, connected)
        : runDownload(orderer, download, connected);
    });
    return download === undefined ? unlessInterrupted(session.signal, work) : work;
  },
});

const restoreSchema = z.object({
  backup: argument(z.string().min(1), 'Directory that contains the backup'),
  orderer: optionalOrdererArgument('Name of an orderer in the local cluster'),
  to: setting(
    optionalText,
    'Data directory to restore to, for an orderer outside the local cluster',
    { valueName: 'DIR' },
  ),
  force: toggle('Restore even if the directory has data, which is kept under another name'),
  ...commonOptions,
});

function targetOf(
  { orderer, to }: z.output<typeof restoreSchema>,
  clusterDir: ClusterDirectory,
): string {
  if (to !== undefined && orderer === undefined) return to;
  if (orderer === undefined || to !== undefined) {
    throw usageError('Specify either an orderer name or a data directory with --to.');
  }
  if (readClusterFile(clusterDir) === null)
    throw usageError(`There is no cluster in ${clusterDir.directory}: use --to.`);
  requireOrderer(clusterDir, orderer);
  if (existsSync(clusterDir.log(orderer))) return dataDirectoryOf(clusterDir, orderer);
  const message = `${orderer} has never run on this machine. Restore on its own machine, and specify its data directory with --to.`;
  throw rejected(message);
}

function adviceFor({ code, details }: StoreError): string {
  if (code === 'DATA_FILE_EXISTS') {
    return ' A restored orderer cannot vote until a quorum readmits it. If "cairn status" shows a leader for each of its channels while it is stopped, add --force, which keeps that data under another name. Otherwise, start the orderer with its data, or see docs/operations/recover.md if the data is damaged.';
  }
  if (details.record !== LOST_RECORDS) return '';
  return ' Use another backup, or add --force to restore the intact records.';
}

export const restoreCommand = defineCommand({
  name: 'orderer restore',
  formerly: 'restore',
  summary: 'Restore a stopped orderer from a backup',
  examples: {
    'cairn orderer restore PATH orderer5': 'restore, then run "cairn orderer start orderer5"',
    'cairn orderer restore /backup/orderer5 --to /var/lib/cairn/orderer5':
      'restore an orderer outside a local cluster',
    'cairn orderer restore PATH orderer5 --force': 'keep the existing data under another name',
  },
  schema: restoreSchema,
  run: async (input, { clusterDir, terminal }) => {
    const { backup: from, orderer, force } = input;
    const to = targetOf(input, clusterDir);
    const replacedName = force ? `replaced-${Date.now()}.mdb` : null;
    const number = deriveDirectoryId(realRandom.bytes(8));
    const restoring = withProgress(terminal, 'restoring (percent)', 100, (progress) => {
      const onProgress = (fraction: number): void => progress(Math.floor(100 * fraction));
      return restoreData({
        from,
        to,
        directoryId: number,
        replacedName,
        isLossAccepted: force,
        onProgress,
        warn: (message) => terminal.note(warningLine(message)),
      });
    });
    const { damagedIndexes, damage, lostLog } = await restoring.catch((error: unknown) => {
      throw error instanceof StoreError ? rejected(`${error.message}${adviceFor(error)}`) : error;
    });
    const start =
      orderer === undefined ? 'Start the orderer' : `Run "cairn orderer start ${orderer}"`;
    const next = `  ${start}. It fetches newer blocks from the other members and then regains its vote.`;
    const loss = [
      `The backup is damaged: ${damage.join(', ')}. Its intact records were restored to ${to}.`,
      '  The orderer can repair a block only from another member or an archive. If neither has the block, restore another backup.',
    ];
    const lines = damage.length === 0 ? [`${tick} Restored the backup to ${to}.`] : loss;
    for (const name of damagedIndexes) {
      lines.push(
        `  The id index of ${name} is damaged. The orderer will rebuild it from the blocks.`,
      );
    }
    lines.push(withTypedCommands(terminal, next));
    if (lostLog !== undefined) terminal.note(warningLine(lostLog));
    return { json: { data: to, from, damagedIndexes, damage, lostLog }, text: lines };
  },
});
