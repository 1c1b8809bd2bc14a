/** Exports, adds and removes organizations. Every check comes before the first write. */
import { existsSync } from 'node:fs';
import { signWriterList } from '@cairn/ledger';
import { withoutSpaces } from '@cairn/platform';
import { removeFile, writeFile } from '@cairn/platform/files';
import { notFound, readFileOrFail, rejected, usageError } from '@cairn/toolkit';
import { loadSigners } from '../channels/approvals.ts';
import { requireClusterFile } from '../directory/cluster-file.ts';
import { withFileLock, withProcessLock } from '../directory/lock.ts';
import {
  certificatesIn,
  fingerprintOf,
  type OrganizationFile,
  organizationText,
  readOrganizationFile,
  signOrganization,
} from '../directory/organization-file.ts';
import { knownOrganizations, readOrganizationFiles } from '../directory/organizations.ts';
import { organizationOf } from '../directory/own-organization.ts';
import { administratorName, type ClusterDirectory, natsServerName } from '../directory/paths.ts';
import { prefixInEffect } from '../directory/prefix.ts';
import { stopProcess } from '../directory/processes.ts';
import { readOwnAuthority, routeFiles } from '../directory/routes.ts';
import { sortedByName, writeNatsConfiguration } from '../directory/user-lists.ts';
import { readWritersFile, readWritersFiles, userKeys } from '../directory/writers.ts';
import { findNatsServer } from './nats-server.ts';
import { type ExternalWriters, nextWriterList } from './own-writers.ts';
import { startNatsServer } from './start.ts';
import { natsServerOf } from './users.ts';

export interface OrganizationChange {
  /** `stale` means that the routes changed, and that Cairn runs no NATS server to restart. */
  readonly nats: 'unchanged' | 'restarted' | 'stale';
}

export function requireOrganization(clusterDir: ClusterDirectory): string {
  const name = organizationOf(clusterDir);
  if (name !== null) return name;
  throw usageError(
    `${clusterDir.directory} does not belong to an organization. Create a directory with "cairn init --organization NAME", or select one with --dir.`,
  );
}

/** Lists the routes and CAs, which no two organizations may share, each with its description. */
const claimsOf = ({ routes, ca }: OrganizationFile) =>
  new Map<string, string>([
    ...routes.map((route) => [route.toLowerCase(), `the route ${route}`] as const),
    ...certificatesIn(ca)
      .map(({ publicKey }) => `${publicKey.export({ type: 'spki', format: 'pem' })}`)
      .map((pem) => [pem, 'a certificate authority'] as const),
  ]);

const keysOf = ({ administrator, orderers, writerList }: OrganizationFile): string[] => [
  administrator,
  ...Object.values(orderers),
  ...(writerList?.writers ?? []).map(({ key }) => key),
];

/** A removed organization's claims still hold, or a newcomer could take over its transactions. */
function requireUnclaimedKeys(clusterDir: ClusterDirectory, file: OrganizationFile): void {
  const keys = new Set(keysOf(file));
  const { name } = file;
  const user = userKeys(clusterDir).find(({ key }) => key !== null && keys.has(key));
  if (user !== undefined && name !== organizationOf(clusterDir)) {
    throw rejected(`${name} lists the key ${user.key}, which belongs to your user ${user.name}.`);
  }
  for (const other of [
    ...readOrganizationFiles(clusterDir, name),
    ...readWritersFiles(clusterDir, name),
  ]) {
    const key = keysOf(other).find((each) => keys.has(each));
    if (key === undefined) continue;
    const remedy = existsSync(clusterDir.organization(other.name))
      ? 'Each organization needs its own.'
      : `${other.name} was removed. If the key was never its own, delete ${clusterDir.writersFile(other.name)}.`;
    throw rejected(`${name} and ${other.name} both list the key ${key}. ${remedy}`);
  }
}

/** Keeps the earlier names if a file has none, unless another key has signed them. */
function storeWriters(clusterDir: ClusterDirectory, file: OrganizationFile): void {
  const path = clusterDir.writersFile(file.name);
  if (file.writerList !== undefined) writeFile(path, organizationText(file));
  else if (readWritersFile(clusterDir, file.name)?.administrator !== file.administrator) {
    removeFile(path);
  }
}

/** Stores the file of the organization `name`, or deletes it if `file` is null. */
async function storeOrganizationFile(
  clusterDir: ClusterDirectory,
  name: string,
  file: OrganizationFile | null,
): Promise<OrganizationChange> {
  const cluster = requireClusterFile(clusterDir);
  const others = readOrganizationFiles(clusterDir, name);
  if (file !== null) requireUnclaimedKeys(clusterDir, file);
  for (const other of others) {
    const taken = claimsOf(other);
    const [, claim] = [...(file ? claimsOf(file) : [])].find(([value]) => taken.has(value)) ?? [];
    if (claim === undefined) continue;
    throw rejected(
      `${name} and ${other.name} both list ${claim}. Each organization needs its own.`,
    );
  }
  const files = sortedByName(file === null ? others : [...others, file]);
  const isChanged = routeFiles(clusterDir, files).some(
    ([path, text]) => !existsSync(path) || `${readFileOrFail(path)}` !== text,
  );
  const server = isChanged ? natsServerOf(clusterDir) : null;
  const program = server && findNatsServer(process.env, clusterDir);
  if (server !== null && program === null) {
    throw rejected('Cannot restart NATS, because nats-server was not found. Set NATS_SERVER_BIN.');
  }
  // A reload would keep established routes open. Stopping first also means that an interrupted
  // removal cannot leave a server running that still trusts the removed organization.
  if (server !== null) await stopProcess(clusterDir, natsServerName, { identity: server });
  try {
    await withFileLock(clusterDir, () => {
      if (file === null) removeFile(clusterDir.organization(name));
      else {
        storeWriters(clusterDir, file);
        writeFile(clusterDir.organization(name), organizationText(file));
      }
      writeNatsConfiguration(clusterDir, cluster, prefixInEffect(clusterDir, cluster));
    });
  } finally {
    if (program !== null) await startNatsServer(clusterDir, program);
  }
  return { nats: program !== null ? 'restarted' : isChanged ? 'stale' : 'unchanged' };
}

