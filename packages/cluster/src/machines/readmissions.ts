/**
 * Finds the access that a cluster directory grants and a machine does not. If another copy of the
 * directory deployed that machine, any such access may have been revoked on purpose.
 */
import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { httpAccessSchema, httpUsersSchema } from '@cairn/gateway/settings';
import { parseEditedJson } from '@cairn/platform/edited-json';
import { readTextOrFail } from '@cairn/toolkit';
import { findMachine } from '../directory/machines-file.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import {
  natsEntriesIn,
  readHttpAccess,
  readHttpTokens,
  readHttpUsers,
  readUsers,
} from '../directory/user-lists.ts';
import { loginPathOf } from './layout.ts';

/** The content of a machine's user lists. A list that the machine does not have is empty. */
export interface UserLists {
  readonly nats: string;
  readonly httpUsers: string;
  readonly httpAccess: string;
}

export interface Readmissions {
  /** The users whose key or token a machine does not accept. `cairn user remove` removes them. */
  readonly users: readonly string[];
  /** Describes every other difference, such as the login of an orderer. */
  readonly warnings: readonly string[];
}

const NONE: Readmissions = { users: [], warnings: [] };

const restores = (access: string): string =>
  `This copy allows ${access}, which the other copy may have revoked.`;

type Named = { readonly name: string };

const describeMissing = (own: readonly Named[], theirs: readonly Named[]): string[] =>
  theirs
    .filter(({ name }) => !own.some((each) => each.name === name))
    .map(({ name }) => `This copy lacks ${name}, which loses its access.`);

/** A replaced machine has the only copy of its new login, and is recognized by that login. */
const describeReplacement = (clusterDir: ClusterDirectory, name: string): string =>
  `${name} has a new login. Copy ${loginPathOf(name)} from its machine to ${clusterDir.loginSeed(name)}, and run "cairn init".`;

function compareNats(clusterDir: ClusterDirectory, theirs: string): Readmissions {
  if (theirs === '' || !existsSync(clusterDir.natsUsers)) return NONE;
  const present = natsEntriesIn(theirs);
  const removable = readUsers(clusterDir).map(({ name }) => name);
  const own = natsEntriesIn(readTextOrFail(clusterDir.natsUsers));
  const [users, warnings] = [[] as string[], describeMissing(own, present)];
  for (const { name, nkey, text } of own) {
    const match = present.find((each) => each.nkey === nkey);
    if (match?.text === text) continue;
    if (match !== undefined) warnings.push(restores(`other permissions for ${name}`));
    else if (removable.includes(name)) users.push(name);
    else if (findMachine(clusterDir, name) && present.some((each) => each.name === name))
      warnings.push(describeReplacement(clusterDir, name));
    else warnings.push(restores(`a login for ${name}`));
  }
  return { users, warnings };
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
  const own = readHttpTokens(clusterDir);
  const warnings = readHttpAccess(clusterDir)
    .issuers.filter(lacks(access?.issuers ?? []))
    .map(({ issuer }) => restores(`the tokens of ${issuer}`));
  if (listed?.tokensRequired !== false && !readHttpUsers(clusterDir).tokensRequired)
    warnings.push(restores('anonymous requests to the REST API'));
  const users = own.filter(lacks(tokens)).map(({ name }) => name);
  return { users, warnings: [...warnings, ...describeMissing(own, tokens)] };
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
  return { users: collect('users').sort(), warnings: collect('warnings').sort() };
}
