/** Elections and the filling of blocks, which orderers send while a channel has viewers. */

import type { Cancellable, Clock } from '@cairn/platform';
import {
  type Bus,
  type BusMessage,
  jsonIn,
  raftStates,
  type Subjects,
  type Subscription,
  WATCHED_MS,
} from '@cairn/transport';
import { z } from 'zod';
import { eventText } from './event-stream.ts';

const STATE_BYTES_MAX = 64 * 1024;
/** More events than an election has. A viewer that falls further behind misses the oldest. */
const WAITING_MAX = 500;

/** Events leave together, at most this often: each piece costs a browser time. */
const PIECE_EVERY_MS = 200;
/** A piece of this size does not wait for more. */
const PIECE_CHARACTERS_MAX = 64 * 1024;

/** For viewers that ask again and again: longer than they pause between two questions. */
const KEPT_MS = 5_000;
/** The first question begins the watch, and waits for what orderers show at once. */
const FIRST_WAIT_MS = 300;

const count = z.number().min(0);
const name = z.string().max(64);
const step = z.object({
  atMs: count,
  term: count,
  what: z.enum(['role', 'leaderLost', 'asked', 'granted', 'refused']),
  role: z.enum(raftStates).optional(),
  name: name.nullable().optional(),
  to: name.optional(),
  isPreVote: z.boolean().optional(),
});
const stateSchema = z.object({
  atMs: count,
  role: z.enum(raftStates),
  term: count,
  leader: name.nullable(),
  height: count,
  fill: z
    .object({
      transactions: count,
      transactionsMax: count,
      bytes: count,
      bytesMax: count,
      waitedMs: count,
      timeoutMs: count,
    })
    .nullable(),
  steps: z.array(step).max(500),
});

type Viewer = (events: readonly string[]) => void;

/** What one orderer has shown in one message. */
interface Shown {
  readonly orderer: string;
  readonly state: z.output<typeof stateSchema>;
  readonly heardAtMs: number;
}

interface Watched {
  readonly viewers: Set<Viewer>;
  readonly subscription: Subscription;
  /** The newest last. */
  recent: readonly Shown[];
  /** When somebody has asked for `recent`. */
  askedAtMs: number;
  asking: Cancellable;
}

export class LiveStates {
  readonly #bus: Bus;
  readonly #subjects: Subjects;
  readonly #clock: Clock;
  readonly #watched = new Map<string, Watched>();

  constructor(bus: Bus, subjects: Subjects, clock: Clock) {
    this.#bus = bus;
    this.#subjects = subjects;
    this.#clock = clock;
  }

