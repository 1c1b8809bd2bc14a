/** The scrub reads every record at a bounded pace, and resumes after a restart. */
import { Store } from '@cairn/store';
import { MemoryDisk } from '@cairn/test/support/memory';
import { expect, test } from 'vitest';
import { Scrub, type ScrubbedChannel } from '../../src/maintenance/scrub.ts';
import { SLICE_MS } from '../../src/resources/pacer.ts';
import { PacedClock, runUnguarded } from '../support/paced-clock.ts';

/** `read` returns the size of a record, or null after the last record. */
const channelOf = (name: string, read: (number: number) => number | null): ScrubbedChannel => ({
  name,
  damage: { note: () => null },
  *scrub(from) {
    for (let number = from?.number ?? 0; ; number += 1) {
      const bytes = read(number);
      if (bytes === null) return;
      yield { damage: null, bytes, position: { part: 4, number } };
    }
  },
});

const newDisk = () => new MemoryDisk({ schedule: (action) => action() });

function start(channels: readonly ScrubbedChannel[], diskBytes = 0, disk = newDisk()) {
  const clock = new PacedClock();
  const scrub = new Scrub({
    clock,
    pacer: clock.pacer,
    store: Store.open(disk, { directory: () => 1 }),
    disk: { diskBytes: () => diskBytes },
    diskReserve: { isSpent: false },
    channels: () => channels,
    channel: (name) => channels.find((each) => each.name === name),
    runOrFail: (_, work) => runUnguarded(work),
  });
  scrub.start();
  return { clock, scrub };
}

test('a channel that the orderer has left is no longer scrubbed', () => {
  let steps = 0;
  const channels = [channelOf('left', () => ++steps)];
  const { clock } = start(channels);
  clock.runFor(100);
  expect(steps).toBe(2);
  channels.pop();
  clock.runFor(1_000);
  expect(steps).toBe(2);
});

test.each([
  ['a small file of large blocks is read slowly', 1e9, 1024 ** 2, 100 * 128 * 1024],
  ['a large file is read once a day', 864e9, 4_000, 100 * 1e6],
  ['a huge file is read at a bounded rate', 1e14, 4_096, 100 * 2 * 1024 ** 2],
])('the scrub is paced by bytes: %s', (_, diskBytes, bytes, expectedBytes) => {
  let readBytes = 0;
  const read = (): number => {
    readBytes += bytes;
    return bytes;
  };
  start([channelOf('large', read)], diskBytes).clock.runFor(10_000);
  expect(Math.abs(readBytes - expectedBytes)).toBeLessThanOrEqual(bytes);
});

test('the scrub of a large file does not block the event loop, however slow its records are', () => {
  const readSlowly = (): number => {
    clock.nowMs += 0.125;
    return 32;
  };
  const { clock } = start([channelOf('slow', readSlowly)], 60e9);
  clock.runFor(2_000);
  expect(Math.max(...clock.turnsMs)).toBe(SLICE_MS);
});

test('the age of the scrub grows until a pass over all channels is complete', () => {
  const channels = ['one', 'two'].map((name) => channelOf(name, (at) => (at < 100 ? 1 : null)));
  const { clock, scrub } = start(channels);
  clock.runFor(9_000);
  expect(scrub.ageMs).toBe(9_000);
  clock.runFor(2_000);
  expect(scrub.ageMs).toBeLessThanOrEqual(1_000);
});

test('a long scrub resumes in the same channel after a restart', () => {
  const disk = newDisk();
  const reads: string[] = [];
  const channels = ['short', 'long'].map((name) =>
    channelOf(name, (number) => {
      reads.push(`${name} at ${number}`);
      return name === 'long' ? 1 : null;
    }),
  );
  start(channels, 0, disk).clock.runFor(350_000);
  expect(reads.splice(0).slice(0, 2)).toEqual(['short at 0', 'long at 0']);
  start(channels, 0, disk).clock.runFor(100);
  expect(reads[0]).toBe('long at 6000');
});
