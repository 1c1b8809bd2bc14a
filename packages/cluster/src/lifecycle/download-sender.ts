/**
 * Decides whether the sender of a backup is the orderer that it claims to be.
 *
 * Invariant: only a key that is known to be current authenticates a sender. A genesis block,
 * or the key file of an orderer on another machine, may predate a rotation.
 */
import { nullOnCairnError, verificationFailed } from '@cairn/toolkit';
import { mapConcurrently } from '../channels/administration.ts';
import { localKeyOf } from '../channels/member-keys.ts';
import { CHANNELS_IN_FLIGHT } from '../channels/state.ts';
import type { Connection } from '../connection.ts';
import { knownChannels, savedChannelIds } from '../directory/genesis.ts';
import { signingKeyOf } from '../directory/keys.ts';
import { knownOrganizations, ordererKeyOf } from '../directory/organizations.ts';

/** Returns warnings unless the key is authenticated. Throws if the orderer has another key. */
type SenderCheck = (senderKey: string) => string[];

/** Reads the key from a recent checkpoint, because one member could report outdated settings. */
async function readCertifiedKey(
  orderer: string,
  name: string,
  { client, clusterDir }: Connection,
): Promise<string | null> {
  const channelId = savedChannelIds(clusterDir)(name);
  if (channelId === null) return null;
  const channel = client.channel(name, { channelId });
  const { state, isProved, isCurrent } = await channel.findState();
  if (!isProved || !isCurrent) return null;
  const { trust } = await channel.light({ state });
  return trust.config.members.find((member) => member.name === orderer)?.key ?? null;
}

async function readCertifiedKeys(orderer: string, connection: Connection): Promise<string[]> {
  const channels = knownChannels(connection.clusterDir);
  const keys = await mapConcurrently(channels, CHANNELS_IN_FLIGHT, (channel) =>
    readCertifiedKey(orderer, channel, connection).catch(nullOnCairnError()),
  );
  return keys.filter((key) => key !== null);
}

export async function prepareSenderCheck(
  orderer: string,
  connection: Connection,
): Promise<SenderCheck> {
  const { clusterDir } = connection;
  // An organization rotates a key by replacing its orderer, so a name keeps its key.
  const trusted =
    ordererKeyOf(knownOrganizations(clusterDir), orderer) ?? localKeyOf(clusterDir, orderer);
  const current = trusted === null ? await readCertifiedKeys(orderer, connection) : [trusted];
  const saved = trusted ?? signingKeyOf(clusterDir, orderer);
  return (senderKey) => {
    const other = current.find((key) => key !== senderKey);
    if (other !== undefined && !current.includes(senderKey)) {
      const source = trusted === null ? 'its channels' : clusterDir.directory;
      throw verificationFailed(
        `The reply has the signing key ${senderKey}, but the key of ${orderer} in ${source} is ${other}. Either ${orderer} has the wrong seed, or another party is responding as ${orderer}. Run "cairn doctor" with the current cluster directory.`,
      );
    }
    // An impostor that controls NATS can also silence the channels, so silence excuses no mismatch.
    if (current.length === 0 && saved !== null && saved !== senderKey) {
      throw verificationFailed(
        `The reply has the signing key ${senderKey}, but ${clusterDir.keysDirectory} has ${saved} for ${orderer}, and no channel confirmed a rotation. Use the current cluster directory. If this one is current, another party is responding as ${orderer}.`,
      );
    }
    const reasons = [
      current.length === 0 &&
        `no channel with a genesis block in ${clusterDir.channelsDirectory} confirmed the key of ${orderer}. Save the genesis blocks there, and check "cairn status".`,
      other !== undefined &&
        `the channels of ${orderer} list different keys for it. Run "cairn doctor".`,
      (saved ?? senderKey) !== senderKey &&
        `its signing key is ${senderKey}, but ${clusterDir.keysDirectory} has ${saved} for ${orderer}. If the key was rotated, use the current cluster directory. Otherwise, do not trust this backup.`,
    ];
    return reasons
      .filter((reason) => reason !== false)
      .map((reason) => `The sender of the backup was not authenticated, because ${reason}`);
  };
}
