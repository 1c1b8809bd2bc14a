/**
 * The `fetch` endpoint, which returns a block by number or name, as JSON or canonical bytes, or a
 * batch or configuration history that starts with that block. `tree-reads.ts` handles requests
 * about the block tree, and `key-reads.ts` handles requests for the versions of a key.
 *
 * Invariant: a request that waits for its block retains only its reply subject and a few parsed
 * values, never the message.
 */

import { concatBytes } from '@cairn/ledger';
import { contentTypes, headerNames, type LatestBlock } from '@cairn/transport';
import { blockReply } from '../blocks/block-json.ts';
import { type EndpointContext, type PendingRead, senderOf } from '../requests/context.ts';
import type { ReadRequest } from '../requests/read-request.ts';
import { respondJson, respondRejection } from '../requests/replies.ts';
import { fillBatch } from './block-batch.ts';
import { respondWhenVisible } from './block-reads.ts';
import { historyOf } from './config-history.ts';
import { type FetchOptions, parseFetchQuery } from './fetch-query.ts';
import { respondWithPath } from './inclusion-path.ts';
import { KeyRead } from './key-reads.ts';
import { handleTransaction } from './transaction.ts';
import { handleTreeRead } from './tree-reads.ts';

const NEWEST_UNKNOWN_MESSAGE =
  'The newest block is unknown because no leader is reachable. Retry, fetch a block by its number, or ask one orderer by name.';

/**
 * `whyLeft` is null if the request is addressed to this orderer, and is therefore served from
 * local state.
 */
export function handleFetch(
  context: EndpointContext,
  request: ReadRequest,
  whyLeft: PendingRead['whyLeft'] | null,
): void {
  const query = parseFetchQuery(request);
  const begin = ({ waitMs }: FetchOptions) => beginRead(context, request, waitMs, whyLeft);
  switch (query.kind) {
    case 'block':
      return respondBlock(begin(query.options), query.number, query.options);
    case 'oldest':
      return respondBlock(begin(query.options), 0, query.options);
    case 'newest':
    case 'config': {
      const respond = whyLeft === null && !query.isConfirmed ? respondLocalLatest : respondLatest;
      return respond(begin(query.options), query, query.options);
    }
    case 'checkpoint':
    case 'update':
    case 'proof':
    case 'handover':
    case 'tile':
      return handleTreeRead(begin(query.options), query);
    case 'key':
      return new KeyRead(begin(query.options), query.page, query.options.treeSize).start();
    case 'transaction':
      return handleTransaction(context, request, query.id);
    case 'invalid':
      return respondRejection(request, context.channel.identity, query.code, {
        message: query.message,
      });
    default:
      query satisfies never;
  }
}

/** Releases the request's message, and returns the state that the read needs while it waits. */
function beginRead(
  context: EndpointContext,
  request: ReadRequest,
  waitMs: number,
  whyLeft: PendingRead['whyLeft'] | null,
): PendingRead {
  // Treat a forwarded request like one sent to any orderer. Orderers of release 0.3 forward a
  // request if their own copy of the block is damaged.
  const isShared = whyLeft !== null || request.header(headerNames.damagedOn) !== undefined;
  const user = senderOf(request);
  request.release();
  return { context, request, user, isShared, waitMs, whyLeft: whyLeft ?? (() => null) };
}

function respondBlock(pending: PendingRead, number: number, options: FetchOptions): void {
  respondWhenVisible(pending, number, () => {
    if (options.wantsBytes) return respondBytes(pending, number, options);
    const { channel, prefetcher } = pending.context;
    const block = prefetcher.attempt('random', () => channel.visible.with(number).blockOf(number));
    pending.request.blockCount = 1;
    respondJson(pending.request, channel.identity, blockReply(block, channel.naming));
  });
}

/** A linearizable read: the leader supplies the block's number after a quorum check. */
function respondLatest(pending: PendingRead, { kind }: LatestBlock, options: FetchOptions): void {
  const { context, request, user } = pending;
  context.queryLeader(request, user, (leader) => {
    if (leader === null) {
      const details = { message: NEWEST_UNKNOWN_MESSAGE };
      return respondRejection(request, context.channel.identity, 'NO_LEADER', details);
    }
    respondBlock(pending, kind === 'newest' ? leader.height - 1 : leader.configNumber, options);
  });
}

function respondLocalLatest(
  pending: PendingRead,
  { kind }: LatestBlock,
  options: FetchOptions,
): void {
  const { height, configAt } = pending.context.channel;
  respondBlock(pending, kind === 'newest' ? height - 1 : configAt.number, options);
}

function respondBytes(
  { context, request }: PendingRead,
  number: number,
  { blocksMax, historyFrom, treeSize }: FetchOptions,
): void {
  const { identity, visible, certification } = context.channel;
  const access = blocksMax > 1 ? 'sequential' : 'random';
  const { path, batch } = context.prefetcher.attempt(access, () => ({
    // The path comes first, so that a large block is not read again after each cache miss.
    path: treeSize === null ? null : certification.pathOf(number, treeSize),
    batch: fillBatch(context, number, visible.bytesOf(number), blocksMax),
  }));
  const { payload, count } = batch;
  const history = historyFrom === null ? [] : historyOf(context, payload, historyFrom);
  const headers = { [headerNames.contentType]: contentTypes.bytes };
  request.blockCount = count;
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
