/** Decodes the reply to a key request. `ChannelVerifier` then verifies each excerpt. */
import {
  base64In,
  type Crypto,
  decodeBlockHead,
  decodeKey,
  encodeTransaction,
  fromBase64,
  fromHex,
  LedgerError,
  orThrow,
  splitHashes,
  type Transaction,
  type TxId,
  toHex,
  versionId,
} from '@cairn/ledger';
import {
  type BusMessage,
  type KeyQuery,
  type KeyReplyEntry,
  keyReplyShape,
} from '@cairn/transport';
import { badReply, fieldsIn, laggingError } from '../call/replies.ts';
import type { ChannelPin } from '../pin.ts';
import type { FetchedExcerpt } from '../verify/channel-verifier.ts';

export interface KeyPage<Entry> {
  /** Consecutive versions. There is at least one if the page is truncated. */
  readonly entries: readonly (Entry & { readonly version: number })[];
  readonly truncated: boolean;
}

export const EMPTY_LAST_PAGE: KeyPage<never> = { entries: [], truncated: false };

/**
 * Returns a parser for the reply to a request that is about to be sent. The parser throws
 * `BAD_REPLY`, `CHANNEL_MISMATCH`, or `NO_ANSWER` if the orderer is lagging.
 */
export function createKeyReplyParser(crypto: Crypto, pin: ChannelPin, query: KeyQuery) {
  const knownHeight = pin.height;
  return (message: BusMessage): KeyPage<FetchedExcerpt> => {
    const reply = fieldsIn(message, pin);
    if (!keyReplyShape.accepts(reply) || reply.key !== query.key) {
      throw badReply('a field of the key reply is missing or malformed');
    }
    const { entries, truncated, height } = reply;
    if (!isInRange(query, entries) || (truncated && entries.length === 0)) {
      throw badReply(`the reply does not have the requested versions of ${query.key}`);
    }
    // A recovery may have discarded blocks since the request was sent.
    if (height !== null && height < Math.min(knownHeight, pin.height)) {
      throw laggingError(pin, height, `does not have the newest versions of ${query.key}`);
    }
    const excerpts = entries.map((entry) => decodeEntry(crypto, pin, query.key, entry));
    if (height !== null) pin.noteBlock(height - 1);
    return { entries: excerpts, truncated };
  };
}

function isInRange(query: KeyQuery, entries: readonly KeyReplyEntry[]): boolean {
  const { after, before, since, reverse, limit } = query;
  const first = reverse || since !== undefined ? (entries[0]?.version ?? 0) : after + 1;
  const isExpected = ({ version }: KeyReplyEntry, at: number) =>
    version === (reverse ? first - at : first + at) && version > after && version < before;
  return entries.length <= limit && entries.every(isExpected);
}

function decodeEntry(crypto: Crypto, pin: ChannelPin, key: string, entry: KeyReplyEntry) {
  const { version, index, author, signature = '' } = entry;
  try {
    const head = orThrow(decodeBlockHead(crypto, fromBase64(entry.head)));
    const channelId = toHex(head.header.channelId);
    if (!pin.accepts(channelId)) throw pin.mismatch(channelId);
    // The id is derived from the request, so another transaction cannot pass as this version.
    const transaction: Transaction = {
      id: versionId(key, version) as TxId,
      payload: fromBase64(entry.payload),
      ...(author && { author: orThrow(decodeKey(author)), signature: fromHex(signature) }),
    };
    const path = splitHashes(fromBase64(entry.path));
    // Like any other wrong path, a malformed one is replaced by the block's tile.
    const treePath = (entry.treePath && base64In(entry.treePath)) || undefined;
    const bytes = encodeTransaction(transaction);
    return { version, head, index, transaction, bytes, path, treePath };
  } catch (error) {
    if (!(error instanceof LedgerError)) throw error;
    throw badReply(`version ${version} of ${key} is malformed (${error.message})`);
  }
}
