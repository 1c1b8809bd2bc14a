/**
 * Resolves the channel names in requests to channel clients.
 *
 * HTTP clients can send names that do not exist, and a name can later be reused for a different
 * ledger (see `client/src/pin.ts`). A channel is therefore cached only after an orderer has
 * confirmed its id. A request without a channel id is served by the ledger that currently has the
 * name. A request with a channel id is served only by that ledger. If the gateway's owner has
 * pinned a name to a ledger, no other ledger ever serves that name.
 *
 * Channel clients are released when another channel is first used, so that removed channels do not
 * accumulate: immediately if they have left the in-process orderer, and otherwise once they are idle.
 */
import type { ChannelClient, Client } from '@cairn/client';
import { isName } from '@cairn/ledger';
import { CairnError, cairnError, channelMismatch } from '@cairn/transport';

export const READ_TIMEOUT_MS = 5_000;

/** An orderer in the same process, which knows the ids of its own channels. */
export interface LocalOrderer {
  readonly name: string;
  channelNames(): readonly string[];
  /** Returns the channel id in hex, or null if this orderer does not serve the channel. */
  channelIdOf(channel: string): string | null;
}

export interface ChannelSelector {
  readonly name: string;
  /** The id of the requested ledger, or null for the ledger that currently has the name. */
  readonly channelId: string | null;
}

interface CachedChannel {
  readonly channelId: string;
  /**
   * The channel id that the in-process orderer reported for this name when the entry was cached.
   * That id may belong to an old ledger, so the cached channel is used until the orderer reports a
   * different id.
   */
  readonly staleLocalId: string | null;
}

/** Members can disagree about a name while one of them still has the old ledger. */
const ATTEMPTS_MAX = 3;

/** NATS picks one of two ledgers with the same name at random, and the wrong one does nothing. */
const PINNED_ATTEMPTS_MAX = 12;

/** The gateway cannot tell a remote channel that was removed from one whose members are down. */
const IDLE_MS = 3_600_000;
/** Ids outlive their clients, because a known id shows that a silent channel exists. */
const KNOWN_IDS_MAX = 10_000;

/** Returns the only ledger that may serve a name, or null if the name is not pinned. */
export type PinLookup = (channel: string) => string | null;

export class Channels {
  readonly #pinnedIdOf: PinLookup;
  readonly #client: Client;
  readonly #orderer: LocalOrderer | null;
  readonly #known = new Map<string, CachedChannel>();
  /** The time from which each client may be released, unless the in-process orderer serves it. */
  readonly #expiresAtMs = new Map<ChannelClient, number>();

  constructor(client: Client, orderer: LocalOrderer | null, pinnedIdOf: PinLookup = () => null) {
    this.#pinnedIdOf = pinnedIdOf;
    this.#client = client;
    this.#orderer = orderer;
  }

  /**
   * Runs `work` on the selected channel. If the name turns out to belong to a different ledger,
   * retries on that ledger, unless the caller specified another channel id. Rejects with
   * `CHANNEL_NOT_FOUND` if no orderer serves the name, and nothing shows that the channel exists.
   */
  async use<T>(
    { name, channelId }: ChannelSelector,
    work: (channel: ChannelClient) => Promise<T>,
    timeoutMs: number = READ_TIMEOUT_MS,
  ): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      const pinnedId = isName(name) ? this.#pinnedIdOf(name) : null;
      const channel =
        pinnedId === null
          ? await this.#resolve({ name, channelId }, timeoutMs)
          : this.#open(name, pinnedId);
      try {
        if (channelId === null || channel.channelId === channelId) return await work(channel);
        // If the cached id is stale, this request fails with the current id, which causes a retry.
        await channel.info({ timeoutMs: READ_TIMEOUT_MS });
        throw new CairnError(channelMismatch(name, channelId, channel.channelId!));
      } catch (error) {
        if (!(error instanceof CairnError) || error.code !== 'CHANNEL_MISMATCH') throw error;
        const present = error.refusal.channelId;
        if (present === undefined || present === channel.channelId) throw error;
        if (pinnedId !== null) {
          if (attempt < PINNED_ATTEMPTS_MAX) continue;
          throw error;
        }
        this.#cache(name, present);
        if (attempt >= ATTEMPTS_MAX || (channelId !== null && channelId !== present)) throw error;
      }
    }
  }

  async #resolve({ name, channelId }: ChannelSelector, timeoutMs: number): Promise<ChannelClient> {
    if (!isName(name)) {
      const shown = JSON.stringify(name.slice(0, 64));
      throw cairnError('CHANNEL_NOT_FOUND', { message: `${shown} is not a valid channel name.` });
    }
    const ownId = this.#orderer?.channelIdOf(name) ?? null;
    const known = this.#known.get(name);
    if (ownId !== null && known?.staleLocalId !== ownId) return this.#open(name, ownId);
    if (known !== undefined) return this.#open(name, known.channelId);
    // The client caches a channel for each id, so it must not be given a caller's unconfirmed id.
    const info = await this.#client.info(name, { timeoutMs }).catch((error: unknown) => {
      const isMissing = error instanceof CairnError && error.code === 'CHANNEL_NOT_FOUND';
      if (!isMissing || channelId === null) throw error;
      const message = `No orderer serves channel ${name} now: its members are down, or it was removed. See \`cairn status\`.`;
      throw cairnError('NO_ANSWER', { channel: name, message });
    });
    return this.#cache(name, info.channelId);
  }

  #cache(name: string, channelId: string): ChannelClient {
    this.#known.delete(name);
    this.#known.set(name, { channelId, staleLocalId: this.#orderer?.channelIdOf(name) ?? null });
    if (this.#known.size > KNOWN_IDS_MAX) this.#known.delete(this.#known.keys().next().value!);
    return this.#open(name, channelId);
  }

  #open(name: string, channelId: string): ChannelClient {
    const channel = this.#client.channel(name, { channelId });
    const nowMs = performance.now();
    if (!this.#expiresAtMs.has(channel)) this.#releaseExpired(nowMs);
    this.#expiresAtMs.set(channel, this.#isLocal(channel) ? nowMs : nowMs + IDLE_MS);
    return channel;
  }

  #releaseExpired(nowMs: number): void {
    for (const [channel, expiresAtMs] of this.#expiresAtMs) {
      if (expiresAtMs > nowMs || this.#isLocal(channel)) continue;
      this.#expiresAtMs.delete(channel);
      this.#client.release(channel);
    }
  }

  #isLocal({ name, channelId }: ChannelClient): boolean {
    return this.#orderer?.channelIdOf(name) === channelId;
  }
}
