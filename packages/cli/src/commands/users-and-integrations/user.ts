/**
 * `cairn user`: manages one user per application, each with its own key or token. If the directory
 * has no cluster, prints the entry to add to the NATS server's user list.
 */

import { existsSync } from 'node:fs';
import {
  addHttpUser,
  addUser,
  type ClusterFile,
  describeAccess,
  describeExpiry,
  hasMachines,
  listUsers,
  natsUserOf,
  readClusterFile,
  readHttpUsers,
  reloadUsers,
  removeUser,
  rotateToken,
  type UserSpec,
  userBlock,
} from '@cairn/cluster';
import { usageError } from '@cairn/toolkit';
import type { UserAccess } from '@cairn/transport';
import { z } from 'zod';
import { type CommandSession, defineCommand, type Result } from '../../framework/command.ts';
import { canPrompt, confirm } from '../../framework/confirm.ts';
import { DEPLOY_ADVICE, describeUsersUpdate, isLocal } from '../../framework/deployment.ts';
import {
  argument,
  clusterPrefixOption,
  commonOptions,
  names,
  option,
  toggle,
} from '../../framework/options.ts';
import { quotedCommand, typedCommand, withTypedCommands } from '../../framework/typed-commands.ts';
import { durationMsSchema } from '../../since.ts';
import { columns, tick } from '../../terminal/present.ts';
import { warningLine } from '../../terminal/terminal.ts';

const DEFAULT_OVERLAP_MS = 3_600_000;

const schema = z.object({
  action: argument(
    z.enum(['add', 'list', 'rotate', 'remove']),
    'Action: add, list, rotate or remove',
  ),
  name: argument(z.string().optional(), 'Name of the user'),
  readOnly: toggle('Do not allow the user to submit transactions'),
  channels: option(
    names.optional(),
    'Comma-separated channels that the user can access; default: all',
  ),
  readChannels: option(
    names.optional(),
    'Further channels that the user can only read; requires --channels',
  ),
  http: toggle('Create a REST API token instead of a NATS user'),
  expires: option(
    durationMsSchema.refine((ms) => ms !== 0, 'must be longer than 0s').optional(),
    'Lifetime of the new token, such as 90d; default: unlimited',
    {
      valueName: 'DURATION',
      descriptionByAction: {
        add: 'With --http: lifetime of the token, such as 90d; default: unlimited',
      },
    },
  ),
  overlap: option(
    durationMsSchema.optional(),
    'How long the old token stays valid, or 0s to revoke it now; default: 1h',
    { valueName: 'DURATION' },
  ),
  yes: toggle('Skip the confirmation prompt for the first --http user', { alias: 'y' }),
  ...commonOptions,
  prefix: clusterPrefixOption,
});

const factLines = (facts: Readonly<Record<string, string>>): string[] =>
  Object.entries(facts).map(([name, value]) => `  ${name.padEnd(5)} ${value}`);

const describeAdded = (name: string, isNew: boolean): string =>
  `${tick} ${isNew ? `Added user ${name}` : `User ${name} already exists`}.`;

/** Servers on other machines read their own copies of the token files. */
function tokenFileNotes({ clusterDir, terminal }: CommandSession): string[] {
  const { directory, httpUsers, httpAccess } = clusterDir;
  const hasAccessFile = existsSync(httpAccess);
  if (hasMachines(clusterDir)) return [`  ${withTypedCommands(terminal, DEPLOY_ADVICE)}`];
  if (isLocal({ dir: directory }, terminal))
    return hasAccessFile ? [`  Wherever you copy the users file, copy ${httpAccess} too.`] : [];
  const files = hasAccessFile ? `${httpAccess} and then ${httpUsers}` : httpUsers;
  return [`  To apply the change, copy ${files} to every orderer and gateway.`];
}

