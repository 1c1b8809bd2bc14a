/**
 * The organizations that a cluster directory knows, and the owners of keys. For a cluster with one
 * owner, the list is empty, and keys get neither labels nor warnings.
 */
import type { ChannelSettings } from '@cairn/ledger';
import { clusterMismatch, listFileStems } from '@cairn/toolkit';
import { readClusterFile } from './cluster-file.ts';
import { administratorsOf, signingKeyOf } from './keys.ts';
import { type OrganizationFile, readOrganizationFile } from './organization-file.ts';
import { organizationOf } from './own-organization.ts';
import type { ClusterDirectory } from './paths.ts';

/** `orderers` maps each orderer's name to its signing key. */
export type Organization = Pick<OrganizationFile, 'name' | 'administrator' | 'orderers'>;

/** Reads the added files and the directory's own latest export, except the one named `except`. */
export function readOrganizationFiles(
  clusterDir: ClusterDirectory,
  except?: string,
): OrganizationFile[] {
  const names = listFileStems(clusterDir.organizationsDirectory, '.yaml');
  const remedy = 'Restore the file, or delete it and repeat the command that wrote it.';
  return names.flatMap((name) => {
    if (name === except) return [];
    const file = readOrganizationFile(clusterDir.organization(name), remedy);
    if (file.name === name) return file;
    throw clusterMismatch(`${clusterDir.organization(name)} belongs to ${file.name}. ${remedy}`);
  });
}

/** Returns the only administrator key of the directory's organization. */
export function ownAdministrator(clusterDir: ClusterDirectory): string {
  const [key] = administratorsOf(clusterDir)?.keys ?? [];
  if (key !== undefined) return key;
  throw clusterMismatch(`${clusterDir.keysDirectory} has no administrator key. Restore it.`);
}

/** Returns the directory's own organization first, with its current orderers. */
export function knownOrganizations(
  clusterDir: ClusterDirectory,
  files = readOrganizationFiles(clusterDir),
): Organization[] {
  const name = organizationOf(clusterDir);
  if (name === null) return [];
  const exported = files.filter((file) => file.name === name);
  const orderers = (readClusterFile(clusterDir)?.orderers ?? []).flatMap((orderer) => {
    // The seed may have moved to the orderer's own machine since the export.
    const key = signingKeyOf(clusterDir, orderer.name) ?? ordererKeyOf(exported, orderer.name);
    return key === null ? [] : [[orderer.name, key] as const];
  });
  const administrator = ownAdministrator(clusterDir);
  const own = { name, administrator, orderers: Object.fromEntries(orderers) };
  return [own, ...files.filter((file) => file.name !== name)];
}

/** Returns the organization that has this orderer name, orderer key or administrator key. */
export const ownerOf = (organizations: readonly Organization[], nameOrKey: string): string | null =>
  organizations.find(({ administrator, orderers }) =>
    [administrator, ...Object.entries(orderers).flat()].includes(nameOrKey),
  )?.name ?? null;

export const ordererKeyOf = (organizations: readonly Organization[], name: string): string | null =>
  new Map(organizations.flatMap(({ orderers }) => Object.entries(orderers))).get(name) ?? null;

export const describeKey = (organizations: readonly Organization[], key: string): string =>
  organizations.length === 0 ? key : `${key} (${ownerOf(organizations, key) ?? 'unknown'})`;

/** Warns about unknown keys, missing policies, and any organization that could act alone. */
export function governanceWarnings(
  organizations: readonly Organization[],
  { channel, members, policies: { admins, writers } }: ChannelSettings,
): string[] {
  if (organizations.length === 0) return [];
  const warnings = [
    ...members
      .filter(({ name, key }) => ordererKeyOf(organizations, name) !== key)
      .map(({ name, key }) => `No organization file lists the member ${name} with the key ${key}.`),
    ...(admins?.keys ?? [])
      .filter((key) => ownerOf(organizations, key) === null)
      .map((key) => `No organization file lists the administrator ${key}.`),
  ];
  if (admins === undefined) {
    warnings.push(`${channel} has no administrators, so any organization can change it alone.`);
  }
  if (writers === undefined) {
    warnings.push(`${channel} has no writers policy, so every connected organization can submit.`);
  }
  const voters = members.filter(({ role }) => role === 'voter').map(({ key }) => key);
  for (const { name } of organizations) {
    const countOwned = (keys: readonly string[]): number =>
      keys.filter((key) => ownerOf(organizations, key) === name).length;
    if (admins !== undefined && countOwned(admins.keys) >= admins.required) {
      warnings.push(`${name} holds enough administrator keys to change ${channel} alone.`);
    }
    if (2 * countOwned(voters) > voters.length) {
      warnings.push(`${name} runs a majority of the voters, so it can order ${channel} alone.`);
    }
  }
  return warnings;
}
