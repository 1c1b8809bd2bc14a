import type { DiskOperation } from '@cairn/store';
import { describe, expect, test } from 'vitest';
import { type DiskTransaction, observerOf } from '../oracle/observer.ts';
import { SimulatedDisk } from './disk.ts';
import { DiskContent } from './disk-content.ts';
import { createRng } from './random.ts';
import { World } from './world.ts';

const key = (text: string) => Buffer.from(text, 'latin1');
const put = (text: string, value: string): DiskOperation => ({
  type: 'put',
  key: key(text),
  value: Buffer.from(value),
});

function openDisk(seed = 1) {
  const world = new World();
  const issued: DiskTransaction[] = [];
  const observer = observerOf([{ diskIssued: (_, transaction) => void issued.push(transaction) }]);
  const disk = new SimulatedDisk(world, createRng(seed, 'disk'), 'orderer1', observer);
  const errors: string[] = [];
  const open = () =>
    disk.open({
      enter: (run) => run(),
      moment: () => true,
      fatal: (error) => errors.push((error as Error & { code: string }).code),
    });
  return { world, disk, errors, issued, open };
}

describe('a simulated disk', () => {
  test('makes a transaction visible once it is durable, and completes transactions in order', () => {
    const { world, open } = openDisk();
    const port = open();
    const done: number[] = [];
    port.commit([put('tablea1', 'x')], () => done.push(1));
    port.commit([put('tablea2', 'y')], () => done.push(2));
    expect(port.get(key('tablea1'))).toBeUndefined();
    world.runFor(1_000);
    expect(done).toEqual([1, 2]);
    expect(Buffer.from(port.get(key('tablea2'))!).toString()).toBe('y');
  });

  test('keeps a prefix of the pending transactions after a crash', () => {
    const kept = new Set<number>();
    for (let seed = 1; seed <= 40; seed++) {
      const { disk, open } = openDisk(seed);
      const port = open();
      for (const name of ['a', 'b', 'c']) port.commit([put(`table${name}1`, name)], () => {});
      disk.crash();
      const there = ['a', 'b', 'c'].map(
        (name) => disk.content.get(key(`table${name}1`)) !== undefined,
      );
      expect([...there].sort().reverse()).toEqual(there);
      kept.add(there.filter(Boolean).length);
    }
    expect([...kept].sort()).toEqual([0, 1, 2, 3]);
  });

  test('reports a channel as rebuilt only if its creation survived the crash', () => {
    const name = Buffer.concat([Buffer.alloc(40), Buffer.from('\x01a')]);
    const creation: DiskOperation[] = [
      { type: 'put', key: key('\x02\0\0\0\x01'), value: name },
      { type: 'put', key: key('\x10\0\0\0\x01S'), value: Buffer.alloc(48) },
    ];
    const outcomes = new Set<boolean>();
    for (let seed = 1; seed <= 10; seed++) {
      const { disk, issued, open } = openDisk(seed);
      open().commit(creation, () => {});
      disk.crash();
      const hasSurvived = disk.content.keys().length > 0;
      open().commit(creation, () => {});
      expect(issued[1]!.rebuiltChannels).toEqual(hasSurvived ? ['a'] : []);
      outcomes.add(hasSurvived);
    }
    expect(outcomes.size).toBe(2);
  });

  test('that fakes syncs loses the unsynced writes in a crash, unless it resumes real syncs first', () => {
    const { world, disk, open } = openDisk();
    const write = (text: string) => {
      open().commit([put(text, 'x')], () => {});
      world.runFor(1_000);
    };
    const isThere = (text: string) => disk.content.get(key(text)) !== undefined;
    write('tablea1');
    disk.lie();
    write('tablea2');
    expect(disk.stopLying()).toBe(true);
    disk.crash();
    disk.lie();
    write('tablea3');
    expect(isThere('tablea3'), 'as long as the process lives').toBe(true);
    disk.crash();
    expect(['tablea1', 'tablea2', 'tablea3'].map(isThere)).toEqual([true, true, false]);
    expect(disk.stopLying(), 'the crash ended it').toBe(false);
  });

  test('resumes immediately when a long stall ends early', () => {
    const { world, disk, open } = openDisk();
    disk.behaviour.stalledUntilMs = 25_000;
    let isDone = false;
    open().commit([put('tablea1', 'x')], () => {
      isDone = true;
    });
    world.runFor(2_000);
    expect(isDone).toBe(false);
    disk.behaviour.stalledUntilMs = world.nowMs;
    world.runFor(1_000);
    expect(isDone).toBe(true);
  });

  test('stops the process when it stalls for too long', () => {
    const { world, disk, errors, open } = openDisk();
    disk.behaviour.stalledUntilMs = 100_000;
    open().commit([put('tablea1', 'x')], () => {});
    world.runFor(40_000);
    expect(errors).toEqual(['WRITE_STALLED']);
  });

  test("corrupts only its own copy of a value, not the writer's buffer", () => {
    const { world, disk, open } = openDisk();
    const value = Buffer.from('0123456789');
    open().commit([{ type: 'put', key: key('tablea1'), value }], () => {});
    world.runFor(1_000);
    disk.damage('bitFlip');
    expect(value.toString()).toBe('0123456789');
    expect(Buffer.from(disk.content.get(key('tablea1'))!).toString()).not.toBe('0123456789');
  });
});

/** Key generators for each kind of table: strings, consecutive numbers and sparse numbers. */
const namings: readonly (readonly [string, (table: number, number: number) => string])[] = [
  ['texts', (table, number) => `tabl${table}x${number}`],
  ['numbers', (table, number) => numbered(table, number)],
  ['numbers far apart', (table, number) => numbered(table, number * 1_000)],
];

function numbered(table: number, number: number): string {
  const name = `\x10\0\0\0\x01${'BLN'[table]}`;
  if (number === 0) return name;
  const digits = Buffer.alloc(8);
  digits.writeUInt32BE(number - 1, 4);
  return name + digits.toString('latin1');
}

test.each(namings)('range queries on a disk match a sorted list: %s', (_, named) => {
  const rng = createRng(5, 'content');
  const content = new DiskContent();
  const model = new Map<string, string>();
  const draw = () => named(rng.below(3), rng.below(60));
  for (let step = 0; step < 2_000; step++) {
    const name = draw();
    if (rng.happens(0.3)) {
      content.apply([{ type: 'remove', key: key(name) }]);
      model.delete(name);
    } else {
      content.apply([put(name, String(step))]);
      model.set(name, String(step));
    }
    const [from, to] = [draw(), draw()];
    const reverse = rng.happens(0.5);
    const limit = rng.between(1, 5);
    const expected = [...model.keys()].sort().filter((each) => each >= from && each < to);
    if (reverse) expected.reverse();
    const found = content.range({ from: key(from), to: key(to), reverse, limit });
    const texts = found.map((each) => Buffer.from(each.key).toString('latin1'));
    expect(texts).toEqual(expected.slice(0, limit));
  }
  expect(content.copy().keys()).toEqual([...model.keys()].sort());
});
