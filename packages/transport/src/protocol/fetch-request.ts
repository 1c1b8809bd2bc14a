/**
 * The grammar of the body of a `fetch` request. Examples of each form:
 *
 *   17 | oldest | newest | config | confirmed newest | confirmed config
 *   checkpoint | update 17 | proof 17 | proof 17 0 | handover 17 | tile/0/x001/234
 *   key account-7 after=11 since=1766599200000 limit=50 reverse
 *   transaction payment-17
 *
 * Released forms never change. Browsers import this module as `@cairn/transport/fetch`, so it loads
 * neither NATS nor Node.js APIs.
 */
import {
  isUnixMs,
  KEY_PATTERN,
  LedgerError,
  numberIn,
  parseTilePath,
  type Tile,
  tilePath,
  VERSION_MAX,
  type VersionRange,
} from '@cairn/ledger';
import type { ErrorCode } from './error-table.ts';

/** The newest block, or the newest config block. */
export interface LatestBlock {
  readonly kind: 'newest' | 'config';
  /** Makes an orderer that is addressed by name confirm the block's number with a quorum check. */
  readonly isConfirmed: boolean;
}

export type TreeRead =
  | { readonly kind: 'checkpoint' }
  | { readonly kind: 'update'; readonly size: number }
  /** `position` is the index of a transaction in the block. Without it, the block is proved. */
  | { readonly kind: 'proof'; readonly block: number; readonly position?: number }
  | { readonly kind: 'handover'; readonly block: number }
  | { readonly kind: 'tile'; readonly tile: Tile };

export interface KeyQuery extends VersionRange {
  readonly key: string;
  /** The maximum number of entries in the reply. */
  readonly limit: number;
}

export type FetchRequest =
  | { readonly kind: 'block'; readonly number: number }
  | { readonly kind: 'oldest' }
  | LatestBlock
  | TreeRead
  | { readonly kind: 'key'; readonly page: KeyQuery }
  | { readonly kind: 'transaction'; readonly id: string };

export interface InvalidFetch {
  readonly kind: 'invalid';
  readonly code: ErrorCode;
  /** Undefined selects the default message of the code. */
  readonly message: string | undefined;
}

/** With these prefixes, `fetch` on a named orderer gives the same reply as the shared subject. */
export const fetchPrefixes = {
  transaction: 'transaction ',
  confirmed: 'confirmed ',
  /** Followed by the body of a `deliver` request. It opens a stream, so it is no `FetchRequest`. */
  deliver: 'deliver ',
} as const;

export function formatFetchRequest(request: FetchRequest): string {
  switch (request.kind) {
    case 'block':
      return String(request.number);
    case 'oldest':
    case 'checkpoint':
      return request.kind;
    case 'newest':
    case 'config':
      return request.isConfirmed ? fetchPrefixes.confirmed + request.kind : request.kind;
    case 'update':
      return `update ${request.size}`;
    case 'proof':
      return `proof ${request.block}${request.position === undefined ? '' : ` ${request.position}`}`;
    case 'handover':
      return `handover ${request.block}`;
    case 'tile':
      return tilePath(request.tile);
    case 'key':
      return formatKeyQuery(request.page);
    case 'transaction':
      return fetchPrefixes.transaction + request.id;
  }
}

/** Ignores surrounding white space. The caller validates the id of a transaction. */
export function parseFetchRequest(body: string): FetchRequest | InvalidFetch {
  const text = body.trim();
  const number = numberIn(text);
  if (Number.isSafeInteger(number)) return { kind: 'block', number };
  if (text === 'oldest') return { kind: 'oldest' };
  if (text.startsWith(fetchPrefixes.transaction)) {
    return { kind: 'transaction', id: text.slice(fetchPrefixes.transaction.length) };
  }
  const page = parseKeyQuery(text);
  if (page !== null) return { kind: 'key', page };
  return parseLatestBlock(text) ?? parseTreeRead(text) ?? explainInvalid(text);
}

