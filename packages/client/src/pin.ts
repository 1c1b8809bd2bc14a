/**
 * Binds a channel name to one ledger. A channel can be removed and re-created under the same name,
 * and two clusters can use the same name. The channel id, which is the hash of the genesis block,
 * distinguishes them.
 *
 * If the name turns out to belong to a different ledger, the outcome depends on where the id came
 * from:
 *
 * - From the application (`genesis` or `channelId`): every call fails with `CHANNEL_MISMATCH`, and
 *   nothing is ordered.
 * - From the first reply: calls in progress fail with `CHANNEL_MISMATCH`, and nothing is ordered.
 *   Later calls use the new ledger, but the transaction ids of the earlier calls are rejected once
 *   more (see `unresolved-ids.ts`).
 * - From nowhere (a REST request without a channel id): the ledger that currently has the name
 *   serves the request.
 *
 * A pin never changes its ledger. `ChannelClient` creates a new pin for the next one.
 */
import { shareClass } from '@cairn/ledger';
import {
  CairnError,
  cairnError,
  channelMismatch,
  type HeaderRecord,
  headerNames,
} from '@cairn/transport/errors';

const CHANNEL_ID = /^[0-9a-f]{64}$/;
export const isChannelId = (value: unknown): value is string =>
  typeof value === 'string' && CHANNEL_ID.test(value);

/** Binds a channel name to one ledger, which is identified by the hash of its genesis block. */
export class ChannelPin {
  readonly channel: string;
  /** True if the application specified the ledger. */
  readonly isGiven: boolean;
  #channelId: string | null;
  #served = false;
  #successor: string | null = null;
  #height = 0;
  #receiptHeight = 0;

  /**
   * Pins a channel name to the ledger `channelId`. With a `channelId` of null, the first reply sets
   * the pin.
   */
  constructor(channel: string, channelId: string | null, isGiven = channelId !== null) {
    if (channelId !== null && !CHANNEL_ID.test(channelId)) {
      throw cairnError('MALFORMED_REQUEST', {
        channel,
        message: 'A channel id is 64 lower-case hexadecimal characters: the hash of block 0.',
      });
    }
    this.channel = channel;
    this.#channelId = channelId;
    this.isGiven = isGiven;
  }

  /** The channel id, or null until the first reply. */
  get channelId(): string | null {
    return this.#channelId;
  }

  /**
   * True once an orderer has replied. From then on, "no responders" indicates an outage rather than
   * a wrong channel name.
   */
  get served(): boolean {
    return this.#served;
  }

  /** A lower bound on the ledger's height, based on replies. */
  get height(): number {
    return this.#height;
  }

  /** Records that a reply showed this block to exist. */
  noteBlock(number: number): void {
    if (number >= this.#height) this.#height = number + 1;
  }

  /** A lower bound on the ledger's height, based on this client's receipts. */
  get receiptHeight(): number {
    return this.#receiptHeight;
  }

  /** Records that this client has a receipt for a transaction in this block. */
  noteReceipt(block: number): void {
    this.noteBlock(block);
    if (block >= this.#receiptHeight) this.#receiptHeight = block + 1;
  }

  /** @deprecated Use `noteBlock`. */
  hasBlock(number: number): void {
    this.noteBlock(number);
  }

  /** @deprecated Use `noteReceipt`. */
  hasReceipt(block: number): void {
    this.noteReceipt(block);
  }

  /** Lowers the known heights after `cairn recover` has discarded blocks. */
  recovered(height: number): void {
    this.#height = height;
    this.#receiptHeight = Math.min(height, this.#receiptHeight);
  }

  /**
   * The pin to use for new calls: this pin, or the new ledger's pin once `giveUpFor` has been
   * called.
   */
  get next(): ChannelPin {
    if (this.#successor === null) return this;
    const next = new ChannelPin(this.channel, this.#successor, false);
    next.#served = true;
    return next;
  }

  /** Returns true if a reply is from the pinned ledger. The first reply sets the pin. */
  accepts(channelId: unknown): boolean {
    if (this.#channelId === null && isChannelId(channelId)) this.#channelId = channelId;
    const accepted = this.#channelId !== null && channelId === this.#channelId;
    if (accepted) this.#served = true;
    return accepted;
  }

  /**
   * Switches new calls to the ledger `channelId`. Called when the mismatch is reported to the
   * application. Has no effect if the application specified the ledger.
   */
  giveUpFor(channelId: unknown): void {
    const isOther = isChannelId(channelId) && channelId !== this.#channelId;
    if (!this.isGiven && isOther) this.#successor ??= channelId;
  }

  /** Returns the error for input that belongs to the ledger `wanted` instead of the pinned one. */
  mismatchOf(wanted: string): CairnError {
    return new CairnError(channelMismatch(this.channel, wanted, String(this.#channelId)));
  }

  /**
   * Returns the error for a reply from a different ledger, or `BAD_REPLY` if the reply has no valid
   * channel id.
   */
  mismatch(channelId: unknown): CairnError {
    if (!isChannelId(channelId)) {
      const message = `The reply for ${this.channel} is not from a Cairn orderer: it has no channel id.`;
      return cairnError('BAD_REPLY', { channel: this.channel, message });
    }
    return new CairnError(channelMismatch(this.channel, String(this.#channelId), channelId));
  }
}

shareClass(ChannelPin, 'ChannelPin');

/**
 * Returns the header that makes an orderer with a different ledger reject the request. Empty until
 * the channel id is known.
 */
export function pinHeaders({ channelId }: Pick<ChannelPin, 'channelId'>): HeaderRecord {
  return channelId === null ? {} : { [headerNames.channelId]: channelId };
}

export const isMismatch = (error: unknown): error is CairnError =>
  error instanceof CairnError && error.code === 'CHANNEL_MISMATCH';
