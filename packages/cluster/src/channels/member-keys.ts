/** Resolves the signing keys of new members, and checks them against the cluster directory. */

import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { type Member, type MemberRole, parseOrdererName } from '@cairn/ledger';
import { notFound, rejected } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import { isMap } from 'yaml';
import { publicKeyOf, signingKeyOf } from '../directory/keys.ts';
import { dataDirectoryOf, settingOf } from '../directory/orderer-file.ts';
import { knownOrganizations, ordererKeyOf, ownerOf } from '../directory/organizations.ts';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { hasDataFile } from '../directory/stored-data.ts';
import type { ClusterQueries } from './queries.ts';

/** Returns whether the orderer is outside the directory's organization. False for a single owner. */
export function isForeignOrderer(clusterDir: ClusterDirectory, name: string): boolean {
  const own = organizationOf(clusterDir);
  return own !== null && ownerOf(knownOrganizations(clusterDir), name) !== own;
}

/** Checks that the orderer can be told to join. Returns the key in its reply, which is unsigned. */
async function queryKey(name: string, channel: string, queries: ClusterQueries): Promise<string> {
  const reply = await queries.queryOrderer(name, channel);
  if (reply?.hasOperators) await queries.requireOperator(name, channel);
  if (reply !== null) return reply.key;
  throw cairnError('NO_ANSWER', {
    message: `${name} did not respond. Start it first, or create it with "cairn orderer add ${name}".`,
  });
}

/** Returns null for an orderer on another machine, which may have replaced its key there. */
export function localKeyOf(clusterDir: ClusterDirectory, name: string): string | null {
  const keys = settingOf(clusterDir, name, 'keys');
  if (!isMap(keys) || !hasDataFile(dataDirectoryOf(clusterDir, name))) return null;
  const seed = resolve(dirname(clusterDir.ordererFile(name)), `${keys.get('signingSeedFile')}`);
  return existsSync(seed) ? publicKeyOf(seed) : null;
}

/** Returns the orderer's key if the cluster directory knows it for certain, and null otherwise. */
function trustedKeyOf(clusterDir: ClusterDirectory, name: string): string | null {
  if (organizationOf(clusterDir) === null) return localKeyOf(clusterDir, name);
  const key = ordererKeyOf(knownOrganizations(clusterDir), name);
  if (key !== null) return key;
  throw notFound(
    `No organization file lists ${name}. Ask its owner for a current file, and run "cairn organization add FILE".`,
  );
}

/** Returns a new member with its key. Another organization's orderer need not be running. */
export async function resolveNewMember(
  name: string,
  role: MemberRole,
  channel: string,
  queries: ClusterQueries,
): Promise<Member> {
  const { clusterDir } = queries;
  const trusted = trustedKeyOf(clusterDir, name);
  const isForeign = trusted !== null && isForeignOrderer(clusterDir, name);
  const key = isForeign ? trusted : await queryKey(name, channel, queries);
  if (key === (trusted ?? key)) return { name: parseOrdererName(name), key, role };
  throw rejected(
    `${name} reports the signing key ${key}, but its key in ${clusterDir.directory} is ${trusted}. Another process may be impersonating it, so nothing was changed. Run "cairn status" to check.`,
  );
}

/** Returns a warning for each member whose reported key differs from the cluster directory's. */
export function describeKeyMismatches(
  clusterDir: ClusterDirectory,
  members: readonly Member[],
): string[] {
  return members.flatMap(({ name, key }) => {
    if ((signingKeyOf(clusterDir, name) ?? key) === key) return [];
    const what = `${name} reports the signing key ${key}, which does not match its key in ${clusterDir.keysDirectory}.`;
    return `${what} Unless its key was rotated, another process is impersonating it. Remove it again with "cairn member remove".`;
  });
}
