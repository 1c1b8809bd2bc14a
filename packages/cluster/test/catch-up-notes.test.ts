import type { ChannelStatus } from '@cairn/client/administration';
import type { ProblemCode } from '@cairn/transport';
import { expect, test } from 'vitest';
import { CatchUpNotes } from '../src/channels/catch-up-notes.ts';

const HEIGHT = 30_000_000;

const statusWith = (height: number, code: ProblemCode = 'MEMBER_LAGS') =>
  ({
    channel: 'mychannel',
    height: HEIGHT,
    members: [{ name: 'orderer4', state: 'follower', height, lag: HEIGHT - height }],
    problems: [{ code, members: ['orderer4'] }],
  }) as unknown as ChannelStatus;

test('the notes show the time left, and name seeding only if that exceeds an hour', () => {
  const notes = new CatchUpNotes(['orderer4'], 0);
  expect([notes.isDue(9_000), notes.isDue(10_000)]).toEqual([false, true]);
  expect(notes.next([statusWith(50_000)], 10_000)).toEqual([
    'mychannel: orderer4 has 50,000 of 30,000,000 blocks.',
  ]);
  expect(notes.next([statusWith(100_000)], 20_000)[0]).toMatch(
    /100 minutes more\. .*Seed a member/,
  );
  expect(notes.next([statusWith(200_000)], 30_000)[0]).toMatch(/50 minutes more\.$/);
});

test('a member that rejects a block is not described as catching up', () => {
  const notes = new CatchUpNotes(['orderer4'], 0);
  expect(notes.next([statusWith(990, 'BLOCK_REJECTED')], 10_000)).toEqual([
    expect.stringContaining('orderer4 keeps rejecting a block'),
  ]);
});
