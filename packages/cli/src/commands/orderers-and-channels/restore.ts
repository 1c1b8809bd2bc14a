/** `cairn orderer restore`. */

import { existsSync } from 'node:fs';
import {
  type ClusterDirectory,
  dataDirectoryOf,
  hasMachines,
  readClusterFile,
  requireOrderer,
} from '@cairn/cluster';
import { realRandom } from '@cairn/platform';
import {
  deriveDirectoryId,
  type ListedChannel,
  LOST_RECORDS,
  restoreData,
  StoreError,
} from '@cairn/store';
import { formatList, rejected, usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { type CommandSession, defineCommand, type Result } from '../../framework/command.ts';
import { defaultMachinesInput, withMachines } from '../../framework/machines.ts';
import {
  argument,
  commonOptions,
  offlineDirOption,
  optionalOrdererArgument,
  outputDirectory,
  setting,
  toggle,
} from '../../framework/options.ts';
import { typedCommand, withTypedCommands } from '../../framework/typed-commands.ts';
import { tick } from '../../terminal/present.ts';
import { withProgress } from '../../terminal/progress.ts';
import { warningLine } from '../../terminal/terminal.ts';
import { type BackupReview, reviewBackup } from './restore-review.ts';

const restoreSchema = z.object({
  backup: argument(z.string().min(1), 'Directory that contains the backup'),
  orderer: optionalOrdererArgument('Name of an orderer in the cluster directory'),
  to: setting(
    outputDirectory.optional(),
    'Data directory to restore to, for an orderer outside the local cluster',
    { valueName: 'DIR' },
  ),
  replace: toggle('Restore even if the directory has data, which is kept under another name'),
  force: toggle('Like --replace, but also accept a backup that has lost records or another ledger'),
  offlineDir: offlineDirOption(
    "Directory with the orderer's offline seed, if its machine has been replaced",
  ),
  ...commonOptions,
});

type Input = z.output<typeof restoreSchema>;

const CHANNELS_NAMED_MAX = 5;

/** The machine's own CLI checks the backup, and its warnings are passed on. */
async function restoreOnMachine(
  name: string,
  input: Input,
  session: CommandSession,
): Promise<Result> {
  const { terminal } = session;
  requireOrderer(session.clusterDir, name);
  const restored = await withMachines(
    defaultMachinesInput(session),
    session,
    ({ restoreOrderer }, context) => restoreOrderer(name, input, context),
  );
  const { host, lost, leaderless } = restored;
  const state =
    leaderless.length === 0
      ? '  It has caught up with the other members, and votes in every channel in which it is a voter.'
      : `  It cannot vote in ${formatList(leaderless, CHANNELS_NAMED_MAX)} until a leader readmits it.`;
  const withoutLeader = `  Start the members that are down. If a majority is permanently lost, run "${typedCommand(terminal, 'cairn recover --all')}".`;
  const next =
    lost.length === 0
      ? leaderless.length === 0
        ? []
        : [withoutLeader]
      : [
          `  ${lost.join(', ')} lost all data. If no other orderer has any, continue with:`,
          `    ${typedCommand(terminal, 'cairn recover --all')}`,
          `    ${typedCommand(terminal, `cairn orderer replace ${lost.join(',')}`)}`,
        ];
  const text = [`${tick} Restored the backup on ${host}, and started ${name}.`, state, ...next];
  return { json: { ...restored, from: input.backup }, text };
}

function targetOf({ orderer, to }: Input, clusterDir: ClusterDirectory): string {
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
    return ' A restored orderer cannot vote until a quorum readmits it. If "cairn status" shows a leader for each of its channels while it is stopped, add --replace, which keeps that data under another name. Otherwise, start the orderer with its data, or see docs/operations/recover.md if the data is damaged.';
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
    'cairn orderer restore PATH orderer1 --offline-dir /mnt/offline':
      'set up an empty machine from a backup and an offline seed',
    'cairn orderer restore PATH orderer5 --replace': 'keep the existing data under another name',
  },
  schema: restoreSchema,
  run: async (input, session) => {
    const { clusterDir, terminal } = session;
    const { backup: from, orderer, force, replace } = input;
    if (orderer !== undefined && input.to === undefined && hasMachines(clusterDir))
      return await restoreOnMachine(orderer, input, session);
    if (input.offlineDir !== undefined)
      throw usageError('--offline-dir is only for an orderer that "cairn deploy" manages.');
    const to = targetOf(input, clusterDir);
    const warnings: string[] = [];
    const warn = (message: string): void => {
      warnings.push(message);
      terminal.note(warningLine(message));
    };
    let contents = null as BackupReview | null;
    const review = (stored: readonly ListedChannel[]): void => {
      contents = reviewBackup(from, stored, clusterDir, orderer);
      if (contents.otherLedgers.length > 0 && !force) {
        throw rejected(
          `${contents.otherLedgers.join(' ')} Nothing was restored. Choose a backup of this cluster, or pass the backup's own cluster directory with --dir. To restore it anyway, add --force.`,
        );
      }
      if (contents.isUnrelated && replace && !force) {
        const names = formatList(
          contents.channels.map(({ channel }) => channel),
          CHANNELS_NAMED_MAX,
        );
        throw rejected(
          `The backup has only ${names}, and none of this cluster's channels, so it may come from another cluster. Nothing was restored. If it is the right backup, add --force.`,
        );
      }
      for (const warning of [...contents.otherLedgers, ...contents.warnings]) warn(warning);
    };
    session.effects?.begin();
    const restoring = withProgress(terminal, 'restoring (percent)', 100, (progress) =>
      restoreData({
        from,
        to,
        directoryId: deriveDirectoryId(realRandom.bytes(8)),
        replacedName: force || replace ? `replaced-${Date.now()}.mdb` : null,
        isLossAccepted: force,
        onProgress: (fraction) => progress(Math.floor(100 * fraction)),
        warn,
        review,
      }),
    );
    const { damagedIndexes, damage, lostLog } = await restoring.catch((error: unknown) => {
      throw error instanceof StoreError ? rejected(`${error.message}${adviceFor(error)}`) : error;
    });
    const { channels, archives, missing, otherLedgers, notes } = contents!;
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
    const start =
      orderer === undefined ? 'Start the orderer' : `Run "cairn orderer start ${orderer}"`;
    const next =
      otherLedgers.length === 0
        ? `  ${start}. It fetches newer blocks from the other members and then regains its vote.`
        : `  The data holds another ledger, with which the orderer cannot rejoin that channel in ${clusterDir.directory}.`;
    lines.push(...notes.map((note) => `  ${note}`), withTypedCommands(terminal, next));
    if (lostLog !== undefined) warn(lostLog);
    const lacks = { channels, archives, missing, warnings };
    return { json: { data: to, from, damagedIndexes, damage, lostLog, ...lacks }, text: lines };
  },
});
