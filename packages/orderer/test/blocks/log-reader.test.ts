import { toIndex } from '@cairn/raft';
import type { Disk } from '@cairn/store';
import { expect, test } from 'vitest';
import { LogReader, type LogSources } from '../../src/blocks/log-reader.ts';
import { Prefetcher } from '../../src/resources/prefetcher.ts';
import { RequestSlices, SLICE_MS } from '../../src/resources/request-slices.ts';
import { PacedClock } from '../support/paced-clock.ts';

test('refilling a catch-up window holds the event loop for one slice at a time', () => {
  const [APPENDS, READ_MS] = [64, 4];
  const clock = new PacedClock();
  const slices = new RequestSlices(clock);
  let next = 1;
  const refill = (): void => {
    while (next <= APPENDS && reader.entries(toIndex(next), toIndex(next + 1), 0)) next += 1;
  };
  const entries = (index: number) => {
    clock.nowMs += READ_MS;
    return [{ index, term: 1, kind: 'noop', block: null }];
  };
  const reader = new LogReader({
    log: { base: { index: APPENDS } },
    store: { entries },
    slices,
    prefetcher: new Prefetcher({} as Disk, clock, slices),
    readable: refill,
  } as unknown as LogSources);
  clock.soon(refill);
  clock.runFor(APPENDS * READ_MS);
  expect(next).toBe(APPENDS + 1);
  expect(Math.max(...clock.turnsMs)).toBeLessThan(SLICE_MS + READ_MS);
});
