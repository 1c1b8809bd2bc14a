/**
 * Publishes the live state of watched channels: their elections and how full the next block is.
 *
 * Invariants: an unwatched channel costs nothing, a viewer costs at most ten messages a second
 * regardless of activity, and the channel never waits for a viewer.
 */

import { getOrCreate } from '@cairn/platform';
import type { MemberId, RaftEvent } from '@cairn/raft';
import {
  type BlockFill,
  LIVE_STATE_EVERY_MS,
  type LiveState,
  type LiveStep,
  type Subscription,
  WATCH_LEASE_MS,
} from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import type { OrdererRecord } from '../peers/orderer-record.ts';
import { stateOf } from './info.ts';

interface WatchedChannel {
  untilMs: number;
  publishedAtMs: number;
  /**
   * The last published message, without its timestamp and election steps. If the current state
   * differs from it, the next message is sent early.
   */
  published: string;
  steps: LiveStep[];
}

/**
 * Maximum number of steps per message. An election has a few per member. The oldest are dropped
 * first.
 */
const STEPS_PER_MESSAGE_MAX = 200;

export class RaftStatusPublisher {
  readonly #orderer;
  readonly #watched = new Map<string, WatchedChannel>();
  readonly #subscription: Subscription;

  constructor(orderer: Pick<OrdererRecord, 'ordererName' | 'ports' | 'subjects' | 'channel'>) {
    this.#orderer = orderer;
    const { ports, subjects } = orderer;
    const watch = subjects.watch('*');
    this.#subscription = ports.bus.subscribe(watch, ({ subject }) => this.#watch(subject));
  }

  close(): void {
    this.#subscription.close();
  }

  #watch(subject: string): void {
    const name = subject.split('.')[1]!;
    if (this.#orderer.channel(name) === undefined) return;
    const untilMs = this.#orderer.ports.clock.monotonicMs() + WATCH_LEASE_MS;
    const fresh = (): WatchedChannel => ({ untilMs, publishedAtMs: 0, published: '', steps: [] });
    getOrCreate(this.#watched, name, fresh).untilMs = untilMs;
  }

  noticed(channel: Channel, event: RaftEvent): void {
    const steps = this.#watched.get(channel.name)?.steps;
    if (steps === undefined) return;
    const step = stepOf(channel, event, this.#orderer.ports.clock.wallMs());
    if (step === null) return;
    if (steps.length === STEPS_PER_MESSAGE_MAX) steps.shift();
    steps.push(step);
  }

  /** Call this every 100 ms. */
  tick(): void {
    const nowMs = this.#orderer.ports.clock.monotonicMs();
    for (const [name, watched] of this.#watched) {
      const channel = this.#orderer.channel(name);
      if (channel === undefined || nowMs > watched.untilMs) this.#watched.delete(name);
      else this.#publishIfChanged(channel, watched, nowMs);
    }
    if (this.#watched.size > 0) this.#orderer.ports.bus.flush();
  }

  #publishIfChanged(channel: Channel, watched: WatchedChannel, nowMs: number): void {
    const { ports, subjects, ordererName } = this.#orderer;
    const state = {
      role: channel.takesPart ? stateOf(channel.statusSummary.role) : ('stopped' as const),
      term: channel.term,
      leader: channel.takesPart ? channel.leaderName : null,
      height: channel.height,
      fill: channel.isLeader ? blockFillOf(channel, nowMs) : null,
    };
    const published = JSON.stringify(state);
    const isNew = published !== watched.published || watched.steps.length > 0;
    if (!isNew && nowMs - watched.publishedAtMs < LIVE_STATE_EVERY_MS) return;
    const message: LiveState = { atMs: ports.clock.wallMs(), ...state, steps: watched.steps };
    watched.steps = [];
    watched.published = published;
    watched.publishedAtMs = nowMs;
    const payload = Buffer.from(JSON.stringify(message));
    ports.bus.publish(subjects.state(channel.name, ordererName), payload);
  }
}

function blockFillOf({ submissions, config }: Channel, nowMs: number): BlockFill {
  const { queue } = submissions;
  const { maxTransactions, preferredBytes, timeoutMs } = config.batch;
  return {
    transactions: queue.count,
    transactionsMax: maxTransactions,
    bytes: queue.bytes,
    bytesMax: preferredBytes,
    waitedMs: Math.round(nowMs - (queue.oldestAtMs ?? nowMs)),
    timeoutMs,
  };
}

function stepOf(channel: Channel, event: RaftEvent, atMs: number): LiveStep | null {
  const at = { atMs, term: channel.term };
  const nameOf = (id: MemberId): string => channel.nodes.nameOf(id) ?? `node ${id}`;
  switch (event.type) {
    case 'role':
      return { ...at, what: 'role', role: stateOf(event.role), term: event.term };
    case 'leader':
      if (event.to !== 0) return null;
      return { ...at, what: 'leaderLost', name: channel.nodes.nameOf(event.from) };
    case 'votesRequested':
      return { ...at, what: 'asked', to: nameOf(event.to), isPreVote: event.pre };
    case 'voteCast':
      return { ...at, what: 'granted', to: nameOf(event.to), isPreVote: event.pre };
    case 'voteRejected':
      return { ...at, what: 'refused', to: nameOf(event.to), isPreVote: event.pre };
    case 'voteIgnored':
      return { ...at, what: 'refused', to: nameOf(event.from), isPreVote: event.pre };
    default:
      return null;
  }
}