  /** The events of blocks, with those of elections between them, until blocks or `signal` end. */
  async *eventsBeside(
    channel: string,
    blocks: AsyncIterable<string>,
    signal: AbortSignal,
  ): AsyncGenerator<string> {
    const waiting: string[] = [];
    let wake = (): void => {};
    const leave = this.#join(channel, (events) => {
      waiting.push(...events);
      if (waiting.length > WAITING_MAX) waiting.splice(0, waiting.length - WAITING_MAX);
      wake();
    });
    signal.addEventListener('abort', leave, { once: true });
    const iterator = blocks[Symbol.asyncIterator]();
    let block: Promise<IteratorResult<string>> | null = null;
    let piece = '';
    let dueMs = 0;
    try {
      while (!signal.aborted) {
        piece += waiting.splice(0).join('');
        const restMs = piece.length < PIECE_CHARACTERS_MAX ? dueMs - performance.now() : 0;
        if (piece !== '' && restMs <= 0) {
          dueMs = performance.now() + PIECE_EVERY_MS;
          yield piece;
          piece = '';
          continue;
        }
        block ??= iterator.next();
        const woken = new Promise<null>((resolve) => {
          wake = () => resolve(null);
        });
        const timer = piece === '' ? undefined : setTimeout(wake, restMs);
        const arrived = await Promise.race([block, woken]).finally(() => clearTimeout(timer));
        if (arrived === null) continue;
        if (arrived.done === true) break;
        block = null;
        piece += arrived.value;
      }
      if (piece !== '') yield piece;
    } finally {
      leave();
    }
  }

  /**
   * The newest state of each orderer, and the elections of the last seconds, for viewers that keep no
   * stream. They may be told of an election more than once, and recognise it by its orderer and time.
   */
  async recentEvents(channel: string): Promise<string> {
    const known = this.#watched.get(channel);
    const watched = known ?? this.#watch(channel);
    watched.askedAtMs = this.#clock.monotonicMs();
    if (known === undefined) await this.#firstMessages(watched);
    const nowMs = this.#clock.monotonicMs();
    const recent = watched.recent.filter(({ heardAtMs }) => nowMs - heardAtMs < KEPT_MS);
    const newest = new Map(recent.map((shown) => [shown.orderer, shown]));
    return recent
      .flatMap((shown) => {
        if (newest.get(shown.orderer) !== shown) return votesOf(shown);
        return eventsOf(shown, Math.round(nowMs - shown.heardAtMs));
      })
      .join('');
  }

  #firstMessages({ viewers }: Watched): Promise<void> {
    return new Promise((resolve) => {
      const viewer = (): void => {};
      viewers.add(viewer);
      this.#clock.after(FIRST_WAIT_MS, () => {
        viewers.delete(viewer);
        resolve();
      });
    });
  }

  close(): void {
    for (const channel of [...this.#watched.keys()]) this.#end(channel);
  }

  #join(channel: string, viewer: Viewer): () => void {
    const watched = this.#watched.get(channel) ?? this.#watch(channel);
    watched.viewers.add(viewer);
    return () => {
      if (watched.viewers.delete(viewer) && !this.#isWanted(watched)) this.#end(channel);
    };
  }

  #isWanted({ viewers, askedAtMs }: Watched): boolean {
    return viewers.size > 0 || this.#clock.monotonicMs() - askedAtMs < KEPT_MS;
  }

  #end(channel: string): void {
    const watched = this.#watched.get(channel);
    watched?.asking.cancel();
    watched?.subscription.close();
    this.#watched.delete(channel);
  }

  #watch(channel: string): Watched {
    const viewers = new Set<Viewer>();
    const subscription = this.#bus.subscribe(this.#subjects.state(channel, '*'), (message) => {
      const shown = shownIn(message, this.#clock.monotonicMs());
      if (shown === null) return;
      const isKept = ({ heardAtMs }: Shown) => shown.heardAtMs - heardAtMs < KEPT_MS;
      watched.recent = [...watched.recent.filter(isKept), shown].slice(-WAITING_MAX);
      const events = eventsOf(shown);
      for (const viewer of viewers) viewer(events);
    });
    const asking = { cancel: () => {} };
    const watched: Watched = { viewers, subscription, recent: [], askedAtMs: -KEPT_MS, asking };
    const ask = (): void => {
      this.#bus.publish(this.#subjects.watch(channel), new Uint8Array(0));
      this.#bus.flush();
      watched.asking = this.#clock.after(WATCHED_MS / 3, () => {
        if (this.#isWanted(watched)) ask();
        else this.#end(channel);
      });
    };
    ask();
    this.#watched.set(channel, watched);
    return watched;
  }
}

/** The last token of the subject names the orderer: NATS permissions bind it to the connected key. */
function shownIn(message: BusMessage, heardAtMs: number): Shown | null {
  const { subject, payload } = message;
  if (payload.length > STATE_BYTES_MAX) return null;
  const { success, data } = stateSchema.safeParse(jsonIn(message));
  const orderer = subject.slice(subject.lastIndexOf('.') + 1);
  return success ? { orderer, state: data, heardAtMs } : null;
}

const votesOf = ({ orderer, state: { steps, atMs } }: Shown): readonly string[] =>
  steps.length > 0 ? [eventText('vote', { orderer, steps, atMs })] : [];

/** `ageMs`: since the orderer was heard; left out of a stream, where it has just been. */
function eventsOf(shown: Shown, ageMs?: number): readonly string[] {
  const { orderer, state } = shown;
  const { fill, steps: _, ...role } = state;
  return [
    ...votesOf(shown),
    eventText('role', { orderer, ...role, ageMs }),
    ...(fill === null ? [] : [eventText('fill', { orderer, ...fill })]),
  ];
}
