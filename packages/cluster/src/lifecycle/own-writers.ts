/** Builds the list of writers for an organization's next export. A listed key is never dropped. */
import { existsSync } from 'node:fs';
import {
  decodeSeed,
  type Endorsement,
  endorseAdministrator,
  type ListedWriter,
  orThrow,
  type WriterList,
  type WriterListContent,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { notFound, readSeedFile, rejected } from '@cairn/toolkit';
import type { Organization } from '../directory/organizations.ts';
import { requireOwnPrefix } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { isStillInUse, readWritersFile, userKeys } from '../directory/writers.ts';

/** Changes to the writers whose seeds are not in the cluster directory. */
export interface ExternalWriters {
  readonly writers?: readonly { readonly name: string; readonly key: string }[] | undefined;
  /** Names or keys. */
  readonly retire?: readonly string[] | undefined;
}

export function nextWriterList(
  clusterDir: ClusterDirectory,
  own: Organization,
  exportedAtMs: number,
  external: ExternalWriters,
): WriterListContent {
  const before = readWritersFile(clusterDir, own.name)?.writerList;
  return {
    organization: own.name,
    administrator: own.administrator,
    exportedAtMs,
    writers: nextListedWriters(clusterDir, before?.writers ?? [], external, exportedAtMs),
    endorsements: nextEndorsements(clusterDir, own, before),
  };
}

function nextListedWriters(
  clusterDir: ClusterDirectory,
  before: readonly ListedWriter[],
  { writers: added = [], retire = [] }: ExternalWriters,
  nowMs: number,
): ListedWriter[] {
  const users = userKeys(clusterDir);
  const byKey = new Map(before.map((writer) => [writer.key, writer]));
  const markRetired = (matches: (writer: ListedWriter) => boolean): void => {
    for (const { name, key, kind } of [...byKey.values()].filter(matches)) {
      if (kind !== 'retired') byKey.set(key, { kind: 'retired', name, key, retiredAtMs: nowMs });
    }
  };
  const list = (writer: ListedWriter): void => {
    // Renaming a key would change the author of its earlier transactions.
    const { name } = byKey.get(writer.key) ?? writer;
    if (name !== writer.name) {
      throw rejected(`${writer.name} needs its own key: ${writer.key} belongs to ${name}.`);
    }
    markRetired((other) => other.name === name && other.key !== writer.key);
    byKey.set(writer.key, writer);
  };
  const requireNoSeed = (name: string, remedy: string): void => {
    if (!users.some((user) => user.name === name && user.key !== null)) return;
    throw rejected(`${name} is a user with a signing key in ${clusterDir.directory}. ${remedy}`);
  };

  markRetired((writer) => !isStillInUse(writer, users));
  for (const { name, key } of users) if (key !== null) list({ kind: 'user', name, key });
  for (const { name, key } of added) {
    requireOwnPrefix(clusterDir, name);
    requireNoSeed(name, `Choose another name for ${key}.`);
    list({ kind: 'external', name, key });
  }
  for (const given of retire) {
    const matches = ({ name, key }: ListedWriter) => name === given || key === given;
    const found = [...byKey.values()].filter(matches);
    if (found.length === 0) {
      throw notFound(`You have no writer ${given}. Run "cairn organization list" to list them.`);
    }
    for (const { name } of found.filter(({ kind }) => kind === 'user')) {
      requireNoSeed(name, `To retire its key, run "cairn user remove ${name}", and export again.`);
    }
    markRetired(matches);
  }
  return [...byKey.values()];
}

/**
 * Earlier endorsements are kept, because their seeds may since have been moved offline or destroyed,
 * while a genesis block lists its founders forever.
 */
function nextEndorsements(
  clusterDir: ClusterDirectory,
  { name, administrator, orderers }: Organization,
  before: WriterList | undefined,
): Endorsement[] {
  const kept = before?.endorsements ?? [];
  const seeds = [
    ...Object.keys(orderers).map((orderer) => clusterDir.signingSeed(orderer)),
    ...(before === undefined ? [] : [clusterDir.removedSigningSeed(before.administrator)]),
  ];
  const added = seeds
    .filter((path) => existsSync(path))
    .map((path) => nodeCrypto.createSigner(orThrow(decodeSeed(readSeedFile(path)))))
    .map((signer) => endorseAdministrator(name, administrator, signer))
    .filter(({ signature }) => kept.every((other) => other.signature !== signature));
  return [...kept, ...added];
}
