import fc from 'fast-check';
import { expect, test } from 'vitest';
import { BYTES_IN_FLIGHT_MAX, FRAMES_IN_FLIGHT_MAX, Window } from '../../src/submit/window.ts';

const smallFrame = {
  sentAtMs: 0,
  bytes: 1_000,
  bytesAhead: 0,
  isIndivisible: false,
  timeoutMs: 2_000,
};

/** Counts how many one-byte frames the window admits, then releases them. */
function roomOf(window: Window): number {
  let frames = 0;
  for (; window.isOpen; frames++) window.enter({ ...smallFrame, bytes: 1 });
  for (let i = 0; i < frames; i++) window.leave(1);
  return frames;
}

test('the window is halved only once if attempts that started together time out', () => {
  const window = new Window();
  const { shrunk } = window;
  for (let i = 0; i < 8; i++) window.timedOut(shrunk);
  expect(roomOf(window)).toBe(FRAMES_IN_FLIGHT_MAX / 2);
  window.timedOut(window.shrunk);
  expect(roomOf(window)).toBe(FRAMES_IN_FLIGHT_MAX / 4);
});

test('the window grows by about one frame after every frame in it has received a reply', () => {
  const window = new Window();
  window.timedOut(window.shrunk);
  for (let i = 0; i < 17; i++) window.onReply();
  expect(roomOf(window)).toBe(17);
});

test('the window always admits at least one frame and never more than the maximum', () => {
  const events = fc.array(fc.constantFrom('answered', 'timedOut' as const), { maxLength: 200 });
  fc.assert(
    fc.property(events, (all) => {
      const window = new Window();
      for (const event of all) {
        if (event === 'answered') window.onReply();
        else window.timedOut(window.shrunk);
        const frames = roomOf(window);
        expect(frames).toBeGreaterThanOrEqual(1);
        expect(frames).toBeLessThanOrEqual(FRAMES_IN_FLIGHT_MAX);
      }
    }),
  );
});

test('the window is closed while too many bytes are in flight', () => {
  const window = new Window();
  window.enter({ ...smallFrame, bytes: BYTES_IN_FLIGHT_MAX });
  expect(window.isOpen).toBe(false);
  window.leave(BYTES_IN_FLIGHT_MAX);
  expect(window.isOpen).toBe(true);
});

test('a backlog beyond the smallest window is not mistaken for distance', () => {
  const window = new Window();
  // The link has a round trip of 400 ms, and carries 25 bytes per millisecond.
  for (let bytesAhead = 0; bytesAhead < 20_000; bytesAhead += 1_000) {
    window.noteLatency({ ...smallFrame, bytesAhead }, 440 + bytesAhead / 25, 'reply');
  }
  window.enter({ ...smallFrame, bytes: 20_000 });
  expect(window.isOpen).toBe(false);
});

test('after timeouts, the byte limit is small, and the only frame may use all of it', () => {
  const window = new Window();
  window.noteLatency({ ...smallFrame, bytesAhead: 10_000 }, 2_000, 'timeout');
  for (let count = 0; count < 5; count++) window.timedOut(window.shrunk);
  expect([roomOf(window), window.frameBytesMax]).toEqual([1, 8 * 1024]);
});

test('the timeout of a lone small frame does not lower the byte limit', () => {
  const window = new Window();
  window.noteLatency(smallFrame, 2_000, 'timeout');
  window.enter({ ...smallFrame, sentAtMs: 2_000, bytes: 1_000_000 });
  expect(window.isOpen).toBe(true);
});

test('a lowered byte limit lasts while it is reached, and is lifted one timeout later', () => {
  const window = new Window();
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

test('one fast reply does not multiply the byte limit of a narrow link', () => {
  const window = new Window();
  window.noteLatency(smallFrame, 35, 'reply');
  window.noteLatency({ ...smallFrame, bytesAhead: 29_000 }, 1_000, 'reply');
  window.noteLatency({ ...smallFrame, sentAtMs: 1_000, bytesAhead: 9_000 }, 1_100, 'reply');
  window.enter({ ...smallFrame, sentAtMs: 1_100, bytes: 20_000 });
  expect(window.isOpen).toBe(false);
});

const largeFrame = { ...smallFrame, bytes: 100_000, isIndivisible: true };

/** Counts how many large frames the window admits, then releases them. */
function largeRoomOf(window: Window, sentAtMs: number): number {
  let frames = 0;
  for (; window.isOpen; frames++) window.enter({ ...largeFrame, sentAtMs });
  for (let i = 0; i < frames; i++) window.leave(largeFrame.bytes);
  return frames;
}

test('under overload, a slow reply costs a large frame until the distance is measured again', () => {
  const window = new Window();
  window.noteLatency(smallFrame, 35, 'reply');
  window.noteOverload(0, 2_000);
  const roomAfterReply = (framesAhead: number): number => {
    window.noteLatency({ ...largeFrame, bytesAhead: framesAhead * largeFrame.bytes }, 510, 'reply');
    return largeRoomOf(window, 510);
  };
  expect([2, 1, 0, 1].map(roomAfterReply)).toEqual([2, 1, 2, 3]);
});

test('large frames regain a second slot after a pause, which doubles with each timeout', () => {
  const window = new Window();
  const timeOut = (atMs: number) =>
    window.noteLatency(
      { ...largeFrame, sentAtMs: atMs - 2_000, bytesAhead: 100_000 },
      atMs,
      'timeout',
    );
  const roomAfterReply = (atMs: number): number => {
    window.noteOverload(atMs, 2_000);
    window.noteLatency({ ...largeFrame, sentAtMs: atMs - 900 }, atMs, 'reply');
    return largeRoomOf(window, atMs);
  };
  timeOut(2_000);
  expect([3_000, 4_000].map(roomAfterReply)).toEqual([1, 2]);
  timeOut(6_000);
  expect([7_000, 8_000, 9_000, 10_000].map(roomAfterReply)).toEqual([1, 1, 1, 2]);
});
