/**
 * Learns the keys of orderers that joined a channel while this orderer was offline.
 *
 * Their frames cannot be authenticated, because no local configuration lists them. This orderer
 * therefore fetches their latest config block, walks back to a configuration that it knows, and
 * verifies forward from there, as clients do. The result is used only for keys. Blocks still arrive
 * through Raft.
 */

import {
  type Block,
  type ChainState,
  decodeBlock,
  decodeBlockHead,
  equalBytes,
  orThrow,
  startChain,
  type WalkedBlock,
  walkConfigs,
} from '@cairn/ledger';
import type { CatalogEntry } from '@cairn/store';
import { NORMAL_LAG_MAX } from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import { orNull } from '../errors.ts';
import type { Fetch } from '../fetch-result.ts';
import type { OrdererRecord } from './orderer-record.ts';
import { CACHED_NAMES_MAX, type PeerTable } from './peer-table.ts';

/** Minimum interval between queries to the same orderer, in 100 ms ticks. */
const QUERY_PAUSE_TICKS = 10;
/** Bounds the bytes that this orderer processes if another orderer serves forged blocks. */
const CONFIG_WALK_BYTES_MAX = 32 * 1024 * 1024;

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
    orderer: Pick<OrdererRecord, 'crypto' | 'store' | 'turns' | 'channels' | 'catchUp'>,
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
        channel.leaderName === null ||
        channel.problem ||
        channel.membership.isJoining ||
        this.#orderer.catchUp.behind(channel) > NORMAL_LAG_MAX,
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
    // If the channel's local data is unreadable, start from block 0, which can be verified because
    // its hash is the channel id.
    if (channel === undefined) return this.#walk(orderer, channelRef, null, next);
    let known: ChainState | null = null;
    this.#orderer.turns.runOrFail(channel, () => {
      known = this.#stateOf(channel);
    });
    if (known === null) next();
    else this.#walk(orderer, channelRef, known, next);
  }

  /**
   * Returns the chain state after the applied config block. Its hash is known even if the local
   * block is damaged, and timestamps and terms are irrelevant for keys.
   */
  #stateOf({ configAt: config, blocks, channelId }: Channel): ChainState {
    const { number } = config;
    const hash = blocks.hashOf(number);
    return { channelId, number, hash, timestampMs: 0, term: 0, config };
  }

  /**
   * Fetches and verifies the config blocks leading up to the latest one, and records the result.
   */
  #walk(orderer: string, channelRef: ChannelRef, known: ChainState | null, done: () => void): void {
    const { crypto } = this.#orderer;
    const { name: channel, channelId } = channelRef;
    let pathBytes = 0;
    const fetch = (number: number | 'config', take: (block: WalkedBlock) => void): void =>
      this.#fetch(orderer, channel, `${number}`, ({ bytes }) => {
        const block = bytes === null ? null : this.#read(bytes);
        if (block === null || (number !== 'config' && block.header.number !== number))
          return done();
        if (block.header.number === 0 && !equalBytes(block.hash, channelId)) return done();
        pathBytes += 'body' in block ? bytes!.length : 0;
        if (pathBytes > CONFIG_WALK_BYTES_MAX) done();
        else take(block);
      });
    fetch('config', (newest) => {
      if (known !== null && newest.header.number <= known.number) return done();
      const options = {
        crypto,
        begin: (genesis: Block) => orThrow(startChain(crypto, genesis)),
        known: (at: number) => (at === known?.number ? known : undefined),
      };
      const walk = walkConfigs(options, newest.header.number, newest);
      const go = (step: ReturnType<typeof walk.next>): void => {
        if (!step.done) {
          const isNewer = known === null || step.value > known.number;
          return isNewer ? fetch(step.value, (block) => go(walk.next(block))) : done();
        }
        const { value: found } = step;
        if (found.ok) this.#table.learn(channel, channelId, found.states.at(-1)!.config);
        done();
      };
      go(walk.next());
    });
  }

  /** Decodes a config block in full, but only the head of a data block. */
  #read(bytes: Uint8Array): WalkedBlock | null {
    const { crypto } = this.#orderer;
    const head = orNull(decodeBlockHead(crypto, bytes));
    return head === null || head.header.kind === 'data' ? head : orNull(decodeBlock(crypto, bytes));
  }
}
