/** `cairn orderer backup`. */

import { type Backup, type BackupDownload, backUp, downloadBackup } from '@cairn/cluster';
import { StoreError } from '@cairn/store';
import { unlessInterrupted, verificationFailed } from '@cairn/toolkit';
import { countsAsBackup } from '@cairn/transport';
import { z } from 'zod';
import { defineCommand, quoteForShell, type Result } from '../../framework/command.ts';
import { type ConnectedSession, withAdministration } from '../../framework/connection.ts';
import {
  connectionOptions,
  option,
  optionalText,
  ordererArgument,
  outputDirectory,
  setting,
} from '../../framework/options.ts';
import { withTypedCommands } from '../../framework/typed-commands.ts';
import { tick } from '../../terminal/present.ts';
import { withProgress } from '../../terminal/progress.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { verifyData } from '../../verify/directory.ts';
import { describeChannels, gapsIn } from './backup-report.ts';

const MEBIBYTE = 1024 ** 2;

function warningsFor(backup: Backup): string[] {
  const { orderer, channels, archives } = backup;
  if (channels === undefined)
    return [
      `${orderer} did not report the backup's heights. Before release 0.10, an orderer can also return a backup that began before this command.`,
    ];
  const warnings = gapsIn(orderer, backup).map(({ channel, problem, remedy }) =>
    `${problem} ${remedy ?? `See "cairn status -c ${channel}", or back up another member.`}`.trimEnd(),
  );
  if (channels.length === 0)
    warnings.push(`${orderer} has no channels, so the backup has no blocks.`);
  for (const { channel, height, pruned } of channels) {
    if (pruned === undefined && height !== null) {
      warnings.push(
        `${orderer} did not report whether blocks of ${channel} are pruned. To find out, run "cairn verify --data" on the backup.`,
      );
    } else if (pruned && archives?.length === 0) {
      warnings.push(
        `${orderer} has pruned blocks of ${channel}, but no "archive" setting. Add the archive that holds them.`,
      );
    }
  }
  // An orderer up to release 0.13 decides by itself, unless the backup is downloaded.
  if (archives !== undefined && !countsAsBackup(backup))
    warnings.push('This backup does not count for the alert CairnBackupOld.');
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

function describeBackup(backup: Backup, session: ConnectedSession) {
  const { orderer, path, channels = null, archives = null } = backup;
  const { missing = null, unreadable = null } = backup;
  const warnings = [...warningsFor(backup), ...backup.warnings];
  for (const warning of warnings) session.observer.onWarning(warning);
  return {
    json: { orderer, path, channels, archives, missing, unreadable, warnings },
    lines: describeChannels(backup),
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
  const { json, lines } = describeBackup(reply, session);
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
  const { json, lines } = describeBackup(reply, session);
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
    to: option(
      outputDirectory.optional(),
      'Move the backup to this directory, such as another disk or a network drive',
      {
        valueName: 'DIR',
      },
    ),
    download: option(
      outputDirectory.optional(),
      'Download the backup to a new subdirectory of this directory, and verify it',
      {
        excludes: 'to',
        valueName: 'DIR',
      },
    ),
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
