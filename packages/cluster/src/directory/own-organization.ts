/**
 * Identifies the organization that a cluster directory belongs to. A cluster with one owner has
 * none. NATS inboxes span the servers of all organizations, so every login has its owner's prefix.
 */
import { existsSync } from 'node:fs';
import { ORGANIZATION_NAME_PATTERN } from '@cairn/ledger';
import {
  clusterMismatch,
  listFileStems,
  parseJsonFile,
  readTextOrFail,
  usageError,
} from '@cairn/toolkit';
import { z } from 'zod';
import { administratorName, type ClusterDirectory, clientName } from './paths.ts';

export const organizationNameSchema = z
  .string()
  .regex(ORGANIZATION_NAME_PATTERN, 'must be up to 32 of a-z and 0-9, and begin with a letter');

/** Returns the name of the directory's organization, or null for a cluster with one owner. */
export function organizationOf(clusterDir: ClusterDirectory): string | null {
  const path = clusterDir.ownOrganization;
  const damaged = (fault: string) =>
    clusterMismatch(`${fault} It must contain your organization's name, as in {"name":"acme"}.`);
  if (existsSync(path)) {
    const schema = z.object({ name: organizationNameSchema });
    return parseJsonFile(path, readTextOrFail(path), schema, damaged).name;
  }
  if (listFileStems(clusterDir.organizationsDirectory, '.yaml').length === 0) return null;
  throw damaged(`${path} is missing.`);
}

/** Returns the NATS login of a built-in user, such as `admin` or `acme-admin`. */
export function builtInLogin(
  clusterDir: ClusterDirectory,
  user: typeof clientName | typeof administratorName,
): string {
  const organization = organizationOf(clusterDir);
  return organization === null ? user : `${organization}-${user}`;
}

/** The plain names stay reserved in an organization, because `admin` names the signing seed. */
export const isBuiltInLogin = (clusterDir: ClusterDirectory, name: string): boolean =>
  ([clientName, administratorName] as const).some(
    (user) => name === user || name === builtInLogin(clusterDir, user),
  );

/** Throws if the name of a new user or orderer lacks the prefix of the directory's organization. */
export function requireOwnPrefix(clusterDir: ClusterDirectory, name: string): void {
  const organization = organizationOf(clusterDir);
  if (organization === null || name.startsWith(`${organization}-`)) return;
  throw usageError(
    `The name ${name} must start with "${organization}-", because NATS logins must be unique across organizations.`,
  );
}
