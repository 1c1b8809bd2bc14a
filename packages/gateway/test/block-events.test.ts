/** Event streams share one log of encoded blocks, and take turns to write. */
import { setImmediate as turn } from 'node:timers/promises';
import type { ChannelClient, FollowOptions } from '@cairn/client';
import { cairnError } from '@cairn/transport';
import { expect, onTestFinished, test } from 'vitest';
import { blockEvents, LOGGED_EVENTS_MAX } from '../src/block-events.ts';
import { eventStreamResponse } from '../src/event-stream.ts';

/** A channel whose header streams the test feeds. `encoded` counts the serialized headers. */
function scriptedChannel(height: number) {
  const state = { height, encoded: 0, error: null as Error | null, open: [] as FollowOptions[] };
  const waiting = new Set<() => void>();
  const headerOf = (number: number) => ({
    number,
    hash: `hash-${number}`,
    toJSON: () => ++state.encoded,
  });
  async function* followHeaders(options: FollowOptions) {
    const { from, until = options.signal! } = options;
    state.open.push(options);
    try {
      for (let next = typeof from === 'object' ? from.number + 1 : Number(from); !until.aborted; ) {
        if (next < state.height) yield headerOf(next++);
        else if (state.error !== null) throw state.error;
        else await new Promise<void>((resolve) => waiting.add(resolve));
      }
    } finally {
      state.open.splice(state.open.indexOf(options), 1);
    }
  }
  const channel = { channelId: 'ab', followHeaders } as unknown as ChannelClient;
  const grow = async (count: number) => {
    state.height += count;
    for (const wake of waiting) wake();
    waiting.clear();
    await turn();
  };
  const open = (last = state.height - 1) => {
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const events = blockEvents(channel, { last, height: state.height }, stop.signal);
    const nextIds = async () => idsIn((await events.next()).value ?? '');
    return { nextIds, close: () => stop.abort() };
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
  await grow(3);
  expect([await stream.nextIds(), state.open.length]).toEqual([['5'], 2]);
  expect([await stream.nextIds(), state.open.length]).toEqual([['6', '7'], 1]);
});

test('a stalled stream delays no other, and resumes after the hash of its last block', async () => {
  const { state, grow, open } = scriptedChannel(5);
  const [stalled, fast] = [open(), open()];
  const firsts = Promise.all([stalled.nextIds(), fast.nextIds()]);
  await grow(1);
  await firsts;
  for (const count of [LOGGED_EVENTS_MAX, 2]) {
    await grow(count);
    expect(await fast.nextIds()).toHaveLength(count);
  }
  expect(await stalled.nextIds()).toEqual(['6']);
  expect(state.open[1]!.from).toEqual({ number: 5, hash: 'hash-5' });
  expect([await stalled.nextIds(), await stalled.nextIds()]).toEqual([['7'], ['8']]);
  expect(await stalled.nextIds()).toHaveLength(LOGGED_EVENTS_MAX - 1);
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

function readerOf(events: AsyncIterator<string>) {
  const reader = eventStreamResponse(events, null, () => {}).body!.getReader();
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
