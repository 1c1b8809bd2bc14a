/**
 * Block reads for requests and streams. Callers read the block directly, and `fetchMissing` handles
 * a read that throws.
 *
 *   block state      | action                                   | error on failure
 *   ---------------- | ---------------------------------------- | ---------------------------------
 *   not visible yet  | wait (`respondWhenVisible`)              | BLOCK_NOT_FOUND, if the leader
 *                    |                                          | confirms it
 *   stored locally   | read it                                  |
 *   not in memory    | prefetch it, and repeat the read         | OVERLOADED or THROTTLED
 *   pruned           | fetch it from an archive or another      | ARCHIVE_UNREACHABLE or
 *                    | member, and repeat the read              | ARCHIVE_DAMAGED
 *   damaged          | as for a pruned block, and repair it     | DATA_DAMAGED
 *
 * `DATA_DAMAGED` is returned if no member supplies a damaged block in time. It is also returned for
 * a request addressed to this orderer by name, unless the block was just fetched for another
 * reader. An orderer with damaged blocks stays in the NATS queue group. Otherwise, the group would
 * be empty whenever each member had some damaged block.
 */
import { describeCause } from '@cairn/platform';
import type { ServiceRequest } from '@cairn/transport';
import type { FetchFailure } from '../blocks/archive/block-fetcher.ts';
import { damageIn, prunedBlockIn } from '../blocks/damage.ts';
import type { ChannelServices, PendingRead, Reader } from '../requests/context.ts';
import { respondRejection, TOO_MANY_WAITING_MESSAGE } from '../requests/replies.ts';
import { CacheMiss } from '../resources/prefetcher.ts';

/**
 * How long a read waits for a remote block: slightly less than the request timeout of the client
 * library and of other orderers.
 */
export const PRUNED_BLOCK_WAIT_MS = 1_800;

const UNCONFIRMED_MESSAGE =
  'This orderer does not have the block, and no leader is reachable to confirm whether it exists. Retry the request.';
const LAGGING_MESSAGE =
  'This orderer is still catching up with the leader. Retry to reach another orderer.';
const ENDED_MESSAGE = 'This orderer no longer has the channel. Retry to reach another orderer.';
const DISK_BUSY_MESSAGE = 'Too many reads are waiting for the disk of this orderer. Retry later.';

/** Calls `respondOrFetch` once the block is visible on this orderer. */
export function respondWhenVisible(
  pending: PendingRead,
  number: number,
  sendBlock: () => void,
): void {
  const { context, request, user, waitMs } = pending;
  const { channel, slices } = context;
  const respond = (): void => respondOrFetch(context, request, pending, sendBlock);
  if (number >= channel.height) request.skipLatency();
  let hasWaited = false;
  const done = (isVisible: boolean): void => {
    if (!isVisible) rejectMissing(pending, number);
    // Thousands of requests might be waiting for the same block, so each reply is scheduled in its
    // user's time slice.
    else if (hasWaited) slices.resume(user, respond);
    else respond();
  };
  const rejection = channel.visible.whenVisible(number, waitMs, done, user);
  hasWaited = true;
  if (rejection !== null)
    respondRejection(request, channel.identity, rejection, { message: TOO_MANY_WAITING_MESSAGE });
}

/**
 * Rejects a request for a missing block. A request addressed to this orderer by name is served
 * from local state. For any other request, the leader must confirm that the block does not exist.
 */
function rejectMissing(pending: PendingRead, number: number): void {
  const { context, request, user, isShared, whyLeft } = pending;
  const { channel, queryLeader } = context;
  const { identity } = channel;
  const left = whyLeft();
  if (left !== null) return respondRejection(request, identity, 'STOPPING', { message: left });
  const missingAt = (height: number) =>
    respondRejection(request, identity, 'BLOCK_NOT_FOUND', { height });
  if (!isShared) return missingAt(channel.height);
  queryLeader(request, user, (leaderState) => {
    if (leaderState === null)
      respondRejection(request, identity, 'NO_LEADER', { message: UNCONFIRMED_MESSAGE });
    else if (number >= leaderState.height) missingAt(leaderState.height);
    else respondRejection(request, identity, 'NO_ANSWER', { message: LAGGING_MESSAGE });
  });
}

/**
 * Runs `sendBlock`, which reads a block and replies. If the block is not stored locally, fetches it
 * and retries. An error fails only this request. `reader` is null for a request that needs no
 * block.
 */
