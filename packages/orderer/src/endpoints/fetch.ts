/**
 * The `fetch` endpoint, which returns a block by number or name, as JSON or canonical bytes, or a
 * batch or configuration history that starts with that block. `tree-reads.ts` handles requests
 * about the block tree, and `key-reads.ts` handles requests for the versions of a key.
 *
 * Invariant: a request that waits for its block retains only its reply subject and a few parsed
 * values, never the message.
 */

import { concatBytes, numberIn, utf8Decode } from '@cairn/ledger';
import {
  accepts,
  contentTypes,
  headerNames,
  isKeyQuery,
  KEY_QUERY_USAGE,
  parseKeyQuery,
  waitMsOf,
} from '@cairn/transport';
import { blockReply } from '../blocks/block-json.ts';
import type { Channel } from '../channel/channel.ts';
import { BAD_BLOCKS_MAX_MESSAGE, fillBatch, readBlocksMax } from './block-batch.ts';
import { respondWhenVisible } from './block-reads.ts';
import { BAD_HISTORY_FROM_MESSAGE, historyOf, readHistoryFrom } from './config-history.ts';
import { type EndpointContext, type PendingRead, senderOf } from './context.ts';
import { BAD_TREE_SIZE_MESSAGE, readTreeSize, respondWithPath } from './inclusion-path.ts';
import { KeyRead } from './key-reads.ts';
import type { ReadRequest } from './read-request.ts';
import { respondJson, respondRejection } from './replies.ts';
import { handleTransaction } from './transaction.ts';
import { handleTreeRead, treeReadOf, usageOfTreeRead } from './tree-reads.ts';

/** Lets a client address a lookup to one orderer, for which `transaction` has no subject. */
const TRANSACTION_PREFIX = 'transaction ';

/** Makes an orderer that is addressed by name confirm the block's number with a quorum check. */
const CONFIRMED_FETCH_PATTERN = /^confirmed (newest|config)$/;

const NEWEST_UNKNOWN_MESSAGE =
  'The newest block is unknown because no leader is reachable. Retry, fetch a block by its number, or ask one orderer by name.';

/**
 * Resolves a block number or name, or returns null if it is invalid. `newest` and `config` refer to
 * the blocks committed on this orderer.
 */
function blockNumberOf(channel: Channel, text: string): number | null {
  if (text === 'newest') return channel.height - 1;
  if (text === 'oldest') return 0;
  if (text === 'config') return channel.configAt.number;
  const number = numberIn(text);
  return Number.isSafeInteger(number) ? number : null;
}

/**
 * `whyLeft` is null if the request is addressed to this orderer, and is therefore served from
 * local state.
 */
export function handleFetch(
  context: EndpointContext,
  request: ReadRequest,
  whyLeft: PendingRead['whyLeft'] | null,
): void {
  const { channel } = context;
  const { identity, visible } = channel;
  const body = utf8Decode(request.payload)?.trim() ?? '';
  const confirmedName = CONFIRMED_FETCH_PATTERN.exec(body)?.[1];
  const text = confirmedName ?? body;
  if (text.startsWith(TRANSACTION_PREFIX)) {
    return handleTransaction(context, request, text.slice(TRANSACTION_PREFIX.length));
  }
  const treeRead = treeReadOf(text);
  const keyQuery = parseKeyQuery(text);
  if (keyQuery === null && isKeyQuery(text)) {
    return respondRejection(request, identity, 'MALFORMED_REQUEST', { message: KEY_QUERY_USAGE });
  }
  const number = (treeRead ?? keyQuery) === null ? blockNumberOf(channel, text) : 0;
  const waitMs = waitMsOf(request);
  if (number === null) {
    return respondRejection(request, identity, 'BAD_NUMBER', { message: usageOfTreeRead(text) });
  }
  if (waitMs === null) {
    const message = `${headerNames.waitMs} must be a whole number of milliseconds`;
    return respondRejection(request, identity, 'BAD_HEADER', { message });
  }
  const blocksMax = readBlocksMax(request);
  if (blocksMax === null) {
    return respondRejection(request, identity, 'BAD_HEADER', { message: BAD_BLOCKS_MAX_MESSAGE });
  }
  const wantsBytes = accepts(request.header(headerNames.accept), contentTypes.bytes);
  const historyFrom = readHistoryFrom(request);
  if (historyFrom !== null && (Number.isNaN(historyFrom) || !wantsBytes || blocksMax > 1)) {
    return respondRejection(request, identity, 'BAD_HEADER', { message: BAD_HISTORY_FROM_MESSAGE });
  }
  const treeSize = readTreeSize(request);
  const isOneBlock = treeRead === null && wantsBytes && blocksMax === 1 && historyFrom === null;
  if (treeSize !== null && (Number.isNaN(treeSize) || !(isOneBlock || keyQuery !== null))) {
    return respondRejection(request, identity, 'BAD_HEADER', { message: BAD_TREE_SIZE_MESSAGE });
  }
  // Treat a forwarded request like one sent to any orderer. Orderers of release 0.3 forward a
  // request if their own copy of the block is damaged.
  const isShared = whyLeft !== null || request.header(headerNames.damagedOn) !== undefined;
  const user = senderOf(request);
  const pending = { context, request, user, isShared, waitMs, whyLeft: whyLeft ?? (() => null) };
  request.release();
  if (treeRead !== null) return handleTreeRead(pending, treeRead);
  if (keyQuery !== null) return new KeyRead(pending, keyQuery, treeSize).start();
  const respond = (known: number): void =>
    respondWhenVisible(pending, known, () => {
      if (wantsBytes) return respondBytes(pending, known, blocksMax, historyFrom, treeSize);
      const reply = blockReply(visible.with(known).blockOf(known), context.channel.naming);
      request.blockCount = 1;
      respondJson(request, identity, reply);
    });
  const isLocal = whyLeft === null && confirmedName === undefined;
  if (isLocal || !['newest', 'config'].includes(text)) return respond(number);
  context.queryLeader(request, user, (known) => {
    if (known !== null) respond(text === 'newest' ? known.height - 1 : known.configNumber);
    else respondRejection(request, identity, 'NO_LEADER', { message: NEWEST_UNKNOWN_MESSAGE });
  });
}

function respondBytes(
  { context, request }: PendingRead,
  number: number,
  blocksMax: number,
  historyFrom: number | null,
  treeSize: number | null,
): void {
  const { identity, visible, certification } = context.channel;
  const { payload, count } = fillBatch(context, number, visible.bytesOf(number), blocksMax);
  const history = historyFrom === null ? [] : historyOf(context, payload, historyFrom);
  const headers = { [headerNames.contentType]: contentTypes.bytes };
  request.blockCount = count;
  const path = treeSize === null ? null : certification.pathOf(number, treeSize);
  if (path !== null && respondWithPath(request, payload, path)) return;
  if (count > 1) request.respond(payload, { ...headers, [headerNames.blockCount]: `${count}` });
  else if (history.length > 0) {
    const reply = concatBytes(payload, ...history);
    const historyBytes = `${reply.length - payload.length}`;
    request.respond(reply, { ...headers, [headerNames.historyBytes]: historyBytes });
  } else if (!request.respond(payload, headers)) {
    const message = `The block has ${payload.length} bytes, which exceeds the max_payload of this NATS server: set it to 1MB.`;
    respondRejection(request, identity, 'REPLY_TOO_LARGE', { message });
  }
}
