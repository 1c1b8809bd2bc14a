/** `cairn orderer backup` and `cairn orderer restore`: a copy of an orderer's data, and the way back. */

import { existsSync } from 'node:fs';
import {
  type ClusterDirectory,
  dataDirectoryOf,
  moveDirectory,
  readClusterFile,
  requestLong,
  requireOrderer,
} from '@cairn/cluster';
import { realRandom } from '@cairn/platform';
import { drawDirectory, restoreData, StoreError } from '@cairn/store';
import { refused, usageError } from '@cairn/toolkit';
import type { BackupReply } from '@cairn/transport';
import { z } from 'zod';
import { defineCommand, shellWord } from '../command.ts';
import { withAdministration } from '../connection.ts';
import {
  commonOptions,
  connectionOptions,
  option,
  optionalText,
  ordererPositional,
  setting,
  toggle,
} from '../options.ts';
import { tick } from '../present.ts';
import { withProgress } from '../progress.ts';
import { withTypedCommands } from '../typed-commands.ts';

export const backupCommand = defineCommand({
  name: 'orderer backup',
  formerly: 'backup',
  summary: 'Copy the data of an orderer while it runs',
  examples: [
    ['cairn orderer backup orderer5', 'prints where the copy is, on the machine of the orderer'],
    [
      'cairn orderer backup orderer5 --to /mnt/backups',
      'moves it there, if this is the same machine',
    ],
    ['cairn verify --data PATH', 'reads and verifies every block of the copy'],
    ['cairn orderer restore PATH orderer5', 'puts it back; the orderer must be stopped'],
  ],
  schema: z.object({
    orderer: ordererPositional,
    to: option(
      optionalText,
      'Move the copy into this directory, on another disk or a network drive',
    ),
    ...connectionOptions,
  }),
  run: async (input, session) => {
    const { orderer, to } = input;
    return await withAdministration(input, session, async (connection) => {
      session.terminal.note(
        `Asking ${orderer} for a copy of its data, which can take hours. Ordering goes on. The orderer logs its progress.`,
      );
      const { path: written } = (await requestLong(orderer, 'backup', connection)) as BackupReply;
      if (to !== undefined && !existsSync(written)) {
        throw refused(
          `${orderer} has written ${written} on its own machine, where this command cannot read it: copy it from there, with rsync for instance.`,
        );
      }
      const path = to === undefined ? written : await moveDirectory(written, to);
      const where = to === undefined ? 'Move it to another machine. ' : '';
      const next = `  ${where}"cairn verify --data ${shellWord(path)}" reads every block in it.`;
      const text = [
        `${tick} ${orderer} has written ${path}`,
        withTypedCommands(session.terminal, next),
      ];
      return { json: { orderer, path }, text };
    });
  },
});

const restoreSchema = z.object({
  backup: option(z.string().min(1), 'The directory with the copy', { positional: true }),
  orderer: option(z.string().optional(), 'Orderer of the cluster in --dir', {
    words: 'orderers',
    positional: true,
  }),
  to: setting(optionalText, 'Data directory of any other orderer on this machine'),
  force: toggle('Also if it holds data: that is kept beside the new data'),
  ...commonOptions,
});

function targetOf(
  { orderer, to }: z.output<typeof restoreSchema>,
  clusterDir: ClusterDirectory,
): string {
  if (to !== undefined && orderer === undefined) return to;
  if (orderer === undefined || to !== undefined) {
    throw usageError('restore needs the name of an orderer, or its data directory with --to.');
  }
  if (readClusterFile(clusterDir) === null)
    throw usageError(`There is no cluster in ${clusterDir.directory}: use --to.`);
  requireOrderer(clusterDir, orderer);
  if (existsSync(clusterDir.log(orderer))) return dataDirectoryOf(clusterDir, orderer);
  const message = `${orderer} has never run here: on its own machine, give its data directory with --to.`;
  throw refused(message);
}

export const restoreCommand = defineCommand({
  name: 'orderer restore',
  formerly: 'restore',
  summary: 'Put a copy of its data back for an orderer that is stopped',
  examples: [
    ['cairn orderer restore PATH orderer5', 'then "cairn orderer start orderer5"'],
    [
      'cairn orderer restore /backup/orderer5 --to /var/lib/cairn/orderer5',
      'outside a local cluster',
    ],
    ['cairn orderer restore PATH orderer5 --force', 'keeps the present data under another name'],
  ],
  schema: restoreSchema,
  run: async (input, { clusterDir, terminal }) => {
    const { backup: from, orderer, force } = input;
    const to = targetOf(input, clusterDir);
    const replacedName = force ? `replaced-${Date.now()}.mdb` : null;
    try {
      const number = drawDirectory(realRandom.bytes(8));
      await withProgress(terminal, 'restoring (percent)', 100, (progress) => {
        const onProgress = (fraction: number): void => progress(Math.floor(100 * fraction));
        return restoreData({ from, to, number, replacedName, onProgress });
      });
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      const isTaken = error.code === 'DATA_FILE_EXISTS';
      const advice = isTaken ? ' Add --force to keep that data under another name.' : '';
      throw refused(`${error.message}${advice}`);
    }
    const start = orderer === undefined ? 'Start the orderer' : `"cairn orderer start ${orderer}"`;
    const next = `  ${start}: it receives the newer blocks from the other members, then its vote.`;
    const text = [`${tick} ${to} holds the blocks of the copy.`, withTypedCommands(terminal, next)];
    return { json: { data: to, from }, text };
  },
});
