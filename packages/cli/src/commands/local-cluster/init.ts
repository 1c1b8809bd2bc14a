/** `cairn init`: creates the keys and configuration of a cluster without starting it. */

import { existsSync } from 'node:fs';
import {
  administratorName,
  type ClusterDirectory,
  hasMachines,
  organizationNameSchema,
  organizationOf,
  parseMachineAddress,
  prepareCluster,
  requireMachines,
  runningNames,
} from '@cairn/cluster';
import { clusterMismatch, formatCount, usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand, quoteForShell } from '../../framework/command.ts';
import { isLocal } from '../../framework/deployment.ts';
import {
  clusterOptions,
  clusterPrefixOption,
  dirDefault,
  list,
  option,
  text,
} from '../../framework/options.ts';
import { typedCommand } from '../../framework/typed-commands.ts';
import { columns } from '../../terminal/present.ts';
import { paint, type Terminal, warningLine } from '../../terminal/terminal.ts';

/** Warns about edited channel definitions, which have no effect on existing channels. */
export const editedDefinitionNotes = (channels: readonly string[]): string[] =>
  channels.map((channel) => {
    const note = `The definition of channel ${channel} was edited, but its genesis block cannot change, so the edit has no effect.`;
    return paint('yellow', note);
  });

const PORT_OPTIONS = ['natsPort', 'httpPort', 'operationsPort'];

function describeMachines(clusterDir: ClusterDirectory, terminal: Terminal): string[] {
  const rows = requireMachines(clusterDir).map(({ name, host, runsNats }) => [
    `  ${name}`,
    host,
    runsNats ? 'with a NATS server' : '',
  ]);
  const isDeployed = existsSync(clusterDir.package);
  const deploy = `cairn deploy${isDeployed ? '' : ' --package cairn-cli-VERSION.tgz'}`;
  return [columns(rows), `Next: ${typedCommand(terminal, deploy)}`];
}

export const initCommand = defineCommand({
  name: 'init',
  summary: 'Create keys and configuration for NATS and the orderers',
  examples: {
    'cairn init': 'set up five orderers in ./.cairn',
    'cairn init --orderers 3 --dir /tmp/three': 'set up three orderers in another directory',
    'cairn init --machines ledger1,ledger2,ledger3 --dir cluster':
      'set up three machines, and then run "cairn deploy"',
    'cairn init --channels-dir ./my-channels': 'use your own channel definitions',
    'cairn init --organization acme': 'set up one orderer, for ledgers that you share with others',
  },
  schema: z.object({
    ...clusterOptions,
    machines: option(
      list.optional(),
      'Comma-separated machines for "cairn deploy", as HOST or USER@HOST; each runs one orderer, and the first three also run NATS',
      { valueName: 'HOSTS' },
    ),
    httpsCertFile: text(
      "Certificate chain and key (PEM) with which the machines serve the REST API; default: only on each machine's loopback address",
      { valueName: 'FILE' },
    ),
    prefix: clusterPrefixOption,
    organization: option(
      organizationNameSchema.optional(),
      'Name of your organization, for sharing ledgers with others; creates one orderer by default, and no channel',
      { valueName: 'NAME' },
    ),
  }),
  run: async (input, { clusterDir, terminal, typed, effects }) => {
    if (runningNames(clusterDir).length > 0) {
      throw clusterMismatch(
        `The cluster in ${clusterDir.directory} is running; stop it with "cairn down" first.`,
      );
    }
    const machines = input.machines?.map(parseMachineAddress);
    const isDeployment = machines !== undefined || hasMachines(clusterDir);
    if (!isDeployment && input.httpsCertFile !== undefined)
      throw usageError('--https-cert-file requires --machines.');
    const port = PORT_OPTIONS.find((key) => isDeployment && typed?.includes(key));
    if (port !== undefined)
      throw usageError(
        'Machines use fixed ports, so the port options are only for a local cluster.',
      );
    effects?.begin();
    const report = isDeployment
      ? await (await import('@cairn/cluster/machines')).prepareMachines(clusterDir, {
          ...input,
          machines,
        })
      : await prepareCluster(clusterDir, input, { startsOrderers: false });
    const { cluster, keysMade, channelsEdited, spareAdministrator } = report;
    const keys = keysMade === 0 ? 'all keys kept' : `${formatCount(keysMade, 'key')} created`;
    const dir = input.dir === dirDefault ? '' : ` --dir ${quoteForShell(input.dir)}`;
    const organization = organizationOf(clusterDir);
    const lines = [
      `${clusterDir.directory}: ${formatCount(cluster.orderers.length, 'orderer')}, ${keys}.`,
    ];
    if (isDeployment) {
      lines.push(...describeMachines(clusterDir, terminal));
    } else if (organization === null) {
      if (isLocal({ dir: clusterDir.directory }, terminal))
        lines.push(`Next, on this machine: cairn up${dir}, which creates the channels`);
      lines.push('For several machines: docs/operations/deploy.md');
    } else {
      lines.push(
        `Next: add your applications' users (docs/guides/organizations.md), and run cairn organization export --route HOST:PORT --out ${organization}.yaml${dir}`,
        `Back up ${clusterDir.signingSeed(administratorName)}, the only key that signs for ${organization}.`,
      );
    }
    if (spareAdministrator !== null) {
      lines.push(
        `Move to a safe place: ${spareAdministrator}`,
        '  This spare key can change channels if the main administrator key is lost.',
      );
    }
    for (const warning of report.warnings) terminal.note(warningLine(warning));
    return { json: report, text: lines, notes: editedDefinitionNotes(channelsEdited) };
  },
});
