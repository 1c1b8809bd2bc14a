/** Exports, adds and removes organizations. Every check comes before the first change to a file. */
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
import { routeFiles } from '../directory/routes.ts';
import { sortedByName, writeNatsConfiguration } from '../directory/user-lists.ts';
import { readWritersFile, readWritersFiles, userKeys } from '../directory/writers.ts';
import { findNatsServer } from './nats-server.ts';
import { type ExternalWriters, nextWriterList } from './own-writers.ts';
import { prepareRouteTls } from './route-certificate.ts';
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
function requireUnclaimedKeys(
  clusterDir: ClusterDirectory,
  file: OrganizationFile,
  others: readonly OrganizationFile[],
): void {
  const keys = new Set(keysOf(file));
  const { name } = file;
  const user = userKeys(clusterDir).find(({ key }) => key !== null && keys.has(key));
  if (user !== undefined && name !== organizationOf(clusterDir)) {
    throw rejected(`${name} lists the key ${user.key}, which belongs to your user ${user.name}.`);
  }
  for (const other of [...others, ...readWritersFiles(clusterDir, name)]) {
    const key = keysOf(other).find((each) => keys.has(each));
    if (key === undefined) continue;
    const remedy = others.some((each) => each.name === other.name)
      ? 'Each organization needs its own.'
      : `${other.name} was removed. If the key was never its own, delete ${clusterDir.writersFile(other.name)}.`;
    throw rejected(`${name} and ${other.name} both list the key ${key}. ${remedy}`);
  }
}

export interface DroppedWriters {
  readonly writers: readonly { readonly name: string; readonly key: string }[];
  /** The path and the fingerprint of the earlier file. */
  readonly keptIn: string;
  readonly fingerprint: string;
}

/**
 * Returns the writers that the stored file names and `file` does not, or null. Cairn never drops or
 * renames a key, so the owner has lost its records, denies the key, or is a namesake.
 */
function findDroppedWriters(
  clusterDir: ClusterDirectory,
  file: OrganizationFile,
): DroppedWriters | null {
  const before = readWritersFile(clusterDir, file.name);
  if (before === null || keepsStoredWriters(before, file)) return null;
  const kept = new Set(file.writerList?.writers.map(({ name, key }) => `${name} ${key}`));
  const writers = (before.writerList?.writers ?? [])
    .filter(({ name, key }) => !kept.has(`${name} ${key}`))
    .map(({ name, key }) => ({ name, key }));
  if (writers.length === 0) return null;
  const keptIn = clusterDir.supersededWritersFile(before.name, before.exportedAt);
  return { writers, keptIn, fingerprint: fingerprintOf(before) };
}

/** A file from release 0.14 has no list. The stored one still holds, unless another key signed it. */
const keepsStoredWriters = (stored: OrganizationFile | null, file: OrganizationFile): boolean =>
  file.writerList === undefined && stored?.administrator === file.administrator;

function storeWriters(clusterDir: ClusterDirectory, file: OrganizationFile): void {
  const path = clusterDir.writersFile(file.name);
  if (keepsStoredWriters(readWritersFile(clusterDir, file.name), file)) return;
  // The earlier file may be the only evidence of who wrote some transactions.
  const dropped = findDroppedWriters(clusterDir, file);
  if (dropped !== null) writeFile(dropped.keptIn, readFileOrFail(path));
  if (file.writerList === undefined) removeFile(path);
  else writeFile(path, organizationText(file));
}

function requireUnclaimedRoutes(file: OrganizationFile, others: readonly OrganizationFile[]): void {
  for (const other of others) {
    const taken = claimsOf(other);
    const [, claim] = [...claimsOf(file)].find(([value]) => taken.has(value)) ?? [];
    if (claim === undefined) continue;
    throw rejected(
      `${file.name} and ${other.name} both list ${claim}. Each organization needs its own.`,
    );
  }
}

interface FileChanges {
  readonly stored?: readonly OrganizationFile[];
  /** The name of an organization whose file is deleted. */
  readonly removed?: string;
  /** A new route certificate, which NATS loads only when it starts. */
  readonly certificate?: string | undefined;
}

