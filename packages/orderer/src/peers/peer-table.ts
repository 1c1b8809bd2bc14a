/**
 * The other orderers, identified by name and signing key as in the channel configurations.
 *
 * A channel that lists a known name with a different key refers to a different orderer. Frames,
 * start records, clocks and versions are therefore tracked per name and key, never by name alone.
 * Within a channel, the key comes from the latest configuration that lists the name.
 *
 * Invariant: a configuration has authority only over its own channel. Otherwise, a new channel that
 * lists an orderer's name with another key would let the holder of that key impersonate the orderer
 * in every channel.
 */
import { type ChannelConfig, type ConfigAt, decodeGenesis, equalBytes } from '@cairn/ledger';
import { getOrCreate } from '@cairn/platform';
import { NORMAL_LAG_MAX } from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import { orNull } from '../errors.ts';
import { keyIn } from '../membership/own-membership.ts';
import type { OrdererRecord } from './orderer-record.ts';
import { Peer, peerIdOf } from './peer.ts';

/**
 * A configuration learned from another orderer. It includes the channel id, because the channel's
 * name might later be reused by a channel with different keys.
 */
interface LearnedConfig {
  readonly channelId: Uint8Array;
  readonly config: ConfigAt;
  /** The rank of the configuration's history. Block numbers are comparable only within one rank. */
  readonly rank: number;
}

function supersedes(next: LearnedConfig, known: LearnedConfig): boolean {
  if (!equalBytes(next.channelId, known.channelId)) return true;
  if (next.rank !== known.rank) return next.rank > known.rank;
  return next.config.number > known.config.number;
}

interface ChannelPeers {
  readonly configs: object;
  readonly learned: LearnedConfig | undefined;
  readonly byName: Map<string, Peer>;
}

/** Lifetime of the cached peer lists, in 100 ms ticks. */
const LIST_CACHE_TICKS = 10;
/**
 * This limit exceeds the number of orderers in a cluster. It bounds memory if clients publish under
 * many names.
 */
export const CACHED_NAMES_MAX = 1_000;

export class PeerTable {
  readonly #orderer;
  readonly #byId = new Map<string, Peer>();
  readonly #byChannel = new WeakMap<Channel, ChannelPeers>();
  /** The peers with each name, across all channels. */
  readonly #byName = new Map<string, readonly Peer[]>();
  /** Verified configurations that are newer than those on disk, by channel name. */
  readonly #learned = new Map<string, LearnedConfig>();
  #ticks = 0;

  constructor(
    orderer: Pick<
      OrdererRecord,
      'ordererName' | 'crypto' | 'signer' | 'ports' | 'store' | 'channels'
    > & { readonly catchUp: Pick<OrdererRecord['catchUp'], 'behind'> },
  ) {
    this.#orderer = orderer;
  }

  /**
   * Returns the peer with this name in a channel, or null if none of its configurations lists the
   * name.
   */
  of(channel: Channel, name: string): Peer | null {
    const configs = channel.log.known;
    const learned = this.#learnedFor(channel);
    let known = this.#byChannel.get(channel);
    if (known?.configs !== configs || known.learned !== learned) {
      known = { configs, learned, byName: new Map() };
      this.#byChannel.set(channel, known);
      this.#byName.clear();
    }
    const peer = known.byName.get(name);
    if (peer !== undefined) return peer;
    const newer = this.#newerConfig(channel);
    const key = (newer && keyIn(newer, name)) ?? channel.membership.keyOf(name);
    if (key === null) return null;
    const found = this.#peerWith(name, key);
    known.byName.set(name, found);
    return found;
  }

  /** Returns the channel's peers with the given names, excluding this orderer. */
  othersIn(channel: Channel, named: readonly { readonly name: string }[]): readonly Peer[] {
    const { ordererName } = this.#orderer;
    return named
      .map(({ name }) => (name === ordererName ? null : this.of(channel, name)))
      .filter((peer) => peer !== null);
  }

  /** Returns an orderer's id in the tables that all channels share. */
  idOf(channel: Channel, name: string): string {
    return this.of(channel, name)?.id ?? name;
  }

  /** Returns whether the latest verified configuration of a channel lists this peer. */
  isListed(channel: Channel, { name, key }: Peer): boolean {
    const newer = this.#newerConfig(channel);
    const configs = newer ? [newer] : [channel.log.newest.state.config.config, channel.config];
    return configs.some((config) => keyIn(config, name) === key);
  }