async function addNatsUser(
  { clusterDir, terminal, effects }: CommandSession,
  cluster: ClusterFile | null,
  spec: UserSpec,
): Promise<Result> {
  const { name, access } = spec;
  effects?.begin();
  const user = await addUser(clusterDir, spec);
  const isReloaded = cluster !== null && (await reloadUsers(clusterDir, user));
  const clusterState = cluster === null ? 'elsewhere' : isReloaded ? 'running' : 'stopped';
  const { seedFile: login, signingSeedFile: signs, signingKey: key } = user;
  const facts = factLines({ may: describeAccess(access), login, signs, key });
  const text = [describeAdded(name, user.isNew), ...facts];
  const natsUser = natsUserOf(user.prefix, user);
  if (clusterState === 'elsewhere') {
    text.push('  Add this to authorization.users of the NATS server, and reload it:\n');
    text.push(userBlock(natsUser));
  } else {
    // The manual's examples use the sample channel, which may have been removed.
    const existing = cluster?.channels ?? [];
    const example = existing.includes('mychannel') ? 'mychannel' : (existing[0] ?? 'CHANNEL');
    const channel = access.channels?.[0] ?? example;
    const what = access.maySubmit ? `submit -c ${channel} 'hello'` : `fetch newest -c ${channel}`;
    text.push(...factLines({ try: typedCommand(terminal, `cairn ${what} --user ${name}`) }));
    if (clusterState === 'stopped' && isLocal({ dir: clusterDir.directory }, terminal))
      text.push(`  ${quotedCommand(terminal, 'cairn up')} will load the user.`);
    if (clusterState === 'stopped') text.push(`  ${describeUsersUpdate(clusterDir, terminal)}`);
  }
  return {
    json: { ...user, place: clusterState, permissions: natsUser.permissions },
    text,
    notes: user.warnings.map(warningLine),
  };
}

/**
 * Creating the first REST API token makes authentication mandatory for all callers, so prompt for
 * confirmation. Scripts have no terminal and proceed without a prompt.
 */
async function confirmFirstToken(yes: boolean, session: CommandSession): Promise<void> {
  const isOpen = !readHttpUsers(session.clusterDir).tokensRequired;
  if (!isOpen || !canPrompt(session.terminal)) return;
  const loss =
    'The REST API and the console are currently open to everyone. Once the first token exists, they reject requests without a token.';
  await confirm(session, { loss, word: 'yes', yes });
}

/** Without HTTPS, a machine serves the REST API only to itself. */
function restAddressOf({ clusterDir }: CommandSession): string {
  if (!hasMachines(clusterDir)) return 'http://HOST';
  return existsSync(clusterDir.httpsCertificate) ? 'https://HOST:8080' : 'http://127.0.0.1:8080';
}

async function addTokenUser(
  session: CommandSession,
  cluster: ClusterFile | null,
  spec: UserSpec,
): Promise<Result> {
  const { name, access } = spec;
  const { clusterDir, terminal } = session;
  session.effects?.begin();
  const user = await addHttpUser(clusterDir, spec);
  const local = isLocal({ dir: clusterDir.directory }, terminal) ? cluster : null;
  const address = local?.orderers[0]?.http ?? restAddressOf(session);
  const path = access.channels === null ? '' : `/${access.channels[0]}`;
  const request = `curl -H "Authorization: Bearer $(cat ${user.tokenFile})" ${address}/v1/channels${path}`;
  const facts = factLines({ may: describeAccess(access), token: user.tokenFile, try: request });
  const text = [describeAdded(name, user.isNew), ...facts];
  if (user.expiresAt !== undefined) text.push(`  The token ${describeExpiry(user)}.`);
  if (user.isFirst) text.push('  From now on, every request to the REST API needs a token.');
  if (local === null) {
    if (!hasMachines(clusterDir))
      text.push(`  Orderers and gateways need ${user.usersFile} as CAIRN_HTTP_USERS_FILE.`);
    text.push(...tokenFileNotes(session));
  }
  return { json: user, text, notes: user.warnings.map(warningLine) };
}

async function rotate(
  session: CommandSession,
  spec: Parameters<typeof rotateToken>[1],
): Promise<Result> {
  session.effects?.begin();
  session.effects?.advise(
    'Check "cairn user list" before you repeat the command, because each run replaces the token again.',
  );
  const rotated = await rotateToken(session.clusterDir, spec);
  const endsAt = rotated.rotatedExpireAt.at(-1);
  const text = [
    `${tick} Rotated the token of ${spec.name}.`,
    `  The new token is in ${rotated.tokenFile}, and ${describeExpiry(rotated)}.`,
    `  The old token ${endsAt === undefined ? 'is no longer valid' : `expires at ${endsAt}`}.`,
    ...tokenFileNotes(session),
  ];
  return { json: rotated, text };
}

function listUsersResult({ clusterDir, terminal }: CommandSession): Result {
  const users = listUsers(clusterDir);
  const kinds = { nats: 'NATS', http: 'REST API' };
  const rows = users.map((user) => {
    const facts = [`may ${describeAccess(user.access)}`];
    if (user.expiresAt !== undefined) facts.push(`token ${describeExpiry(user)}`);
    for (const at of user.rotatedExpireAt ?? []) {
      facts.push(`old token ${describeExpiry({ expiresAt: at ?? undefined })}`);
    }
    return [user.name, kinds[user.kind], facts.join('; ')];
  });
  const none = `No users. Add one for an application with ${quotedCommand(terminal, 'cairn user add NAME')}.`;
  return { json: users, text: users.length === 0 ? none : columns(rows) };
}

