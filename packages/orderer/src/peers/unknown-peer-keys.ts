/**
 * Learns the keys of orderers that joined a channel while this orderer was offline.
 *
 * Their frames cannot be authenticated, because no local configuration lists them. This orderer
 * therefore takes the keys from their verified histories (`channel/history-checks.ts`). Blocks still
 * arrive through Raft.
 */

import type { Hash } from '@cairn/ledger';
import type { CatalogEntry } from '@cairn/store';
import { rankOf } from '@cairn/transport';
import {
  fetchWalkedBlock,
  type HistorySource,
  type MemberHistory,
  readHistory,
} from '../blocks/member-history.ts';
import type { Channel } from '../channel/channel.ts';
import type { Fetch } from '../fetch-result.ts';
import type { OrdererRecord } from './orderer-record.ts';
import { CACHED_NAMES_MAX, type PeerTable } from './peer-table.ts';

/** Minimum interval between queries to the same orderer, in 100 ms ticks. */
const QUERY_PAUSE_TICKS = 10;

type ChannelRef = Pick<CatalogEntry, 'name' | 'channelId'>;

export class UnknownPeerKeys {
  readonly #orderer;
  readonly #table: PeerTable;
  readonly #fetch: Fetch;
  /** Ticks remaining until each orderer may be queried again. */
  readonly #pauses = new Map<string, number>();
  readonly #waiting = new Set<string>();
  #isRequestPending = false;

  constructor(
    orderer: Pick<OrdererRecord, 'crypto' | 'store' | 'channels'>,
    table: PeerTable,
    fetch: Fetch,
  ) {
    this.#orderer = orderer;
    this.#table = table;
    this.#fetch = fetch;
  }

  /** Called when no locally known key of an orderer authenticates its frame. */
  unauthenticated(orderer: string): void {
    const count = this.#pauses.size + this.#waiting.size;
    if (this.#pauses.has(orderer) || count >= CACHED_NAMES_MAX) return;
    this.#pauses.set(orderer, QUERY_PAUSE_TICKS);
    this.#waiting.add(orderer);
    this.#queryNext();
  }

  tick(): void {
    for (const [orderer, ticks] of this.#pauses) {
      if (ticks > 1) this.#pauses.set(orderer, ticks - 1);
      else this.#pauses.delete(orderer);
    }
  }

  #queryNext(): void {
    const [orderer] = this.#waiting;
    if (this.#isRequestPending || orderer === undefined) return;
    this.#waiting.delete(orderer);
    this.#isRequestPending = true;
    this.#query(orderer, this.#outdatedChannels(), () => {
      this.#isRequestPending = false;
      this.#queryNext();
    });
  }

  /**
   * Returns the channels that have no working leader, or are replaying history. The other channels
   * need no lookup, because their leader will soon send the newer config blocks.
   */
  #outdatedChannels(): readonly ChannelRef[] {
    const channels = this.#orderer.channels();
    const open = channels.filter(
      (channel) =>
        channel.leaderName === null || channel.problem || this.#table.isReplaying(channel),
    );
    const names = new Set(channels.map(({ name }) => name));
    const { store } = this.#orderer;
    const unopened = store.channels().filter((it) => !names.has(it.name) && !store.isWithdrawn(it));
    return [...open, ...unopened];
  }

  #query(orderer: string, channelRefs: readonly ChannelRef[], done: () => void): void {
    const [channelRef, ...others] = channelRefs;
    if (channelRef === undefined) return done();
    const next = (): void => this.#query(orderer, others, done);
    const channel = this.#orderer.channels().find(({ name }) => name === channelRef.name);
    this.#learnFrom(orderer, channelRef, channel, () => {
      // Two members that are both replaying history cannot learn their new keys from each other.
      const leader =
        channel !== undefined && this.#table.isReplaying(channel) ? channel.leaderName : null;
      if (leader === null || leader === orderer) return next();
      this.#learnFrom(leader, channelRef, channel, next);
    });
  }

  #learnFrom(
    orderer: string,
    channelRef: ChannelRef,
    channel: Channel | undefined,
    next: () => void,
  ): void {
    const learn = (history: MemberHistory | null): void => {
      // The keys of a history that branches off earlier may have been retired here.
      if (history === null || history.common.number < (channel?.configAt.number ?? 0))
        return next();
      const latest = history.later.at(-1);
      if (latest === undefined && channel !== undefined) return next();
      const config = latest?.config ?? history.common;
      const rank = rankOf(latest?.block.header.term ?? 0);
      this.#table.learn(channelRef.name, { channelId: channelRef.channelId, config, rank });
      next();
    };
    if (channel === undefined) this.#readUnopened(orderer, channelRef, learn);
    else channel.fence.checks.read(orderer, learn);
  }

  /** The channel's local data is unreadable, so the walk ends at block 0. */
  #readUnopened(
    orderer: string,
    { name, channelId }: ChannelRef,
    done: (history: MemberHistory | null) => void,
  ): void {
    const source: HistorySource = {
      crypto: this.#orderer.crypto,
      channelId: channelId as Hash,
      fetch: (block, take) => this.#fetch(orderer, name, `${block}`, take),
      localConfigOf: () => undefined,
    };
    fetchWalkedBlock(source, 'config', (latest) => {
      if (latest === null) return done(null);
      readHistory(source, latest, (history) => done(typeof history === 'string' ? null : history));
    });
  }
}
