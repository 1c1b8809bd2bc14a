/** Event streams share one log of encoded blocks, and take turns to write. */
import { setImmediate as turn } from 'node:timers/promises';
import type { ChannelClient, FollowOptions } from '@cairn/client';
import { type CairnError, cairnError } from '@cairn/transport';
import { expect, onTestFinished, test, vi } from 'vitest';
import { blockFormat } from '../../src/streams/block-events.ts';
import { LOGGED_BLOCKS_MAX } from '../../src/streams/block-log.ts';
import { EventCursor } from '../../src/streams/event-cursor.ts';
import { eventStreamResponse } from '../../src/streams/event-stream.ts';
import { STALLED_STREAM_MS, StreamAccount, StreamMemory } from '../../src/streams/stream-memory.ts';

function openStream(memory = new StreamMemory(), name = 'caller') {
  const stop = new AbortController();
  const usage = { bytes: 0 };
  const close = (): void => {
    stop.abort();
    account.close();
  };
  const release = (bytes: number): void => {
    usage.bytes -= bytes;
  };
  const reserve = (bytes: number): boolean => {
    usage.bytes += bytes;
    return true;
  };
  const account = new StreamAccount(
    memory,
    { name, reserve, release, disconnect: close },
    stop.signal,
  );
  onTestFinished(close);
  return { signal: stop.signal, account, close, usage };
}

function fakeReviews(): void {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
}

/** A channel whose header streams the test feeds. `encoded` counts the serialized headers. */
function scriptedChannel(height: number, eventBytes = 0) {
  const errors = { error: null as Error | null, infoError: null as CairnError | null };
  const state = { height, encoded: 0, ...errors, open: [] as FollowOptions[] };
  const waiting = new Set<() => void>();
  const headerOf = (number: number) => ({
    number,
    hash: `hash-${number}`,
    previousHash: `hash-${number - 1}`,
    toJSON: () => `${++state.encoded}`.padEnd(eventBytes),
  });
  async function* followHeaders(options: FollowOptions) {
    const { from, until = options.signal! } = options;
    state.open.push(options);
    try {
      // Like the library, a stream starts with an `info` request.
      while (state.infoError !== null && !until.aborted) {
        if (options.waitForOrderers !== true) throw state.infoError;
        options.onConnectionChange!(false, state.infoError);
        await new Promise<void>((resolve) => waiting.add(resolve));
      }
      for (let next = typeof from === 'object' ? from.number + 1 : Number(from); !until.aborted;) {
        if (next < state.height) yield headerOf(next++);
        else if (state.error !== null) throw state.error;
        else await new Promise<void>((resolve) => waiting.add(resolve));
      }
    } finally {
      state.open.splice(state.open.indexOf(options), 1);
    }
  }
  const info = async () => {
    if (state.infoError !== null) throw state.infoError;
    return { height: state.height };
  };
  const channel = { channelId: 'ab', info, followHeaders } as unknown as ChannelClient;
  const grow = async (count: number) => {
    state.height += count;
    for (const wake of waiting) wake();
    waiting.clear();
    await turn();
  };
  const open = (last = state.height - 1, stream = openStream(), height = state.height) => {
    const start = { position: { number: last, hash: null }, height };
    const events = new EventCursor(channel, blockFormat(channel), start, stream);
    const nextIds = async () => idsIn((await events.next()).value ?? '');
    return { events, nextIds, ...stream };
  };
  return { state, grow, open };
}

const idsIn = (text: string) => [...text.matchAll(/^id: (.*)$/gm)].map(([, id]) => id!);

test('streams share one subscription, and each block is encoded once', async () => {
  const { state, grow, open } = scriptedChannel(5);
  const streams = Array.from({ length: 20 }, () => open());
  const firsts = Promise.all(streams.map((stream) => stream.nextIds()));
  await grow(1);
  expect(await firsts).toEqual(streams.map(() => ['5']));
  await grow(3);
  for (const stream of streams) expect(await stream.nextIds()).toEqual(['6', '7', '8']);
  expect([state.encoded, state.open.length]).toEqual([4, 1]);
  for (const stream of streams) stream.close();
  await grow(0);
  expect(state.open).toEqual([]);
});

test('a stream that is behind reads on its own until it reaches the log', async () => {
  const { state, grow, open } = scriptedChannel(5);
  const stream = open(2);
  expect([await stream.nextIds(), await stream.nextIds()]).toEqual([['3'], ['4']]);
  expect(state.open).toHaveLength(2);
  await grow(3);
  expect(await stream.nextIds()).toEqual(['5', '6', '7']);
  await turn();
  expect(state.open).toHaveLength(1);
});