export function respondOrFetch(
  context: ChannelServices,
  request: ServiceRequest,
  reader: Reader | null,
  sendBlock: () => void,
  waitMs = PRUNED_BLOCK_WAIT_MS,
): void {
  try {
    sendBlock();
  } catch (error) {
    const { clock } = context;
    const sinceMs = clock.monotonicMs();
    fetchMissing(context, error, reader, waitMs, (failure) => {
      const leftMs = Math.max(0, waitMs - (clock.monotonicMs() - sinceMs));
      if (failure === null) respondOrFetch(context, request, reader, sendBlock, leftMs);
      else rejectRead(context, request, reader, failure);
    });
  }
}

function rejectRead(
  { channel, ordererName }: ChannelServices,
  request: ServiceRequest,
  reader: Reader | null,
  { code, message, damaged }: ReadFailure,
): void {
  const { name, identity } = channel;
  if (damaged !== undefined) {
    const sentence = `On the disk of ${ordererName}, ${damaged} of ${name} is damaged: ask another orderer.`;
    respondRejection(request, identity, code, { message: sentence });
  } else if (code === 'ARCHIVE_DAMAGED' && reader?.isShared !== true) {
    // Orderers of release 0.4 delete their own damaged copy if a peer returns an error code that
    // they do not know.
    respondRejection(request, identity, 'ARCHIVE_UNREACHABLE', { message, cause: code });
  } else respondRejection(request, identity, code, { message });
}

/** The reason why a read failed. */
export interface ReadFailure {
  readonly code:
    | 'ARCHIVE_UNREACHABLE'
    | 'ARCHIVE_DAMAGED'
    | 'DATA_DAMAGED'
    | 'INTERNAL'
    | 'OVERLOADED'
    | 'STOPPING'
    | 'THROTTLED';
  readonly message?: string;
  /** A description of the damaged record. */
  readonly damaged?: string;
}

/**
 * Handles an error thrown by a read. Fetches the missing data, and calls `done` with null in the
 * user's time slice once the read can be retried. Nothing is fetched if `reader` is null. Damage is
 * recorded immediately, so that it gets repaired.
 */
export function fetchMissing(
  { channel, ordererName, readFailed, slices, prefetcher, hasEnded }: ChannelServices,
  error: unknown,
  reader: Reader | null,
  waitMs: number,
  done: (failure: ReadFailure | null) => void,
): void {
  const retry = (): void => done(hasEnded() ? { code: 'STOPPING', message: ENDED_MESSAGE } : null);
  if (error instanceof CacheMiss && reader !== null) {
    const code = prefetcher.load(reader.user, error, (outcome) =>
      outcome === 'loaded' ? retry() : done({ code: 'OVERLOADED', message: DISK_BUSY_MESSAGE }),
    );
    if (code !== null) done({ code, message: DISK_BUSY_MESSAGE });
    return;
  }
  const fetchBlock = (number: number, failureOf: (why?: FetchFailure) => ReadFailure): void => {
    if (reader === null) return done(failureOf());
    // Do not query other members if the request was addressed to this orderer by name. Such a
    // request comes from a peer, which queries the other members itself.
    const options = { user: reader.user, waitMs, triesMembers: reader.isShared };
    const fetched = (isFound: boolean, why?: FetchFailure): void =>
      isFound ? slices.resume(reader.user, retry) : done(failureOf(why));
    channel.fetcher.fetch(number, fetched, options);
  };
  const pruned = prunedBlockIn(error);
  if (pruned !== null)
    return fetchBlock(pruned, (why) => describeArchiveFailure(ordererName, pruned, why));
  const damaged = channel.damage.note(error);
  if (damaged === null) {
    readFailed(error);
    return done({ code: 'INTERNAL' });
  }
  const failure = { code: 'DATA_DAMAGED', damaged } as const;
  const { record, number } = damageIn(error)!.details;
  if (record === 'block' && number !== undefined && reader?.isShared)
    fetchBlock(number, () => failure);
  else done(failure);
}

/**
 * Builds the error for a block that could not be fetched. Archive addresses are not disclosed to
 * readers.
 */
function describeArchiveFailure(orderer: string, number: number, why?: FetchFailure): ReadFailure {
  if (!why?.failure) return { code: 'ARCHIVE_UNREACHABLE' };
  const clause = describeCause(why.failure.cause);
  if (!why.isLost) {
    const message = `Block ${number} is in an archive that ${orderer} cannot read now: ${clause}. Newer blocks and submissions are not affected.`;
    return { code: 'ARCHIVE_UNREACHABLE', message };
  }
  const message = `Block ${number} is lost in the archive (${clause}), and no orderer has it on disk: restore it from a copy of the archive.`;
  return { code: 'ARCHIVE_DAMAGED', message };
}
