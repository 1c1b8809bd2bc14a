/** How the console replays an election. */
import type { LiveStep } from '@cairn/transport';
import { expect, test } from 'vitest';
import { Replay } from '../../src/model/election.ts';

const at = (atMs: number) => ({ atMs, term: 4 });
const requested = (atMs: number, to: string, isPreVote: boolean): LiveStep => ({
  ...at(atMs),
  what: 'asked',
  to,
  isPreVote,
});
const granted = (atMs: number, isPreVote: boolean): LiveStep => ({
  ...at(atMs),
  what: 'granted',
  to: 'one',
  isPreVote,
});

/** The leader "old" has exited, and "two" and "three" elect "one". */
function replayed(): Replay {
  const replay = new Replay();
  replay.add('two', [
    { ...at(1), what: 'leaderLost', name: 'old' },
    granted(12, true),
    granted(23, false),
  ]);
  replay.add('one', [
    { ...at(2), what: 'leaderLost', name: 'old' },
    { ...at(10), what: 'role', role: 'pre-candidate' },
    ...['two', 'three'].map((to) => requested(11, to, true)),
    { ...at(20), what: 'role', role: 'candidate' },
    ...['two', 'three'].map((to) => requested(21, to, false)),
    { ...at(30), what: 'role', role: 'leader' },
  ]);
  replay.add('three', [granted(13, true), granted(24, false)]);
  return replay;
}

test('election events from several orderers are replayed in chronological order', () => {
  const replay = replayed();
  const scenes = Array.from({ length: 6 }, () => replay.next(100)!);
  expect(scenes.map(({ text }) => text)).toEqual([
    'old is no longer the leader',
    'one requests pre-votes',
    'three and two would vote for one',
    'one requests votes in term 4',
    'three and two vote for one',
    'one leads in term 4',
  ]);
  expect(scenes[1]!.roles).toEqual(new Map([['one', 'pre-candidate']]));
  expect(scenes[3]!.arrows).toEqual([
    { from: 'one', to: 'two', kind: 'asked' },
    { from: 'one', to: 'three', kind: 'asked' },
  ]);
  expect(replay.next(100)).toBeNull();
  expect(replay.isOver).toBe(true);
});

test('an election step is not shown while reports from other orderers could still change it', () => {
  const replay = replayed();
  expect(replay.next(0)).toBeNull();
  expect(replay.next(5)?.text).toBe('old is no longer the leader');
  expect(replay.next(5)).toBeNull();
  expect(replay.isOver).toBe(false);
});
