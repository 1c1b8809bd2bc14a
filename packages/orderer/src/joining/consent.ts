/**
 * Tracks the channels that the orderer's owner allows it to join.
 *
 * An invitation cannot be authenticated, so an orderer with `operators` joins only with their
 * consent: an announcement, a pin in its configuration, or a damaged copy that it is replacing. Only
 * a pin survives the loss of the data directory. A withdrawal is stored with the channel's data, and
 * overrides a pin.
 */
import { equalBytes, fromHex, toHex } from '@cairn/ledger';
import type { CatalogEntry, Store } from '@cairn/store';
import type { ConsentState } from '@cairn/transport';
import type { Clock } from '../ports.ts';

const ANNOUNCED_CHANNELS_MAX = 1_000;
/** Anyone on the network can send invitations, so their number is limited. */
const DECLINED_INVITATIONS_MAX = 16;
/** A leader repeats its invitation every second. */
const DECLINED_EXPIRY_MS = 10_000;

export class Consent {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #hasOperators: boolean;
  readonly #pinnedIds = new Map<string, Uint8Array>();
  /** Maps the hex id of each announced channel to its name. */
  readonly #announced = new Map<string, string>();
  /** When the latest invitation to each channel was declined, on the monotonic clock. */
  readonly #declinedAtMs = new Map<string, number>();

  constructor(store: Store, clock: Clock, hasOperators: boolean) {
    this.#store = store;
    this.#clock = clock;
    this.#hasOperators = hasOperators;
  }

  pin(channel: string, channelId: Uint8Array): void {
    this.#pinnedIds.set(channel, channelId);
  }

  announce(channel: string, channelId: string): void {
    if (this.#announced.size === ANNOUNCED_CHANNELS_MAX) this.#announced.clear();
    this.#announced.set(channelId, channel);
    this.#declinedAtMs.delete(channel);
  }

  /**
   * Makes an announcement survive a restart, because a channel with one voter has no second voter to
   * confirm the invitation. With `operators`, only a pin records consent durably.
   */
  storeAnnouncement(channel: string, channelId: string, done: () => void): void {
    const isHeld = this.#store.channels().some(({ name }) => name === channel);
    if (this.#hasOperators || isHeld || this.#isStored(fromHex(channelId))) done();
    else this.#store.announcements.add(fromHex(channelId), done);
  }

  #isStored(channelId: Uint8Array): boolean {
    return !this.#hasOperators && this.#store.announcements.has(channelId);
  }

  /** Returns whether the channel was announced. An announcement is valid for one join. */
  takeAnnouncement(channelId: string): boolean {
    return this.#announced.delete(channelId) || this.#isStored(fromHex(channelId));
  }

  /** Forgets the announcement. With `operators`, also ignores the pin until the next start. */
  revoke(channel: string, channelId: string): void {
    this.#announced.delete(channelId);
    if (this.#hasOperators) this.#pinnedIds.delete(channel);
  }

  /** Returns whether an invitation may be accepted, and remembers it otherwise. */
  admit(channel: string, channelId: Uint8Array): boolean {
    if (this.#allows(channel, channelId)) return true;
    const { awaited } = this;
    if (
      this.#hasOperators &&
      (awaited.length < DECLINED_INVITATIONS_MAX || awaited.includes(channel))
    ) {
      this.#declinedAtMs.set(channel, this.#clock.monotonicMs());
    }
    return false;
  }

  #allows(channel: string, channelId: Uint8Array): boolean {
    if (this.#announced.has(toHex(channelId)) || this.#store.isReplacing(channelId)) return true;
    const pinned = this.#pinnedId(channel);
    return pinned === undefined ? !this.#hasOperators : equalBytes(pinned, channelId);
  }

  #pinnedId(channel: string): Uint8Array | undefined {
    const pinned = this.#pinnedIds.get(channel);
    return pinned === undefined || this.#store.hasLeft(pinned) ? undefined : pinned;
  }

  /** Returns the hex id of the ledger that is stored, prepared or pinned under this name. */
  idOf(channel: string): string | null {
    const store = this.#store;
    const held =
      store.channels().find(({ name }) => name === channel) ?? store.prepared().get(channel);
    const channelId = held?.channelId ?? this.#pinnedId(channel);
    return channelId === undefined ? null : toHex(channelId);
  }

  /** The pinned channels, except for those that this orderer has left. */
  get pinned(): readonly string[] {
    return [...this.#pinnedIds.keys()].filter((name) => this.#pinnedId(name) !== undefined);
  }

  /** Returns whether the channel is pinned, but is neither stored nor prepared here. */
  isOnlyPinned(channel: string): boolean {
    const store = this.#store;
    if (this.#pinnedId(channel) === undefined || store.prepared().has(channel)) return false;
    return !store.channels().some(({ name }) => name === channel);
  }

  /** The channels whose leaders are inviting this orderer without its owner's consent. */
  get awaited(): readonly string[] {
    const oldestMs = this.#clock.monotonicMs() - DECLINED_EXPIRY_MS;
    for (const [name, atMs] of this.#declinedAtMs) {
      if (atMs < oldestMs) this.#declinedAtMs.delete(name);
    }
    return [...this.#declinedAtMs.keys()];
  }

  get withdrawn(): readonly CatalogEntry[] {
    return this.#store.channels().filter((catalogEntry) => this.#store.isWithdrawn(catalogEntry));
  }

  /** Returns null unless the owner must act before this orderer serves the channel. */
  stateOf(channel: string): ConsentState | null {
    const store = this.#store;
    const held = store.channels().find(({ name }) => name === channel);
    if (held !== undefined) return store.isWithdrawn(held) ? 'withdrawn' : null;
    if (!this.#hasOperators || store.prepared().has(channel)) return null;
    const isExpected =
      this.#pinnedId(channel) !== undefined ||
      [...this.#announced.values()].includes(channel) ||
      store.left().some(({ name, isReplaced }) => name === channel && isReplaced);
    // A declined invitation shows that the consent is for another ledger with this name.
    return isExpected && !this.awaited.includes(channel) ? null : 'unjoined';
  }
}
