/** Resolves the text in the search box to a page URL. */
import { type ChannelInfo, type ChannelSummary, transactionPlace } from './api.ts';
import { headersFrom } from './event-stream.ts';
import { blockHref, transactionHref } from './places.ts';

const SEARCHED_BLOCKS = 2_000;
/** Matches a full hash, or the prefixes that the console and `cairn follow` display. */
const blockHash = /^([0-9a-f]{8}|[0-9a-f]{12}|[0-9a-f]{64})$/i;

/**
 * Finds a block by number or by hash (among the latest 2,000 blocks), or a transaction by id.
 * Returns null for any other text.
 */
export async function addressOf(info: ChannelInfo, text: string): Promise<string | null> {
  const { channel, height } = info;
  const number = Number(text.replaceAll(',', ''));
  if (/^(\d+|\d{1,3}(,\d{3})+)$/.test(text) && number < height) return blockHref(channel, number);
  if (blockHash.test(text)) {
    const found = await findBlock(info, text.toLowerCase());
    if (found !== null) return blockHref(channel, found);
  }
  return /^[\x21-\x7e]+$/.test(text) ? transactionHref(channel, text) : null;
}

const OTHER_CHANNELS_MAX = 20;

export interface Found {
  readonly channel: string;
  readonly href: string;
}

/** Finds the first other channel that has a block with this hash or a transaction with this id. */
export async function findElsewhere(
  others: readonly ChannelSummary[],
  text: string,
): Promise<Found | null> {
  for (const other of others.slice(0, OTHER_CHANNELS_MAX)) {
    const { channel } = other;
    const number = blockHash.test(text) ? await findBlock(other, text.toLowerCase()) : null;
    if (number !== null) return { channel, href: blockHref(channel, number) };
    const { block } = await transactionPlace(channel, text);
    if (block !== undefined) return { channel, href: transactionHref(channel, text) };
  }
  return null;
}

type Searched = Pick<ChannelInfo, 'channel' | 'channelId' | 'height'>;

async function findBlock(info: Searched, hash: string): Promise<number | null> {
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
