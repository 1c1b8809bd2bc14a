/**
 * Reads Server-Sent Events with `fetch`, because `EventSource` cannot send a token.
 *
 * Browsers allow six connections per host, shared by all tabs. The console therefore polls for live
 * events instead of holding a connection open. It opens a stream only to read existing blocks.
 */
import type { HeaderJson } from '@cairn/ledger';
import { resetApp } from '../browser/navigation.ts';
import { ApiError, type ChannelInfo, channelPath, fetchOk, timedOut, unreachable } from './api.ts';

export interface LiveHandlers {
  event(name: string, data: string): void;
  /** Called for each response. `isNew` is true for the first one and after an interruption. */
  connected(isNew: boolean): void;
  /** Called when a poll fails. Polling continues. */
  interrupted(error: ApiError): void;
}

/** Orderers publish their state twice a second. */
const POLL_INTERVAL_MS = 500;
const RETRY_DELAY_MS = 1_000;
const LIVE_TIMEOUT_MS = 4_000;
const LIVE_TIMEOUT_MAX_MS = 16_000;
/** The gateway sends a comment every 5 s while there is no event. */
const SILENCE_TIMEOUT_MS = 8_000;

const parseEvent = (text: string): Readonly<Record<string, string>> =>
  Object.fromEntries(text.split('\n').map((line) => line.split(/: (.*)/, 2)));

/** Follows a channel from its current height. Returns a function that stops following. */
export function followLive(info: ChannelInfo, handlers: LiveHandlers): () => void {
  const ended = new AbortController();
  const path = `${channelPath(info.channel)}/live?once=true&channelId=${info.channelId}`;
  let lastId = `${info.height - 1}`;
  let isNew = true;
  const poll = async (): Promise<void> => {
    const headers = { 'Last-Event-ID': lastId };
    const signal = AbortSignal.any([ended.signal, AbortSignal.timeout(timeoutMs)]);
    const response = await fetchOk(path, { headers, signal });
    const text = await response.text().catch(() => {
      throw signal.aborted ? timedOut() : unreachable();
    });
    if (ended.signal.aborted) return;
    handlers.connected(isNew);
    isNew = false;
    for (const { id, event, data } of text.split('\n\n').map(parseEvent)) {
      if (id !== undefined) lastId = id;
      if (event !== undefined && data !== undefined) handlers.event(event, data);
    }
  };
  // The timeout doubles after each failure, in case the gateway is busy.
  let timeoutMs = LIVE_TIMEOUT_MS;
  const pollLoop = async (): Promise<void> => {
    try {
      await poll();
      timeoutMs = LIVE_TIMEOUT_MS;
    } catch (reason) {
      if (ended.signal.aborted) return;
      const error = reason instanceof ApiError ? reason : unreachable();
      // The user has changed, or the name now belongs to a different ledger.
      if (['NOT_AUTHENTICATED', 'CHANNEL_MISMATCH'].includes(error.code)) return resetApp();
      timeoutMs = Math.min(2 * timeoutMs, LIVE_TIMEOUT_MAX_MS);
      isNew = true;
      handlers.interrupted(error);
    }
    if (!ended.signal.aborted) setTimeout(pollLoop, isNew ? RETRY_DELAY_MS : POLL_INTERVAL_MS);
  };
  void pollLoop();
  return () => ended.abort();
}

/**
 * Yields the events of a response. Stops after a period of silence, as the connection may be dead.
 */
async function* readEvents(response: Response): AsyncGenerator<Readonly<Record<string, string>>> {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (;;) {
    const silence = setTimeout(() => void reader.cancel(), SILENCE_TIMEOUT_MS);
    const { done, value = '' } = await reader.read().finally(() => clearTimeout(silence));
    if (done) return;
    const texts = (rest + value).split('\n\n');
    rest = texts.pop() ?? '';
    yield* texts.map(parseEvent);
  }
}

/** Yields block headers starting at `number`. The genesis block is not available as an event. */
export async function* headersFrom(channel: string, number: number): AsyncGenerator<HeaderJson> {
  const ended = new AbortController();
  const headers = { 'Last-Event-ID': String(number - 1) };
  const response = await fetchOk(`${channelPath(channel)}/events`, {
    headers,
    signal: ended.signal,
  });
  try {
    for await (const { data } of readEvents(response)) {
      if (data !== undefined) yield (JSON.parse(data) as { block: HeaderJson }).block;
    }
  } finally {
    ended.abort();
  }
}

/** Fetches only the header, because a full block can be half a megabyte. */
export async function headerAt(channel: string, number: number): Promise<HeaderJson> {
  for await (const header of headersFrom(channel, number)) return header;
  throw new ApiError('UNREACHABLE', `The gateway did not return block ${number}.`);
}
