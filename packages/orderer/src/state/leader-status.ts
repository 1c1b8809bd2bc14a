/** Tracks which member leads a channel and since when, and counts elections and leader changes. */
import type { OrdererName } from '@cairn/ledger';
import { type MemberId, NO_MEMBER, type RaftEvent } from '@cairn/raft';
import type { ChannelCounters } from '../telemetry.ts';
import type { PeerActivity, RaftGroup } from './peer-activity.ts';
import type { ChannelState } from './problem.ts';

export class LeaderStatus {
  /** Wall-clock time at which the current leader became known, or 0 if there is no leader. */
  sinceMs = 0;
  /** Whether the leader is transferring leadership to this orderer. */
  isTransferTarget = false;
  /** The current leader, or else the previous one. Null if none has been known since the start. */
  latest: MemberId | null = null;
  readonly #channel: RaftGroup;
  readonly #state: () => ChannelState;
  /** Uses the monotonic clock, because the wall clock can jump backwards. */
  #knownAtMs: number | null = null;
  #lostAtMs: number;
  /** Term of the latest leader known since this orderer started, or 0 if none has been known. */
  #term = 0;

  constructor(channel: RaftGroup, state: () => ChannelState) {
    this.#channel = channel;
    this.#state = state;
    this.#lostAtMs = channel.clock.monotonicMs();
  }

  /** Whether this orderer leads. Always false for a failed channel, regardless of its Raft role. */
  get isSelf(): boolean {
    return this.#state() !== 'failed' && this.#channel.raft.isLeader;
  }

  get name(): OrdererName | null {
    const { raft, nodes } = this.#channel;
    return raft.leader === raft.id && !this.isSelf ? null : nodes.nameOf(raft.leader);
  }

  /** How long the current leader has been known, or null if there is no leader. */
  get knownForMs(): number | null {
    const atMs = this.#knownAtMs;
    return atMs === null ? null : Math.floor(this.#channel.clock.monotonicMs() - atMs);
  }

  /** Only voters forget a lost leader, so the leader's silence counts too. */
  isMissingFor(durationMs: number, peers: PeerActivity): boolean {
    const { clock, raft } = this.#channel;
    if (raft.leader === NO_MEMBER) return clock.monotonicMs() - this.#lostAtMs >= durationMs;
    return !peers.isActive(raft.leader, 1 + durationMs / peers.electionTimeoutMs);
  }

  observe(event: RaftEvent, counters: ChannelCounters): void {
    const { clock, raft } = this.#channel;
    if (event.type === 'electionStarted') counters.elections += 1;
    if (event.type !== 'leader') return;
    const isKnown = event.to !== NO_MEMBER;
    this.sinceMs = isKnown ? clock.wallMs() : 0;
    this.#knownAtMs = isKnown ? clock.monotonicMs() : null;
    if (!isKnown) {
      this.#lostAtMs = clock.monotonicMs();
      return;
    }
    this.latest = event.to;
    // Each term has one leader, so rediscovering the leader of the same term is not a change.
    if (this.#term !== 0 && raft.term > this.#term) counters.leaderChanges += 1;
    this.#term = raft.term;
    if (event.to === raft.id && this.isTransferTarget) counters.transfersReceived += 1;
    this.isTransferTarget = false;
  }
}
