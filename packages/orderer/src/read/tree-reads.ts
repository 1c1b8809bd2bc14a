/**
 * Handles `fetch` requests for checkpoints, proofs and tiles of a channel's block tree, in C2SP
 * formats. Each request reads at most 256 records per tree level.
 */
import { formatNote, formatUpdate, type Tile, tileWidthAt, utf8 } from '@cairn/ledger';
import {
  contentTypes,
  type HeaderRecord,
  headerNames,
  type ServiceRequest,
  type TreeRead,
} from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import type { PendingRead } from '../requests/context.ts';
import { respondRejection, TOO_MANY_WAITING_MESSAGE } from '../requests/replies.ts';
import { respondOrFetch, respondWhenVisible } from './block-reads.ts';

const LEADERLESS_HEADERS: HeaderRecord = { [headerNames.leaderless]: 'true' };

export function handleTreeRead(pending: PendingRead, read: TreeRead): void {
  const { context, request } = pending;
  const { channel } = context;
  if (read.kind === 'tile')
    respondOrFetch(context, request, pending, () => respondTile(pending, read.tile));
  else if (read.kind === 'handover') respondHandover(channel, request, read.block);
  else if (read.kind === 'proof') respondWhenCertified(pending, read);
  else {
    const size = read.kind === 'update' ? read.size : null;
    respondOrFetch(context, request, pending, () => respondCheckpoint(pending, size));
  }
}

/**
 * Replies with the latest checkpoint. If `size` is not null, includes the consistency proof from
 * that size.
 */
function respondCheckpoint({ context, request }: PendingRead, size: number | null): void {
  const { channel, prefetcher } = context;
  const { certification } = channel;
  const { newest } = certification;
  if (newest === null) return rejectUncertified(channel, request);
  const headers = channel.leader.isMissingFor(0, channel.peers) ? LEADERLESS_HEADERS : {};
  if (size === null) return respondText(request, formatNote(newest), headers);
  if (size > newest.size) {
    const message = `The newest checkpoint of this orderer has ${newest.size} blocks, not ${size}. Try another orderer.`;
    return rejectUncertified(channel, request, message);
  }
  const proof = prefetcher.attempt('sequential', () =>
    certification.consistency(size, newest.size),
  );
  respondText(request, formatUpdate(size, proof, newest), headers);
}

function respondHandover(channel: Channel, request: ServiceRequest, block: number): void {
  const { certification, identity } = channel;
  const text = certification.handovers.from(block);
  if (text !== null) return respondText(request, text);
  const message = `This orderer has no handover at or after block ${block}.`;
  respondRejection(request, identity, 'BLOCK_NOT_FOUND', { message });
}

function respondTile({ context, request }: PendingRead, tile: Tile): void {
  const { channel, prefetcher } = context;
  const { certification, visible, identity } = channel;
  const { tree } = certification;
  const { height } = visible;
  if (!tree.isComplete) return rejectUncertified(channel, request);
  if (tileWidthAt(height, tile) < tile.width) {
    const message = 'The channel has too few blocks for this tile.';
    return respondRejection(request, identity, 'BLOCK_NOT_FOUND', { message, height });
  }
  const bytes = prefetcher.attempt('sequential', () => certification.tile(tile));
  if (bytes === null) return rejectUncertified(channel, request);
  request.respond(bytes, { [headerNames.contentType]: contentTypes.bytes });
}

type ProofRead = Extract<TreeRead, { readonly kind: 'proof' }>;

/**
 * Waits until the block is visible, and then until a majority has signed a checkpoint that covers
 * it.
 */
function respondWhenCertified(pending: PendingRead, read: ProofRead): void {
  const { context, request, user, waitMs } = pending;
  const { channel, slices } = context;
  const respond = (): void => respondProof(pending, read);
  const done = (isCertified: boolean): void => {
    if (isCertified) slices.resume(user, () => respondOrFetch(context, request, pending, respond));
    else rejectUncertified(channel, request);
  };
  channel.certification.expedite(read.block);
  respondWhenVisible(pending, read.block, () => {
    const code = channel.certification.whenCertified(read.block, waitMs, done, user);
    if (code !== null)
      respondRejection(request, channel.identity, code, { message: TOO_MANY_WAITING_MESSAGE });
  });
}

function respondProof({ context, request }: PendingRead, read: ProofRead): void {
  const { channel, prefetcher } = context;
  const { certification, identity, visible } = channel;
  const proof = prefetcher.attempt('random', () =>
    certification.prove(visible.with(read.block).blockToProve(read.block), read.position ?? null),
  );
  if (proof.code === undefined) return respondText(request, proof.text);
  if (proof.code === 'NOT_CERTIFIED') return rejectUncertified(channel, request, proof.message);
  const message = `Block ${read.block} has no transaction at position ${read.position}.`;
  respondRejection(request, identity, proof.code, { message });
}

/** Replies with `NOT_CERTIFIED`, including the cause of the delay if it is known. */
function rejectUncertified(channel: Channel, request: ServiceRequest, why?: string): void {
  const message = why ?? channel.certification.delay(0)?.message;
  respondRejection(request, channel.identity, 'NOT_CERTIFIED', { message });
}

function respondText(request: ServiceRequest, text: string, extra: HeaderRecord = {}): void {
  const headers = { ...extra, [headerNames.contentType]: 'text/plain; charset=utf-8' };
  if (!request.respond(utf8(text), headers)) respondRejection(request, {}, 'REPLY_TOO_LARGE');
}
