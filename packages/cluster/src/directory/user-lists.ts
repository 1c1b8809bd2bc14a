/**
 * Manages the user lists: `users.json` for NATS, and `http-users.json` and `http-access.json` for
 * the REST API, which orderers reload whenever they change. Write them only inside `withFileLock`.
 *
 * Every NATS connection authenticates with a key. Permissions use only allow lists, because
 * nats-server does not apply `deny` to overlapping wildcards. NATS monitoring is disabled because
 * it has no authentication.
 */

import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import {
  type HttpAccessFile,
  type HttpToken,
  type HttpUsersFile,
  httpAccessSchema,
  httpUsersSchema,
} from '@cairn/gateway/settings';
import { writeFile } from '@cairn/platform/files';
import {
  clusterMismatch,
  everyNameSchema,
  isBlankFile,
  listFileStems,
  parseJsonFile,
  readInPlaceFile,
  readTextOrFail,
  type Writer,
  writeIfDifferent,
  writeInPlace,
  writeSecret,
} from '@cairn/toolkit';
import {
  administratorPermissions,
  clientPermissions,
  fullAccess,
  ordererPermissions,
  type SubjectPermissions,
  type UserAccess,
} from '@cairn/transport';
import { z } from 'zod';
import { keySchema } from './channel-file.ts';
import type { ClusterFile } from './cluster-file.ts';
import { publicKeyOf, readKeyFile } from './keys.ts';
import { readOrganizationFiles } from './organizations.ts';
import { builtInLogin, organizationOf } from './own-organization.ts';
import { administratorName, type ClusterDirectory, clientName } from './paths.ts';
import { portOf } from './ports.ts';
import { clusterBlock, routeFiles } from './routes.ts';

const accessSchema = z.object({
  maySubmit: z.boolean(),
  channels: z.array(everyNameSchema).nullable(),
  readChannels: z.array(everyNameSchema).optional(),
});

const userSchema = z.object({
  name: everyNameSchema,
  nkey: keySchema,
  access: accessSchema.default({ maySubmit: true, channels: null }),
});

export type ClientUser = z.output<typeof userSchema>;

function readList<Schema extends z.ZodType>(
  path: string,
  schema: Schema,
  empty: z.output<Schema>,
  remedy = 'Fix the file, or delete it and add the users again. Their keys are kept.',
): z.output<Schema> {
  const text = readInPlaceFile(path);
  if (text === null) return empty;
  return parseJsonFile(path, text, schema, (fault) => clusterMismatch(`${fault} ${remedy}`));
}

/**
 * Saves a user list. `write` is the function that normally writes the file, and an implementation
 * can add error handling or a fallback.
 */
export type Save = (path: string, text: string, write: Writer) => void;

const formatJson = (value: unknown): string => `${JSON.stringify(value, null, 2)}\n`;

export function readUsers(clusterDir: ClusterDirectory): readonly ClientUser[] {
  return readList(clusterDir.users, z.array(userSchema), []);
}

export function writeUsers(
  clusterDir: ClusterDirectory,
  users: readonly ClientUser[],
  save: Save = writeIfDifferent,
): void {
  save(clusterDir.users, formatJson(sortedByName(users)), writeFile);
}

/** Callers need no token until the first user is added. */
const noHttpUsers: HttpUsersFile = { tokensRequired: false, users: [] };

export function readHttpUsers(clusterDir: ClusterDirectory): HttpUsersFile {
  return readList(clusterDir.httpUsers, httpUsersSchema, noHttpUsers);
}

export function writeHttpUsers(
  clusterDir: ClusterDirectory,
  { tokensRequired, users }: HttpUsersFile,
  save: Save = writeIfDifferent,
): void {
  save(
    clusterDir.httpUsers,
    formatJson({ tokensRequired, users: sortedByName(users) }),
    writeInPlace,
  );
}

export function readHttpAccess({ httpAccess }: ClusterDirectory): HttpAccessFile {
  const remedy = 'Fix the file. Until then, the REST API rejects every request.';
  return readList(httpAccess, httpAccessSchema, { users: [], issuers: [] }, remedy);
}

export function writeHttpAccess(
  clusterDir: ClusterDirectory,
  file: HttpAccessFile,
  save: Save = writeIfDifferent,
): void {
  save(clusterDir.httpAccess, formatJson(file), writeInPlace);
}

/** Returns the tokens of both files. A user's current token comes after its rotated tokens. */
export const readHttpTokens = (clusterDir: ClusterDirectory): readonly HttpToken[] => [
  ...readHttpAccess(clusterDir).users,
  ...readHttpUsers(clusterDir).users,
];

