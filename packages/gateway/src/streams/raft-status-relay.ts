/**
 * Relays the election and pending-block events that orderers publish while a channel is watched.
 */
import type { Cancellable, Clock } from '@cairn/platform';
import {
  type Bus,
  type BusMessage,
  jsonIn,
  raftStates,
  type Subjects,
  type Subscription,
  WATCH_LEASE_MS,
} from '@cairn/transport';
import { z } from 'zod';
import { eventText, KEEP_ALIVE_INTERVAL_MS, type SilenceExplainer } from './event-stream.ts';
import { Prefetch } from './prefetch.ts';

const STATE_BYTES_MAX = 64 * 1024;
/** Holds more events than one election produces. A viewer that lags further loses the oldest. */
const QUEUED_EVENTS_MAX = 500;

/** Events are batched and sent at most this often, because each chunk costs the browser time. */
const CHUNK_INTERVAL_MS = 200;
/** A chunk of this size is sent immediately. */
const CHUNK_CHARACTERS_MAX = 64 * 1024;

/** How long events are retained for polling viewers. Must exceed their polling interval. */
const RETENTION_MS = 5_000;
/** The first poll starts the subscription and waits this long for the orderers' initial state. */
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

/** A single state message from one orderer. */
interface StateReport {
  readonly orderer: string;
  readonly state: z.output<typeof stateSchema>;
  readonly heardAtMs: number;
}

interface WatchedChannel {
  readonly viewers: Set<Viewer>;
  readonly subscription: Subscription;
  /** Ordered from oldest to newest. */
  recent: readonly StateReport[];
  /** The time at which a viewer last polled `recent`. */
  polledAtMs: number;
  renewal?: Cancellable;
}

export class RaftStatusRelay {
  readonly #bus: Bus;
  readonly #subjects: Subjects;
  readonly #clock: Clock;
  readonly #watched = new Map<string, WatchedChannel>();

  constructor(bus: Bus, subjects: Subjects, clock: Clock) {
    this.#bus = bus;
    this.#subjects = subjects;
    this.#clock = clock;
  }

  /**
   * Merges block events with election events, until `blocks` ends or `signal` is aborted. Elections
   * keep the merged stream from falling silent during an outage, so it explains the lack of blocks.
   */
  async *mergeWithBlocks(
    channel: string,
    blocks: AsyncIterable<string>,
    signal: AbortSignal,
    explainSilence: SilenceExplainer,
  ): AsyncGenerator<string> {
    const waiting: string[] = [];
    const source = new Prefetch(blocks[Symbol.asyncIterator]());
    const enqueue = (events: readonly string[]): void => {
      waiting.push(...events);
      if (waiting.length > QUEUED_EVENTS_MAX) waiting.splice(0, waiting.length - QUEUED_EVENTS_MAX);
      source.interrupt();
    };
    const unwatch = this.#join(channel, enqueue);
    const silence = setInterval(() => {
      const event = explainSilence();
      if (event !== null) enqueue([event]);
    }, KEEP_ALIVE_INTERVAL_MS);
    const leave = (): void => {
      clearInterval(silence);
      unwatch();
    };
    signal.addEventListener('abort', leave, { once: true });
    let chunk = '';
    let dueMs = 0;
    try {
      while (!signal.aborted) {
        chunk += waiting.splice(0).join('');
        const restMs = chunk.length < CHUNK_CHARACTERS_MAX ? dueMs - performance.now() : 0;
        if (chunk !== '' && restMs <= 0) {
          dueMs = performance.now() + CHUNK_INTERVAL_MS;
          yield chunk;
          chunk = '';
          continue;
        }
        const timer = chunk === '' ? undefined : setTimeout(source.interrupt, restMs);
        const arrived = await source.next();
        clearTimeout(timer);
        if (arrived === null) continue;
        if (arrived.done === true) break;
        chunk += arrived.value;
        silence.refresh();
      }
      if (chunk !== '') yield chunk;
    } finally {
      leave();
    }
  }

  /**
   * Returns each orderer's latest state and the elections of the last few seconds, for viewers that
   * poll. An election event can be returned more than once; viewers deduplicate by orderer and
   * time.
   */
  async recentEvents(channel: string): Promise<string> {
    const isNew = !this.#watched.has(channel);
    const watched = this.#watched.get(channel) ?? this.#watch(channel);
    watched.polledAtMs = this.#clock.monotonicMs();
    if (isNew) await new Promise<void>((done) => this.#clock.after(FIRST_WAIT_MS, done));
    const nowMs = this.#clock.monotonicMs();
    const recent = watched.recent.filter(({ heardAtMs }) => nowMs - heardAtMs < RETENTION_MS);
    const newest = new Map(recent.map((report) => [report.orderer, report]));
    const events = recent.flatMap((report) => {
      if (newest.get(report.orderer) !== report) return votesOf(report);
      return eventsOf(report, Math.round(nowMs - report.heardAtMs));
    });
    return events.join('');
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

  #isWanted({ viewers, polledAtMs }: WatchedChannel): boolean {
    return viewers.size > 0 || this.#clock.monotonicMs() - polledAtMs < RETENTION_MS;
  }

  #end(channel: string): void {
    const watched = this.#watched.get(channel);
    watched?.renewal?.cancel();
    watched?.subscription.close();
    this.#watched.delete(channel);
  }

  #watch(channel: string): WatchedChannel {
    const viewers = new Set<Viewer>();
    const subscription = this.#bus.subscribe(this.#subjects.state(channel, '*'), (message) => {
      const report = parseStateReport(message, this.#clock.monotonicMs());
      if (report === null) return;
      const isKept = ({ heardAtMs }: StateReport) => report.heardAtMs - heardAtMs < RETENTION_MS;
      watched.recent = [...watched.recent.filter(isKept), report].slice(-QUEUED_EVENTS_MAX);
      const events = eventsOf(report);
      for (const viewer of viewers) viewer(events);
    });
    const watched: WatchedChannel = {
      viewers,
      subscription,
      recent: [],
      polledAtMs: -RETENTION_MS,
    };
    const subscribe = (): void => {
      this.#bus.publish(this.#subjects.watch(channel), new Uint8Array(0));
      this.#bus.flush();
      watched.renewal = this.#clock.after(WATCH_LEASE_MS / 3, () => {
        if (this.#isWanted(watched)) subscribe();
        else this.#end(channel);
      });
    };
    subscribe();
    this.#watched.set(channel, watched);
    return watched;
  }
}

/** The last subject token is the orderer's name, which NATS permissions tie to the sender's key. */
function parseStateReport(message: BusMessage, heardAtMs: number): StateReport | null {
  const { subject, payload } = message;
  if (payload.length > STATE_BYTES_MAX) return null;
  const { success, data } = stateSchema.safeParse(jsonIn(message));
  const orderer = subject.slice(subject.lastIndexOf('.') + 1);
  return success ? { orderer, state: data, heardAtMs } : null;
}

const votesOf = ({ orderer, state: { steps, atMs } }: StateReport): readonly string[] =>
  steps.length > 0 ? [eventText('vote', { orderer, steps, atMs })] : [];

/**
 * `ageMs` is the time since the message arrived. Streams omit it because their events are fresh.
 */
function eventsOf(report: StateReport, ageMs?: number): readonly string[] {
  const { orderer, state } = report;
  const { fill, steps: _, ...role } = state;
  return [
    ...votesOf(report),
    eventText('role', { orderer, ...role, ageMs }),
    ...(fill === null ? [] : [eventText('fill', { orderer, ...fill })]),
  ];
}
