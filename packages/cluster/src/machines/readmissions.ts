/**
 * Finds the access that a cluster directory grants and a machine does not. If another copy of the
 * directory deployed that machine, any such access may have been revoked on purpose.
 */
import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { httpAccessSchema, httpUsersSchema } from '@cairn/gateway/settings';
import { parseEditedJson } from '@cairn/platform/edited-json';
import { readTextOrFail } from '@cairn/toolkit';
import type { ClusterDirectory } from '../directory/paths.ts';
import {
  natsEntriesIn,
  readHttpAccess,
  readHttpTokens,
  readHttpUsers,
  readUsers,
} from '../directory/user-lists.ts';

/** The content of a machine's user lists. A list that the machine does not have is empty. */
export interface UserLists {
  readonly nats: string;
  readonly httpUsers: string;
  readonly httpAccess: string;
}

export interface Readmissions {
  /** The users whose key or token a machine does not accept. `cairn user remove` removes them. */
  readonly users: readonly string[];
  /** Describes any other access that differs, such as the login of an orderer. */
  readonly others: readonly string[];
}

const NONE: Readmissions = { users: [], others: [] };

function compareNats(clusterDir: ClusterDirectory, theirs: string): Readmissions {
  if (theirs === '' || !existsSync(clusterDir.natsUsers)) return NONE;
  const present = natsEntriesIn(theirs);
  const removable = readUsers(clusterDir).map(({ name }) => name);
  const [users, others] = [[] as string[], [] as string[]];
  for (const { name, nkey, text } of natsEntriesIn(readTextOrFail(clusterDir.natsUsers))) {
    const match = present.find((each) => each.nkey === nkey);
    if (match?.text === text) continue;
    if (match !== undefined) others.push(`other permissions for ${name}`);
    else if (removable.includes(name)) users.push(name);
    else others.push(`a login for ${name}`);
  }
  return { users, others };
}

/** Returns null for a missing or damaged list, which admits nobody. */
function parseList(text: string): unknown {
  try {
    return parseEditedJson(text);
  } catch {
    return null;
  }
}

function compareHttp(clusterDir: ClusterDirectory, theirs: UserLists): Readmissions {
  if (theirs.httpUsers === '') return NONE;
  const listed = httpUsersSchema.safeParse(parseList(theirs.httpUsers)).data;
  const access = httpAccessSchema.safeParse(parseList(theirs.httpAccess)).data;
  const tokens = [...(listed?.users ?? []), ...(access?.users ?? [])];
  const lacks = (list: readonly unknown[]) => (entry: unknown) =>
    !list.some((each) => isDeepStrictEqual(each, entry));
  const others = readHttpAccess(clusterDir)
    .issuers.filter(lacks(access?.issuers ?? []))
    .map(({ issuer }) => `the tokens of ${issuer}`);
  if (listed?.tokensRequired !== false && !readHttpUsers(clusterDir).tokensRequired)
    others.push('anonymous requests to the REST API');
  const users = readHttpTokens(clusterDir).filter(lacks(tokens));
  return { users: users.map(({ name }) => name), others };
}

export function findReadmissions(
  clusterDir: ClusterDirectory,
  machines: readonly UserLists[],
): Readmissions {
  const found = machines.flatMap((lists) => [
    compareNats(clusterDir, lists.nats),
    compareHttp(clusterDir, lists),
  ]);
  const collect = (kind: keyof Readmissions) => [...new Set(found.flatMap((it) => it[kind]))];
  return { users: collect('users').sort(), others: collect('others').sort() };
}