  /** Returns whether the channel's log is so far behind that the keys in it may be retired. */
  isReplaying(channel: Channel): boolean {
    return channel.membership.isJoining || this.#orderer.catchUp.behind(channel) > NORMAL_LAG_MAX;
  }

  /**
   * Returns whether this orderer knows the current key of a member with this name, in the given
   * channel or else in any. Only then is a wrong MAC evidence of a forgery. A former member may have
   * changed its key, and its name would give a forger no authority.
   */
  knowsCurrentKey(name: string, channel?: Channel): boolean {
    if (channel === undefined) {
      const isKnown = this.#orderer.channels().some((each) => this.knowsCurrentKey(name, each));
      return isKnown || this.#keysOutside(name).length > 0;
    }
    const peer = this.of(channel, name);
    return peer !== null && this.isListed(channel, peer) && !this.isReplaying(channel);
  }

  /** Returns whether the peer is silent while an orderer with its name and another key is heard. */
  seemsReplaced(peer: Peer): boolean {
    return !peer.isHeard && this.named(peer.name).some(({ isHeard }) => isHeard);
  }

  /** Returns the learned configuration, unless a recovery has since abandoned its history. */
  #learnedFor({ name, fence }: Channel): LearnedConfig | undefined {
    const learned = this.#learned.get(name);
    return learned !== undefined && learned.rank >= fence.rank ? learned : undefined;
  }

  /** Returns the learned configuration if it is newer than those in the channel's log. */
  #newerConfig(channel: Channel): ChannelConfig | null {
    const learned = this.#learnedFor(channel);
    const isNewer =
      learned !== undefined &&
      equalBytes(learned.channelId, channel.channelId) &&
      learned.config.number > channel.log.newest.state.config.number;
    return isNewer ? learned.config.config : null;
  }

  /** Returns the peers with this name across all local channels. There is usually just one. */
  named(name: string): readonly Peer[] {
    return getOrCreate(this.#byName, name, () => this.#listed(name), CACHED_NAMES_MAX);
  }

  #listed(name: string): readonly Peer[] {
    const inChannels = this.#orderer.channels().flatMap((channel) => this.of(channel, name) ?? []);
    const outside = this.#keysOutside(name).map((key) => this.#peerWith(name, key));
    return [...new Set([...inChannels, ...outside])];
  }

  /** Returns the keys for this name in channels that are damaged or only prepared, so not open. */
  #keysOutside(name: string): string[] {
    const { channels, store, crypto } = this.#orderer;
    const open = new Set(channels().map((channel) => channel.name));
    const ofDamaged = [...this.#learned].flatMap(([channel, { config }]) =>
      open.has(channel) ? [] : config,
    );
    const ofPrepared = [...store.prepared().values()].flatMap(
      ({ genesis }) => orNull(decodeGenesis(crypto, genesis)) ?? [],
    );
    return [...ofDamaged, ...ofPrepared].flatMap(({ config }) => keyIn(config, name) ?? []);
  }

  /**
   * Returns whether the latest known configuration of an unopened channel lists this peer's key.
   */
  isLearned(channel: string, { name, key }: Peer): boolean {
    const learned = this.#learned.get(channel);
    return learned !== undefined && keyIn(learned.config.config, name) === key;
  }

  /**
   * Records a verified configuration that is not on disk yet. It outlives the closing of its channel,
   * because a damaged channel is deleted and then fetched again from the peers that it lists. The
   * configurations of deleted channels are therefore dropped only here, which bounds their number.
   */
  learn(channel: string, learned: LearnedConfig): void {
    const known = this.#learned.get(channel);
    if (known !== undefined && !supersedes(learned, known)) return;
    const stored = new Set(this.#orderer.store.channels().map(({ name }) => name));
    for (const name of this.#learned.keys()) if (!stored.has(name)) this.#learned.delete(name);
    this.#learned.set(channel, learned);
    this.#byName.clear();
  }

  /** Called when a channel is opened or closed. */
  changed(): void {
    this.#byName.clear();
  }

  tick(): void {
    this.#ticks += 1;
    if (this.#ticks % LIST_CACHE_TICKS === 0) this.#byName.clear();
  }

  #peerWith(name: string, key: string): Peer {
    const make = (): Peer => new Peer(name, key, this.#orderer);
    return getOrCreate(this.#byId, peerIdOf(name, key), make);
  }
}
