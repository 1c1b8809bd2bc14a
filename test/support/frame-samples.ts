/** One sample frame of every kind that `envelope.ts` lists. */

import {
  encodeCommitNotice,
  encodeHeads,
  encodeHealth,
  encodeMemberNotice,
  encodeRaftMessage,
  encodeTraceNotice,
  type FramedMessage,
  type FrameOrigin,
  splitFrame,
} from '@cairn/orderer/frames';
import type { MemberId, Message, Term } from '@cairn/raft';
import { encodeHeartbeatFrames } from './heartbeat-frames.ts';

export const bytesOf = (length: number, first: number): Uint8Array =>
  Uint8Array.from({ length }, (_, at) => (first + at) % 256);

export interface SampleOptions {
  readonly origin: FrameOrigin;
  /** The term for Raft messages. */
  readonly term: number;
  /**
   * The channel id to put in heartbeats. `directory` identifies the sender's data directory in
   * frames that cover several channels.
   */
  readonly heartbeatOf: Uint8Array;
  readonly directory: number;
  /** The receivers of frames that are addressed to several members. */
  readonly members?: readonly number[];
}

export function frameOfEachKind(options: SampleOptions): readonly Uint8Array[] {
  const { origin, heartbeatOf, directory, members = [] } = options;
  const address = { from: 3 as MemberId, to: 4 as MemberId, term: options.term as Term };
  const index = 8;
  const term = 7;
  const data = bytesOf(30, 1);
  const conf = { voters: [1, 2], outgoing: [3], learners: [4], learnersNext: [3] };
  const messages = [
    { ...address, type: 'vote', lastIndex: index, lastTerm: term, pre: true, force: false },
    { ...address, type: 'voteResponse', granted: true, pre: false },
    {
      ...address,
      type: 'append',
      prevIndex: index,
      prevTerm: term,
      commit: 6,
      entries: [
        { index: 9, term: 9, kind: 'noop', data: new Uint8Array(0) },
        { index: 10, term: 9, kind: 'data', data },
      ],
    },
    { ...address, type: 'appendResponse', reject: false, index },
    { ...address, type: 'appendResponse', reject: true, index, hintIndex: 5, hintTerm: 4 },
    { ...address, type: 'snapshot', snapshot: { index, term, conf, data } },
    { ...address, type: 'timeoutNow', lastIndex: index },
  ] as unknown as Extract<Message, FramedMessage>[];
  const seal = bytesOf(8, 2);
  const raftOptions = { members: members as MemberId[], seal };
  const sent = messages.map((message) => encodeRaftMessage(origin, message, raftOptions));
  const ofRaft = sent.map((pieces) => Buffer.concat(pieces as unknown as Uint8Array[]));
  const start = { starts: 1, nonce: 2, seal };
  const sender = { directory, wallMs: 1_700_000_000_000, isBelowDiskReserve: true, leads: 2 };
  const beat = { channelId: heartbeatOf, node: 3, term: options.term, probe: 11 };
  const beats = [
    { ...beat, type: 'heartbeat', commit: 8 } as const,
    { ...beat, type: 'heartbeatResponse' } as const,
  ];
  const known = { isDrained: true, own: start, known: start };
  const trace = { traceId: 'ab'.repeat(16), spanId: 'cd'.repeat(8), flags: '01' };
  const sealed = { directory: 5, member: 4, term: 3, index: 2, seal };
  const [channelId, root, signature] = [heartbeatOf, bytesOf(32, 2), bytesOf(64, 3)];
  const head = { channelId, size: 7, root, time: 1_790_000_000, signature };
  const rating = { verdict: 'healthy', cause: null, failuresTolerated: 1 };
  const json = JSON.stringify({ ...rating, leader: 'orderer3', problems: [] });
  return [
    ...ofRaft,
    ...encodeHeartbeatFrames({ ...sender, ...known }, beats, 10_000),
    splitFrame(ofRaft[2]!, 17, 120)[0]!,
    encodeMemberNotice(origin, { kind: 'invitation', replaced: 2 }),
    encodeMemberNotice(origin, { kind: 'joinRequest', replaced: 2, signature: bytesOf(64, 1) }),
    encodeMemberNotice(origin, { kind: 'removed', block: 12 }),
    encodeMemberNotice(origin, { kind: 'acknowledged', ...sealed }),
    encodeCommitNotice(origin, { kind: 'question', index: 12 }),
    encodeCommitNotice(origin, { kind: 'answer', index: 12, term: 3, hash: bytesOf(32, 8) }),
    encodeTraceNotice(origin, { block: 3, trace: { ...trace, traceparent: '', isSampled: true } }),
    ...encodeHeads(directory, [head], 10_000),
    ...encodeHealth(directory, [{ channelId, term: options.term, json }], 10_000),
  ];
}
