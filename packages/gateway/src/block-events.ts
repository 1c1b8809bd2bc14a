/**
 * Produces the `block` events of event streams.
 *
 * All streams of a channel read its new blocks from one log of encoded events. A block therefore
 * costs the same however many streams are open, and a stream takes all the events that it has missed
 * in one step. A stream that is behind the log reads from an orderer until it has caught up.
 */
import type { ChannelClient, Place } from '@cairn/client';
import type { HeaderJson } from '@cairn/ledger';
import { getOrCreate } from '@cairn/platform';
import { CairnError, type ErrorCode } from '@cairn/transport';
import { eventText } from './event-stream.ts';

/** An event has about 700 bytes. */
export const LOGGED_EVENTS_MAX = 1_024;

const endings: readonly ErrorCode[] = ['CHANNEL_MISMATCH', 'CHANNEL_REMOVED'];

/** The log that new streams of each channel join. */
const logs = new WeakMap<ChannelClient, EventLog>();

/** The event id is the block number, and the data is the block's JSON without transactions. */
export const blockEvent = (block: HeaderJson): string =>
  eventText('block', { status: 200, block }, `${block.number}`);

/**
 * Yields the events of the blocks after `last`, one or more at a time, until `signal` is aborted.
 *
 * If the channel is removed or replaced, the last event is `ended`, with the error as its data. Its
 * id includes the channel id, so a client that reconnects automatically is rejected instead of
 * resuming in a different ledger.
 */
export async function* blockEvents(
  channel: ChannelClient,
  { last, height }: { readonly last: number; readonly height: number },
  signal: AbortSignal,
): AsyncGenerator<string> {
  if (signal.aborted) return;
  const { channelId } = channel;
  const log = getOrCreate(logs, channel, () => new EventLog(channel, height));
  const changed = log.join(signal);
  let number = last;
  let hash: string | null = null;
  try {
    while (!signal.aborted) {
      if (number + 1 < log.first) {
        const from: number | Place = hash === null ? number + 1 : { number, hash };
        for await (const block of channel.followHeaders({ from, signal })) {
          ({ number, hash } = block);
          yield blockEvent(block);
          // An equal hash links the blocks that were sent to the later blocks of the log.
          if (log.events[number - log.first]?.hash === hash) break;
        }
      }
      const events = log.events.slice(number + 1 - log.first);
      if (events.length > 0) {
        number += events.length;
        ({ hash } = events.at(-1)!);
        yield events.map(({ text }) => text).join('');
      } else if (log.failure !== null) throw log.failure.error;
      else await changed();
    }
  } catch (error) {
    const hasEnded = error instanceof CairnError && endings.includes(error.code);
    if (!hasEnded) throw error;
    yield eventText('ended', error.refusal, `${number}@${channelId}`);
  }
}

/** Follows a channel for as long as a stream has joined, and never waits for a stream. */
class EventLog {
  /** The block number of `events[0]`. */
  first: number;
  readonly events: { readonly hash: string; readonly text: string }[] = [];
  failure: { readonly error: unknown } | null = null;
  readonly #channel: ChannelClient;
  readonly #unused = new AbortController();
  readonly #streams = new Set<() => void>();

  constructor(channel: ChannelClient, first: number) {
    this.#channel = channel;
    this.first = first;
    void this.#follow();
  }

  /** Returns a function that waits until the log changes or `signal` is aborted. */
  join(signal: AbortSignal): () => Promise<void> {
    let resolveWait = (): void => {};
    const wake = () => resolveWait();
    this.#streams.add(wake);
    signal.addEventListener('abort', () => {
      wake();
      this.#streams.delete(wake);
      if (this.#streams.size > 0) return;
      this.#closeToNewStreams();
      this.#unused.abort();
    });
    return () =>
      new Promise((resolve) => {
        resolveWait = resolve;
      });
  }

  async #follow(): Promise<void> {
    // During an interruption, `cairn recover` may discard blocks that are in the log.
    const onConnectionChange = () => this.#closeToNewStreams();
    const options = { from: this.first, until: this.#unused.signal, onConnectionChange };
    try {
      for await (const block of this.#channel.followHeaders(options)) {
        this.events.push({ hash: block.hash, text: blockEvent(block) });
        if (this.events.length > LOGGED_EVENTS_MAX && this.events.shift()) this.first++;
        for (const wake of this.#streams) wake();
      }
    } catch (error) {
      this.failure = { error };
      this.#closeToNewStreams();
      for (const wake of this.#streams) wake();
    }
  }

  #closeToNewStreams(): void {
    if (logs.get(this.#channel) === this) logs.delete(this.#channel);
  }
}
