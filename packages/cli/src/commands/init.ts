/** `cairn init`: creates the keys and configuration of a local cluster, and starts nothing. */

import { prepareCluster, runningNames } from '@cairn/cluster';
import { clusterMismatch, formatCount } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand } from '../command.ts';
import { clusterOptions, dirDefault } from '../options.ts';
import { paint } from '../terminal.ts';

/** A warning for each edited definition: it is no error, but the edit does not change the channel. */
export const editNotes = (channels: readonly string[]): string[] =>
  channels.map((channel) =>
    paint(
      'yellow',
      `The definition of channel ${channel} was edited. Its block 0 does not change, so the edit has no effect.`,
    ),
  );

export const initCommand = defineCommand({
  name: 'init',
  summary: 'Create keys and the configuration of NATS and all orderers',
  examples: [
    ['cairn init', 'five orderers in ./.cairn'],
    ['cairn init --orderers 3 --dir /tmp/three', 'three, in another directory'],
    ['cairn init --channels-dir ./my-channels', 'your own channels'],
  ],
  schema: z.object(clusterOptions),
  run: async (input, { clusterDir }) => {
    if (runningNames(clusterDir).length > 0) {
      throw clusterMismatch(
        `The cluster in ${clusterDir.directory} is running; stop it with "cairn down" first.`,
      );
    }
    const report = await prepareCluster(clusterDir, input, { mustBeFree: false });
    const { cluster, keysMade, channelsEdited, spareAdministrator } = report;
    const keys = keysMade === 0 ? 'all keys kept' : `${formatCount(keysMade, 'key')} made`;
    const command = input.dir === dirDefault ? 'cairn up' : `cairn up --dir ${input.dir}`;
    const text = [
      `${clusterDir.directory}: ${formatCount(cluster.orderers.length, 'orderer')}, ${keys}.`,
      `Next, on this machine: ${command}, which creates the channels`,
      'For several machines: docs/operations/deploy.md',
    ];
    if (spareAdministrator !== null) {
      text.push(
        `Move to a safe place: ${spareAdministrator}`,
        '  It changes channels if the key of the administrator here is lost.',
      );
    }
    return { json: report, text, notes: editNotes(channelsEdited) };
  },
});
