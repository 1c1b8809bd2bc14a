import { type MemberId, NO_MEMBER } from '@cairn/raft';
import { expect, test } from 'vitest';
import { PeerActivity, type RaftGroup } from '../../src/state/peer-activity.ts';

/** Runs member 1 without a leader for ten seconds, in which it hears only from `heard`. */
function hasBeenCutOff(voters: number[], outgoing: number[], heard: number[]): boolean {
  let nowMs = 0;
  const peers = new PeerActivity({
    clock: { monotonicMs: () => nowMs },
    raft: { id: 1, leader: NO_MEMBER, commit: 0, conf: { voters, outgoing } },
    log: { config: { raft: { tickMs: 100, electionTicks: 10 } } },
  } as unknown as RaftGroup);
  for (; nowMs < 10_000; nowMs += 500)
    for (const member of heard) peers.received(member as MemberId, nowMs);
  return peers.hasBeenCutOff;
}

test('a member is cut off unless it hears from a majority of the voters', () => {
  expect(hasBeenCutOff([1, 2, 3], [], [])).toBe(true);
  expect(hasBeenCutOff([1, 2, 3], [], [2])).toBe(false);
  expect(hasBeenCutOff([1], [], [])).toBe(false);
});

test('during a membership change, it also needs a majority of the outgoing voters', () => {
  expect(hasBeenCutOff([1], [1, 2, 3], [])).toBe(true);
  expect(hasBeenCutOff([1, 4, 5], [1, 2, 3], [4, 5])).toBe(true);
  expect(hasBeenCutOff([1, 4, 5], [1, 2, 3], [2, 4])).toBe(false);
});
