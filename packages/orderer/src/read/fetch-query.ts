/** Combines a `fetch` request with its validated headers. The result does not refer to the message. */
import { utf8Decode } from '@cairn/ledger';
import {
  accepts,
  contentTypes,
  type FetchRequest,
  headerNames,
  type InvalidFetch,
  parseFetchRequest,
  type ServiceRequest,
  waitMsOf,
} from '@cairn/transport';
import { BAD_BLOCKS_MAX_MESSAGE, readBlocksMax } from './block-batch.ts';
import { BAD_HISTORY_FROM_MESSAGE, readHistoryFrom } from './config-history.ts';
import { BAD_TREE_SIZE_MESSAGE, readTreeSize } from './inclusion-path.ts';

type FetchTarget = Exclude<FetchRequest, { readonly kind: 'transaction' }>;

export interface FetchOptions {
  readonly waitMs: number;
  readonly wantsBytes: boolean;
  readonly blocksMax: number;
  readonly historyFrom: number | null;
  readonly treeSize: number | null;
}

type FetchQuery =
  | (FetchTarget & { readonly options: FetchOptions })
  | Exclude<FetchRequest, FetchTarget>
  | InvalidFetch;

const BAD_WAIT_MESSAGE = `${headerNames.waitMs} must be a whole number of milliseconds`;

export function parseFetchQuery(request: ServiceRequest): FetchQuery {
  const target = parseFetchRequest(utf8Decode(request.payload) ?? '');
  if (target.kind === 'invalid' || target.kind === 'transaction') return target;
  const options = parseOptions(request, target);
  if (typeof options === 'string') return { kind: 'invalid', code: 'BAD_HEADER', message: options };
  return { ...target, options };
}

const blockKinds: readonly FetchTarget['kind'][] = ['block', 'oldest', 'newest', 'config'];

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
  const isOneBlock =
    blockKinds.includes(kind) && wantsBytes && blocksMax === 1 && historyFrom === null;
  if (treeSize !== null && (Number.isNaN(treeSize) || !(isOneBlock || kind === 'key'))) {
    return BAD_TREE_SIZE_MESSAGE;
  }
  return { waitMs, wantsBytes, blocksMax, historyFrom, treeSize };
}