/** Replaces all tokens of a user, and makes the REST API require tokens. */
export function writeHttpTokens(
  clusterDir: ClusterDirectory,
  name: string,
  tokens: readonly HttpToken[],
): void {
  const [listed, access] = [readHttpUsers(clusterDir), readHttpAccess(clusterDir)];
  // Release 0.7 reads the users file, and can enforce neither an expiry nor mixed rights.
  const isPlain = (token: HttpToken) => !token.expiresAt && !token.readChannels;
  const isOther = (token: HttpToken) => token.name !== name;
  // An access file closes an API that requires no tokens.
  if (!listed.tokensRequired) writeHttpUsers(clusterDir, { ...listed, tokensRequired: true });
  // The access file comes first, so that a token that moves there is always in one of the files.
  if (!tokens.every(isPlain) || !access.users.every(isOther)) {
    const users = [...access.users.filter(isOther), ...tokens.filter((each) => !isPlain(each))];
    writeHttpAccess(clusterDir, { ...access, users });
  }
  const users = [...listed.users.filter(isOther), ...tokens.filter(isPlain)];
  writeHttpUsers(clusterDir, { tokensRequired: true, users });
}

/**
 * Creates the list of REST API users if it is missing, because orderers reject every caller without
 * the file. If the cluster had a list before, that list may have required tokens, so the new list
 * requires tokens and a warning is returned.
 */
export function ensureHttpUsers(clusterDir: ClusterDirectory, isExpected: boolean): string[] {
  const path = clusterDir.httpUsers;
  if (existsSync(path)) {
    const remedy = 'Restore it, or delete it and add its users again.';
    return isBlankFile(path) ? [`${path} is empty, so the REST API is closed. ${remedy}`] : [];
  }
  const isLost =
    isExpected ||
    existsSync(clusterDir.httpAccess) ||
    listFileStems(clusterDir.keysDirectory, '.token').length > 0;
  writeHttpUsers(clusterDir, { tokensRequired: isLost, users: [] });
  const warning = `${path} was missing, so the REST API rejects every request. Add its users again with "cairn user add NAME --http", or set "tokensRequired": false in the file.`;
  return isLost ? [warning] : [];
}

export interface ListedUser {
  readonly name: string;
  readonly kind: 'nats' | 'http';
  readonly access: UserAccess;
  readonly expiresAt?: string | undefined;
  /** When each rotated token that is still valid expires, or null if it never does. */
  readonly rotatedExpireAt?: readonly (string | null)[];
}

export const hasExpired = ({ expiresAt }: Pick<HttpToken, 'expiresAt'>): boolean =>
  expiresAt !== undefined && Date.parse(expiresAt) <= Date.now();

export function listUsers(clusterDir: ClusterDirectory): ListedUser[] {
  const tokens = readHttpTokens(clusterDir);
  const currentTokens = new Map(tokens.map((token) => [token.name, token])).values();
  const httpUserOf = (current: HttpToken): ListedUser => {
    const { name, tokenSha256: _, expiresAt, ...access } = current;
    const rotatedExpireAt = tokens
      .filter((token) => token.name === name && token !== current && !hasExpired(token))
      .map((token) => token.expiresAt ?? null);
    const rotated = rotatedExpireAt.length > 0 && { rotatedExpireAt };
    return { name, kind: 'http', access, expiresAt, ...rotated };
  };
  return sortedByName([
    ...readUsers(clusterDir).map(({ name, access }) => ({ name, kind: 'nats' as const, access })),
    ...[...currentTokens].map(httpUserOf),
  ]);
}

export function sortedByName<Item extends { readonly name: string }>(
  items: readonly Item[],
): Item[] {
  return items.toSorted((one, other) => (one.name < other.name ? -1 : 1));
}

/** Writes the NATS configuration, and the users and routes for external NATS servers. */
export function writeNatsConfiguration(
  clusterDir: ClusterDirectory,
  { nats, orderers }: Pick<ClusterFile, 'nats' | 'orderers'>,
  prefix: string,
  users = readUsers(clusterDir),
  save: Save = writeIfDifferent,
): void {
  const userOf = (name: string, permissions: SubjectPermissions): NatsUser => ({
    name,
    nkey: publicKeyOf(clusterDir.loginSeed(name)),
    permissions,
  });
  const client = builtInLogin(clusterDir, clientName);
  const administrator = builtInLogin(clusterDir, administratorName);
  const all = [
    ...orderers.map(({ name }) => userOf(name, ordererPermissions(prefix, name))),
    userOf(client, clientPermissions(prefix, client, fullAccess)),
    ...sortedByName(users).map((user) => natsUserOf(prefix, user)),
    userOf(administrator, administratorPermissions(prefix, administrator)),
  ];
  const organization = organizationOf(clusterDir);
  const files = readOrganizationFiles(clusterDir);
  for (const [path, text] of organization === null ? [] : routeFiles(clusterDir, files)) {
    save(path, text, writeFile);
  }
  const own = files.find(({ name }) => name === organization);
  const server = natsConfiguration(portOf(nats), all, organization ?? undefined);
  const routes = own === undefined ? '' : clusterBlock(clusterDir, own.routes);
  save(clusterDir.natsConfiguration, server + routes, writeFile);
  save(clusterDir.natsUsers, natsUsers(all), writeInPlace);
  save(clusterDir.natsPermissions, all.map(permissionsLine).join(''), writeFile);
}