const storedFile = (clusterDir: ClusterDirectory, name: string) =>
  readOrganizationFiles(clusterDir).find((file) => file.name === name);

/** Signs the directory's current orderers, writers and CA. `routes` defaults to the previous export's. */
export function exportOrganization(
  clusterDir: ClusterDirectory,
  given: readonly string[] | undefined,
  out: string,
  external: ExternalWriters = {},
) {
  const name = requireOrganization(clusterDir);
  return withProcessLock(clusterDir, async () => {
    const before = storedFile(clusterDir, name);
    const routes = [...new Set(given ?? before?.routes)];
    if (routes.length === 0) {
      throw usageError('--route is missing: the first export needs your NATS server as HOST:PORT.');
    }
    const own = knownOrganizations(clusterDir)[0]!;
    const { administrator, orderers } = own;
    const [signer] = loadSigners({ signWith: undefined }, clusterDir);
    if (signer === undefined) {
      throw notFound(
        `Exporting requires ${clusterDir.signingSeed(administratorName)}. Restore it.`,
      );
    }
    const prefix = prefixInEffect(clusterDir, requireClusterFile(clusterDir));
    const ca = readOwnAuthority(clusterDir, routes[0]!);
    // Other organizations reject an older file, so the time must not go back with the clock.
    const exportedMs = Math.max(Date.now(), before ? Date.parse(before.exportedAt) + 1 : 0);
    const exportedAt = new Date(exportedMs).toISOString();
    const content = { name, exportedAt, prefix, administrator, orderers, routes, ca };
    const writerList = signWriterList(
      nextWriterList(clusterDir, own, exportedMs, external),
      signer,
    );
    const file = signOrganization({ ...content, writerList }, signer);
    const change = await storeOrganizationFile(clusterDir, name, file);
    writeFile(out, organizationText(file));
    return { file, ...change };
  });
}

/**
 * Adds or updates an organization. Nothing vouches for a changed key, so that needs `consent`, or
 * the expected `fingerprint`.
 */
export function addOrganization(
  clusterDir: ClusterDirectory,
  path: string,
  fingerprint: string | undefined,
  consent: (name: string, warning: string) => Promise<void>,
) {
  const own = requireOrganization(clusterDir);
  const file = readOrganizationFile(path, 'Ask its organization to send the exported file again.');
  const { name } = file;
  const digitsOf = (text: string) => withoutSpaces(text).toLowerCase();
  if (fingerprint !== undefined && digitsOf(fingerprint) !== digitsOf(fingerprintOf(file))) {
    throw rejected(`${path} does not have that fingerprint. Check it with ${name} again.`);
  }
  if (name === own) throw rejected(`${path} is for ${own}, which is your own organization's name.`);
  return withProcessLock(clusterDir, async () => {
    const prefix = prefixInEffect(clusterDir, requireClusterFile(clusterDir));
    if (file.prefix !== prefix) {
      throw rejected(
        `${name} uses the subject prefix "${file.prefix}", but ${own} uses "${prefix}". All organizations need the same prefix.`,
      );
    }
    const before = storedFile(clusterDir, name);
    if (before !== undefined && before.administrator !== file.administrator) {
      // The holder of a stolen key could have dated the stored file in the future.
      if (fingerprint === undefined)
        await consent(
          name,
          `${path} has the fingerprint ${fingerprintOf(file)}, but ${name} has had ${fingerprintOf(before)}. Continue only if ${name} confirms the new fingerprint by phone or in person.`,
        );
    } else if (before !== undefined && before.exportedAt > file.exportedAt) {
      throw rejected(
        `${path} was exported at ${file.exportedAt}, but you have already added a later file of ${name}, from ${before.exportedAt}.`,
      );
    }
    const listed = () => readWritersFile(clusterDir, name)?.writerList?.writers ?? [];
    const listedBefore = listed();
    const change = await storeOrganizationFile(clusterDir, name, file);
    const kept = new Set(listed().map((writer) => `${writer.name} ${writer.key}`));
    /** Cairn never drops or renames a key, so the owner has lost its records or denies the key. */
    const dropped = listedBefore.filter((writer) => !kept.has(`${writer.name} ${writer.key}`));
    return { file, isNew: before === undefined, dropped, ...change };
  });
}

/** Throws unless `name` is another organization whose file was added. */
export function requireAddedOrganization(clusterDir: ClusterDirectory, name: string) {
  if (name === requireOrganization(clusterDir)) {
    throw rejected(`${name} is your own organization. To leave, remove all the others.`);
  }
  const file = storedFile(clusterDir, name);
  if (file !== undefined) return file;
  throw notFound(`There is no organization "${name}". Run "cairn organization list" to list them.`);
}

export const removeOrganization = (clusterDir: ClusterDirectory, name: string) =>
  withProcessLock(clusterDir, () => storeOrganizationFile(clusterDir, name, null));
