/** `cairn init`: creates the keys and configuration of a local cluster without starting it. */

import {
  administratorName,
  organizationNameSchema,
  organizationOf,
  prepareCluster,
  runningNames,
} from '@cairn/cluster';
import { clusterMismatch, formatCount } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand, quoteForShell } from '../../framework/command.ts';
import { isLocal } from '../../framework/deployment.ts';
import {
  clusterOptions,
  clusterPrefixOption,
  dirDefault,
  option,
} from '../../framework/options.ts';
import { paint, warningLine } from '../../terminal/terminal.ts';

/** Warns about edited channel definitions, which have no effect on existing channels. */
export const editedDefinitionNotes = (channels: readonly string[]): string[] =>
  channels.map((channel) => {
    const note = `The definition of channel ${channel} was edited, but its genesis block cannot change, so the edit has no effect.`;
    return paint('yellow', note);
  });

export const initCommand = defineCommand({
  name: 'init',
  summary: 'Create keys and configuration for NATS and the orderers',
  examples: {
    'cairn init': 'set up five orderers in ./.cairn',
    'cairn init --orderers 3 --dir /tmp/three': 'set up three orderers in another directory',
    'cairn init --channels-dir ./my-channels': 'use your own channel definitions',
    'cairn init --organization acme': 'set up one orderer, for ledgers that you share with others',
  },
  schema: z.object({
    ...clusterOptions,
    prefix: clusterPrefixOption,
    organization: option(
      organizationNameSchema.optional(),
      'Name of your organization, for sharing ledgers with others; creates one orderer by default, and no channel',
      { valueName: 'NAME' },
    ),
  }),
  run: async (input, { clusterDir, terminal }) => {
    if (runningNames(clusterDir).length > 0) {
      throw clusterMismatch(
        `The cluster in ${clusterDir.directory} is running; stop it with "cairn down" first.`,
      );
    }
    const report = await prepareCluster(clusterDir, input, { startsOrderers: false });
    const { cluster, keysMade, channelsEdited, spareAdministrator } = report;
    const keys = keysMade === 0 ? 'all keys kept' : `${formatCount(keysMade, 'key')} created`;
    const dir = input.dir === dirDefault ? '' : ` --dir ${quoteForShell(input.dir)}`;
    const organization = organizationOf(clusterDir);
    const text = [
      `${clusterDir.directory}: ${formatCount(cluster.orderers.length, 'orderer')}, ${keys}.`,
    ];
    if (organization === null) {
      if (isLocal({ dir: clusterDir.directory }, terminal))
        text.push(`Next, on this machine: cairn up${dir}, which creates the channels`);
      text.push('For several machines: docs/operations/deploy.md');
    } else {
      text.push(
        `Next: create the certificates (docs/guides/organizations.md), and run cairn organization export --route HOST:PORT --out ${organization}.yaml${dir}`,
        `Back up ${clusterDir.signingSeed(administratorName)}, the only key that signs for ${organization}.`,
      );
    }
    if (spareAdministrator !== null) {
      text.push(
        `Move to a safe place: ${spareAdministrator}`,
        '  This spare key can change channels if the main administrator key is lost.',
      );
    }
    for (const warning of report.warnings) terminal.note(warningLine(warning));
    return { json: report, text, notes: editedDefinitionNotes(channelsEdited) };
  },
});
