/**
 * Block 0 of a channel: made once, kept as `<channel>.genesis`, never derived again. A definition
 * that was edited afterwards changes nothing: the difference is reported.
 */
import { existsSync, renameSync } from 'node:fs';
import type { ChannelWish } from '@cairn/client';
import {
  type ChannelConfig,
  type ChannelSettings,
  decodeGenesis,
  initialSettings,
  LedgerError,
  nobleCrypto,
  parseChannelName,
  parseOrdererName,
  sameSettings,
  toHex,
} from '@cairn/ledger';
import {
  type CommandError,
  listFileStems,
  readFileOrFail,
  verificationFailed,
} from '@cairn/toolkit';
import { type ChannelFile, invalidFile } from './channel-file.ts';
import { withFormerDefaults } from './first-release.ts';
import { signingKeyOf } from './keys.ts';
import type { ClusterDirectory } from './paths.ts';

export const unusableDefinition = (channel: string, sentence: string): CommandError =>
  invalidFile(`The definition of channel ${channel} cannot be used: ${sentence}.`);

/** Signing keys that the definition does not give are those of `keyOf` or of this home. */
export function resolveDefinition(
  clusterDir: ClusterDirectory,
  { channel, members, batch, raft, policies: written }: ChannelFile,
  orderers: readonly string[],
  keyOf: (name: string) => string | undefined = () => undefined,
): ChannelWish {
  const given = Object.entries(written).filter(([, policy]) => policy !== undefined);
  const policies = Object.fromEntries(given);
  const named = (members === 'all' ? orderers : members).map((member) => {
    const {
      name,
      role = 'voter',
      key,
    } = typeof member === 'string' ? { name: member, key: undefined } : member;
    return { name, role, key: key ?? keyOf(name) ?? signingKeyOf(clusterDir, name) ?? undefined };
  });
  return { channel, batch, raft, policies, members: named };
}

function settingsIn(wish: ChannelWish, createdMs: number): ChannelSettings {
  const { channel } = wish;
  try {
    return initialSettings({
      ...wish,
      channel: parseChannelName(channel),
      createdMs,
      members: wish.members.map(({ name, role, key }) => {
        if (key !== undefined) return { name: parseOrdererName(name), role, key };
        const why = `"${name}" is not an orderer of this cluster, so its public key is needed`;
        throw unusableDefinition(channel, why);
      }),
    });
  } catch (error) {
    throw error instanceof LedgerError ? unusableDefinition(channel, error.message) : error;
  }
}

export function readGenesisConfig(path: string): ChannelConfig {
  const genesis = decodeGenesis(nobleCrypto, readFileOrFail(path));
  if (!(genesis instanceof LedgerError)) return genesis.config;
  throw verificationFailed(`${path} is not the block 0 of a channel: ${genesis.message}.`);
}

export function knownChannels(clusterDir: ClusterDirectory): string[] {
  return listFileStems(clusterDir.channelsDirectory, '.genesis');
}

/** Then its definition alone does not found it. */
export function isRemovedHere(clusterDir: ClusterDirectory, channel: string): boolean {
  return existsSync(clusterDir.removedGenesis(channel)) && !existsSync(clusterDir.genesis(channel));
}

export function removedId(clusterDir: ClusterDirectory, channel: string): string | null {
  const path = clusterDir.removedGenesis(channel);
  const genesis = existsSync(path) ? decodeGenesis(nobleCrypto, readFileOrFail(path)) : null;
  return genesis === null || genesis instanceof LedgerError ? null : toHex(genesis.block.hash);
}

/** After this, commands no longer take the channel as existing. */
export function markChannelRemoved(clusterDir: ClusterDirectory, channel: string): void {
  if (existsSync(clusterDir.genesis(channel))) {
    renameSync(clusterDir.genesis(channel), clusterDir.removedGenesis(channel));
  }
}

/** Whether it differs from block 0. Throws if the definition cannot be used. */
export function isEdited(
  clusterDir: ClusterDirectory,
  file: ChannelFile,
  orderers: readonly string[],
): boolean {
  const path = clusterDir.genesis(file.channel);
  const kept = existsSync(path) ? readGenesisConfig(path) : null;
  // "all" means the members that the channel was created with, and an orderer may have got another key since.
  const all = kept?.members.map(({ name }) => `${name}`) ?? orderers;
  const keyOf = (name: string) => kept?.members.find((member) => member.name === name)?.key;
  const wish = resolveDefinition(clusterDir, file, all, keyOf);
  // A definition without administrators got those of the home.
  const policies = { ...kept?.policies, ...wish.policies };
  const defined = settingsIn({ ...wish, policies }, kept?.createdMs ?? 0);
  if (kept === null || sameSettings(defined, kept)) return false;
  return !sameSettings(withFormerDefaults(defined), kept);
}
