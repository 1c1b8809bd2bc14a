/**
 * Server-Sent Events. The body is pull-based, so a slow client applies backpressure. Keep-alive
 * comments are sent between events to detect closed connections, and the response headers disable
 * proxy buffering.
 */
import { respond } from '@cairn/http';
import { type HeaderJson, utf8 } from '@cairn/ledger';
import { CairnError, type ErrorCode } from '@cairn/transport';

/** Clients may assume that a connection is dead if it is silent for longer than this. */
const COMMENT_EVERY_MS = 5_000;
const RECONNECT_AFTER_MS = 1_000;

/**
 * Streams `events`. Calls `ended` when they finish or fail, or when the client disconnects.
 * `startId` is sent without an event, so that a client can resume even before its first block.
 */
export function eventStreamResponse(
  events: AsyncIterator<string>,
  startId: number | null,
  ended: () => void,
): Response {
  const preamble = `retry: ${RECONNECT_AFTER_MS}\n${startId === null ? '' : `id: ${startId}\n`}\n`;
  let coming: Promise<IteratorResult<string>> | null = null;
  const body = new ReadableStream<Uint8Array>(
    {
      start: (controller) => controller.enqueue(utf8(preamble)),
      pull: async (controller) => {
        // An error ends the body, and the client reconnects with Last-Event-ID.
        coming ??= events.next().catch(() => endOfEvents);
        let timer: NodeJS.Timeout | undefined;
        const silence = new Promise<null>((resolve) => {
          timer = setTimeout(() => resolve(null), COMMENT_EVERY_MS);
        });
        const step = await Promise.race([coming, silence]);
        clearTimeout(timer);
        if (step === null) {
          controller.enqueue(utf8(': nothing new\n\n'));
          return;
        }
        coming = null;
        if (step.done !== true) {
          controller.enqueue(utf8(step.value));
          return;
        }
        controller.close();
        ended();
      },
      cancel: ended,
    },
    { highWaterMark: 1 },
  );
  return respond(body, { ...eventFields, 'X-Accel-Buffering': 'no' });
}

const eventFields = {
  'Content-Type': 'text/event-stream',
  'Cache-Control': 'no-store, no-transform',
};

/** Returns a complete, non-streaming response with events that are already available. */
export const eventsResponse = (events: string): Response => respond(events, eventFields);

const endOfEvents = { done: true, value: undefined } as const;

/** The position at which a client resumes after an interruption, from `Last-Event-ID`. */
export interface EventPosition {
  readonly number: number;
  /** The ledger that the block number refers to, or null for the current ledger of that name. */
  readonly channelId: string | null;
}

/**
 * Yields a `block` event for each block after `before`. The event id is the block number, and the
 * data is the block's JSON without transactions.
 *
 * If the channel is removed or replaced, the last event is `ended`, with the error as its data. Its
 * id includes the channel id, so a client that reconnects automatically is rejected instead of
 * resuming in a different ledger.
 */
export async function* blockEvents(
  headers: AsyncIterable<HeaderJson>,
  before: EventPosition,
): AsyncGenerator<string> {
  let { number } = before;
  try {
    for await (const block of headers) {
      ({ number } = block);
      yield blockEvent(block);
    }
  } catch (error) {
    const hasEnded = error instanceof CairnError && endings.includes(error.code);
    if (!hasEnded) throw error;
    yield eventText('ended', error.refusal, `${number}@${before.channelId}`);
  }
}

export const blockEvent = (block: HeaderJson): string =>
  eventText('block', { status: 200, block }, `${block.number}`);

const endings: readonly ErrorCode[] = ['CHANNEL_MISMATCH', 'CHANNEL_REMOVED'];

/** Parses an event id. Returns null if the text is not a valid event id. */
export function parseEventId(text: string): EventPosition | null {
  const [, number, channelId = null] = /^(\d{1,16})(?:@([0-9a-f]{64}))?$/.exec(text) ?? [];
  const isNumber = number !== undefined && Number.isSafeInteger(Number(number));
  return isNumber ? { number: Number(number), channelId } : null;
}

/** Serializes `data` itself, because a line break in caller-supplied text would end the event. */
export function eventText(name: string, data: object, id?: string): string {
  const idLine = id === undefined ? '' : `id: ${id}\n`;
  return `event: ${name}\n${idLine}data: ${JSON.stringify(data)}\n\n`;
}
