/**
 * The users of a cluster: `users.json` for NATS, `http-users.json` for the REST API, which orderers
 * read whenever it changes. A command writes them only within `changeFiles`. Every NATS connection
 * proves a key; what a user may do is listed, and nothing is denied, because nats-server does not
 * apply `deny` to overlapping wildcards. Monitoring is off: it has no authentication.
 */
import { everyNameSchema, type HttpUsersFile, httpUsersSchema } from '@cairn/gateway/settings';
import {
  clusterMismatch,
  parseJsonFile,
  readInPlaceFile,
  writeFileAtomically,
  writeIfDifferent,
  writeInPlace,
} from '@cairn/toolkit';
import {
  administratorPermissions,
  clientPermissions,
  fullAccess,
  ordererPermissions,
  type SubjectPermissions,
} from '@cairn/transport';
import { z } from 'zod';
import { keySchema } from './channel-file.ts';
import type { ClusterFile } from './cluster-file.ts';
import { publicKeyOf } from './keys.ts';
import { administratorName, type ClusterDirectory, clientName } from './paths.ts';
import { portOf } from './ports.ts';

const accessSchema = z.object({
  maySubmit: z.boolean(),
  channels: z.array(everyNameSchema).nullable(),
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
): z.output<Schema> {
  const text = readInPlaceFile(path);
  if (text === null) return empty;
  return parseJsonFile(path, text, schema, (fault) =>
    clusterMismatch(
      `${fault} Correct it, or remove it and add the users again: their keys are kept.`,
    ),
  );
}

const jsonOf = (value: unknown): string => `${JSON.stringify(value, null, 2)}\n`;

export function readUsers(clusterDir: ClusterDirectory): readonly ClientUser[] {
  return readList(clusterDir.users, z.array(userSchema), []);
}

export function writeUsers(clusterDir: ClusterDirectory, users: readonly ClientUser[]): void {
  writeFileAtomically(clusterDir.users, jsonOf(sorted(users)));
}

/** Until there is a user, callers need no token. */
const noHttpUsers: HttpUsersFile = { tokensRequired: false, users: [] };

export function readHttpUsers(clusterDir: ClusterDirectory): HttpUsersFile {
  return readList(clusterDir.httpUsers, httpUsersSchema, noHttpUsers);
}

export function writeHttpUsers(
  clusterDir: ClusterDirectory,
  { tokensRequired, users }: HttpUsersFile,
): void {
  writeInPlace(clusterDir.httpUsers, jsonOf({ tokensRequired, users: sorted(users) }));
}

/** Makes the list of REST API users, because without the file orderers refuse every caller. */
export function ensureHttpUsers(clusterDir: ClusterDirectory): void {
  writeIfDifferent(
    clusterDir.httpUsers,
    readInPlaceFile(clusterDir.httpUsers) ?? jsonOf(noHttpUsers),
    writeInPlace,
  );
}

export function listUsers(clusterDir: ClusterDirectory) {
  return sorted([
    ...readUsers(clusterDir).map(({ name, access }) => ({ name, kind: 'nats' as const, access })),
    ...readHttpUsers(clusterDir).users.map(({ name, maySubmit, channels }) => ({
      name,
      kind: 'http' as const,
      access: { maySubmit, channels },
    })),
  ]);
}

function sorted<User extends { readonly name: string }>(users: readonly User[]): User[] {
  return [...users].sort((one, other) => (one.name < other.name ? -1 : 1));
}

/** Also a file with only the users, for other servers. */
export function writeNatsConfiguration(
  clusterDir: ClusterDirectory,
  { nats, orderers }: Pick<ClusterFile, 'nats' | 'orderers'>,
  prefix: string,
  users = readUsers(clusterDir),
): void {
  const userOf = (name: string, permissions: SubjectPermissions): NatsUser => ({
    name,
    nkey: publicKeyOf(clusterDir.loginSeed(name)),
    permissions,
  });
  const all = [
    ...orderers.map(({ name }) => userOf(name, ordererPermissions(prefix, name))),
    userOf(clientName, clientPermissions(prefix, clientName, fullAccess)),
    ...sorted(users).map((user) => natsUserOf(prefix, user)),
    userOf(administratorName, administratorPermissions(prefix, administratorName)),
  ];
  writeIfDifferent(clusterDir.natsConfiguration, natsConfiguration(portOf(nats), all));
  writeIfDifferent(clusterDir.natsUsers, natsUsers(all), writeInPlace);
}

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

export const userBlock = ({ name, nkey, permissions }: NatsUser): string => `    { # ${name}
      nkey: ${nkey}
      permissions: {
        publish: { allow: ${subjectList(permissions.publish)} }
        subscribe: { allow: ${subjectList(permissions.subscribe)} }${
          permissions.allowResponses ? '\n        allow_responses: true' : ''
        }
      }
    }`;

const usersBlock = (users: readonly NatsUser[]): string => `authorization: {
  users: [
${users.map(userBlock).join('\n')}
  ]
}
`;

/** Public keys and permissions: nothing in it is secret. */
export const natsUsers = (
  users: readonly NatsUser[],
): string => `# Written by "cairn init"; changes are lost. Users and their permissions.
# A server of your own takes it with: include "users.conf"

${usersBlock(users)}`;

export const natsConfiguration = (
  port: number,
  users: readonly NatsUser[],
): string => `# Written by "cairn init" and "cairn up"; changes are lost.
server_name: cairn-local
host: "127.0.0.1"
port: ${port}

# A process that is paused or disconnected leaves the queue groups after two seconds.
ping_interval: "1s"
ping_max: 2

${usersBlock(users)}`;