test('a stalled stream delays no other, and resumes after the hash of its last block', async () => {
  const { state, grow, open } = scriptedChannel(5);
  const [stalled, fast] = [open(), open()];
  const firsts = Promise.all([stalled.nextIds(), fast.nextIds()]);
  await grow(1);
  await firsts;
  for (const count of [LOGGED_BLOCKS_MAX, 2]) {
    await grow(count);
    expect(await fast.nextIds()).toHaveLength(count);
  }
  expect(await stalled.nextIds()).toEqual(['6']);
  expect(state.open[1]!.from).toEqual({ number: 5, hash: 'hash-5' });
  expect(await stalled.nextIds()).toEqual(['7']);
  expect(await stalled.nextIds()).toHaveLength(LOGGED_BLOCKS_MAX);
});

test('every stream receives its remaining blocks before the channel ends', async () => {
  const { state, grow, open } = scriptedChannel(5);
  const streams = [open(), open()];
  const firsts = Promise.all(streams.map((stream) => stream.nextIds()));
  await grow(1);
  await firsts;
  state.error = cairnError('CHANNEL_REMOVED');
  await grow(1);
  for (const { nextIds } of streams) {
    expect([await nextIds(), await nextIds(), await nextIds()]).toEqual([['6'], ['6@ab'], []]);
  }
});

test('after an interruption, new streams get no logged blocks, which a recovery may have lost', async () => {
  const { state, grow, open } = scriptedChannel(5);
  const first = open().nextIds();
  await grow(3);
  await first;
  state.open[0]!.onConnectionChange!(false, cairnError('NO_ANSWER'));
  state.height = 6;
  const later = open().nextIds();
  await grow(1);
  expect(await later).toEqual(['6']);
});

test('a silence is explained only while the log or the reader of a stream is interrupted', async () => {
  const { state, grow, open } = scriptedChannel(5);
  const { events, nextIds } = open(3);
  await nextIds();
  await grow(0);
  expect(state.open).toHaveLength(2);
  for (const { onConnectionChange } of state.open) {
    expect(events.explainSilence()).toBeNull();
    onConnectionChange!(false, cairnError('NO_LEADER'));
    expect(events.explainSilence()).toMatch(/^event: waiting\ndata: .*"code":"NO_LEADER"/);
    onConnectionChange!(false, cairnError('NOT_AUTHENTICATED', { message: 'nats://internal' }));
    expect(events.explainSilence()).toMatch(/"code":"DISCONNECTED".*"cause":"NOT_AUTHENTICATED"/);
    expect(events.explainSilence()).not.toContain('internal');
    onConnectionChange!(true, null);
  }
  expect(events.explainSilence()).toBeNull();
});

test.each([
  ['is up to date', 4, '5'],
  ['is behind', 1, '2'],
])('a stream that %s waits through an outage at its start', async (_, last, next) => {
  const { state, grow, open } = scriptedChannel(5);
  state.infoError = cairnError('NO_ANSWER');
  const { events, nextIds } = open(last);
  const first = nextIds();
  await turn();
  expect(events.explainSilence()).toMatch(/^event: waiting\ndata: .*"code":"NO_ANSWER"/);
  state.infoError = null;
  await grow(1);
  expect(await first).toEqual([next]);
});

test('a replay continues during an outage, and waits before it reaches the interrupted log', async () => {
  const { state, grow, open } = scriptedChannel(5);
  const { events, nextIds } = open(1);
  expect(await nextIds()).toEqual(['2']);
  state.infoError = cairnError('NO_ANSWER');
  state.open[0]!.onConnectionChange!(false, state.infoError);
  expect(await nextIds()).toEqual(['3']);
  const next = nextIds();
  await turn();
  expect(events.explainSilence()).toMatch(/^event: waiting\n/);
  state.infoError = null;
  await grow(1);
  expect([await next, await nextIds()]).toEqual([['4'], ['5']]);
});

test('streams that opened during an outage share one log afterward', async () => {
  const { state, grow, open } = scriptedChannel(5);
  const streams = Array.from({ length: 4 }, () => {
    const stream = open();
    state.open.at(-1)!.onConnectionChange!(false, cairnError('NO_ANSWER'));
    return stream;
  });
  expect(state.open).toHaveLength(4);
  await grow(2);
  expect(state.open).toHaveLength(1);
  for (const { nextIds } of streams) expect(await nextIds()).toEqual(['5', '6']);
});

test('a stream that is behind does not join a log that a recovery has invalidated', async () => {
  const { state, grow, open } = scriptedChannel(5);
  const stream = open(3);
  state.error = cairnError('CHANNEL_MISMATCH');
  await grow(3);
  Object.assign(state, { error: null, height: 5 });
  expect(await stream.nextIds()).toEqual(['4']);
  await grow(1);
  expect(await stream.nextIds()).toEqual(['5']);
});

