import { afterAll, expect, test, vi } from 'vitest';
import type { ChannelInfo, ChannelStatus } from '../../src/model/api.ts';
import type { OrdererState } from '../../src/model/channel-watch.ts';

// The module reads the width of the screen when it is loaded.
vi.stubGlobal('screen', { width: 1_280 });
afterAll(() => void vi.unstubAllGlobals());
const { ChannelWatch } = await import('../../src/model/channel-watch.ts');

/** The leader has three blocks in term 2, and orderer2 has nine blocks in term 7. */
function watchWith(role: OrdererState['role'], problems: readonly object[]) {
  const info = { channel: 'mychannel', channelId: 'ab'.repeat(32), height: 2, term: 1 };
  const watch = new ChannelWatch(info as ChannelInfo, () => {});
  const common = { leader: 'orderer1', heardAtMs: 0 };
  watch.orderers.set('orderer1', { ...common, role: 'leader', height: 3, term: 2 });
  watch.orderers.set('orderer2', { ...common, role, height: 9, term: 7 });
  vi.spyOn(watch.status, 'current', 'get').mockReturnValue({ problems } as ChannelStatus);
  return watch;
}

test("a stopped copy does not determine the channel's height or term", () => {
  const { height, term } = watchWith('stopped', []);
  expect({ height, term }).toEqual({ height: 3, term: 2 });
});

test('a forked copy is ignored even if it claims to be a follower, as in release 0.13', () => {
  const { height, term } = watchWith('follower', [
    { code: 'CHANNEL_FORKED', members: ['orderer2'] },
  ]);
  expect({ height, term }).toEqual({ height: 3, term: 2 });
});

test('a follower counts if its problem is not a fork, or if another member is forked', () => {
  const { height, term } = watchWith('follower', [
    { code: 'DISK_FULL', members: ['orderer2'] },
    { code: 'CHANNEL_FORKED', members: ['orderer3'] },
  ]);
  expect({ height, term }).toEqual({ height: 9, term: 7 });
});

test('while two histories run, the height, term and leader are not those of the unapproved one', () => {
  const watch = watchWith('leader', []);
  const members = ['orderer2', 'orderer1'].map((name) => ({ name, role: 'voter' }));
  Object.assign(watch.info, { height: 9, term: 7, leader: 'orderer2', members });
  watch.orderers.delete('orderer1');
  const problems: readonly object[] = [{ code: 'TWO_HISTORIES', members: ['orderer2'] }];
  const status = { height: 3, term: 2, problems } as ChannelStatus;
  vi.spyOn(watch.status, 'current', 'get').mockReturnValue(status);
  const { height, term, leader } = watch;
  expect({ height, term, leader }).toEqual({ height: 3, term: 2, leader: null });
});
