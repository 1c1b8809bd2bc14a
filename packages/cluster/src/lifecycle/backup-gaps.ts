/**
 * Finds what a backup lacks: pruned blocks, and the channels that its orderer should hold.
 *
 * An orderer that has lost its data may not know its channels, and a pin can precede or outlast a
 * membership, so the other orderers are queried too. The backup is already complete, so a failed
 * query never fails the command.
 */
import { existsSync } from 'node:fs';
import { askOrderer, discoverChannels, surveyChannel } from '@cairn/client/administration';
import { newestReply } from '@cairn/client/internal';
import { OperationalError } from '@cairn/platform';
import {
  type BackupChannel,
  type BackupContents,
  CairnError,
  prunedBefore,
} from '@cairn/transport';
import { listedOrderers, mapConcurrently } from '../channels/administration.ts';
import type { Connection } from '../connection.ts';
import { isRemovedHere, isWithdrawnHere, readGenesisConfig } from '../directory/genesis.ts';
import { listingOf } from '../directory/listing.ts';

const CHANNELS_IN_FLIGHT = 64;

const fallBackTo =
  <Value>(value: Value) =>
  (error: unknown): Value => {
    if (error instanceof CairnError || error instanceof OperationalError) return value;
    throw error;
  };

/** Completes the orderer's description. Changes nothing if the orderer did not report its channels. */
export async function findGaps<Contents extends BackupContents>(
  orderer: string,
  contents: Contents,
  connection: Connection,
): Promise<Contents & BackupContents> {
  if (contents.channels === undefined) return contents;
  const missing = await findMissingChannels(orderer, contents, connection);
  const channels = await mapConcurrently(contents.channels, CHANNELS_IN_FLIGHT, (copy) =>
    withPruned(orderer, copy, connection).catch(fallBackTo(copy)),
  );
  return { ...contents, channels, missing };
}

/** Releases up to 0.13 report their pruned blocks only in the channel's status. */
async function withPruned(
  orderer: string,
  copy: BackupChannel,
  connection: Connection,
): Promise<BackupChannel> {
  if (copy.pruned !== undefined || copy.height === null) return copy;
  const { answers } = await surveyChannel(connection, copy.channel, [orderer]);
  const kept = answers.find((answer) => answer.orderer === orderer)?.info.kept;
  return kept === undefined ? copy : { ...copy, pruned: prunedBefore(kept) };
}

async function findMissingChannels(
  orderer: string,
  { channels = [], expected = [] }: BackupContents,
  connection: Connection,
): Promise<string[]> {
  const discovered = await discoverChannels(connection).catch(fallBackTo([]));
  const absent = new Set([...expected, ...listingOf(connection).channels, ...discovered]);
  for (const { channel } of channels) absent.delete(channel);
  const missing = await mapConcurrently([...absent].sort(), CHANNELS_IN_FLIGHT, async (channel) => {
    const isExpected = expected.includes(channel);
    const check = shouldHold(orderer, channel, isExpected, connection);
    return (await check.catch(fallBackTo(isExpected))) ? [channel] : [];
  });
  return missing.flat();
}

async function shouldHold(
  orderer: string,
  channel: string,
  isExpected: boolean,
  connection: Connection,
): Promise<boolean> {
  const { clusterDir } = connection;
  const { answers, consent } = await surveyChannel(connection, channel, [
    orderer,
    ...listedOrderers(connection),
  ]);
  // An orderer that cannot open its copy reports no members.
  const info = newestReply(answers.filter(({ info }) => info.members.length > 0))?.info;
  const isListedIn = (members: readonly { readonly name: string }[]) =>
    members.some(({ name }) => name === orderer);
  const hasLeft = async () => {
    const left = (await askOrderer(orderer, channel, connection))?.left ?? [];
    return info === undefined ? left.length > 0 : left.includes(info.channelId);
  };
  if (info === undefined) {
    if (isExpected) return !isRemovedHere(clusterDir, channel);
    const path = clusterDir.genesis(channel);
    return existsSync(path) && isListedIn(readGenesisConfig(path).members) && !(await hasLeft());
  }
  if (info.removed) return false;
  // Without a leader, the member list may be outdated.
  if (!isListedIn([...info.members, ...info.voters])) return isExpected && info.leader === null;
  if (isExpected || !consent?.has(orderer)) return true;
  // The other members still list an orderer whose owner has withdrawn it.
  return !isWithdrawnHere(clusterDir, channel) && !(await hasLeft());
}
