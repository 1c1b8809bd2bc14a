/** `cairn deploy`: makes each machine match the cluster directory. */

import type { DeployReport } from '@cairn/cluster/machines';
import { formatCount } from '@cairn/toolkit';
import { z } from 'zod';
import { examine } from '../../doctor/examine.ts';
import { type CheckName, type Finding, finding } from '../../doctor/finding.ts';
import { reportFindings } from '../../doctor/report.ts';
import { type CommandSession, defineCommand, type Result } from '../../framework/command.ts';
import { ownConnectionInput, withMachines } from '../../framework/machines.ts';
import {
  clusterPrefixOption,
  connectionOptions,
  offlineDirOption,
  overwriteOption,
  text,
  toggle,
} from '../../framework/options.ts';
import { tick } from '../../terminal/present.ts';

const schema = z.object({
  package: text('Packed CLI to install; default: the package of the previous deployment', {
    valueName: 'FILE',
  }),
  dryRun: toggle('List the changes without making them'),
  offlineDir: offlineDirOption(
    'Directory on offline storage in which to keep the seed of one voter for each channel',
  ),
  restart: toggle('Restart all services, for example after an upgrade of Node.js or NATS'),
  renewCertificates: toggle('Give every NATS server a new TLS key and certificate'),
  overwrite: overwriteOption,
  allowDowntime: toggle('Restart a service even if a channel has no quorum without it'),
  ...connectionOptions,
  prefix: clusterPrefixOption,
});

type Input = z.output<typeof schema>;

function describePreview({ machines, channels }: DeployReport): string[] {
  return [
    ...machines.flatMap(({ name, host, changes }) => [
      `${name} (${host})${changes.length === 0 ? ' is up to date.' : ':'}`,
      ...changes.map((change) => `  ${change}`),
    ]),
    ...channels.map((channel) => `Channel ${channel} would be created.`),
  ];
}

function describeOutcome({ machines, offlineSeeds }: DeployReport): string {
  const changed = machines.filter(({ changes }) => changes.length > 0).length;
  const detail = changed === 0 ? 'Nothing needed to change.' : `${changed} changed.`;
  return [
    `${tick} ${formatCount(machines.length, 'machine')} up to date. ${detail}`,
    ...offlineSeeds.map((path) => `  Stored ${path}. Take it offline, and create a new backup.`),
  ].join('\n');
}

/** The machine may run another release, whose checks can have other names. */
const printable = z.string().transform((text) => text.replace(/\p{Cc}/gu, ' '));
const doctorSchema = z.object({
  findings: z.array(
    z.object({
      check: printable.transform((name) => name as CheckName),
      subject: printable,
      state: z.enum(['ok', 'warning', 'problem']),
      message: printable,
      remedy: printable.nullable(),
    }),
  ),
});

/** Yields what is wrong on each machine and in the cluster. Most findings would repeat for each machine. */
async function* findFaults(input: Input, session: CommandSession): AsyncGenerator<Finding[]> {
  const { examineMachine, targetsOf } = await import('@cairn/cluster/machines');
  const seen = new Set<string>();
  const newFaults = (findings: readonly Finding[], where = '') =>
    findings.flatMap((each) => {
      const text = JSON.stringify(each);
      if (each.state === 'ok' || seen.has(text)) return [];
      seen.add(text);
      return {
        ...each,
        subject: `${each.subject}${each.subject.includes(where) ? '' : `, on ${where}`}`,
      };
    });
  for await (const group of examine(ownConnectionInput(input, session), session))
    yield newFaults(group);
  const targets = targetsOf(session.clusterDir).filter(({ hasOrderer }) => hasOrderer);
  const results = await Promise.all(targets.map((it) => examineMachine(it, session.signal)));
  for (const [at, { name }] of targets.entries()) {
    const remedy = `Run "cairn doctor --config /etc/cairn/orderers/${name}.yaml" on its machine.`;
    const failed = finding('configuration', name, 'problem', 'The check did not finish.', remedy);
    yield newFaults(doctorSchema.safeParse(results[at]).data?.findings ?? [failed], name);
  }
}

async function run(input: Input, session: CommandSession): Promise<Result> {
  const { terminal } = session;
  const report = await withMachines(
    input,
    session,
    ({ deploy }, context) =>
      deploy({ ...input, onPlanned: () => session.effects?.begin() }, context),
    { plansFirst: true },
  );
  const { failure, ...json } = report;
  const outcome = { json: { ...json, dryRun: input.dryRun }, ...(failure !== null && { failure }) };
  if (input.dryRun) return { ...outcome, text: describePreview(report) };
  if (failure !== null) throw failure;
  session.effects?.describeWith(() => ({
    outcome: 'complete',
    message: 'The deployment is complete, but was not checked. To check it, run "cairn doctor".',
  }));
  if (!input.json) terminal.print(describeOutcome(report));
  terminal.note('  checking the deployment');
  const checked = await reportFindings(findFaults(input, session), terminal, input.json);
  return { ...checked, json: { ...outcome.json, ...checked.json } };
}

export const deployCommand = defineCommand({
  name: 'deploy',
  summary: 'Install, update or upgrade the machines of a cluster over SSH',
  examples: {
    'cairn deploy --package cairn-cli-VERSION.tgz':
      'install or upgrade Cairn on the machines from "cairn init --machines"',
    'cairn deploy': 'apply new users, settings and channel definitions, and renew certificates',
    'cairn deploy --dry-run': 'list what would change',
  },
  schema,
  run,
});