/** Generates the route password for external NATS servers. Returns false if it already exists. */
export function generateRoutePassword({ natsRoutePassword: path }: ClusterDirectory): boolean {
  if (existsSync(path)) {
    readKeyFile(path, 'Restore it, or delete it and run "cairn init" to generate a new password.');
    return false;
  }
  // The password becomes part of a URL, so it has no newline. It starts with a letter, because NATS
  // would otherwise parse it as a number.
  writeSecret(path, `p${randomBytes(24).toString('hex')}`);
  return true;
}

/**
 * Deletes a user's entry directly from the NATS configuration. Use this when damage to other files
 * prevents regenerating the configuration. Returns false if there is no such entry.
 */
export function deleteNatsEntry(clusterDir: ClusterDirectory, name: string, save: Save): boolean {
  const deleteFrom = (path: string, write: Writer, entries = USER_BLOCK): boolean => {
    const text = existsSync(path) && !isBlankFile(path) ? readTextOrFail(path) : '';
    const rest = text.replace(entries, (entry, user) => (user === name ? '' : entry));
    if (rest !== text) save(path, rest, write);
    return rest !== text;
  };
  const isDeleted = deleteFrom(clusterDir.natsConfiguration, writeFile);
  const isDeletedForOthers = deleteFrom(clusterDir.natsUsers, writeInPlace);
  deleteFrom(clusterDir.natsPermissions, writeFile, PERMISSIONS_LINE);
  return isDeleted || isDeletedForOthers;
}

export const hasNatsEntry = (clusterDir: ClusterDirectory, name: string): boolean =>
  [...readTextOrFail(clusterDir.natsConfiguration).matchAll(USER_BLOCK)].some(
    ([, user]) => user === name,
  );

/** Reads the prefix from a generated configuration. Every release lets clients request `info`. */
export const permittedPrefixIn = (configuration: string): string | undefined =>
  /"([\w-]+)\.\*\.info[."]/.exec(configuration)?.[1];

export const natsUserOf = (prefix: string, { name, nkey, access }: ClientUser): NatsUser => ({
  name,
  nkey,
  permissions: clientPermissions(prefix, name, access),
});

export interface NatsUser {
  readonly name: string;
  readonly nkey: string;
  readonly permissions: SubjectPermissions;
}

const subjectList = (subjects: readonly string[]): string =>
  `[${subjects.map((subject) => JSON.stringify(subject)).join(', ')}]`;

/** Matches the result of `userBlock`, and captures the name. */
const USER_BLOCK = /^ {4}\{ # (.+)\n[\s\S]*?^ {4}\}\n/gm;

/** Returns the users of a generated NATS configuration, each with the text of its entry. */
export const natsEntriesIn = (configuration: string) =>
  [...configuration.matchAll(USER_BLOCK)].map(([text, name]) => ({
    name: name!,
    nkey: /^ *nkey: (\w+)$/m.exec(text)?.[1],
    text,
  }));

export const userBlock = ({ name, nkey, permissions }: NatsUser): string => `    { # ${name}
      nkey: ${nkey}
      permissions: {
        publish: { allow: ${subjectList(permissions.publish)} }
        subscribe: { allow: ${subjectList(permissions.subscribe)} }${
          permissions.allowResponses ? '\n        allow_responses: true' : ''
        }
      }
    }`;

/** Matches the result of `permissionsLine`, and captures the name. */
const PERMISSIONS_LINE = /^(\S+)\t.*\n/gm;

/** Has the values of nsc's --name, --allow-pub, --allow-sub and --allow-pub-response. */
const permissionsLine = ({ name, permissions }: NatsUser): string => {
  const { publish, subscribe, allowResponses } = permissions;
  return `${[name, publish.join(','), subscribe.join(','), allowResponses ? 1 : 0].join('\t')}\n`;
};

const usersBlock = (users: readonly NatsUser[]): string => `authorization: {
  users: [
${users.map(userBlock).join('\n')}
  ]
}
`;

/** The result contains only public keys and permissions, so it is not secret. */
export const natsUsers = (
  users: readonly NatsUser[],
): string => `# NATS users and permissions. Generated by "cairn init"; edits are overwritten.
# To use them in your own server, add: include "users.conf"

${usersBlock(users)}`;

export const natsConfiguration = (
  port: number,
  users: readonly NatsUser[],
  owner = 'local',
): string => `# Generated by "cairn init" and "cairn up"; edits are overwritten.
server_name: cairn-${owner}
host: "127.0.0.1"
port: ${port}

# A process that is paused or disconnected leaves the queue groups after two seconds.
ping_interval: "1s"
ping_max: 2

${usersBlock(users)}`;
