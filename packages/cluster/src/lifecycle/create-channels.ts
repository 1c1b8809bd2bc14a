/**
 * Creates the channels of a local cluster. The orderers decide what exists: a channel that one of
 * them has is never created anew, whatever files are here.
 */
import { existsSync } from 'node:fs';
import {
  type ChannelWish,
  channelStatus,
  type FoundingReport,
  foundChannel,
  surveyChannel,
} from '@cairn/client';
import { LedgerError } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { readFileOrFail, writeDurably } from '@cairn/toolkit';
import { type Connection, withClusterUser } from '../connection.ts';
import { readChannelFiles } from '../directory/channel-file.ts';
import { type ClusterFile, setChannelListed } from '../directory/cluster-file.ts';
import {
  isRemovedHere,
  knownChannels,
  readGenesisConfig,
  resolveDefinition,
  unusableDefinition,
} from '../directory/genesis.ts';
import { administratorsOf } from '../directory/keys.ts';
import { administratorName, type ClusterDirectory } from '../directory/paths.ts';

/** A definition that names no administrators gets those of the home. */
export async function createChannel(
  wish: ChannelWish,
  connection: Connection,
): Promise<FoundingReport> {
  const { clusterDir } = connection;
  const path = clusterDir.genesis(wish.channel);
  const admins = wish.policies?.admins ?? administratorsOf(clusterDir);
  const policies = { ...wish.policies, ...(admins !== undefined && { admins }) };
  try {
    return await foundChannel(
      { ...wish, policies },
      {
        ...connection.patient,
        crypto: nodeCrypto,
        kept: existsSync(path) ? new Uint8Array(readFileOrFail(path)) : null,
        keep: (genesis) => writeDurably(path, genesis),
      },
    );
  } catch (error) {
    throw error instanceof LedgerError ? unusableDefinition(wish.channel, error.message) : error;
  }
}

/** Also those whose definition is gone, as their block 0 describes them. */
function wishesOf(
  clusterDir: ClusterDirectory,
  cluster: ClusterFile,
  directory: string,
): ChannelWish[] {
  const orderers = cluster.orderers.map(({ name }) => name);
  const defined = readChannelFiles(directory)
    .filter(({ channel }) => !isRemovedHere(clusterDir, channel))
    .map((file) => resolveDefinition(clusterDir, file, orderers));
  const undefinedHere = knownChannels(clusterDir)
    .filter((channel) => !defined.some((wish) => wish.channel === channel))
    .map((channel) => readGenesisConfig(clusterDir.genesis(channel)));
  return [...defined, ...undefinedHere];
}

/** `empty`: orderers started without data. Throws if the first creation of a channel fails. */
export async function createChannels(
  clusterDir: ClusterDirectory,
  cluster: ClusterFile,
  directory: string,
  empty: readonly string[],
  progress: (step: string) => void,
) {
  // Those that can have a leader.
  const able: string[] = [];
  const problems: string[] = [];
  await withClusterUser(clusterDir, administratorName, async (connection) => {
    for (const wish of wishesOf(clusterDir, cluster, directory)) {
      const isKnown = existsSync(clusterDir.genesis(wish.channel));
      try {
        const report = await createChannel(wish, connection);
        await setChannelListed(clusterDir, wish.channel, true);
        const isOld = report.outcome === 'existed';
        if (!isOld) progress(describeCreation(report));
        const lost = [...new Set([...(isOld ? empty : []), ...report.lost])].sort();
        const { isAble, losses } = await assessChannel({ ...report, lost }, connection);
        problems.push(...losses);
        if (isAble) able.push(wish.channel);
      } catch (error) {
        if (!isKnown) throw error;
        problems.push((error as Error).message);
      }
    }
  });
  return { able, problems };
}

export function describeCreation({ genesis, outcome }: FoundingReport): string {
  const { channel } = genesis.config;
  const steps = {
    founded: `created ${channel}: block 0 is on every member`,
    finished: `finished the creation of ${channel}`,
    existed: `${channel} exists`,
  };
  return steps[outcome];
}

/** `losses`: a sentence for each present member that has lost its data. */
export async function assessChannel(
  { genesis, outcome, lost }: FoundingReport,
  connection: Connection,
) {
  if (outcome === 'founded') return { isAble: true, losses: [] };
  const { channel } = genesis.config;
  const { members, up, quorum } = channelStatus(await surveyChannel(connection, channel, []));
  const isAble = up >= quorum;
  const remedy = isAble
    ? 'it receives the blocks from the other members.'
    : 'mount or restore its data directory, because no majority of the voters has its data.';
  const isMember = (name: string) =>
    members.length === 0 || members.some((member) => member.name === name);
  const losses = lost
    .filter(isMember)
    .map((name) => `${name} has lost its data of ${channel}: ${remedy}`);
  return { isAble, losses };
}
