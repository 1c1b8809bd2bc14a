/** `cairn organization`: exchanges public files with the other organizations that share a ledger. */
import {
  addOrganizations,
  type DroppedWriters,
  exportOrganization,
  findRemainingRoles,
  fingerprintOf,
  isPublicKey,
  type KnownWriter,
  knownOrganizations,
  knownWriters,
  type Organization,
  type OrganizationChange,
  readOrganizationFiles,
  readWritersFiles,
  removeOrganization,
  replaceAdministratorKey,
  requireAddedOrganization,
  requireOrganization,
  routeSchema,
  usesRouteCertificate,
} from '@cairn/cluster';
import { isName } from '@cairn/ledger';
import { describeFailure, usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { type CommandSession, defineCommand, type Result } from '../../framework/command.ts';
import { confirm } from '../../framework/confirm.ts';
import { withConnection } from '../../framework/connection.ts';
import { DEPLOY_ADVICE, isLocal } from '../../framework/deployment.ts';
import {
  argument,
  connectionOptionNames,
  connectionOptions,
  list,
  option,
  text,
  toggle,
} from '../../framework/options.ts';
import { typedCommand } from '../../framework/typed-commands.ts';
import { factTable, tick } from '../../terminal/present.ts';
import { warningLine } from '../../terminal/terminal.ts';

const externalWriter = z
  .string()
  .transform((text) => text.split('='))
  .refine(
    ([name = '', key = '', ...extra]) => isName(name) && isPublicKey(key) && extra.length === 0,
    'must be NAME=KEY, with a public signing key (U...)',
  )
  .transform(([name = '', key = '']) => ({ name, key }));

const schema = z.object({
  action: argument(
    z.enum(['export', 'add', 'list', 'remove', 'replace-key']),
    'Action: export, add, list, remove or replace-key',
  ),
  target: argument(z.array(z.string().min(1)).optional(), 'Name of the organization', {
    variadic: true,
    descriptionByAction: { add: 'Files that the organizations exported; your own is skipped' },
  }),
  route: option(
    list.pipe(z.array(routeSchema)).optional(),
    'Comma-separated HOST:PORT at which other organizations reach your NATS servers; default: as in the previous export',
    { valueName: 'ADDRESSES' },
  ),
  writers: option(
    list.pipe(z.array(externalWriter)).optional(),
    'Comma-separated NAME=KEY of writers that keep their own seeds; later exports keep them',
    { valueName: 'WRITERS' },
  ),
  retire: option(list.optional(), 'Comma-separated names or keys of such writers to retire', {
    valueName: 'WRITERS',
  }),
  fingerprint: option(
    list.optional(),
    'Reject the files unless they have these comma-separated fingerprints',
  ),
  out: text('File to write', { valueName: 'FILE' }),
  yes: toggle('Skip the confirmation prompt', { alias: 'y' }),
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

const writerLabels: Record<KnownWriter['state'], string> = {
  current: 'writer',
  unexported: 'not exported yet',
  retired: 'retired',
  removed: 'removed',
};

const writersOf = (name: string, { clusterDir }: CommandSession): KnownWriter[] =>
  knownWriters(clusterDir).filter(({ organization }) => organization === name);

const describe = (
  organization: Organization & { readonly routes: readonly string[] },
  writers: readonly KnownWriter[],
): string =>
  factTable([
    ['fingerprint', fingerprintOf(organization)],
    ['administrator', organization.administrator],
    ...Object.entries(organization.orderers),
    ...writers.map(({ name, key, state }) => [name, `${key} (${writerLabels[state]})`]),
    ['routes', organization.routes.join(', ') || 'not exported yet'],
  ]);

function natsNotes(
  { nats, isNewCertificate }: OrganizationChange & { readonly isNewCertificate?: boolean },
  { clusterDir, terminal }: CommandSession,
): string[] {
  if (nats === 'unchanged') return [];
  if (nats === 'restarted')
    return [
      `Restarted the NATS server with the new ${isNewCertificate ? 'certificate' : 'routes'}.`,
    ];
  if (!usesRouteCertificate(clusterDir)) return [DEPLOY_ADVICE];
  const { natsCertificate, natsKey, natsRoutes, natsRouteAuthorities } = clusterDir;
  const files = [...(isNewCertificate ? [natsCertificate, natsKey] : []), natsRoutes];
  const isStartedByUp = isLocal({ dir: clusterDir.directory }, terminal);
  return [
    `${isStartedByUp ? '"cairn up" will use the new routes. ' : ''}If you run your own NATS servers, copy ${files.join(', ')} and ${natsRouteAuthorities} to them, and restart them.`,
  ];
}

const consentOf =
  ({ yes }: Input, session: CommandSession) =>
  (word: string, loss: string) =>
    confirm(session, { loss, word, yes });

async function exportOwn(input: Input, session: CommandSession): Promise<Result> {
  const { route, out } = input;
  if (out === undefined)
    throw usageError('--out is missing. See "cairn organization export --help".');
  const { clusterDir } = session;
  session.effects?.begin();
  const { file, ...change } = await exportOrganization(
    clusterDir,
    route,
    out,
    consentOf(input, session),
    input,
  );
  const tls = [
    ...(change.isNewAuthority
      ? [`Created a certificate authority in ${clusterDir.authority}.`]
      : []),
    ...(change.isNewCertificate
      ? [`Issued the route certificate ${clusterDir.natsCertificate}.`]
      : []),
    ...change.warnings.map(warningLine),
  ];
  const json = { ...file, fingerprint: fingerprintOf(file), ...change };
  const done = `${tick} Wrote ${out}. It holds no secret: send it to every other organization.`;
  const isEndorsed = file.writerList?.endorsements.some(
    ({ administrator }) => administrator === file.administrator,
  );
  const unendorsed =
    "No orderer's signing seed is here to endorse your administrator key, so outsiders must confirm your fingerprint. To spare them that, export once with such a seed in place.";
  return {
    json,
    text: [done, describe(file, writersOf(file.name, session))],
    notes: [...(isEndorsed ? [] : [unendorsed]), ...tls, ...natsNotes(change, session)],
  };
}

async function replaceKey({ yes, json }: Input, session: CommandSession): Promise<Result> {
  const name = requireOrganization(session.clusterDir);
  const loss = `${name} gets a new administrator key and fingerprint, and its orderers restart.`;
  await confirm(session, { loss, word: name, yes });
  const progress = (step: string) => void (json || session.terminal.note(`  ${step}`));
  session.effects?.begin();
  const report = await replaceAdministratorKey(session.clusterDir, progress);
  const { key, oldKey, oldSeed, others } = report;
  const steps = [
    `cairn organization export --out ${name}.yaml`,
    `cairn admin add ${name} --replaces ${oldKey} -c CHANNEL --out change.yaml`,
  ];
  const done = `${tick} Replaced the administrator key. Each channel accepts the old one until you replace it there too.`;
  const next = steps.map((step) => ['next', typedCommand(session.terminal, step)]);
  const facts = factTable([['new key', key], ['old seed', oldSeed ?? 'missing'], ...next]);
  const warn = (orderer: string) =>
    `${orderer} is not running here: start it with "${typedCommand(session.terminal, `cairn orderer start ${orderer}`)}". If it runs elsewhere, it obeys the old key until you update "operators" there and restart it.`;
  return { json: report, text: [done, facts], notes: others.map(warn).map(warningLine) };
}

function describeDropped(file: Organization, { writers, keptIn, fingerprint }: DroppedWriters) {
  const loss = `This file of ${file.name} omits writers that an earlier one named. The earlier file is kept as evidence in ${keptIn}.`;
  // A namesake must not be told to claim another organization's keys.
  if (fingerprint !== fingerprintOf(file)) {
    return `${loss} It has another fingerprint, ${fingerprint}.`;
  }
  const pairs = writers.map(({ name, key }) => `${name}=${key}`).join();
  return `${loss} If ${file.name} has lost its records, ask it to export again with --writers ${pairs}`;
}

async function add(paths: string[], input: Input, session: CommandSession): Promise<Result> {
  const { fingerprint } = input;
  const consent = consentOf(input, session);
  session.effects?.begin();
  const { added, ...change } = await addOrganizations(
    session.clusterDir,
    paths,
    fingerprint,
    consent,
  );
  const organizations = added.map(({ file, ...rest }) => ({
    ...file,
    fingerprint: fingerprintOf(file),
    ...rest,
  }));
  const text = added.flatMap(({ file, isNew }) => [
    `${tick} ${isNew ? 'Added' : 'Updated'} ${file.name}.`,
    describe(file, writersOf(file.name, session)),
  ]);
  const notes = added.flatMap(({ file, isNew, dropped }) => [
    ...(isNew && fingerprint === undefined
      ? [
          `Compare the fingerprint with ${file.name} by phone or in person. If it differs, run "cairn organization remove ${file.name}".`,
        ]
      : []),
    ...(dropped === null ? [] : [warningLine(describeDropped(file, dropped))]),
  ]);
  return {
    json: { ...(paths.length === 1 ? organizations[0] : { organizations }), ...change },
    text,
    notes: [...notes, ...natsNotes(change, session)],
  };
}

function listAll(session: CommandSession): Result {
  const { clusterDir } = session;
  const own = requireOrganization(clusterDir);
  const files = readOrganizationFiles(clusterDir);
  const organizations = knownOrganizations(clusterDir, files).map(
    ({ name, administrator, orderers }) => {
      const { routes = [] } = files.find((file) => file.name === name) ?? {};
      const fingerprint = fingerprintOf({ name, administrator });
      const writers = writersOf(name, session);
      return { name, isOwn: name === own, fingerprint, administrator, orderers, writers, routes };
    },
  );
  const sections = organizations.map(
    (each) => `${each.name}${each.isOwn ? ' (yours)' : ''}\n${describe(each, each.writers)}`,
  );
  // An auditor may ask a partner to confirm the fingerprint of an organization that has left.
  const removed = readWritersFiles(clusterDir)
    .filter(({ name }) => organizations.every((each) => each.name !== name))
    .map((file) => ({
      name: file.name,
      fingerprint: fingerprintOf(file),
      file: clusterDir.writersFile(file.name),
    }));
  const former = removed.map(
    ({ name, ...facts }) => `${name} (removed)\n${factTable(Object.entries(facts))}`,
  );
  return { json: { organizations, removed }, text: [...sections, ...former].join('\n\n') };
}

async function remove(name: string, input: Input, session: CommandSession): Promise<Result> {
  const organization = requireAddedOrganization(session.clusterDir, name);
  const { remaining, unowned } = await withConnection(input, session, (open) =>
    findRemainingRoles(organization, open),
  ).catch((error) => ({
    remaining: [`Cannot check the channels: ${describeFailure(error).message}`],
    unowned: [],
  }));
  for (const warning of unowned) session.terminal.note(warningLine(warning));
  if (remaining.length > 0) {
    const loss = `${remaining.join(' ')} Disconnecting an organization does not change any channel, and can cost a channel its quorum if the organization still votes.`;
    await confirm(session, { loss, word: name, yes: input.yes });
  }
  session.effects?.begin();
  const change = await removeOrganization(session.clusterDir, name);
  return {
    json: { name, remaining, ...change },
    text: `${tick} Removed ${name}. It keeps some access until every other organization has removed it too.`,
    notes: [...remaining.map(warningLine), ...natsNotes(change, session)],
  };
}

export const organizationCommand = defineCommand({
  name: 'organization',
  summary: 'Share ledgers with other organizations by exchanging public files',
  actions: {
    export: "Write your organization's public file, and create or renew its route certificate",
    'add <target>...': 'Add other organizations from their public files',
    list: 'List the organizations',
    'remove <target>': 'Remove another organization',
    'replace-key': "Replace your organization's administrator key",
  },
  examples: {
    'cairn organization export --route nats.acme.example:6222 --out acme.yaml':
      'write your public keys, route and CA certificate to a file',
    'cairn organization add globex.yaml': "record another organization's keys, and connect to it",
    'cairn organization list': 'show the fingerprints, keys and routes',
    'cairn organization remove globex': 'disconnect it, and stop trusting its keys',
    'cairn organization replace-key': 'replace your administrator key, even if it is lost',
  },
  schema,
  modes: {
    export: ['route', 'out', 'yes', 'writers', 'retire'],
    add: ['target', 'fingerprint', 'yes'],
    list: [],
    remove: ['target', 'yes', ...connectionOptionNames],
    'replace-key': ['yes'],
  },
  run: async (input, session) => {
    const { action, target } = input;
    if (action === 'export') return await exportOwn(input, session);
    if (action === 'list') return listAll(session);
    if (action === 'replace-key') return await replaceKey(input, session);
    if (target === undefined)
      throw usageError(`<target> is missing. See "cairn organization ${action} --help".`);
    if (action === 'add') return await add(target, input, session);
    const [name, surplus] = target;
    if (surplus !== undefined)
      throw usageError(`Unknown argument: ${surplus}. See "cairn organization remove --help".`);
    return await remove(name!, input, session);
  },
});
