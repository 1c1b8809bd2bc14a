/** Compares the histories of two copies of one ledger, which can differ after a recovery. */

import { type ForkBounds, findForkPoint } from '@cairn/ledger';
import { nullOnCairnError } from '@cairn/toolkit';
import type { InfoReply } from '@cairn/transport';
import type { Connection } from '../connection.ts';

/** One orderer's own copy of a channel. */
export interface CopyView {
  readonly orderer: string;
  readonly info: InfoReply;
}

type Ledger = Pick<InfoReply, 'channel' | 'channelId'>;

/** The hashes are only compared with each other, so the signatures need no check. */
const readerOf = ({ channel, channelId }: Ledger, { client }: Connection) =>
  client.channel(channel, { channelId, verify: false });

/** Returns null if the orderer does not respond, or has no copy. */
export async function viewCopy(
  orderer: string,
  ledger: Ledger,
  connection: Connection,
): Promise<CopyView | null> {
  const reading = readerOf(ledger, connection).infoOf(orderer, { timeoutMs: connection.timeoutMs });
  const info = await reading.catch(nullOnCairnError());
  return info && { orderer, info };
}

async function readHash({ orderer, info }: CopyView, number: number, connection: Connection) {
  if (number === info.height - 1) return info.newestHash;
  const { timeoutMs } = connection;
  const reading = readerOf(info, connection).blockOf(orderer, number, { timeoutMs });
  return (await reading.catch(nullOnCairnError()))?.hash ?? null;
}

/**
 * Returns whether the copies have committed different blocks, or null if a block is unavailable.
 * `number` is the block to compare. By default, it is the latest one that both have.
 */
export async function haveDiverged(
  one: CopyView,
  other: CopyView,
  connection: Connection,
  number = Math.min(one.info.height, other.info.height) - 1,
): Promise<boolean | null> {
  if (number <= 0) return false;
  const hashes = await Promise.all([one, other].map((copy) => readHash(copy, number, connection)));
  return hashes.includes(null) ? null : hashes[0] !== hashes[1];
}

/** Returns the first block that differs between the copies, or null if they are not known to differ. */
export async function findFork(
  one: CopyView,
  other: CopyView,
  connection: Connection,
): Promise<number | null> {
  const reported = one.info.fence?.forkedAt ?? other.info.fence?.forkedAt ?? null;
  const height = Math.min(one.info.height, other.info.height);
  const { low, high } = await new Promise<ForkBounds>((resolve, reject) =>
    findForkPoint(
      { low: 1, high: height },
      (number, done) => haveDiverged(one, other, connection, number).then(done).catch(reject),
      resolve,
    ),
  );
  const differs = high < height;
  if (low === high) return differs ? low : null;
  // Blocks that cannot be compared must not count as shared.
  return reported ?? (differs ? low : null);
}
