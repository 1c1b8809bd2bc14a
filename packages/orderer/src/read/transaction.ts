/**
 * The `transaction` endpoint, which looks up a transaction's position by id.
 *
 * Invariant: the reply is never `unknown` or `pending` for a transaction whose receipt was issued
 * before the query. Only the leader can guarantee that, after a quorum check
 * (`linearizable-reads.ts`), so this orderer first queries the leader for the number of blocks in
 * its log, and waits until it has that many itself. If the leader's latest blocks do not commit in
 * time, the reply is `pending`, which is correct because their receipts have not been issued yet.
 */
import { checkTxId, LedgerError, utf8, utf8Decode } from '@cairn/ledger';
import type { ErrorCode, ServiceRequest, TransactionReply } from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import { sentenceOf } from '../order/submissions/reply-writer.ts';
import { type EndpointContext, type PendingRead, senderOf } from '../requests/context.ts';
import {
  FENCED_MESSAGE,
  respondJson,
  respondRejection,
  TOO_MANY_WAITING_MESSAGE,
} from '../requests/replies.ts';
import { respondOrFetch } from './block-reads.ts';

/**
 * This wait plus the query to the leader must be shorter than the client library's per-attempt
 * timeout.
 */
const CATCH_UP_WAIT_MS = 1_000;

type WaitingRead = Pick<PendingRead, 'context' | 'user'> & { readonly request: ServiceRequest };

export function handleTransaction(
  context: EndpointContext,
  request: ServiceRequest,
  text = utf8Decode(request.payload) ?? '',
): void {
  const id = checkTxId(text.trim());
  if (id instanceof LedgerError) {
    const message = sentenceOf(id.message);
    return respondRejection(request, context.channel.identity, 'BAD_ID', { message });
  }
  const user = senderOf(request);
  request.release();
  const respond = () => respondWithStatus({ context, request, user }, id);
  respondOrFetch(context, request, { user, isShared: false }, respond);
}

function respondWithStatus({ context, request, user }: WaitingRead, id: string): void {
  const { channel, queryLeader, prefetcher } = context;
  const reject = (code: ErrorCode, message: string) =>
    respondRejection(request, channel.identity, code, { message });
  if (channel.fence.isHeld) return reject('NO_ANSWER', FENCED_MESSAGE);
  const reply = prefetcher.attempt('random', () => transactionReply(channel, id));
  if (reply.state === 'committed') return respondJson(request, channel.identity, reply);
  queryLeader(request, user, (leaderState) => {
    if (leaderState === null) return reject('NO_LEADER', NO_LEADER_MESSAGE);
    whenCaughtUp({ context, request, user }, leaderState.logHeight, () => {
      if (channel.fence.isFenced) reject('NO_ANSWER', FENCED_MESSAGE);
      else if (channel.height < leaderState.height) reject('NO_ANSWER', LAGGING_MESSAGE);
      else respondJson(request, channel.identity, transactionReply(channel, id));
    });
  });
}

/**
 * Calls `done` in the user's time slice once this orderer has `height` blocks, or on timeout.
 */
export function whenCaughtUp(read: WaitingRead, height: number, done: () => void): void {
  const { context, request, user } = read;
  const { channel, slices } = context;
  if (channel.height >= height) return done();
  const later = () => slices.resume(user, () => respondOrFetch(context, request, null, done));
  const rejection = channel.visible.whenVisible(height - 1, CATCH_UP_WAIT_MS, later, user);
  if (rejection !== null)
    respondRejection(request, channel.identity, rejection, { message: TOO_MANY_WAITING_MESSAGE });
}

const NO_LEADER_MESSAGE =
  'This orderer does not have the transaction, and no leader is available to confirm that it is up to date. Try again.';
const LAGGING_MESSAGE =
  'This orderer does not have the transaction, but it is behind the leader. Try another orderer.';

function transactionReply(channel: Channel, id: string): TransactionReply {
  const { identity, height, transactions, submissions } = channel;
  const base = { status: 200, ...identity, id, height } as const;
  const found = transactions.find(id);
  if (found?.kind === 'committed') {
    const { block, index, blockHash, timestampMs } = found;
    const dated = timestampMs !== 0 && { timestampMs };
    return { ...base, state: 'committed', block, index, blockHash, ...dated };
  }
  const bytes = utf8(id);
  const isQueued = submissions.queue.find(bytes, 0, bytes.length) !== null;
  return { ...base, state: found !== null || isQueued ? 'pending' : 'unknown' };
}
