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
import { getOrCreate } from '@cairn/platform';
import { CairnError, cairnError, channelMismatch } from '@cairn/transport';

export const READ_TIMEOUT_MS = 5_000;

/** An orderer in the same process, which knows the ids of its own channels. */
export interface LocalOrderer {
  readonly name: string;
  channelNames(): readonly string[];
  /** Returns the channel id in hex, or null if this orderer does not serve the channel. */
  channelIdOf(channel: string): string | null;
  /** False if reads should go to other members, for example because this copy is fenced or lags. */
  hasCurrentCopy(channel: string, channelId: string): boolean;
}

export interface ChannelSelector {
  readonly name: string;
  /** The id of the requested ledger, or null for the ledger that currently has the name. */
  readonly channelId: string | null;
  /** The `Caller.arrivedAtMs` of the request. If omitted, the pin of the name is looked up again. */
  readonly arrivedAtMs?: number;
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

/** No orderer replies unless the channel was removed, so this wait delays the report of an outage. */
const REMOVAL_WAIT_MS = 750;

/** The gateway is not notified when a remote channel is removed. */
const IDLE_CHANNEL_TIMEOUT_MS = 3_600_000;
/** Ids outlive their clients, because a known id shows that a silent channel exists. */
const KNOWN_IDS_MAX = 10_000;

/** Returns the only ledger that may serve a name, or null if the name is not pinned. */
export type PinnedChannelIdLookup = (channel: string) => string | null;

/** Receives the error of each request that has reached a channel client. */
export type FailureListener = (channel: ChannelClient, error: unknown) => void;

export class ChannelClientCache {
  readonly #pinnedIdOf: PinnedChannelIdLookup;
  readonly #onFailure: FailureListener | undefined;
  readonly #client: Client;
  readonly #orderer: LocalOrderer | null;
  readonly #known = new Map<string, CachedChannel>();
  /** The time from which each client may be released, unless the in-process orderer serves it. */
  readonly #expiresAtMs = new Map<ChannelClient, number>();
  /** The client that last served each name, because `Client.channel` is too slow for each request. */
  readonly #lastUsed = new Map<string, ChannelClient>();
  /** The pins that were looked up since `#pinsClearedAtMs`. */
  readonly #pins = new Map<string, string | null>();
  #pinsClearedAtMs = 0;

  constructor(
    client: Client,
    orderer: LocalOrderer | null,
    pinnedIdOf: PinnedChannelIdLookup = () => null,
    onFailure?: FailureListener,
  ) {
    this.#onFailure = onFailure;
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
    selector: ChannelSelector,
    work: (channel: ChannelClient) => Promise<T>,
    timeoutMs: number = READ_TIMEOUT_MS,
  ): Promise<T> {
    const { name, channelId } = selector;
    if (!isName(name)) {
      const shown = JSON.stringify(name.slice(0, 64));
      throw cairnError('CHANNEL_NOT_FOUND', { message: `${shown} is not a valid channel name.` });
    }
    for (let attempt = 1; ; attempt++) {
      const pinnedId = this.#pinOf(name, attempt === 1 ? selector.arrivedAtMs : undefined);
      const id = pinnedId ?? this.#knownIdOf(name) ?? (await this.#discover(selector, timeoutMs));
      const channel = this.#open(name, id);
      try {
        if (channelId === null || channel.channelId === channelId) return await work(channel);
        // Check the cached id first. If it is stale, `info` throws, and the loop tries the new id.
        await channel.info({ timeoutMs: READ_TIMEOUT_MS });
        throw new CairnError(channelMismatch(name, channelId, channel.channelId!));
      } catch (error) {
        this.#onFailure?.(channel, error);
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

  /**
   * A lookup can cost a system call, so requests that arrived before it began share its result, as
   * they share a check of the users file.
   */
  #pinOf(name: string, arrivedAtMs = performance.now()): string | null {
    if (arrivedAtMs >= this.#pinsClearedAtMs) {
      this.#pins.clear();
      this.#pinsClearedAtMs = performance.now();
    }
    return getOrCreate(this.#pins, name, () => this.#pinnedIdOf(name));
  }

  #knownIdOf(name: string): string | undefined {
    const ownId = this.#orderer?.channelIdOf(name) ?? null;
    const known = this.#known.get(name);
    return ownId !== null && known?.staleLocalId !== ownId ? ownId : known?.channelId;
  }

  async #discover({ name, channelId }: ChannelSelector, timeoutMs: number): Promise<string> {
    const info = await this.#client.info(name, { timeoutMs }).catch(async (error: unknown) => {
      const isMissing = error instanceof CairnError && error.code === 'CHANNEL_NOT_FOUND';
      if (!isMissing || channelId === null) throw error;
      await this.#rejectIfRemoved(name, channelId, Math.min(timeoutMs, REMOVAL_WAIT_MS));
      const message = `No orderer serves channel ${name} now: its members are down, or it was removed. See \`cairn status\`.`;
      throw cairnError('NO_ANSWER', { channel: name, message });
    });
    this.#cache(name, info.channelId);
    return info.channelId;
  }

  async #rejectIfRemoved(name: string, channelId: string, timeoutMs: number): Promise<void> {
    const channel = this.#client.channel(name, { channelId });
    // The client caches a channel for each id, so it must not keep a caller's unconfirmed id.
    if (!this.#expiresAtMs.has(channel)) this.#client.release(channel);
    await channel.info({ timeoutMs }).catch((error: unknown) => {
      if (!(error instanceof CairnError) || error.code === 'CHANNEL_REMOVED') throw error;
    });
  }

  #cache(name: string, channelId: string): void {
    this.#known.delete(name);
    this.#known.set(name, { channelId, staleLocalId: this.#orderer?.channelIdOf(name) ?? null });
    if (this.#known.size > KNOWN_IDS_MAX) this.#known.delete(this.#known.keys().next().value!);
  }

  #open(name: string, channelId: string): ChannelClient {
    const last = this.#lastUsed.get(name);
    const channel =
      last?.channelId === channelId ? last : this.#client.channel(name, { channelId });
    this.#lastUsed.set(name, channel);
    const nowMs = performance.now();
    if (!this.#expiresAtMs.has(channel)) this.#releaseExpired(nowMs);
    this.#expiresAtMs.set(
      channel,
      this.#isLocal(channel) ? nowMs : nowMs + IDLE_CHANNEL_TIMEOUT_MS,
    );
    return channel;
  }

  #releaseExpired(nowMs: number): void {
    for (const [channel, expiresAtMs] of this.#expiresAtMs) {
      if (expiresAtMs > nowMs || this.#isLocal(channel)) continue;
      this.#expiresAtMs.delete(channel);
      this.#lastUsed.delete(channel.name);
      this.#client.release(channel);
    }
  }

  #isLocal({ name, channelId }: ChannelClient): boolean {
    return this.#orderer?.channelIdOf(name) === channelId;
  }
}
