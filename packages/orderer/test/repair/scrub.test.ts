/** The scrub reads every record at a bounded pace, and resumes after a restart. */
import { Store } from '@cairn/store';
import { MemoryDisk } from '@cairn/test/support/memory';
import { expect, test } from 'vitest';
import type { Channel } from '../../src/channel/channel.ts';
import type { OrdererRecord } from '../../src/peers/orderer-record.ts';
import { Scrub } from '../../src/repair/scrub.ts';

const channelNamed = (name: string): Channel =>
  ({ name, scrub: function* () {} }) as Partial<Record<keyof Channel, unknown>> as Channel;

const ordererWith = (channels: () => readonly Channel[], diskBytes = 0): OrdererRecord => {
  const turns: Partial<OrdererRecord['turns']> = {
    guard: (channel, work) => work(channel) === undefined,
  };
  const store = { scrubPosition: () => null } as OrdererRecord['store'];
  const ports = { disk: { diskBytes: () => diskBytes } } as OrdererRecord['ports'];
  return {
    ordererName: 'orderer1',
    channels,
    turns,
    store,
    ports,
  } as Partial<OrdererRecord> as OrdererRecord;
};

test('a channel that the orderer has left is no longer scrubbed', () => {
  let steps = 0;
  const left = channelNamed('left');
  left.scrub = function* () {
    for (;;) yield { damage: null, bytes: ++steps, position: { part: 0, number: 0 } };
  };
  let channels = [left];
  const scrub = new Scrub(ordererWith(() => channels));
  scrub.tick();
  const read = steps;
  expect(read).toBeGreaterThan(0);
  channels = [];
  scrub.tick();
  expect(steps).toBe(read);
});

test.each([
  ['a small file of large blocks is read slowly', 1e9, 1024 ** 2, 100 * 128 * 1024],
  ['a large file is read once a day', 864e9, 4_000, 100 * 1e6],
  ['a huge file is read at a bounded rate', 1e14, 4_096, 100 * 2 * 1024 ** 2],
])('the scrub is paced by bytes: %s', (_, diskBytes, bytes, expectedBytes) => {
  let readBytes = 0;
  const channel = channelNamed('large');
  channel.scrub = function* () {
    for (;;) {
      readBytes += bytes;
      yield { damage: null, bytes, position: { part: 0, number: 0 } };
    }
  };
  const scrub = new Scrub(ordererWith(() => [channel], diskBytes));
  for (let tick = 0; tick < 100; tick += 1) scrub.tick();
  expect(Math.abs(readBytes - expectedBytes)).toBeLessThanOrEqual(bytes);
});

test('a long scrub resumes in the same channel after a restart', () => {
  const disk = new MemoryDisk({ schedule: (action) => action() });
  const starts: string[] = [];
  const channels = ['short', 'long'].map((name) => {
    const channel = channelNamed(name);
    channel.scrub = function* (from) {
      starts.push(`${name} at ${from?.number ?? 0}`);
      for (let number = 0; name === 'long'; number += 1) {
        yield { damage: null, bytes: 1, position: { part: 4, number } };
      }
    };
    return channel;
  });
  for (const ticks of [3_500, 1]) {
    const store = Store.open(disk, { directory: () => 1 });
    const diskReserve = { isSpent: false } as OrdererRecord['diskReserve'];
    const scrub = new Scrub({ ...ordererWith(() => channels), store, diskReserve });
    for (let tick = 0; tick < ticks; tick += 1) scrub.tick();
  }
  expect(starts).toEqual(['short at 0', 'long at 0', 'long at 5996']);
});
