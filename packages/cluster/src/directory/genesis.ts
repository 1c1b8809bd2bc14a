/**
 * Manages genesis blocks. Each is created once, stored as `<channel>.genesis` and never
 * regenerated. Editing the definition afterwards has no effect, other than a warning about the
 * difference.
 */

import { existsSync, statSync } from 'node:fs';
import type { ChannelWish } from '@cairn/client/administration';
import {
  type ChannelConfig,
  type ChannelSettings,
  decodeGenesis,
  initialSettings,
  isName,
  LedgerError,
  nobleCrypto,
  parseChannelName,
  parseOrdererName,
  sameSettings,
  toHex,
} from '@cairn/ledger';
import { movePath } from '@cairn/platform/files';
import {
  type CommandError,
  genesisIn,
  listFileStems,
  readFileOrFail,
  verificationFailed,
} from '@cairn/toolkit';
import { withFormerDefaults } from '../compat/old-directories.ts';
import { type ChannelFile, invalidFile, invalidValue } from './channel-file.ts';
import { forgetConsent } from './consent.ts';
import { signingKeyOf } from './keys.ts';
import { knownOrganizations, ordererKeyOf } from './organizations.ts';
import { organizationOf } from './own-organization.ts';
import type { ClusterDirectory } from './paths.ts';
import { knownWriters, resolveWriters } from './writers.ts';

export const invalidDefinition = (channel: string, sentence: string): CommandError =>
  invalidFile(`The definition of channel ${channel} is invalid: ${sentence}.`);

/**
 * `cairn up` reads every definition at each start, even after a user that it names was removed or
 * given a new key. Such a name stands for a key in the genesis block that no user has any more.
 */
function withOriginalKeys(clusterDir: ClusterDirectory, channel: string, names: readonly string[]) {
  const path = clusterDir.genesis(channel);
  // An organization may replace a saved genesis block with a new proposal.
  if (!existsSync(path) || organizationOf(clusterDir) !== null) return names;
  const original = readGenesisConfig(path).policies.writers?.keys ?? [];
  const present = knownWriters(clusterDir).filter(({ key }) => original.includes(key));
  const orphans = original.filter(
    (key) => !names.includes(key) && present.every((writer) => writer.key !== key),
  );
  const isOrphaned = (name: string) =>
    isName(name) && present.every((writer) => writer.name !== name);
  return names.map((name) => (isOrphaned(name) ? (orphans.shift() ?? name) : name));
}

function resolveWriterNames(clusterDir: ClusterDirectory, file: ChannelFile, names: string[]) {
  if (!names.some(isName)) return names;
  const entries = withOriginalKeys(clusterDir, file.channel, names);
  return resolveWriters(clusterDir, entries, (reason, index) =>
    invalidValue(file, ['policies', 'writers', 'keys', index], reason),
  );
}

/**
 * Resolves a definition's members and writers. Signing keys that the definition omits come from
 * `keyOf`, or else from the cluster directory and its organization files.
 */
export function resolveDefinition(
  clusterDir: ClusterDirectory,
  file: ChannelFile,
  orderers: readonly string[],
  keyOf: (name: string) => string | undefined = () => undefined,
): ChannelWish {
  const { channel, members, batch, raft } = file;
  const { admins, writers } = file.policies;
  const policies = {
    ...(admins && { admins }),
    ...(writers && { writers: { keys: resolveWriterNames(clusterDir, file, writers.keys) } }),
  };
  const organizations = knownOrganizations(clusterDir);
  const knownKeyOf = (name: string) =>
    keyOf(name) ?? signingKeyOf(clusterDir, name) ?? ordererKeyOf(organizations, name) ?? undefined;
  const named = (members === 'all' ? orderers : members).map((member) => {
    if (typeof member !== 'string')
      return { ...member, key: member.key ?? knownKeyOf(member.name) };
    return { name: member, role: 'voter' as const, key: knownKeyOf(member) };
  });
  return { channel, batch, raft, policies, members: named };
}

