/** Parses the body and the headers of a `fetch` request. The result does not refer to the message. */
import { numberIn, utf8Decode } from '@cairn/ledger';
import {
  accepts,
  contentTypes,
  type ErrorCode,
  headerNames,
  isKeyQuery,
  KEY_QUERY_USAGE,
  type KeyQuery,
  parseKeyQuery,
  type ServiceRequest,
  waitMsOf,
} from '@cairn/transport';
import { BAD_BLOCKS_MAX_MESSAGE, readBlocksMax } from './block-batch.ts';
import { BAD_HISTORY_FROM_MESSAGE, readHistoryFrom } from './config-history.ts';
import { BAD_TREE_SIZE_MESSAGE, readTreeSize } from './inclusion-path.ts';
import { type TreeRead, treeReadOf, usageOfTreeRead } from './tree-reads.ts';

/** The newest block, or the newest config block. */
export interface LatestBlock {
  readonly kind: 'newest' | 'config';
  /** Makes an orderer that is addressed by name confirm the block's number with a quorum check. */
  readonly isConfirmed: boolean;
}

type FetchTarget =
  | { readonly kind: 'block'; readonly number: number }
  | LatestBlock
  | { readonly kind: 'tree'; readonly read: TreeRead }
  | { readonly kind: 'key'; readonly page: KeyQuery };

export interface FetchOptions {
  readonly waitMs: number;
  readonly wantsBytes: boolean;
  readonly blocksMax: number;
  readonly historyFrom: number | null;
  readonly treeSize: number | null;
}

interface InvalidQuery {
  readonly kind: 'invalid';
  readonly code: ErrorCode;
  readonly message: string | undefined;
}

type FetchQuery =
  | (FetchTarget & { readonly options: FetchOptions })
  | { readonly kind: 'transaction'; readonly id: string }
  | InvalidQuery;

/** Lets a client address a lookup to one orderer, for which `transaction` has no subject. */
const TRANSACTION_PREFIX = 'transaction ';

const BAD_WAIT_MESSAGE = `${headerNames.waitMs} must be a whole number of milliseconds`;

export function parseFetchQuery(request: ServiceRequest): FetchQuery {
  const text = utf8Decode(request.payload)?.trim() ?? '';
  if (text.startsWith(TRANSACTION_PREFIX)) {
    return { kind: 'transaction', id: text.slice(TRANSACTION_PREFIX.length) };
  }
  const target = parseTarget(text);
  if (target.kind === 'invalid') return target;
  const options = parseOptions(request, target);
  if (typeof options === 'string') return { kind: 'invalid', code: 'BAD_HEADER', message: options };
  return { ...target, options };
}

const namedTargets = new Map<string, FetchTarget>([
  ['oldest', { kind: 'block', number: 0 }],
  ['newest', { kind: 'newest', isConfirmed: false }],
  ['config', { kind: 'config', isConfirmed: false }],
  ['confirmed newest', { kind: 'newest', isConfirmed: true }],
  ['confirmed config', { kind: 'config', isConfirmed: true }],
]);

function parseTarget(text: string): FetchTarget | InvalidQuery {
  const number = numberIn(text);
  if (Number.isSafeInteger(number)) return { kind: 'block', number };
  const named = namedTargets.get(text);
  if (named !== undefined) return named;
  const read = treeReadOf(text);
  if (read !== null) return { kind: 'tree', read };
  const page = parseKeyQuery(text);
  if (page !== null) return { kind: 'key', page };
  return isKeyQuery(text)
    ? { kind: 'invalid', code: 'MALFORMED_REQUEST', message: KEY_QUERY_USAGE }
    : { kind: 'invalid', code: 'BAD_NUMBER', message: usageOfTreeRead(text) };
}

/** Returns the options, or the error message for the first invalid header. */
function parseOptions(request: ServiceRequest, { kind }: FetchTarget): FetchOptions | string {
  const waitMs = waitMsOf(request);
  if (waitMs === null) return BAD_WAIT_MESSAGE;
  const blocksMax = readBlocksMax(request);
  if (blocksMax === null) return BAD_BLOCKS_MAX_MESSAGE;
  const wantsBytes = accepts(request.header(headerNames.accept), contentTypes.bytes);
  const historyFrom = readHistoryFrom(request);
  if (historyFrom !== null && (Number.isNaN(historyFrom) || !wantsBytes || blocksMax > 1)) {
    return BAD_HISTORY_FROM_MESSAGE;
  }
  const treeSize = readTreeSize(request);
  const isOneBlock = kind !== 'tree' && wantsBytes && blocksMax === 1 && historyFrom === null;
  if (treeSize !== null && (Number.isNaN(treeSize) || !(isOneBlock || kind === 'key'))) {
    return BAD_TREE_SIZE_MESSAGE;
  }
  return { waitMs, wantsBytes, blocksMax, historyFrom, treeSize };
}
