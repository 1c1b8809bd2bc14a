import { expect, test } from 'vitest';
import { DiskWatch, HUNG_WRITE_MS, SUSTAINED_SECONDS } from '../../src/resources/disk-watch.ts';

function startWatch() {
  const watch = new DiskWatch();
  let completedWrites = 0;
  return {
    watch,
    idle(forMs: number): void {
      for (let atMs = 0; atMs < forMs; atMs += 100) watch.tick({ writingMs: 0, completedWrites });
    },
    /** Writes without a pause. */
    write(writeMs: number, forMs: number): void {
      const before = completedWrites;
      for (let atMs = 100; atMs <= forMs; atMs += 100) {
        completedWrites = before + Math.floor(atMs / writeMs);
        watch.tick({ writingMs: atMs % writeMs, completedWrites });
      }
    },
  };
}

test('a write hangs once it has been pending for ten ticks, until it finishes', () => {
  const { watch, write } = startWatch();
  write(60_000, HUNG_WRITE_MS - 100);
  expect(watch).toMatchObject({ isFast: false, isHung: false, isSlow: false });
  watch.tick({ writingMs: HUNG_WRITE_MS, completedWrites: 0 });
  expect(watch).toMatchObject({ isHung: true, isSlow: false });
  watch.tick({ writingMs: 50, completedWrites: 1 });
  expect(watch.isHung).toBe(false);
});

test('late ticks of a busy or suspended process make no write slow', () => {
  const { watch } = startWatch();
  for (let tick = 0; tick < 100; tick++) {
    watch.tick({ writingMs: 60_000, completedWrites: Math.floor(tick / 3) });
    expect(watch.isFast).toBe(true);
  }
});

test.each([
  [400, false],
  [700, true],
  [3_000, true],
])('sustained writes of %i ms make the disk slow: %s', (writeMs, isSlow) => {
  const { watch, write } = startWatch();
  write(writeMs, 1_000 * SUSTAINED_SECONDS);
  expect(watch.isSlow).toBe(isSlow);
});

test('an occasional slow write among fast ones does not make the disk slow', () => {
  const { watch, write } = startWatch();
  for (let round = 0; round < 20; round++) {
    write(900, 900);
    write(5, 3_000);
    expect(watch).toMatchObject({ isSlow: false, isFast: true });
  }
});

test('rare writes make the disk slow if all of them are slow', () => {
  const { watch, write, idle } = startWatch();
  for (let round = 0; round < 20; round++) {
    write(700, 700);
    idle(4_300);
  }
  expect(watch.isSlow).toBe(true);
});

test.each([
  ['fast writes', 5_000],
  ['no writes', 40_000],
])('a slow disk recovers with %s after %i ms', (kind, afterMs) => {
  const { watch, write, idle } = startWatch();
  const pass = (forMs: number) => (kind === 'no writes' ? idle(forMs) : write(5, forMs));
  write(700, 14_000);
  pass(afterMs - 1_000);
  expect(watch).toMatchObject({ isSlow: true, isFast: false });
  pass(1_000);
  expect(watch).toMatchObject({ isSlow: false, isFast: true });
});
