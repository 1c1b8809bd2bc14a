/** The names of the authors that a cluster directory knows: its users, and organizations' writers. */
import { existsSync } from 'node:fs';
import { decodeKey, LedgerError, type ListedWriter } from '@cairn/ledger';
import { describeFailure, listFileStems } from '@cairn/toolkit';
import { publicKeyOf, resolveSigningKeys } from './keys.ts';
import { type OrganizationFile, readOrganizationFile } from './organization-file.ts';
import { organizationOf } from './own-organization.ts';
import type { ClusterDirectory } from './paths.ts';
import { readUsers } from './user-lists.ts';

export interface KnownWriter {
  readonly name: string;
  readonly key: string;
  /** Null in a cluster with one owner. */
  readonly organization: string | null;
  /**
   * `unexported`: a user of this organization whom its latest file does not name.
   * `removed`: the organization was removed from this directory.
   */
  readonly state: 'current' | 'unexported' | 'retired' | 'removed';
}

/** Returns the latest file in which the organization named its writers, even if it was removed. */
export function readWritersFile(
  clusterDir: ClusterDirectory,
  name: string,
): OrganizationFile | null {
  const path = clusterDir.writersFile(name);
  const remedy = 'Restore the file, or delete it and repeat the command that wrote it.';
  return existsSync(path) ? readOrganizationFile(path, remedy) : null;
}

export const readWritersFiles = (clusterDir: ClusterDirectory, except?: string) =>
  listFileStems(clusterDir.writersDirectory, '.yaml')
    .filter((name) => name !== except)
    .flatMap((name) => readWritersFile(clusterDir, name) ?? []);

/** Returns the directory's users. The key is null if the signing seed was moved elsewhere. */
export const userKeys = (clusterDir: ClusterDirectory) =>
  readUsers(clusterDir).map(({ name }) => {
    const seed = clusterDir.signingSeed(name);
    return { name, key: existsSync(seed) ? publicKeyOf(seed) : null };
  });

/** Returns whether a writer of the directory's own latest export is still in use. */
export function isStillInUse(writer: ListedWriter, users: ReturnType<typeof userKeys>): boolean {
  if (writer.kind === 'retired') return false;
  const user = users.find(({ name }) => name === writer.name);
  return user === undefined ? writer.kind === 'external' : (user.key ?? writer.key) === writer.key;
}

export const knownWriters = (clusterDir: ClusterDirectory): KnownWriter[] =>
  mergeWriters(
    clusterDir,
    organizationOf(clusterDir),
    userKeys(clusterDir),
    readWritersFiles(clusterDir),
  );

/**
 * Like `knownWriters`, for display: skips whatever it cannot read. An application's account may lack
 * access to the users and their seeds, so only an organization's file calls for a warning.
 */
export function readableWriters(clusterDir: ClusterDirectory) {
  const warnings: string[] = [];
  const warn = (error: unknown) =>
    warnings.push(`Some writers cannot be named: ${describeFailure(error).message}`);
  const files = (
    tryRead(() => listFileStems(clusterDir.writersDirectory, '.yaml'), warn) ?? []
  ).flatMap((name) => tryRead(() => readWritersFile(clusterDir, name), warn) ?? []);
  const users = tryRead(() =>
    readUsers(clusterDir).map(({ name }) => ({
      name,
      key: tryRead(() => publicKeyOf(clusterDir.signingSeed(name))),
    })),
  );
  const own = tryRead(() => organizationOf(clusterDir));
  return { writers: mergeWriters(clusterDir, own, users, files), warnings };
}

function tryRead<T>(read: () => T, onError?: (error: unknown) => void): T | null {
  try {
    return read();
  } catch (error) {
    onError?.(error);
    return null;
  }
}

/** If `users` is null, they are unknown, and the directory's own export is taken at its word. */
function mergeWriters(
  clusterDir: ClusterDirectory,
  own: string | null,
  users: ReturnType<typeof userKeys> | null,
  files: readonly OrganizationFile[],
): KnownWriter[] {
  const listed = files.flatMap(({ name: organization, writerList }) => {
    const isRemoved = organization !== own && !existsSync(clusterDir.organization(organization));
    return (writerList?.writers ?? []).map((writer): KnownWriter => {
      const isCurrent =
        organization === own && users !== null
          ? isStillInUse(writer, users)
          : writer.kind !== 'retired';
      const state = isRemoved ? 'removed' : isCurrent ? 'current' : 'retired';
      return { name: writer.name, key: writer.key, organization, state };
    });
  });
  const listedKeys = new Set(listed.map(({ key }) => key));
  const state = own === null ? 'current' : 'unexported';
  const unlisted = (users ?? []).flatMap(({ name, key }): KnownWriter[] =>
    key === null || listedKeys.has(key) ? [] : [{ name, key, organization: own, state }],
  );
  return [...listed, ...unlisted];
}

/** Returns `acme-shop (acme)`, with a remark if the key is no longer in use. */
export function describeWriter({ name, organization, state }: KnownWriter): string {
  if (organization === null) return name;
  const remarks = { current: '', unexported: '', retired: ', retired key', removed: ', removed' };
  return `${name} (${organization}${remarks[state]})`;
}

export const isPublicKey = (text: string): boolean => !(decodeKey(text) instanceof LedgerError);

/** Resolves public keys and writers' names to the keys that those writers use now. */
export function resolveWriters(
  clusterDir: ClusterDirectory,
  names: readonly string[],
  invalid: (reason: string, index: number) => Error,
): string[] {
  const writers = names.every(isPublicKey) ? [] : knownWriters(clusterDir);
  const keys = names.map((name, index) => {
    const named = writers.filter((writer) => writer.name === name);
    const current = named.find(({ state }) => state === 'current' || state === 'unexported');
    if (current !== undefined || named.length === 0) return current?.key ?? name;
    const { organization, state } = named[0]!;
    throw invalid(
      state === 'removed'
        ? `${name} belongs to ${organization}, which was removed`
        : `${organization} has retired every key of ${name}`,
      index,
    );
  });
  return keys.flatMap((key, index) =>
    resolveSigningKeys(clusterDir, [key], (name) => {
      throw invalid(describeUnknownWriter(clusterDir, name), index);
    }),
  );
}

export function describeUnknownWriter(clusterDir: ClusterDirectory, quotedName: string): string {
  const unknown = `${quotedName} is neither a public key (U followed by 55 letters and digits) nor a user with a signing key in ${clusterDir.directory}. Create a user with "cairn user add NAME"`;
  if (organizationOf(clusterDir) === null) return unknown;
  return `${unknown}. For another organization's writer, add that organization's latest file`;
}
