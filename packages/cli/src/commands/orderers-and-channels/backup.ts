/** `cairn orderer backup` and `cairn orderer restore`. */

import { existsSync } from 'node:fs';
import {
  backUp,
  type ClusterDirectory,
  dataDirectoryOf,
  findMissingChannels,
  readClusterFile,
  requireOrderer,
} from '@cairn/cluster';
import { realRandom } from '@cairn/platform';
import { deriveDirectoryId, LOST_RECORDS, restoreData, StoreError } from '@cairn/store';
import { formatCount, rejected, usageError } from '@cairn/toolkit';
import type { BackupChannel, BackupReply } from '@cairn/transport';
import { z } from 'zod';
import { defineCommand, quoteForShell } from '../../framework/command.ts';
import { withAdministration } from '../../framework/connection.ts';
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
import { warningLine } from '../../terminal/terminal.ts';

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

export const backupCommand = defineCommand({
  name: 'orderer backup',
  formerly: 'backup',
  summary: 'Back up the data of a running orderer',
  examples: {
    'cairn orderer backup orderer5':
      'write a backup on the machine of the orderer and print its path',
    'cairn orderer backup orderer5 --to /mnt/backups':
      'move the backup there; run this on the same machine as the orderer',
    'cairn verify --data PATH': 'verify every block in the backup',
    'cairn orderer restore PATH orderer5': 'restore the backup; the orderer must be stopped',
  },
  schema: z.object({
    orderer: ordererArgument,
    to: text('Move the backup to this directory, such as another disk or a network drive'),
    ...connectionOptions,
  }),
  run: (input, session) =>
    withAdministration(input, session, async (connection) => {
      const { orderer, to } = input;
      session.terminal.note(
        `Backing up ${orderer}. This can take hours, and ordering continues in the meantime.`,
      );
      const reply = await withProgress(session.terminal, 'backing up (MiB)', 1, (progress) => {
        const onProgress = (doneBytes: number, totalBytes: number): void =>
          progress(Math.floor(doneBytes / MEBIBYTE), Math.ceil(totalBytes / MEBIBYTE));
        return backUp({ orderer, to, onProgress }, connection);
      });
      const { path, channels = null } = reply;
      const where = to === undefined ? 'Move it to another machine. ' : '';
      const next = `  ${where}To verify it, run "cairn verify --data ${quoteForShell(path)}".`;
      const done = `${tick} ${orderer} has written ${path}`;
      const warnings = warningsFor(orderer, reply, await findMissingChannels(reply, connection));
      for (const warning of warnings) connection.observer.onWarning(warning);
      return {
        json: { orderer, path, channels, warnings },
        text: [
          done,
          ...(channels ?? []).map(describeChannel),
          withTypedCommands(session.terminal, next),
        ],
      };
    }),
});

const restoreSchema = z.object({
  backup: argument(z.string().min(1), 'Directory that contains the backup'),
  orderer: optionalOrdererArgument('Name of an orderer in the local cluster'),
  to: setting(
    optionalText,
    'Data directory to restore to, for an orderer outside the local cluster',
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
  if (code === 'DATA_FILE_EXISTS') return ' Add --force to keep that data under another name.';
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
