import { expect, test } from 'vitest';
import {
  BYTES_IN_FLIGHT_MAX,
  FRAMES_IN_FLIGHT_MAX,
  FrameWindow,
} from '../../src/flow-control/frame-window.ts';

const smallFrame = {
  sentAtMs: 0,
  bytes: 1_000,
  bytesAhead: 0,
  isIndivisible: false,
  timeoutMs: 2_000,
};

/** Counts how many one-byte frames the window admits, then releases them. */
function roomOf(window: FrameWindow): number {
  let frames = 0;
  for (; window.isOpen; frames++) window.enter({ ...smallFrame, bytes: 1 });
  for (let i = 0; i < frames; i++) window.leave(1);
  return frames;
}

test('the window limits the number of frames', () => {
  expect(roomOf(new FrameWindow())).toBe(FRAMES_IN_FLIGHT_MAX);
});

test('the window is closed while too many bytes are in flight', () => {
  const window = new FrameWindow();
  window.enter({ ...smallFrame, bytes: BYTES_IN_FLIGHT_MAX });
  expect(window.isOpen).toBe(false);
  window.leave(BYTES_IN_FLIGHT_MAX);
  expect(window.isOpen).toBe(true);
});

test('a backlog beyond the smallest window is not mistaken for distance', () => {
  const window = new FrameWindow();
  // The link has a round trip of 400 ms, and carries 25 bytes per millisecond.
  for (let bytesAhead = 0; bytesAhead < 20_000; bytesAhead += 1_000) {
    window.noteLatency({ ...smallFrame, bytesAhead }, 440 + bytesAhead / 25, 'reply');
  }
  window.enter({ ...smallFrame, bytes: 20_000 });
  expect(window.isOpen).toBe(false);
});

test('the timeout of a lone small frame does not lower the byte limit', () => {
  const window = new FrameWindow();
  window.noteLatency(smallFrame, 2_000, 'timeout');
  window.enter({ ...smallFrame, sentAtMs: 2_000, bytes: 1_000_000 });
  expect(window.isOpen).toBe(true);
});

test('a lowered byte limit lasts while it is reached, and is lifted one timeout later', () => {
  const window = new FrameWindow();
  window.noteLatency({ ...smallFrame, bytesAhead: 100_000 }, 2_000, 'timeout');
  const isOpenAfter = (sentAtMs: number, bytes: number): boolean => {
    window.enter({ ...smallFrame, sentAtMs, bytes });
    const { isOpen } = window;
    window.leave(bytes);
    return isOpen;
  };
  for (const nowMs of [3_000, 4_500, 6_000]) expect(isOpenAfter(nowMs, 100_000)).toBe(false);
  expect(isOpenAfter(7_500, 1_000)).toBe(true);
  expect(isOpenAfter(8_001, 100_000)).toBe(true);
});

const largeFrame = { ...smallFrame, bytes: 100_000, isIndivisible: true };

/** Counts how many large frames the window admits, then releases them. */
function largeRoomOf(window: FrameWindow, sentAtMs: number): number {
  let frames = 0;
  for (; window.isOpen; frames++) window.enter({ ...largeFrame, sentAtMs });
  for (let i = 0; i < frames; i++) window.leave(largeFrame.bytes);
  return frames;
}

test.each([
  { tookMs: 400, frames: FRAMES_IN_FLIGHT_MAX },
  { tookMs: 600, frames: 10 },
  { tookMs: 1_000, frames: 10 },
  { tookMs: 1_001, frames: 4 },
])('if eight frames take $tookMs of 2,000 ms, $frames may follow', ({ tookMs, frames }) => {
  const window = new FrameWindow();
  window.noteLatency(smallFrame, 35, 'reply');
  window.noteLatency({ ...largeFrame, bytesAhead: 7 * largeFrame.bytes }, tookMs, 'reply');
  expect(largeRoomOf(window, tookMs)).toBe(frames);
});

test('late replies halve the load until the distance is measured, and then the load grows', () => {
  const window = new FrameWindow();
  window.noteLatency(smallFrame, 35, 'reply');
  const roomAfterReply = (frames: number): number => {
    const bytesAhead = (frames - 1) * largeFrame.bytes;
    window.noteLatency({ ...largeFrame, bytesAhead }, 1_200, 'reply');
    return largeRoomOf(window, 1_200);
  };
  expect([4, 2, 1, 2, 3].map(roomAfterReply)).toEqual([2, 1, 2, 3, 5]);
});

test.each([
  { distanceMs: 50, tookMs: 50, frames: 16 },
  { distanceMs: 250, tookMs: 250, frames: 8 },
  { distanceMs: 450, tookMs: 450, frames: 6 },
  { distanceMs: 50, tookMs: 100, frames: 6 },
])(
  'after a stall, if four frames take $tookMs ms at a distance of $distanceMs ms, $frames may follow',
  ({ distanceMs, tookMs, frames }) => {
    const window = new FrameWindow();
    window.noteLatency(smallFrame, distanceMs, 'reply');
    window.noteLatency({ ...largeFrame, bytesAhead: 7 * largeFrame.bytes }, 1_500, 'reply');
    const fourth = { ...largeFrame, sentAtMs: 1_500, bytesAhead: 3 * largeFrame.bytes };
    window.noteLatency(fourth, 1_500 + tookMs, 'reply');
    expect(largeRoomOf(window, 1_500 + tookMs)).toBe(frames);
  },
);
