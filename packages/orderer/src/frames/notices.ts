/**
 * Encodes the notices that members exchange outside Raft. A notice alone decides nothing: the
 * receiver checks it against its own data, or waits until a majority reports the same.
 *
 *   invitation      := id of the node to replace u32, or 0 for none
 *   joinRequest     := the same id u32 | the orderer's signature 64 (`nodeSigningBytes`)
 *   removed         := number of the latest config block u64
 *   acknowledged    := member u32 | directory u64 | term u64 | index u64 | the member's seal 8
 *   commitQuestion  := index u64
 *   commitAnswer    := index u64 | term u64 | block hash 32
 *   trace           := block number u64 | traceparent, 55 bytes of ASCII
 */
import { utf8, utf8Decode } from '@cairn/ledger';
import { parseTraceparent, type Trace } from '@cairn/transport';
import type { FrameFault, FrameReader } from './bytes.ts';
import { type Frame, type FrameKind, type FrameOrigin, frameWriter } from './envelope.ts';
import { sealBytes } from './raft-messages.ts';

const hashBytes = 32;
const signatureBytes = 64;
const traceparentBytes = 55;

/**
 * States that a member had persisted the log up to `index`, in this term and data directory. The
 * seal is a keyed hash that proves to that member that it made the statement.
 */
export interface SealedAcknowledgement {
  readonly directory: number;
  readonly member: number;
  readonly term: number;
  readonly index: number;
  readonly seal: Uint8Array;
}

/** Notices that an orderer can send and receive even if the channel has no Raft node for it. */
export type MemberNotice =
  | { readonly kind: 'invitation'; readonly replaced: number }
  | { readonly kind: 'joinRequest'; readonly replaced: number; readonly signature: Uint8Array }
  | { readonly kind: 'removed'; readonly block: number }
  | ({ readonly kind: 'acknowledged' } & SealedAcknowledgement);

export function encodeMemberNotice(origin: FrameOrigin, notice: MemberNotice): Uint8Array {
  const writer = frameWriter(notice.kind, origin);
  if (notice.kind === 'acknowledged') {
    const { member, directory, term, index, seal } = notice;
    writer.u32(member).u64(directory).u64(term).u64(index).put(seal);
  } else if (notice.kind === 'removed') writer.u64(notice.block);
  else {
    writer.u32(notice.replaced);
    if (notice.kind === 'joinRequest') writer.put(notice.signature);
  }
  return writer.finish();
}

/**
 * The type requires a reader for every kind. `Inbound` treats every kind listed here as a member
 * notice.
 */
const memberNoticeReaders: {
  readonly [Kind in MemberNotice['kind']]: (body: FrameReader) => MemberNotice & { kind: Kind };
} = {
  invitation: (body) => ({ kind: 'invitation', replaced: body.u32() }),
  joinRequest: (body) => ({
    kind: 'joinRequest',
    replaced: body.u32(),
    signature: body.take(signatureBytes),
  }),
  removed: (body) => ({ kind: 'removed', block: body.u64() }),
  acknowledged: (body) => ({
    kind: 'acknowledged',
    member: body.u32(),
    directory: body.u64(),
    term: body.u64(),
    index: body.u64(),
    seal: body.take(sealBytes),
  }),
};

export const isMemberNotice = (kind: FrameKind): kind is MemberNotice['kind'] =>
  Object.hasOwn(memberNoticeReaders, kind);

export function decodeMemberNotice({ kind, body }: Frame): MemberNotice | FrameFault {
  return isMemberNotice(kind) ? finish(body, memberNoticeReaders[kind](body)) : 'unknownKind';
}

export interface CommittedPoint {
  readonly index: number;
  readonly term: number;
  /** Hash of the latest block at or below the index. */
  readonly hash: Uint8Array;
}

/**
 * A query for a member's latest committed log position at or below `index`, or the reply to it.
 */
export type CommitNotice =
  | { readonly kind: 'question'; readonly index: number }
  | ({ readonly kind: 'answer' } & CommittedPoint);

export function encodeCommitNotice(origin: FrameOrigin, notice: CommitNotice): Uint8Array {
  const { kind, index } = notice;
  if (kind === 'question') return frameWriter('commitQuestion', origin).u64(index).finish();
  return frameWriter('commitAnswer', origin).u64(index).u64(notice.term).put(notice.hash).finish();
}

export function decodeCommitNotice({ kind, body }: Frame): CommitNotice | FrameFault {
  if (kind !== 'commitQuestion' && kind !== 'commitAnswer') return 'unknownKind';
  const index = body.u64();
  if (kind === 'commitQuestion') return finish(body, { kind: 'question', index });
  const term = body.u64();
  // Copy the hash, because the reply may outlive the message.
  const hash = new Uint8Array(body.take(hashBytes));
  return finish(body, { kind: 'answer', index, term, hash });
}

/** Sent by the leader to tell the other members that a block contains a traced transaction. */
export interface TraceNotice {
  readonly block: number;
  readonly trace: Trace;
}

/** Sends only the fields that version 00 of the header defines. */
export function encodeTraceNotice(origin: FrameOrigin, { block, trace }: TraceNotice): Uint8Array {
  const text = utf8(`00-${trace.traceId}-${trace.spanId}-${trace.flags}`);
  return frameWriter('trace', origin).u64(block).put(text).finish();
}

export function decodeTraceNotice({ kind, body }: Frame): TraceNotice | FrameFault {
  if (kind !== 'trace') return 'unknownKind';
  const block = body.u64();
  const text = utf8Decode(body.take(traceparentBytes)) ?? '';
  const trace = text.startsWith('00-') ? parseTraceparent(text) : null;
  return trace === null ? (body.fault ?? 'badField') : finish(body, { block, trace });
}

/** Returns the notice, or a fault if the body was too short or too long. */
function finish<Notice>(body: FrameReader, notice: Notice): Notice | FrameFault {
  body.end();
  return body.fault ?? notice;
}