function settingsIn(spec: ChannelWish, createdMs: number): ChannelSettings {
  try {
    const channel = parseChannelName(spec.channel);
    const members = spec.members.map(({ name, role, key }) => {
      if (key !== undefined) return { name: parseOrdererName(name), role, key };
      const why = `"${name}" is not an orderer of this cluster, so its public key must be specified`;
      throw invalidDefinition(channel, why);
    });
    return initialSettings({ ...spec, channel, createdMs, members });
  } catch (error) {
    throw error instanceof LedgerError ? invalidDefinition(spec.channel, error.message) : error;
  }
}

export function readGenesisConfig(path: string): ChannelConfig {
  const genesis = decodeGenesis(nobleCrypto, readFileOrFail(path));
  if (!(genesis instanceof LedgerError)) return genesis.config;
  throw verificationFailed(`${path} is not a valid genesis block: ${genesis.message}.`);
}

export function knownChannels(clusterDir: ClusterDirectory): string[] {
  return listFileStems(clusterDir.channelsDirectory, '.genesis');
}

/** Lists the channels that were withdrawn from at any time, even if they have resumed since. */
export function withdrawnChannels(clusterDir: ClusterDirectory): string[] {
  return listFileStems(clusterDir.channelsDirectory, '.withdrawn');
}

/** Returns whether the channel was withdrawn from, and has not been joined again. */
export const isWithdrawnHere = (clusterDir: ClusterDirectory, channel: string): boolean =>
  existsSync(clusterDir.withdrawnGenesis(channel)) && !existsSync(clusterDir.genesis(channel));

/** Returns whether the channel was removed. Its leftover definition must not recreate it. */
export function isRemovedHere(clusterDir: ClusterDirectory, channel: string): boolean {
  return existsSync(clusterDir.removedGenesis(channel)) && !existsSync(clusterDir.genesis(channel));
}

function readChannelId(path: string): string | null {
  if (!existsSync(path)) return null;
  const genesis = decodeGenesis(nobleCrypto, genesisIn(readFileOrFail(path)));
  return genesis instanceof LedgerError ? null : toHex(genesis.block.hash);
}

export const removedId = (clusterDir: ClusterDirectory, channel: string): string | null =>
  readChannelId(clusterDir.removedGenesis(channel));

export const withdrawnId = (clusterDir: ClusterDirectory, channel: string): string | null =>
  readChannelId(clusterDir.withdrawnGenesis(channel));

/**
 * Returns a lookup for the id in a channel's saved genesis block. It notices when a channel is
 * removed or re-created, and is cheap enough to call for each request.
 */
export function savedChannelIds(clusterDir: ClusterDirectory): (channel: string) => string | null {
  const cache = new Map<string, { readonly version: string; readonly id: string | null }>();
  return (channel) => {
    const path = clusterDir.genesis(channel);
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return null;
    const version = `${stats.ino} ${stats.ctimeMs}`;
    if (cache.get(channel)?.version !== version) {
      cache.set(channel, { version, id: readChannelId(path) });
    }
    return cache.get(channel)!.id;
  };
}

/** Renames the genesis file, so that commands treat the channel as removed. */
export function markChannelRemoved(clusterDir: ClusterDirectory, channel: string): void {
  forgetConsent(clusterDir, channel);
  if (existsSync(clusterDir.genesis(channel))) {
    movePath(clusterDir.genesis(channel), clusterDir.removedGenesis(channel));
  }
}

/**
 * Returns whether the definition differs from the genesis block. Throws if the definition is
 * invalid.
 */
export function isEdited(
  clusterDir: ClusterDirectory,
  file: ChannelFile,
  orderers: readonly string[],
): boolean {
  const path = clusterDir.genesis(file.channel);
  const kept = existsSync(path) ? readGenesisConfig(path) : null;
  // Compare with the members and keys in the genesis block: "all" means the orderers that existed
  // when the channel was created, and keys may have been rotated since.
  const all = kept?.members.map(({ name }) => `${name}`) ?? orderers;
  const keyOf = (name: string) => kept?.members.find((member) => member.name === name)?.key;
  const spec = resolveDefinition(clusterDir, file, all, keyOf);
  // If the definition lists no administrators, the channel was created with the administrators of
  // the cluster directory.
  const policies = { ...kept?.policies, ...spec.policies };
  const defined = settingsIn({ ...spec, policies }, kept?.createdMs ?? 0);
  if (kept === null || sameSettings(defined, kept)) return false;
  return !sameSettings(withFormerDefaults(defined), kept);
}
