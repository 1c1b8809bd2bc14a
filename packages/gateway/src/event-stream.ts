/**
 * Server-Sent Events. The body is pull-based, so a slow client applies backpressure. Keep-alive
 * comments are sent between events to detect closed connections, and the response headers disable
 * proxy buffering.
 *
 * An orderer may share this event loop, so the streams of a process take turns to write, and each
 * write carries all the events that are ready.
 */
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { respond } from '@cairn/http';

/** Clients may assume that a connection is dead if it is silent for longer than this. */
const COMMENT_EVERY_MS = 5_000;
const RECONNECT_AFTER_MS = 1_000;
/** No further event is added to a write of this size. */
const CHUNK_CHARACTERS_MAX = 64 * 1024;
/**
 * Limits all streams together to 4,000 writes per second. A late round does not make up for lost
 * time, because a burst of writes would slow down a process that is already busy.
 */
const ROUND_MS = 2;
const TURNS_PER_ROUND = 8;

const waitingTurns: (() => void)[] = [];
/** Null between rounds. */
let turnsLeft: number | null = null;

/** Calls `write` immediately if the current round has a turn left, and otherwise in a later round. */
function takeTurn(write: () => void): void {
  if (turnsLeft === null) {
    turnsLeft = TURNS_PER_ROUND;
    void sleep(ROUND_MS).then(() => {
      turnsLeft = null;
      waitingTurns.splice(0, TURNS_PER_ROUND).forEach(takeTurn);
    });
  }
  if (turnsLeft-- > 0) write();
  else waitingTurns.push(write);
}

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
  /** Returns the next event, or null if `limit` resolves first. */
  const nextBefore = async (limit: Promise<null>) => {
    // An error ends the body, and the client reconnects with Last-Event-ID.
    coming ??= events.next().catch(() => endOfEvents);
    const step = await Promise.race([coming, limit]);
    if (step !== null) coming = null;
    return step;
  };
  const body = new ReadableStream<Uint8Array>(
    {
      start: (controller) => controller.enqueue(Buffer.from(preamble)),
      pull: async (controller) => {
        let timer: NodeJS.Timeout | undefined;
        const silence = new Promise<null>((resolve) => {
          timer = setTimeout(resolve, COMMENT_EVERY_MS, null);
        });
        let step = await nextBefore(silence);
        clearTimeout(timer);
        let chunk = step === null ? ': nothing new\n\n' : '';
        await new Promise<void>(takeTurn);
        for (const turnEnd = setImmediate(null); step !== null && step.done !== true; ) {
          chunk += step.value;
          step = chunk.length < CHUNK_CHARACTERS_MAX ? await nextBefore(turnEnd) : null;
        }
        if (chunk !== '') controller.enqueue(Buffer.from(chunk));
        if (step === null) return;
        controller.close();
        ended();
      },
      cancel: ended,
    },
    { highWaterMark: 0 },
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

/** Serializes `data` itself, because a line break in caller-supplied text would end the event. */
export function eventText(name: string, data: object, id?: string): string {
  const idLine = id === undefined ? '' : `id: ${id}\n`;
  return `event: ${name}\n${idLine}data: ${JSON.stringify(data)}\n\n`;
}
