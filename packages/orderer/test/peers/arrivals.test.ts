import { describe, expect, test } from 'vitest';
import { Arrivals } from '../../src/peers/arrivals.ts';

/** Creates one orderer's replay protection for a peer, and feeds it that peer's frames. */
function arriving() {
  let drawn = 0;
  const bytes = () => Uint8Array.of(0xff, 0, 0, 0, 0, 0, 0, ++drawn);
  const arrivals = new Arrivals({ bytes });
  const frame = (start: number, count: number, response = 0, challenge = 0) =>
    arrivals.classify({ start, count, challenge, response });
  const open = (start: number, count: number) =>
    frame(start, count, arrivals.greeting.challenge, start);
  return { arrivals, frame, open };
}

describe('frames from a peer process', () => {
  test('are accepted only after that process has responded to the challenge', () => {
    const { arrivals, frame, open } = arriving();
    expect([frame(7, 100, 0, 7), arrivals.isOpen]).toEqual(['unproven', false]);
    expect([open(7, 101), arrivals.isOpen]).toEqual(['opened', true]);
    expect([frame(7, 100), frame(7, 101), frame(7, 102)]).toEqual([
      ...['repeated', 'repeated', 'accepted'],
    ]);
  });

  test('are accepted once, in any order within the window', () => {
    const { frame, open } = arriving();
    open(7, 1);
    const counts = Array.from({ length: 3_000 }, (_, at) => at + 2);
    const shuffled = counts.map((count, at) => counts[at ^ 1] ?? count);
    for (const count of shuffled) expect(frame(7, count)).toBe('accepted');
    for (const count of shuffled) expect(frame(7, count)).toBe('repeated');
    expect(frame(7, 9_000)).toBe('accepted');
    expect([frame(7, 9_000 - 1_024), frame(7, 9_000 - 1_023)]).toEqual(['repeated', 'accepted']);
    expect(frame(7, 9_000 - 1_023)).toBe('repeated');
  });

  test('are rejected once the peer has restarted as a new process, even with a replayed challenge response', () => {
    const { arrivals, frame, open } = arriving();
    open(7, 50);
    const { challenge } = arrivals.greeting;
    expect(frame(8, 1, challenge - 1)).toBe('unproven');
    expect(frame(7, 51)).toBe('accepted');
    expect(frame(8, 2, challenge)).toBe('opened');
    expect([frame(7, 52), frame(7, 53, challenge)]).toEqual(['unproven', 'unproven']);
    expect(frame(8, 3)).toBe('accepted');
  });
});

describe('a peer process that was running before this orderer started is recognized', () => {
  test('by a challenge response in its first frame', () => {
    expect(arriving().open(7, 101)).toBe('rejoined');
  });

  test.each([
    ['the answer to an earlier process of this orderer', 99, 7],
    ['a message of Raft, as a leader sends', 0, 0],
  ])('by %s', (_, response, challenge) => {
    const { frame, open } = arriving();
    expect(frame(7, 100, response, challenge)).toBe('unproven');
    expect(open(7, 101)).toBe('rejoined');
  });
});

test('a challenge gets its response in the next heartbeat frame', () => {
  const { arrivals, frame } = arriving();
  expect(arrivals.greeting.response).toBe(0);
  frame(7, 1, 0, 33);
  expect(arrivals.greeting.response).toBe(33);
  frame(7, 2);
  expect(arrivals.greeting.response).toBe(33);
});
