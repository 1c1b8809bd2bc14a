/** `cairn init`: creates the keys and configuration of a local cluster without starting it. */

import { prepareCluster, runningNames } from '@cairn/cluster';
import { defineCommand, shellWord } from '@cairn/command';
import { clusterOptions, clusterPrefixOption, dirDefault } from '@cairn/command/options';
import { paint, warningLine } from '@cairn/command/terminal';
import { clusterMismatch, formatCount } from '@cairn/toolkit';
import { z } from 'zod';

/** Warns about edited channel definitions, which have no effect on existing channels. */
export const editNotes = (channels: readonly string[]): string[] =>
  channels.map((channel) =>
    paint(
      'yellow',
      `The definition of channel ${channel} was edited, but its genesis block cannot change, so the edit has no effect.`,
    ),
  );

export const initCommand = defineCommand({
  name: 'init',
  summary: 'Create keys and configuration for NATS and the orderers',
  examples: [
    ['cairn init', 'set up five orderers in ./.cairn'],
    ['cairn init --orderers 3 --dir /tmp/three', 'set up three orderers in another directory'],
    ['cairn init --channels-dir ./my-channels', 'use your own channel definitions'],
  ],
  schema: z.object({ ...clusterOptions, prefix: clusterPrefixOption }),
  run: async (input, { clusterDir, terminal }) => {
    if (runningNames(clusterDir).length > 0) {
      throw clusterMismatch(
        `The cluster in ${clusterDir.directory} is running; stop it with "cairn down" first.`,
      );
    }
    const report = await prepareCluster(clusterDir, input, { mustBeFree: false });
    const { cluster, keysMade, channelsEdited, spareAdministrator } = report;
    const keys = keysMade === 0 ? 'all keys kept' : `${formatCount(keysMade, 'key')} created`;
    const command =
      input.dir === dirDefault ? 'cairn up' : `cairn up --dir ${shellWord(input.dir)}`;
    const text = [
      `${clusterDir.directory}: ${formatCount(cluster.orderers.length, 'orderer')}, ${keys}.`,
      `Next, on this machine: ${command}, which creates the channels`,
      'For several machines: docs/operations/deploy.md',
    ];
    if (spareAdministrator !== null) {
      text.push(
        `Move to a safe place: ${spareAdministrator}`,
        '  This spare key can change channels if the main administrator key is lost.',
      );
    }
    for (const warning of report.warnings) terminal.note(warningLine(warning));
    return { json: report, text, notes: editNotes(channelsEdited) };
  },
});
