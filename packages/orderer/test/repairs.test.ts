/** Tests which damaged block is requested next. The whole-cluster tests cover the repair itself. */
import { Store } from '@cairn/store';
import { expect, test, vi } from 'vitest';
import { MemoryDisk } from '../../../test/support/memory.ts';
import type { Channel } from '../src/channel/channel.ts';
import type { OrdererRecord } from '../src/peers/orderer-record.ts';
import type { BlockRepair } from '../src/repair/block-repair.ts';
import { Repairs } from '../src/repair/repairs.ts';

function damagedChannel(name: string, members: readonly string[]): Channel {
  const repair: Partial<BlockRepair> = {
    wanted: [7],
    repairEntries: vi.fn(),
    requestFor: (number) => number,
  };
  const channel = {
    name,
    repair,
    damage: { count: 1 },
    standing: { commit: 1 },
    config: { members: members.map((member) => ({ name: member })) },
    scrub: function* () {},
  } as Partial<Record<keyof Channel, unknown>>;
  return channel as Channel;
}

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

test('a channel that the orderer has left is no longer scrubbed or repaired', () => {
  let steps = 0;
  const left = {
    ...damagedChannel('left', ['orderer1', 'orderer2']),
    scrub: function* () {
      for (;;) yield { damage: null, bytes: ++steps };
    },
  } as unknown as Channel;
  left.repair.accept = vi.fn();
  let channels = [left];
  const fetchBlock = vi.fn();
  const repairs = new Repairs(
    ordererWith(() => channels),
    fetchBlock,
  );
  repairs.tick();
  const read = steps;
  expect(read).toBeGreaterThan(0);
  channels = [];
  repairs.tick();
  expect(steps).toBe(read);
  fetchBlock.mock.calls[0]![1](new Uint8Array(1));
  expect(left.repair.accept).not.toHaveBeenCalled();
});

test('a damaged block that is unavailable on every member does not prevent the repair of other blocks', () => {
  const fetchBlock = vi.fn();
  const channels = [
    damagedChannel('alone', ['orderer1']),
    damagedChannel('shared', ['orderer1', 'orderer2']),
  ];
  const repairs = new Repairs(
    ordererWith(() => channels),
    fetchBlock,
  );
  for (let tick = 0; tick < 5; tick++) repairs.tick();
  const wanted = { orderer: 'orderer2', channel: 'shared', number: 7 };
  expect(fetchBlock).toHaveBeenCalledExactlyOnceWith(wanted, expect.any(Function));
});

test.each([
  ['a small file of large blocks is read slowly', 1e9, 1024 ** 2, 100 * 128 * 1024],
  ['a large file is read once a day', 864e9, 4_000, 100 * 1e6],
  ['a huge file is read at a bounded rate', 1e14, 4_096, 100 * 2 * 1024 ** 2],
])('the scrub is paced by bytes: %s', (_, diskBytes, bytes, expectedBytes) => {
  let readBytes = 0;
  const channel = damagedChannel('large', ['orderer1']);
  channel.scrub = function* () {
    for (;;) {
      readBytes += bytes;
      yield { damage: null, bytes, position: { part: 0, number: 0 } };
    }
  };
  const repairs = new Repairs(
    ordererWith(() => [channel], diskBytes),
    vi.fn(),
  );
  for (let tick = 0; tick < 100; tick += 1) repairs.tick();
  expect(Math.abs(readBytes - expectedBytes)).toBeLessThanOrEqual(bytes);
});

test('a long scrub resumes in the same channel after a restart', () => {
  const disk = new MemoryDisk({ schedule: (action) => action() });
  const starts: string[] = [];
  const channels = ['short', 'long'].map((name) => {
    const channel = damagedChannel(name, ['orderer1']);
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
    const repairs = new Repairs({ ...ordererWith(() => channels), store, diskReserve }, vi.fn());
    for (let tick = 0; tick < ticks; tick += 1) repairs.tick();
  }
  expect(starts).toEqual(['short at 0', 'long at 0', 'long at 5996']);
});
