/** The reply to the `key` request of the `fetch` endpoint: a page of a key's versions. */
import type { TransactionJson } from '@cairn/ledger';
import { type ChannelReply, channelReplyFields } from './replies.ts';
import { boolean, count, list, object, text } from './shape.ts';

/** One version of a key, with the evidence that it is in its block. */
export interface KeyReplyEntry extends TransactionJson {
  readonly version: number;
  readonly block: number;
  readonly index: number;
  readonly timestampMs: number;
  /** The block's header and the proposer's signature, in base64. */
  readonly head: string;
  /** The hashes of the Merkle path, leaf first, concatenated and in base64. */
  readonly path: string;
  /** The block's inclusion path in the tree that `Cairn-Tree-Size` specifies, encoded like `path`. */
  readonly treePath?: string;
}

export interface KeyReply extends ChannelReply {
  readonly key: string;
  /** Consecutive versions, in the requested order. */
  readonly entries: readonly KeyReplyEntry[];
  /** True if the page was truncated, and false if the range has no more versions. */
  readonly truncated: boolean;
  /** The channel's height, if the page depends on a quorum check. Null otherwise. */
  readonly height: number | null;
}

export const keyReplyShape = object<KeyReply>({
  ...channelReplyFields,
  key: text,
  entries: list(
    object<KeyReplyEntry>({
      id: text,
      payload: text,
      author: text.optional(),
      signature: text.optional(),
      version: count,
      block: count,
      index: count,
      timestampMs: count,
      head: text,
      path: text,
      treePath: text.optional(),
    }),
  ),
  truncated: boolean,
  height: count.nullable(),
});
