/**
 * `cairn user`: one user for each application, with a key or token of its own. Without a cluster in
 * the directory, the entry for the NATS server's list of users is printed.
 */

import {
  addHttpUser,
  addUser,
  type ClusterDirectory,
  type ClusterFile,
  describeAccess,
  listUsers,
  natsUserOf,
  readClusterFile,
  readHttpUsers,
  reloadUsers,
  removeUser,
  type UserSpec,
  userBlock,
} from '@cairn/cluster';
import { usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { type CommandSession, defineCommand, type Result } from '../command.ts';
import { canAsk, confirm } from '../confirm.ts';
import { commonOptions, connectionOptions, names, option, toggle } from '../options.ts';
import { columns, tick } from '../present.ts';
import { paint } from '../terminal.ts';
import { typedCommand, withTypedCommands } from '../typed-commands.ts';

const schema = z.object({
  action: option(z.enum(['add', 'list', 'remove']), 'What to do: add, list or remove', {
    positional: true,
  }),
  name: option(z.string().optional(), 'Name of the user', { positional: true }),
  readOnly: toggle('For add: the user may not submit'),
  channels: option(
    names.optional(),
    'For add: the channels it may use, separated by commas; default all',
  ),
  http: toggle('For add: a token for the REST API, no NATS user'),
  yes: toggle('For the first --http: do not ask before', { alias: 'y' }),
  ...commonOptions,
  prefix: connectionOptions.prefix,
});

const factLines = (facts: Readonly<Record<string, string>>): string[] =>
  Object.entries(facts).map(([name, value]) => `  ${name.padEnd(5)} ${value}`);

const added = (name: string, isNew: boolean): string =>
  `${tick} ${isNew ? `User ${name} is added` : `User ${name} was there already`}.`;

const elsewhereText = ({ natsUsers }: ClusterDirectory): string =>
  `NATS servers elsewhere have to be given ${natsUsers} and reloaded.`;

async function addNatsUser(
  { clusterDir, terminal }: CommandSession,
  cluster: ClusterFile | null,
  wish: UserSpec,
): Promise<Result> {
  const { name, access, prefix } = wish;
  const user = await addUser(clusterDir, wish);
  const isReloaded = cluster !== null && (await reloadUsers(clusterDir, user));
  const place = cluster === null ? 'elsewhere' : isReloaded ? 'running' : 'stopped';
  const text = [
    added(name, user.isNew),
    ...factLines({
      may: describeAccess(access),
      login: user.seedFile,
      signs: user.signingSeedFile,
      key: user.signingKey,
    }),
  ];
  if (place === 'elsewhere') {
    text.push('  Add this to authorization.users of the NATS server, and reload it:\n');
    text.push(userBlock(natsUserOf(prefix, user)));
  } else {
    const channel = access.channels?.[0] ?? 'mychannel';
    const what = access.maySubmit ? `submit -c ${channel} 'hello'` : `fetch newest -c ${channel}`;
    text.push(...factLines({ try: typedCommand(terminal, `cairn ${what} --user ${name}`) }));
    if (place === 'stopped') text.push(`  "cairn up" takes it over; ${elsewhereText(clusterDir)}`);
  }
  return { json: { ...user, place }, text };
}

/** The first token closes the REST API to everybody else. A script has no terminal, and goes on as it always did. */
async function confirmFirstToken(yes: boolean, session: CommandSession): Promise<void> {
  const isOpen = !readHttpUsers(session.clusterDir).tokensRequired;
  if (!isOpen || !canAsk(session.terminal)) return;
  const loss =
    'So far, the REST API and the console are open. From the first token on, they refuse everybody who has none.';
  await confirm(session, { loss, word: 'yes', yes });
}

async function addTokenUser(
  clusterDir: ClusterDirectory,
  cluster: ClusterFile | null,
  wish: UserSpec,
): Promise<Result> {
  const { name, access } = wish;
  const user = await addHttpUser(clusterDir, wish);
  const address = cluster?.orderers[0]?.http ?? 'http://HOST';
  const path = access.channels === null ? '' : `/${access.channels[0]}`;
  const request = `curl -H "Authorization: Bearer $(cat ${user.tokenFile})" ${address}/v1/channels${path}`;
  const text = [
    added(name, user.isNew),
    ...factLines({ may: describeAccess(access), token: user.tokenFile, try: request }),
  ];
  if (user.isFirst) text.push('  From now on, every request to the REST API needs a token.');
  if (cluster === null) {
    text.push(`  Orderers and gateways need ${user.usersFile} as CAIRN_HTTP_USERS_FILE.`);
  }
  return { json: user, text };
}

function listed(clusterDir: ClusterDirectory): Result {
  const users = listUsers(clusterDir);
  const kinds = { nats: 'NATS', http: 'REST API' };
  const rows = users.map(({ name, kind, access }) => [
    name,
    kinds[kind],
    `may ${describeAccess(access)}`,
  ]);
  const none = 'No users; "cairn user add NAME" adds one for an application.';
  return { json: users, text: users.length === 0 ? none : columns(rows) };
}

async function remove(
  clusterDir: ClusterDirectory,
  wish: Omit<UserSpec, 'access'>,
): Promise<Result> {
  const { name } = wish;
  const removed = await removeUser(clusterDir, wish);
  const { kind, isCutOff, signingKey } = removed;
  const text = [`${tick} User ${name} is removed.`];
  if (signingKey !== undefined) {
    text.push(
      `  Its signing key is kept in ${clusterDir.removedSigningSeed(signingKey)}.`,
      `  Where a channel names it: "cairn writer remove ${signingKey} -c CHANNEL"`,
    );
  }
  if (!isCutOff) text.push(`  ${elsewhereText(clusterDir)}`);
  const isLast = kind === 'http' && !listUsers(clusterDir).some((user) => user.kind === 'http');
  const notes = [
    '  No user of the REST API is left, and it still needs a token:',
    '  "cairn user add NAME --http" lets a caller in.',
    `  "tokensRequired": false in ${clusterDir.httpUsers} opens it to all.`,
  ];
  return { json: { name, ...removed }, text, notes: isLast ? notes : [] };
}

async function run(input: z.output<typeof schema>, session: CommandSession): Promise<Result> {
  const { clusterDir, terminal } = session;
  const { action, name, channels = null, readOnly, prefix } = input;
  if (action === 'list') return listed(clusterDir);
  if (name === undefined) throw usageError('<name> is missing. See "cairn user --help".');
  if (action === 'remove') return await remove(clusterDir, { name, prefix });
  const cluster = readClusterFile(clusterDir);
  const wish = { name, prefix, access: { maySubmit: !readOnly, channels } };
  const unknown = (channels ?? []).filter((each) => cluster?.channels.includes(each) === false);
  for (const channel of unknown) {
    terminal.note(paint('yellow', `! There is no channel ${channel} yet.`));
  }
  if (!input.http) return await addNatsUser(session, cluster, wish);
  await confirmFirstToken(input.yes, session);
  return await addTokenUser(clusterDir, cluster, wish);
}

export const userCommand = defineCommand({
  name: 'user',
  summary: 'Add, list and remove the users of applications',
  examples: [
    ['cairn user add billing', 'a NATS user with a key of its own; harmless if the user exists'],
    ["cairn submit -c mychannel 'hello' --user billing", 'submit as this user'],
    ['cairn user add auditor --read-only --channels mychannel,audit', 'reads two channels'],
    [
      'cairn user add web --http',
      'a token for the REST API, which then refuses callers without one',
    ],
    ['cairn user remove billing', 'its connections end at once'],
  ],
  schema,
  run: async (input, session) => {
    const { text = [], ...result } = await run(input, session);
    return { ...result, text: withTypedCommands(session.terminal, [text].flat().join('\n')) };
  },
});
