/** Finds the blocks, transactions and keys that a query matches. */

import { blockHref, keyHref, searchHref, transactionHref } from '../browser/routes.ts';
import { countText, numberText } from '../text/format.ts';
import {
  type ChannelInfo,
  type ChannelSummary,
  findTransactionPosition,
  newestVersion,
} from './api.ts';
import { headersFrom } from './event-stream.ts';

const SEARCHED_BLOCKS = 2_000;
/** Matches a full hash, or the prefixes that the console and `cairn follow` display. */
const blockHash = /^([0-9a-f]{8}|[0-9a-f]{12}|[0-9a-f]{64})$/i;

export interface Match {
  readonly href: string;
  readonly title: string;
  readonly detail: string;
}

/**
 * Finds a transaction by id, a key by name, and a block by number or hash. A search by hash covers
 * only the latest 2,000 blocks.
 */
export async function findMatches(info: SearchedChannel, text: string): Promise<readonly Match[]> {
  const { channel, height } = info;
  const number = /^(\d+|\d{1,3}(,\d{3})+)$/.test(text) ? Number(text.replaceAll(',', '')) : height;
  const [position, version, hashed] = await Promise.all([
    /^[\x21-\x7e]{1,64}$/.test(text) ? findTransactionPosition(channel, text) : null,
    newestVersion(info, text),
    blockHash.test(text) ? findBlock(info, text.toLowerCase()) : null,
  ]);
  const block = (found: number, detail: string) => ({
    href: blockHref(channel, found),
    title: `Block ${numberText(found)}`,
    detail,
  });
  return [
    (position?.block !== undefined || position?.state === 'pending') && {
      href: transactionHref(channel, position.id),
      title: `Transaction ${position.id}`,
      detail: position.block === undefined ? 'Pending' : `In block ${numberText(position.block)}`,
    },
    version > 0 && {
      href: keyHref(channel, text),
      title: `Key ${text}`,
      detail: countText(version, 'version'),
    },
    number < height && block(number, 'The block with this number'),
    hashed !== null && hashed !== number && block(hashed, 'The block with this hash'),
  ].filter((match) => match !== false);
}

const OTHER_CHANNELS_MAX = 20;

/** Finds the first other channel that has a match. */
export async function findElsewhere(
  others: readonly ChannelSummary[],
  text: string,
): Promise<{ readonly channel: string; readonly href: string } | null> {
  for (const other of others.slice(0, OTHER_CHANNELS_MAX)) {
    const { channel } = other;
    const [match, ...more] = await findMatches(other, text);
    if (match) return { channel, href: more.length > 0 ? searchHref(channel, text) : match.href };
  }
  return null;
}

type SearchedChannel = Pick<ChannelInfo, 'channel' | 'channelId' | 'height'>;

async function findBlock(info: SearchedChannel, hash: string): Promise<number | null> {
  const { channel, channelId, height } = info;
  // Block 0 is not in the stream, and its hash is the channel id.
  if (channelId.startsWith(hash)) return 0;
  const first = Math.max(1, height - SEARCHED_BLOCKS);
  if (first >= height) return null;
  for await (const header of headersFrom(channel, first)) {
    if (header.hash.startsWith(hash)) return header.number;
    if (header.number >= height - 1) return null;
  }
  return null;
}