test('streams that are behind take turns to read, and another caller does not wait', async () => {
  fakeReviews();
  const { state, open } = scriptedChannel(500);
  const memory = new StreamMemory();
  const streams = Array.from({ length: 4 }, () => open(0, openStream(memory)));
  const firsts = Promise.all(streams.map((stream) => stream.nextIds()));
  await turn();
  expect(state.open).toHaveLength(1 + 2);
  expect(await open(0, openStream(memory, 'other')).nextIds()).toEqual(['1']);
  vi.advanceTimersByTime(2_000);
  expect(await firsts).toEqual(streams.map(() => ['1']));
  for (const stream of streams.slice(1)) stream.close();
  expect(await streams[0]!.nextIds()).toEqual(['2']);
});

test('readers of a silent channel let the readers of another channel go first', async () => {
  fakeReviews();
  const memory = new StreamMemory();
  const silent = scriptedChannel(1);
  for (let count = 0; count < 2; count++) void silent.open(0, openStream(memory), 500).nextIds();
  await turn();
  const first = scriptedChannel(500).open(0, openStream(memory)).nextIds();
  await turn();
  vi.advanceTimersByTime(5_000);
  expect(await first).toEqual(['1']);
});

test('a stalled stream is disconnected only when another stream needs its memory', async () => {
  fakeReviews();
  const memory = new StreamMemory();
  const streams = [openStream(memory), openStream(memory), openStream(memory)] as const;
  const [stalled, slow, waiting] = streams;
  for (const { account } of [stalled, slow]) {
    await account.reserveEvents(8e6);
    account.setWriting(true);
  }
  vi.advanceTimersByTime(2 * STALLED_STREAM_MS);
  const reserved = waiting.account.reserveEvents(8e6);
  await turn();
  expect(streams.map(({ usage }) => usage.bytes)).toEqual([8e6, 8e6, 0]);
  slow.account.setWriting(true);
  vi.advanceTimersByTime(1_000);
  await reserved;
  expect(streams.map(({ usage }) => usage.bytes)).toEqual([0, 8e6, 8e6]);
  expect(streams.map(({ signal }) => signal.aborted)).toEqual([true, false, false]);
});

test('a stalled stream is disconnected for another address only if the pool is full', async () => {
  fakeReviews();
  const memory = new StreamMemory();
  const stalled = openStream(memory, 'stalled');
  await stalled.account.reserveEvents(1e6);
  stalled.account.setWriting(true);
  const isDisconnectedBy = async (names: string[]) => {
    for (const name of names)
      openStream(memory, name)
        .account.reserveEvents(8e6)
        ?.catch(() => {});
    await turn();
    vi.advanceTimersByTime(2 * STALLED_STREAM_MS);
    return stalled.signal.aborted;
  };
  expect(await isDisconnectedBy(['busy', 'busy', 'busy'])).toBe(false);
  expect(await isDisconnectedBy(['second', 'third'])).toBe(true);
});

test.each([
  ['many blocks', 500, 0],
  ['a few large blocks', 10, 200_000],
])('a short catch-up does not wait for replays of %s', async (_, height, eventBytes) => {
  fakeReviews();
  const memory = new StreamMemory();
  const replayed = scriptedChannel(height, eventBytes);
  const firsts = Array.from({ length: 6 }, () => replayed.open(0, openStream(memory)).nextIds());
  expect(await firsts[0]).toEqual(['1']);
  const { nextIds } = scriptedChannel(500).open(487, openStream(memory));
  for (let number = 488; number < 500; number++) expect(await nextIds()).toEqual([`${number}`]);
});

function readerOf(events: AsyncIterator<string>) {
  const reader = eventStreamResponse(events, null, openStream()).body!.getReader();
  onTestFinished(() => reader.cancel());
  return async () => Buffer.from((await reader.read()).value ?? []).toString();
}

test('events that are ready share a write, and none is produced before the client reads', async () => {
  let produced = 0;
  async function* events() {
    for (;;) yield `${++produced}`.padEnd(20_000);
  }
  const read = readerOf(events());
  await read();
  expect(await read()).toHaveLength(80_000);
  await turn();
  await turn();
  expect(produced).toBe(4);
});

test('all streams together write at most 4,000 times a second', async () => {
  async function* events() {
    yield 'event';
  }
  const reads = Array.from({ length: 420 }, () => readerOf(events()));
  await Promise.all(reads.map((read) => read()));
  const startMs = performance.now();
  expect(await Promise.all(reads.map((read) => read()))).toEqual(reads.map(() => 'event'));
  expect(performance.now() - startMs).toBeGreaterThan(95);
});

test('writes that were delayed by a busy event loop do not come in a burst', async () => {
  async function* events() {
    yield 'event';
  }
  const reads = Array.from({ length: 60 }, () => readerOf(events()));
  await Promise.all(reads.map((read) => read()));
  let written = 0;
  const writing = Promise.all(reads.map((read) => read().then(() => written++)));
  await turn();
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  for (let before = 0; before < reads.length; before = written) {
    await turn();
    expect(written - before).toBeLessThanOrEqual(32);
  }
  await writing;
});
