/**
 * Finds the archives that a recovery has stopped. A checkpoint's origin names the latest recovery, and
 * an archiver can pass that block only with a new trusted state.
 */
import type { ChannelStatus } from '@cairn/client/administration';
import { CHANNELS_IN_FLIGHT, type Connection, mapConcurrently } from '@cairn/cluster';
import { HttpArchive } from '@cairn/daemon/http-archive';
import { type Checkpoint, LedgerError, parseCheckpoint, utf8Decode } from '@cairn/ledger';
import { nullOnCairnError } from '@cairn/toolkit';
import type { OrdererArchives } from './archives.ts';
import { type Finding, finding } from './finding.ts';

const CHECKPOINT_BYTES_MAX = 64 * 1024;

export async function findStoppedArchivers(
  channels: readonly ChannelStatus[],
  archives: readonly OrdererArchives[],
  { client }: Connection,
): Promise<Finding[]> {
  const addresses = new Set(archives.flatMap(({ archiveIds }) => [...archiveIds.keys()]));
  const reader = new HttpArchive();
  const examine = async ({ channel, channelId, leader }: ChannelStatus): Promise<Finding[]> => {
    // Without a leader, no archiver can advance, and the channel's own findings come first.
    if (leader === null || channelId === null) return [];
    const readOrigin = async (): Promise<string> => {
      const { tree } = await client.channel(channel, { channelId }).light();
      return (await tree.update(1)).checkpoint.origin;
    };
    const findings: Finding[] = [];
    let origin: string | null | undefined;
    for (const address of addresses) {
      const archived = await readCheckpoint(reader, address, channelId);
      if (archived === null) continue;
      origin ??= await readOrigin().catch(nullOnCairnError());
      if (origin === null || origin === archived.origin) continue;
      const text = `The archive ${address} has not advanced since ${channel} was recovered, so new blocks are neither archived nor pruned. Its archiver needs a new trusted state.`;
      const remedy = `Run "cairn channel info -c ${channel} --state > ${channel}-recovered.state", and restart the archiver with "--state ${channel}-recovered.state". See "Resume after a recovery" in docs/operations/archive.md.`;
      findings.push(finding('archive', channel, 'warning', text, remedy));
    }
    return findings;
  };
  return (await mapConcurrently(channels, CHANNELS_IN_FLIGHT, examine)).flat();
}

/** Returns null if the archive has no readable checkpoint of the channel. */
function readCheckpoint(
  reader: HttpArchive,
  address: string,
  channelId: string,
): Promise<Checkpoint | null> {
  const range = { address, path: `${channelId}/checkpoint`, from: 0, to: CHECKPOINT_BYTES_MAX };
  return new Promise((resolve) =>
    reader.read({ ...range, nonce: null }, (reply) => {
      const found = 'cause' in reply ? null : parseCheckpoint(utf8Decode(reply) ?? '');
      resolve(found instanceof LedgerError ? null : found);
    }),
  );
}