async function remove(session: CommandSession, name: string): Promise<Result> {
  const { clusterDir, terminal } = session;
  session.effects?.begin();
  session.effects?.advise(`If "cairn user list" still shows ${name}, run the same command again.`);
  const { isLast, ...removed } = await removeUser(clusterDir, name);
  const { isCutOff, signingKey } = removed;
  const text = [`${tick} Removed user ${name}.`];
  if (signingKey !== undefined) {
    text.push(
      `  Its signing key is kept in ${clusterDir.removedSigningSeed(signingKey)}.`,
      `  If a channel lists it as a writer, run ${quotedCommand(terminal, `cairn writer remove ${signingKey} -c CHANNEL`)}`,
    );
  }
  const isDeployedToken = removed.kind === 'http' && hasMachines(clusterDir);
  if (!isCutOff && !isDeployedToken) text.push(`  ${describeUsersUpdate(clusterDir, terminal)}`);
  if (removed.kind === 'http') text.push(...tokenFileNotes(session));
  const notes = [
    '  No REST API users remain, but a token is still required.',
    '  To grant access, run "cairn user add NAME --http".',
    `  To open the API to everyone, set "tokensRequired": false in ${clusterDir.httpUsers}.`,
    ...(existsSync(clusterDir.httpAccess) ? [`  Then delete ${clusterDir.httpAccess}.`] : []),
  ];
  const warnings = removed.warnings.map(warningLine);
  return { json: { name, ...removed }, text, notes: isLast ? notes : warnings };
}

function accessOf(input: z.output<typeof schema>): UserAccess {
  const { readOnly, channels = null, readChannels } = input;
  if (readChannels === undefined) return { maySubmit: !readOnly, channels };
  if (channels === null || readOnly) {
    throw usageError(
      '--read-channels requires --channels, and cannot be used with --read-only. For a user that only reads, use --read-only --channels.',
    );
  }
  const both = readChannels.find((channel) => channels.includes(channel));
  if (both === undefined) return { maySubmit: true, channels, readChannels };
  throw usageError(`${both} is in both --channels and --read-channels. List it only once.`);
}

async function run(input: z.output<typeof schema>, session: CommandSession): Promise<Result> {
  const { clusterDir, terminal } = session;
  const { action, name, prefix, expires: lifetimeMs, overlap = DEFAULT_OVERLAP_MS } = input;
  if (action === 'list') return listUsersResult(session);
  if (name === undefined) throw usageError(`<name> is missing. See "cairn user ${action} --help".`);
  // A prefix that does not match must not keep a user from being removed.
  if (action === 'remove') return await remove(session, name);
  if (action === 'rotate') return await rotate(session, { name, lifetimeMs, overlapMs: overlap });
  const cluster = readClusterFile(clusterDir);
  const spec = { name, prefix, access: accessOf(input), lifetimeMs };
  const channels = [...(input.channels ?? []), ...(input.readChannels ?? [])];
  const unknown = channels.filter((each) => cluster?.channels.includes(each) === false);
  for (const channel of unknown) {
    const warning = `The cluster directory does not list ${channel}. Unless an application creates that channel, check its name.`;
    terminal.note(warningLine(warning));
  }
  if (!input.http) return await addNatsUser(session, cluster, spec);
  await confirmFirstToken(input.yes, session);
  return await addTokenUser(session, cluster, spec);
}

export const userCommand = defineCommand({
  name: 'user',
  summary: 'Add, list, rotate and remove application users',
  actions: {
    'add <name>': 'Add a NATS user or a REST API user',
    list: 'List the users',
    'rotate <name>': 'Replace the token of a REST API user',
    'remove <name>': 'Remove a user',
  },
  examples: {
    'cairn user add billing': 'add a NATS user with its own key; safe to repeat',
    "cairn submit -c mychannel 'hello' --user billing": 'submit as this user',
    'cairn user add auditor --read-only --channels mychannel,audit':
      'grant read-only access to two channels',
    'cairn user add web --http':
      'create a REST API token; the API then rejects requests without one',
    'cairn user list': 'list the NATS users and the REST API users',
    'cairn user rotate web --expires 90d': 'replace the token; the old one works for another hour',
    'cairn user remove billing': 'remove the user and close its connections immediately',
  },
  schema,
  modes: {
    'add --http': ['name', 'readOnly', 'channels', 'readChannels', 'expires', 'yes'],
    add: ['name', 'readOnly', 'channels', 'readChannels', 'prefix'],
    rotate: ['name', 'expires', 'overlap'],
    remove: ['name'],
    list: [],
  },
  run,
});