function parseLatestBlock(text: string): LatestBlock | null {
  const isConfirmed = text.startsWith(fetchPrefixes.confirmed);
  const kind = isConfirmed ? text.slice(fetchPrefixes.confirmed.length) : text;
  return kind === 'newest' || kind === 'config' ? { kind, isConfirmed } : null;
}

const TREE_PATTERN = /^(update|proof|handover) (0|[1-9][0-9]{0,15})(?: (0|[1-9][0-9]{0,9}))?$/;

function parseTreeRead(text: string): TreeRead | null {
  if (text === 'checkpoint') return { kind: 'checkpoint' };
  if (text.startsWith('tile/')) {
    const tile = parseTilePath(text);
    return tile instanceof LedgerError ? null : { kind: 'tile', tile };
  }
  const [, kind, first, second] = TREE_PATTERN.exec(text) ?? [];
  const number = Number(first);
  if (!Number.isSafeInteger(number)) return null;
  if (kind !== 'proof' && second !== undefined) return null;
  if (kind === 'update') return { kind, size: number };
  if (kind === 'handover') return { kind, block: number };
  return {
    kind: 'proof',
    block: number,
    ...(second !== undefined && { position: Number(second) }),
  };
}

const KEY_PAGE_ENTRIES_MAX = 100;
const KEY_FIELDS = ['after', 'before', 'since', 'until', 'limit'] as const;
const KEY_FIELD_PATTERN = /^(after|before|since|until|limit)=(0|[1-9]\d{0,14})$/;

function formatKeyQuery(query: KeyQuery): string {
  const fields = KEY_FIELDS.filter((name) => query[name] !== undefined);
  const words = fields.map((name) => `${name}=${query[name]}`);
  return ['key', query.key, ...words, ...(query.reverse ? ['reverse'] : [])].join(' ');
}

/** Returns null if the request is malformed. An unknown word may be a filter, so it is an error. */
function parseKeyQuery(request: string): KeyQuery | null {
  if (!request.startsWith('key ')) return null;
  // One word too many is enough to reject the request.
  const [, key = '', ...words] = request.split(' ', KEY_FIELDS.length + 4);
  if (!KEY_PATTERN.test(key)) return null;
  const numbers: Partial<Record<string, number>> = {};
  const reverse = words.includes('reverse');
  for (const word of words) {
    const [, name, value] = KEY_FIELD_PATTERN.exec(word) ?? [];
    if (name !== undefined) numbers[name] = Number(value);
  }
  if (Object.keys(numbers).length + Number(reverse) !== words.length) return null;
  const { after = 0, before = Number.POSITIVE_INFINITY, since, until } = numbers;
  const limit = Math.min(numbers.limit ?? KEY_PAGE_ENTRIES_MAX, KEY_PAGE_ENTRIES_MAX);
  if (limit === 0 || !isUnixMs(since ?? 0) || !isUnixMs(until ?? 0)) return null;
  return { key, after, before: Math.min(before, VERSION_MAX + 1), since, until, limit, reverse };
}

const KEY_QUERY_USAGE =
  'A key request is "key NAME", optionally followed by after=VERSION, before=VERSION, since=UNIX_MS, until=UNIX_MS, limit=COUNT and reverse, each at most once.';

const usageHints: readonly (readonly [start: RegExp, message: string])[] = [
  [/^(?:proof|handover)\b/, 'A proof or a handover needs the number of a block, such as 5.'],
  [/^update\b/, 'An update needs the number of blocks of the older checkpoint, such as 5.'],
  [/^tile\b/, 'The path of a tile is written as in C2SP tlog-tiles, such as 0/x001/234.'],
];

function explainInvalid(text: string): InvalidFetch {
  if (/^key\b/.test(text)) {
    return { kind: 'invalid', code: 'MALFORMED_REQUEST', message: KEY_QUERY_USAGE };
  }
  const message = usageHints.find(([start]) => start.test(text))?.[1];
  return { kind: 'invalid', code: 'BAD_NUMBER', message };
}