/** Checks all files, and then applies the changes with at most one restart of NATS. */
async function changeOrganizationFiles(
  clusterDir: ClusterDirectory,
  { stored = [], removed, certificate }: FileChanges,
): Promise<OrganizationChange> {
  const cluster = requireClusterFile(clusterDir);
  const kept = readOrganizationFiles(clusterDir, removed).filter(({ name }) =>
    stored.every((file) => file.name !== name),
  );
  const files = sortedByName([...kept, ...stored]);
  for (const file of stored) {
    const others = files.filter((other) => other !== file);
    requireUnclaimedKeys(clusterDir, file, others);
    requireUnclaimedRoutes(file, others);
  }
  const isChanged =
    certificate !== undefined ||
    routeFiles(clusterDir, files).some(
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
      if (certificate !== undefined) writeFile(clusterDir.natsCertificate, certificate);
      if (removed !== undefined) removeFile(clusterDir.organization(removed));
      for (const file of stored) {
        storeWriters(clusterDir, file);
        writeFile(clusterDir.organization(file.name), organizationText(file));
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

/** Returns if the user accepts the warning about the organization `name`, and otherwise throws. */
type Consent = (name: string, warning: string) => Promise<void>;

/**
 * Signs the directory's current orderers, writers and CA. `routes` defaults to the previous export's.
 * A CA may be missing by accident, so creating one after an earlier export needs `consent`.
 */
export function exportOrganization(
  clusterDir: ClusterDirectory,
  given: readonly string[] | undefined,
  out: string,
  consent: Consent,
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
    const { ca, issued, ...tls } = await prepareRouteTls(clusterDir, routes, async () => {
      if (before === undefined) return;
      await consent(
        name,
        `${clusterDir.authority} is missing, so ${name} gets a new CA. You are disconnected from each organization until it has added your new file.`,
      );
    });
    // Other organizations reject an older file, so the time must not go back with the clock.
    const exportedMs = Math.max(Date.now(), before ? Date.parse(before.exportedAt) + 1 : 0);
    const exportedAt = new Date(exportedMs).toISOString();
    const content = { name, exportedAt, prefix, administrator, orderers, routes, ca };
    const writerList = signWriterList(
      nextWriterList(clusterDir, own, exportedMs, external),
      signer,
    );
    const file = signOrganization({ ...content, writerList }, signer);
    const change = await changeOrganizationFiles(clusterDir, {
      stored: [file],
      certificate: issued,
    });
    writeFile(out, organizationText(file));
    return { file, ...change, ...tls, isNewCertificate: issued !== undefined };
  });
}

interface GivenFile {
  readonly path: string;
  readonly file: OrganizationFile;
}

/**
 * Every file needs one of the fingerprints, in any order, and every fingerprint needs a file. The
 * directory's own fingerprint is optional, so that all organizations can use the same list.
 */
function requireFingerprints(
  partners: readonly GivenFile[],
  fingerprints: readonly string[],
  own: string,
): void {
  const digitsOf = (text: string) => withoutSpaces(text).toLowerCase();
  const isAmong = (list: readonly string[], text: string) =>
    list.some((each) => digitsOf(each) === digitsOf(text));
  for (const { path, file } of partners) {
    if (isAmong(fingerprints, fingerprintOf(file))) continue;
    const which = fingerprints.length === 1 ? 'that fingerprint' : 'any of those fingerprints';
    throw rejected(`${path} does not have ${which}. Check it with ${file.name} again.`);
  }
  const present = [own, ...partners.map(({ file }) => fingerprintOf(file))];
  const unused = fingerprints.find((each) => !isAmong(present, each));
  if (unused !== undefined)
    throw rejected(`No file has the fingerprint ${unused}. List its file too, or omit it.`);
}

/** Reads the files, and omits repeated ones and the directory's own, which a glob may include. */
function readPartnerFiles(clusterDir: ClusterDirectory, paths: readonly string[]): GivenFile[] {
  const own = knownOrganizations(clusterDir)[0]!;
  const partners: GivenFile[] = [];
  for (const path of paths) {
    const file = readOrganizationFile(
      path,
      'Ask its organization to send the exported file again.',
    );
    if (file.name === own.name) {
      if (file.administrator === own.administrator) continue;
      throw rejected(
        `${path} is for ${own.name}, which is your own organization's name, but does not have your current administrator key. Omit that file.`,
      );
    }
    const twin = partners.find((each) => each.file.name === file.name);
    if (twin === undefined) partners.push({ path, file });
    else if (organizationText(twin.file) !== organizationText(file))
      throw rejected(
        `${twin.path} and ${path} are different files of ${file.name}. List only one.`,
      );
  }
  if (partners.length > 0) return partners;
  throw rejected(`${paths[0]} is for ${own.name}, which is your own organization's name.`);
}

/**
 * Adds or updates organizations, unless any file is rejected. Nothing vouches for a changed key, so
 * that needs `consent`, or the expected `fingerprints`.
 */
export function addOrganizations(
  clusterDir: ClusterDirectory,
  paths: readonly string[],
  fingerprints: readonly string[] | undefined,
  consent: Consent,
) {
  const own = requireOrganization(clusterDir);
  const partners = readPartnerFiles(clusterDir, paths);
  if (fingerprints !== undefined)
    requireFingerprints(partners, fingerprints, fingerprintOf(knownOrganizations(clusterDir)[0]!));
  return withProcessLock(clusterDir, async () => {
    const prefix = prefixInEffect(clusterDir, requireClusterFile(clusterDir));
    const updates = partners.map(({ path, file }) => {
      const dropped = findDroppedWriters(clusterDir, file);
      return { path, file, before: storedFile(clusterDir, file.name), dropped };
    });
    for (const { path, file, before } of updates) {
      const { name } = file;
      if (file.prefix !== prefix) {
        throw rejected(
          `${name} uses the subject prefix "${file.prefix}", but ${own} uses "${prefix}". All organizations need the same prefix.`,
        );
      }
      if (before !== undefined && before.administrator !== file.administrator) {
        // The holder of a stolen key could have dated the stored file in the future.
        if (fingerprints === undefined)
          await consent(
            name,
            `${path} has the fingerprint ${fingerprintOf(file)}, but ${name} has had ${fingerprintOf(before)}. Continue only if ${name} confirms the new fingerprint by phone or in person.`,
          );
      } else if (before !== undefined && before.exportedAt > file.exportedAt) {
        throw rejected(
          `${path} was exported at ${file.exportedAt}, but you have already added a later file of ${name}, from ${before.exportedAt}.`,
        );
      }
    }
    const stored = updates.map(({ file }) => file);
    const change = await changeOrganizationFiles(clusterDir, { stored });
    const added = updates.map(({ file, before, dropped }) => ({
      file,
      isNew: before === undefined,
      dropped,
    }));
    return { added, ...change };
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
  withProcessLock(clusterDir, () => changeOrganizationFiles(clusterDir, { removed: name }));
