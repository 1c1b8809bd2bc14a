/**
 * The `key` request of the `fetch` endpoint, which returns a page of a key's versions:
 *
 *   key account-7 after=11 since=1766599200000 limit=50 reverse
 */

import {
  isUnixMs,
  KEY_PATTERN,
  type TransactionJson,
  VERSION_MAX,
  type VersionRange,
} from '@cairn/ledger';
import { type ChannelReply, channelReplyFields } from './replies.ts';
import { boolean, count, list, object, text } from './shape.ts';

export const KEY_PAGE_ENTRIES_MAX = 100;

export interface KeyQuery extends VersionRange {
  readonly key: string;
  /** The maximum number of entries in the reply. */
  readonly limit: number;
}

const NUMBER_FIELDS = ['after', 'before', 'since', 'until', 'limit'] as const;
const FIELD_PATTERN = /^(after|before|since|until|limit)=(0|[1-9]\d{0,14})$/;

export const KEY_QUERY_USAGE =
  'A key request is "key NAME", optionally followed by after=VERSION, before=VERSION, since=UNIX_MS, until=UNIX_MS, limit=COUNT and reverse, each at most once.';

export const isKeyQuery = (request: string): boolean => /^key\b/.test(request);

export function formatKeyQuery(query: KeyQuery): string {
  const fields = NUMBER_FIELDS.filter((name) => query[name] !== undefined);
  const words = fields.map((name) => `${name}=${query[name]}`);
  return ['key', query.key, ...words, ...(query.reverse ? ['reverse'] : [])].join(' ');
}

/** Returns null if the request is malformed. An unknown word may be a filter, so it is an error. */
export function parseKeyQuery(request: string): KeyQuery | null {
  if (!request.startsWith('key ')) return null;
  // One word too many is enough to reject the request.
  const [, key = '', ...words] = request.split(' ', NUMBER_FIELDS.length + 4);
  if (!KEY_PATTERN.test(key)) return null;
  const numbers: Partial<Record<string, number>> = {};
  const reverse = words.includes('reverse');
  for (const word of words) {
    const [, name, value] = FIELD_PATTERN.exec(word) ?? [];
    if (name !== undefined) numbers[name] = Number(value);
  }
  if (Object.keys(numbers).length + Number(reverse) !== words.length) return null;
  const { after = 0, before = Number.POSITIVE_INFINITY, since, until } = numbers;
  const limit = Math.min(numbers.limit ?? KEY_PAGE_ENTRIES_MAX, KEY_PAGE_ENTRIES_MAX);
  if (limit === 0 || !isUnixMs(since ?? 0) || !isUnixMs(until ?? 0)) return null;
  return { key, after, before: Math.min(before, VERSION_MAX + 1), since, until, limit, reverse };
}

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
