/**
 * Decides whether to accept an invitation to a channel that is not on this disk.
 *
 * An invitation needs confirmation: either an administrator has announced the channel, or a second
 * voter lists this orderer as a member. A credible sender needs no confirmation if the data
 * directory is new or has held the channel before.
 *
 * Only the announcement can be authenticated, so an orderer with `operators` joins only with their
 * consent: an announcement, a pin in its configuration, or a damaged copy that it is replacing.
 */

import {
  type ChannelConfig,
  type Crypto,
  configOf,
  decodeBlock,
  decodeGenesis,
  equalBytes,
  type Genesis,
  type Hash,
  LedgerError,
  type Member,
  toHex,
  votersOf,
} from '@cairn/ledger';
import type { Store } from '@cairn/store';
import type { Channel } from '../channel/channel.ts';
import { askInTurn, type FetchCallback } from '../fetch-result.ts';
import type { Identity } from '../state/channel-record.ts';

/**
 * The maximum number of pending invitations from any one orderer. An invitation is pending until
 * the channel's configuration lists this data directory.
 */
export const INVITED_MAX = 16;
const EXPECTED_MAX = 1_000;

export interface BlockSource {
  readonly orderer: string;
  readonly channel: string;
  /** A block number, `config` for the latest config block, or a tile of block hashes. */
  readonly number: number | 'config' | `tile/${string}`;
}

export type FetchBlock = (from: BlockSource, done: FetchCallback) => void;

export interface InvitedNeeds {
  readonly store: Store;
  readonly crypto: Crypto;
  readonly identity: Identity;
  readonly hasOperators: boolean;
  /** Returns the id with which the orderer's configuration lists a channel, if it does. */
  readonly pinnedId: (name: string) => Uint8Array | undefined;
  readonly channel: (name: string) => Channel | undefined;
  readonly fetchBlock: FetchBlock;
}

interface Invitation {
  /** The orderer that claims to lead the channel. */
  readonly orderer: string;
  readonly channel: string;
  readonly channelId: Uint8Array;
  /** True if no local information suggests that the sender is not `orderer`. */
  readonly isCredible: boolean;
}

export class InvitedChannels {
  readonly #needs: InvitedNeeds;
  /** Maps each channel to the orderer whose invitation is being checked or was accepted. */
  readonly #invitedBy = new Map<string, string>();
  /** Hex ids of the channels that administrators have announced. */
  readonly #expected = new Set<string>();

  constructor(needs: InvitedNeeds) {
    this.#needs = needs;
  }

  expect(channelId: string): void {
    if (this.#expected.size === EXPECTED_MAX) this.#expected.clear();
    this.#expected.add(channelId);
  }

  hasRoomFor(orderer: string): boolean {
    return this.#waitingFor(orderer) < INVITED_MAX;
  }

  /** Returns whether the orderer's owner allows it to join this channel. Call before `verify`. */
  mayJoin(channel: string, channelId: Uint8Array): boolean {
    const { store, hasOperators, pinnedId } = this.#needs;
    if (this.#expected.has(toHex(channelId)) || store.isReplacing(channelId)) return true;
    const pinned = pinnedId(channel);
    if (pinned === undefined || store.hasLeft(pinned)) return !hasOperators;
    return equalBytes(pinned, channelId);
  }

  /** Calls `done` with the channel's genesis block, or with null if the invitation is rejected. */
  verify(invitation: Invitation, done: (genesis: Genesis | null) => void): void {
    const { orderer, channel, channelId, isCredible } = invitation;
    const { store, hasOperators } = this.#needs;
    const reject = (): void => {
      this.#invitedBy.delete(channel);
      done(null);
    };
    this.#invitedBy.set(channel, orderer);
    this.#genesisFrom({ orderer, channel, number: 0 }, channelId, (genesis) => {
      if (genesis === null) return reject();
      const { hash } = genesis.block;
      const isEnough = hasOperators || (isCredible && (store.created || store.hasLeft(hash)));
      if (this.#expected.delete(toHex(hash)) || isEnough) return done(genesis);
      this.#confirm({ orderer, channel, number: 'config' }, hash, (isConfirmed) =>
        isConfirmed ? done(genesis) : reject(),
      );
    });
  }

  #genesisFrom(
    from: BlockSource,
    channelId: Uint8Array,
    done: (genesis: Genesis | null) => void,
  ): void {
    const { crypto, fetchBlock } = this.#needs;
    fetchBlock(from, ({ bytes }) => {
      const genesis = bytes === null ? null : decodeGenesis(crypto, bytes);
      if (genesis === null || genesis instanceof LedgerError) return done(null);
      const { config, block } = genesis;
      done(config.channel === from.channel && equalBytes(block.hash, channelId) ? genesis : null);
    });
  }

  /** Checks whether a voter other than the claimed leader `from` lists this orderer as a member. */
  #confirm(from: BlockSource, channelId: Hash, done: (isConfirmed: boolean) => void): void {
    const { ordererName, publicKey } = this.#needs.identity;
    this.#configFrom(from, channelId, (claimed) => {
      const others = (claimed === null ? [] : votersOf(claimed))
        .map(({ name }) => name as string)
        .filter((name) => name !== from.orderer && name !== ordererName);
      const isOwn = ({ name, key }: Member): boolean => name === ordererName && key === publicKey;
      const ask = (orderer: string, next: () => void): void =>
        this.#configFrom({ ...from, orderer }, channelId, (config) =>
          config?.members.some(isOwn) ? done(true) : next(),
        );
      askInTurn(others, ask, () => done(false));
    });
  }

  /** Fetches another orderer's latest configuration, without verifying its signatures. */
  #configFrom(
    from: BlockSource,
    channelId: Hash,
    done: (config: ChannelConfig | null) => void,
  ): void {
    const { crypto, fetchBlock } = this.#needs;
    fetchBlock({ ...from, number: 'config' }, ({ bytes }) => {
      const block = bytes === null ? null : decodeBlock(crypto, bytes);
      if (block === null || block instanceof LedgerError) return done(null);
      const { header, hash } = block;
      const isOfChannel = equalBytes(header.number === 0 ? hash : header.channelId, channelId);
      const config = isOfChannel ? configOf(block) : null;
      done(config instanceof LedgerError ? null : config);
    });
  }

  /**
   * Counts the pending invitations from `orderer`: those to channels whose configuration does not
   * list this data directory yet.
   */
  #waitingFor(orderer: string): number {
    let count = 0;
    for (const [channel, by] of this.#invitedBy) {
      if (by !== orderer) continue;
      const isNamed = this.#needs.channel(channel)?.membership.isNamed === true;
      if (isNamed) this.#invitedBy.delete(channel);
      else count += 1;
    }
    return count;
  }
}
