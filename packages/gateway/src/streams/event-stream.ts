/**
 * Server-Sent Events. The body is pull-based, so a slow client applies backpressure. Keep-alive
 * comments are sent between events to detect closed connections, and the response headers disable
 * proxy buffering. During an outage, a `waiting` event takes the place of each comment.
 *
 * An orderer may share this event loop, so the streams of a process take turns to write, and each
 * write carries all the events that are ready.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { respond } from '@cairn/http';
import { Prefetch } from './prefetch.ts';
import type { StreamAccount } from './stream-memory.ts';

/** Clients may assume that a connection is dead if it is silent for longer than this. */
export const KEEP_ALIVE_INTERVAL_MS = 5_000;
const RECONNECT_AFTER_MS = 1_000;
/** No further event is added to a write of this size. */
export const CHUNK_CHARACTERS_MAX = 64 * 1024;
/** A large event is written in pieces, so that a slow client can be told from a stalled one. */
const PIECE_CHARACTERS_MAX = 128 * 1024;
/**
 * Limits all streams together to 4,000 writes per second. A late round does not make up for lost
 * time, because a burst of writes would slow down a process that is already busy.
 */
const WRITE_ROUND_MS = 2;
const TURNS_PER_ROUND = 8;

const waitingTurns: (() => void)[] = [];
/** Null between rounds. */
let turnsLeft: number | null = null;

/** Calls `write` immediately if the current round has a turn left, and otherwise in a later round. */
function takeTurn(write: () => void): void {
  if (turnsLeft === null) {
    turnsLeft = TURNS_PER_ROUND;
    void sleep(WRITE_ROUND_MS).then(() => {
      turnsLeft = null;
      waitingTurns.splice(0, TURNS_PER_ROUND).forEach(takeTurn);
    });
  }
  if (turnsLeft-- > 0) write();
  else waitingTurns.push(write);
}

export interface OpenStream {
  /** Aborted when the stream must produce no more events. */
  readonly signal: AbortSignal;
  readonly account: StreamAccount;
  readonly close: () => void;
}

/** Returns the event to send instead of a keep-alive comment, or null if the channel is idle. */
export type SilenceExplainer = () => string | null;

/** Waits for an event and for a turn, and returns all the events that are ready by then. */
async function collectChunk(
  events: Prefetch<string>,
  signal: AbortSignal,
  explain: SilenceExplainer,
) {
  const silence = setTimeout(events.interrupt, KEEP_ALIVE_INTERVAL_MS);
  let step = await events.next();
  clearTimeout(silence);
  let text = step === null && !signal.aborted ? (explain() ?? ': nothing new\n\n') : '';
  await new Promise<void>(takeTurn);
  const turnEnd = setImmediate(events.interrupt);
  while (step !== null && step.done !== true) {
    text += step.value;
    step = text.length < CHUNK_CHARACTERS_MAX ? await events.next() : null;
  }
  clearImmediate(turnEnd);
  return { text, isLast: step !== null };
}

/**
 * Streams `events`. Closes the stream when they finish or fail, or when the client disconnects.
 * `startId` is sent without an event, so that a client can resume even before its first block.
 */
export function eventStreamResponse(
  events: AsyncIterator<string>,
  startId: number | null,
  { signal, account, close }: OpenStream,
  explainSilence: SilenceExplainer = () => null,
): Response {
  const preamble = `retry: ${RECONNECT_AFTER_MS}\n${startId === null ? '' : `id: ${startId}\n`}\n`;
  // An error ends the body, and the client reconnects with Last-Event-ID.
  const source = new Prefetch(events);
  // The events may be waiting for memory.
  signal.addEventListener('abort', source.interrupt);
  let [text, isLast, written] = ['', false, 0];
  const body = new ReadableStream<Uint8Array>(
    {
      start: (controller) => controller.enqueue(Buffer.from(preamble)),
      pull: async (controller) => {
        account.setWriting(false);
        if (written === text.length) {
          account.releaseEvents(written);
          [text, written] = ['', 0];
          if (!isLast && !signal.aborted)
            ({ text, isLast } = await collectChunk(source, signal, explainSilence));
        }
        if (text === '') {
          close();
          return controller.close();
        }
        const piece = text.slice(written, written + PIECE_CHARACTERS_MAX);
        written += piece.length;
        account.setWriting(true);
        controller.enqueue(Buffer.from(piece));
      },
      cancel: close,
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

export const endOfEvents = { done: true, value: undefined } as const;

/** Serializes `data` itself, because a line break in caller-supplied text would end the event. */
export function eventText(name: string, data: object, id?: string): string {
  const idLine = id === undefined ? '' : `id: ${id}\n`;
  return `event: ${name}\n${idLine}data: ${JSON.stringify(data)}\n\n`;
}
