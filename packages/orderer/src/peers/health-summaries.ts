/**
 * Keeps the latest health summary from each peer, and decides when a peer is due a new one.
 *
 * A summary replaces the previous one, so the next summary repairs any loss. It is sent when it
 * changes, and repeated periodically unless it is empty.
 */
import type { ChannelHealth } from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import type { EncodedHealthReport } from '../frames/index.ts';
import type { Clock } from '../ports.ts';
import type { Peer } from './peer.ts';

/** Adds about one frame for every twenty that an idle leader and its follower exchange. */
export const SUMMARY_INTERVAL_MS = 4_000;
/** Outlasts one lost summary. */
const SUMMARY_EXPIRY_MS = 2.5 * SUMMARY_INTERVAL_MS;

export interface ReceivedReport {
  readonly term: number;
  readonly health: ChannelHealth;
}

type Summary = readonly EncodedHealthReport[];

export class HealthSummaries {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #received = new Map<
    Peer,
    { readonly atMs: number; readonly reports: Map<Channel, ReceivedReport> }
  >();
  readonly #sent = new Map<Peer, { readonly atMs: number; readonly summary: Summary }>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Starts a new summary from a peer, which withdraws its earlier reports. */
  begin(from: Peer): void {
    this.#received.set(from, { atMs: this.#clock.monotonicMs(), reports: new Map() });
  }

  add(from: Peer, channel: Channel, { term, health }: ReceivedReport): void {
    this.#received.get(from)?.reports.set(channel, { term, health });
  }

  /** Called when a peer has restarted. Its new process has neither sent nor received a summary. */
  forget(peer: Peer): void {
    this.#received.delete(peer);
    this.#sent.delete(peer);
  }

  reportOf(from: Peer, channel: Channel, nowMs: number): ReceivedReport | undefined {
    const summary = this.#received.get(from);
    if (summary === undefined || nowMs - summary.atMs > SUMMARY_EXPIRY_MS) return undefined;
    return summary.reports.get(channel);
  }

  /**
   * Sends the summaries that are due. An unchanged report must be the same object as before. `send`
   * returns false if the peer cannot receive summaries.
   */
  sendDue(
    summaries: ReadonlyMap<Peer, Summary>,
    nowMs: number,
    send: (to: Peer, summary: Summary) => boolean,
  ): void {
    for (const peer of new Set([...summaries.keys(), ...this.#sent.keys()])) {
      // A silent peer may return as an older release, so it gets no more summaries. It may still
      // be listening, and must not keep relaying the last one.
      if (!peer.isHeard) {
        if (this.#sent.delete(peer)) send(peer, []);
        continue;
      }
      const summary = summaries.get(peer) ?? [];
      const sent = this.#sent.get(peer);
      const isSame =
        sent?.summary.length === summary.length &&
        summary.every((report, at) => report === sent.summary[at]);
      if (isSame && nowMs - sent.atMs < SUMMARY_INTERVAL_MS) continue;
      // An empty summary is repeated once, in case the first was lost.
      const isLast = isSame && summary.length === 0;
      if (send(peer, summary) && !isLast) this.#sent.set(peer, { atMs: nowMs, summary });
      else this.#sent.delete(peer);
    }
    this.#deleteExpired(nowMs);
  }

  #deleteExpired(nowMs: number): void {
    for (const [peer, { atMs }] of this.#received) {
      if (nowMs - atMs > SUMMARY_EXPIRY_MS) this.#received.delete(peer);
    }
  }
}
