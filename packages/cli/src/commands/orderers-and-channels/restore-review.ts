/**
 * Compares a backup with its manifest and with the cluster directory before it is restored. The data
 * file decides which channels and blocks the backup has, because the manifest may be absent or foreign.
 */
import { join } from 'node:path';
import {
  type ClusterDirectory,
  knownChannels,
  readGenesisConfig,
  removedId,
  savedChannelIds,
  withdrawnId,
} from '@cairn/cluster';
import { type BackupManifest, readManifest } from '@cairn/daemon/backup-manifest';
import { type ListedChannel, MANIFEST_FILE } from '@cairn/store';
import { type BackupChannel, prunedBefore } from '@cairn/transport';
import { describePruned, gapsIn } from './backup-report.ts';

interface ReviewedChannel extends Pick<BackupChannel, 'channel' | 'channelId' | 'pruned'> {
  /** Null if the backup does not record it. */
  readonly state: BackupChannel['state'] | null;
  /** Null if the cluster directory has no genesis block with the channel's name. */
  readonly matchesGenesis: boolean | null;
}

export interface BackupReview {
  readonly channels: readonly ReviewedChannel[];
  readonly archives: readonly string[] | null;
  readonly missing: readonly string[];
  /** Describes each channel whose id differs from that of its genesis block. */
  readonly otherLedgers: readonly string[];
  /** True if the cluster directory has channels, and the backup has only others. */
  readonly isUnrelated: boolean;
  /** Describes what the backup lacks. */
  readonly warnings: readonly string[];
  /** Describes what could not be checked. */
  readonly notes: readonly string[];
}

const NAMES_LISTED_MAX = 5;

function listNames(names: readonly string[]): string {
  const more = names.length - NAMES_LISTED_MAX;
  return `${names.slice(0, NAMES_LISTED_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/** A channel can be created or deleted between the description and the snapshot. */
const describesData = ({ channels }: BackupManifest, stored: readonly ListedChannel[]): boolean =>
  channels.length === 0 ||
  channels.some(({ channelId }) => stored.some((each) => each.channelId === channelId));

/** `orderer` is the orderer that is being restored, if it has been named. */
export function reviewBackup(
  directory: string,
  stored: readonly ListedChannel[],
  clusterDir: ClusterDirectory,
  orderer: string | undefined,
): BackupReview {
  const read = readManifest(directory);
  const manifest = typeof read === 'object' && describesData(read, stored) ? read : null;
  const states = new Map(manifest?.channels.map(({ channelId, state }) => [channelId, state]));
  const savedIdOf = savedChannelIds(clusterDir);
  const channels = stored.map(({ channel, channelId, kept }): ReviewedChannel => {
    const savedId = savedIdOf(channel);
    const isEarlier = [removedId, withdrawnId].some(
      (idOf) => idOf(clusterDir, channel) === channelId,
    );
    return {
      channel,
      channelId,
      state: states.get(channelId) ?? null,
      ...(kept !== null && { pruned: prunedBefore(kept) }),
      matchesGenesis: savedId === null ? isEarlier || null : savedId === channelId,
    };
  });
  const otherLedgers = channels
    .filter(({ matchesGenesis }) => matchesGenesis === false)
    .map(
      ({ channel, channelId }) =>
        `The backup holds another ledger named ${channel}: its channel id is ${channelId}, but the genesis block ${clusterDir.genesis(channel)} has ${savedIdOf(channel)}.`,
    );

  const recorded = manifest?.missing ?? [];
  const accounted = new Set([...stored.map(({ channel }) => channel), ...recorded]);
  const absent = knownChannels(clusterDir).filter(
    (channel) =>
      !accounted.has(channel) &&
      savedIdOf(channel) !== null &&
      readGenesisConfig(clusterDir.genesis(channel)).members.some(({ name }) => name === orderer),
  );
  const warnings = [
    ...channels.flatMap(({ channel, pruned }) =>
      pruned ? [describePruned(channel, pruned, manifest?.archives)] : [],
    ),
    ...(manifest === null ? [] : gapsIn("The backup's orderer", manifest)).map((it) => it.problem),
    ...absent.map(
      (channel) => `The backup has no copy of ${channel}, whose genesis block lists ${orderer}.`,
    ),
  ];

  const unknown = 'so it is unknown whether its channels were complete and current';
  if (manifest === null && read !== 'absent')
    warnings.push(
      `${join(directory, MANIFEST_FILE)} is unreadable or belongs to another backup, ${unknown}.`,
    );
  const uncompared = channels.filter(({ matchesGenesis }) => matchesGenesis === null);
  const notes = [
    read === 'absent' && `The backup has no ${MANIFEST_FILE}, ${unknown}.`,
    uncompared.length > 0 &&
      `The channel id of ${listNames(uncompared.map(({ channel }) => channel))} was not checked, because ${clusterDir.channelsDirectory} has no genesis block to compare it with.`,
    channels.some(({ pruned }) => pruned) &&
      'Keep the archive available, and listed in the orderer\'s "archive" setting. Without it, pruned blocks cannot be read, and new members cannot catch up.',
  ].filter((note) => note !== false);
  const archives = manifest?.archives ?? null;
  const isUnrelated =
    channels.length > 0 &&
    uncompared.length === channels.length &&
    knownChannels(clusterDir).length > 0;
  const missing = [...recorded, ...absent];
  return { channels, archives, missing, otherLedgers, isUnrelated, warnings, notes };
}
