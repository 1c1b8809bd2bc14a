/**
 * Decides whether to accept an invitation to a channel that is not on this disk.
 *
 * An invitation needs confirmation: either an administrator has announced the channel, or a second
 * voter lists this orderer as a member. A credible sender needs no confirmation if the data
 * directory is new or has held the channel before.
 *
 * The consent of an operator (`consent.ts`) also counts as confirmation.
 */

import {
  type ChannelConfig,
  type Crypto,
  configOf,
  decodeBlock,
  decodeGenesis,
  equalBytes,
  type Genesis,
  type Member,
  toHex,
  votersOf,
} from '@cairn/ledger';
import type { Store } from '@cairn/store';
import type { Channel } from '../channel/channel.ts';
import { orNull } from '../errors.ts';
import { type Fetch, tryEachMember } from '../fetch-result.ts';
import type { Identity } from '../state/channel-record.ts';
import type { Consent } from './consent.ts';

/**
 * The maximum number of pending invitations from any one orderer. An invitation is pending until
 * the channel's configuration lists this data directory.
 */
export const PENDING_INVITATIONS_MAX = 16;

export interface InvitedChannelsDependencies {
  readonly store: Store;
  readonly crypto: Crypto;
  readonly identity: Identity;
  readonly hasOperators: boolean;
  readonly consent: Consent;
  readonly channel: (name: string) => Channel | undefined;
  readonly fetch: Fetch;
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
  readonly #deps: InvitedChannelsDependencies;
  /** Maps each channel to the orderer whose invitation is being checked or was accepted. */
  readonly #invitedBy = new Map<string, string>();

  constructor(deps: InvitedChannelsDependencies) {
    this.#deps = deps;
  }

  hasRoomFor(orderer: string): boolean {
    return this.#countPending(orderer) < PENDING_INVITATIONS_MAX;
  }

  /**
   * Counts the pending invitations from `orderer`: those to channels whose configuration does not
   * list this data directory yet.
   */
  #countPending(orderer: string): number {
    let count = 0;
    for (const [channel, by] of this.#invitedBy) {
      if (by !== orderer) continue;
      const isNamed = this.#deps.channel(channel)?.membership.isNamed === true;
      if (isNamed) this.#invitedBy.delete(channel);
      else count += 1;
    }
    return count;
  }

  /** Calls `done` with the channel's genesis block, or with null if the invitation is rejected. */
  verify(invitation: Invitation, done: (genesis: Genesis | null) => void): void {
    const { orderer, channel, channelId, isCredible } = invitation;
    const { store, crypto, hasOperators, consent, fetch } = this.#deps;
    const reject = (): void => {
      this.#invitedBy.delete(channel);
      done(null);
    };
    this.#invitedBy.set(channel, orderer);
    fetch(orderer, channel, '0', ({ bytes }) => {
      const genesis = bytes && orNull(decodeGenesis(crypto, bytes));
      if (genesis === null || genesis.config.channel !== channel) return reject();
      const { hash } = genesis.block;
      if (!equalBytes(hash, channelId)) return reject();
      const isEnough = hasOperators || (isCredible && (store.created || store.hasLeft(hash)));
      if (consent.takeAnnouncement(toHex(hash)) || isEnough) return done(genesis);
      this.#confirm(invitation, () => done(genesis), reject);
    });
  }

  /** Checks whether a voter other than the claimed leader `from` lists this orderer as a member. */
  #confirm(from: Invitation, accept: () => void, reject: () => void): void {
    const { ordererName, publicKey } = this.#deps.identity;
    this.#configFrom(from, (claimed) => {
      const others = (claimed === null ? [] : votersOf(claimed))
        .map(({ name }) => name as string)
        .filter((name) => name !== from.orderer && name !== ordererName);
      const isOwn = ({ name, key }: Member): boolean => name === ordererName && key === publicKey;
      const attempt = (orderer: string, next: () => void): void =>
        this.#configFrom({ ...from, orderer }, (config) =>
          config?.members.some(isOwn) ? accept() : next(),
        );
      tryEachMember(others, attempt, reject);
    });
  }

  /** Fetches another orderer's latest configuration, without verifying its signatures. */
  #configFrom(from: Invitation, done: (config: ChannelConfig | null) => void): void {
    const { crypto, fetch } = this.#deps;
    const { orderer, channel, channelId } = from;
    fetch(orderer, channel, 'config', ({ bytes }) => {
      const block = bytes && orNull(decodeBlock(crypto, bytes));
      if (block === null) return done(null);
      const { header, hash } = block;
      const isOfChannel = equalBytes(header.number === 0 ? hash : header.channelId, channelId);
      done(isOfChannel ? orNull(configOf(block)) : null);
    });
  }
}
