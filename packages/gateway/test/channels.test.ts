import { createClient, realClock, realRandom } from '@cairn/client';
import { nodeCrypto } from '@cairn/platform';
import { isCollected } from '@cairn/test/support/garbage';
import { MemoryBroker } from '@cairn/test/support/memory';
import { World } from '@cairn/test/support/world';
import { afterEach, expect, test, vi } from 'vitest';
import { ChannelClientCache, type PinnedChannelIdLookup } from '../src/channels.ts';

const ID = 'ab'.repeat(32);

afterEach(() => void vi.restoreAllMocks());

/** Channels in `local` are served by the in-process orderer, and all others are remote. */
function gatewayWith(local: ReadonlySet<string>, pinnedIdOf?: PinnedChannelIdLookup) {
  const world = new World(1);
  const broker = new MemoryBroker({
    nowMs: () => world.nowMs,
    setTimer: (delayMs, fire) => world.after(delayMs, fire),
    schedule: (deliver) => void world.after(1, deliver),
  });
  const ports = { clock: realClock, random: realRandom, crypto: nodeCrypto };
  const client = createClient(broker.connect({ name: 'gateway' }), ports);
  const info = vi.spyOn(client, 'info').mockResolvedValue({ channelId: ID } as never);
  const channelIdOf = (name: string) => (local.has(name) ? ID : null);
  const hasCurrentCopy = () => false;
  const orderer = { name: 'orderer1', channelNames: () => [...local], channelIdOf, hasCurrentCopy };
  const channels = new ChannelClientCache(client, orderer, pinnedIdOf);
  const use = (name: string) =>
    channels.use({ name, channelId: null }, async (channel) => new WeakRef(channel));
  return { channels, use, info };
}

test('the client of a channel that has left the in-process orderer is released', async () => {
  const local = new Set(['kept', 'removed', 'later']);
  const { use } = gatewayWith(local);
  const [kept, removed] = [await use('kept'), await use('removed')];
  local.delete('removed');
  await use('later');
  expect(await isCollected(removed)).toBe(true);
  expect(kept.deref()).toBeDefined();
});

test('the client of a remote channel is released once it is idle, and its id stays known', async () => {
  const { use, info } = gatewayWith(new Set());
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  const idle = await use('idle');
  now.mockReturnValue(1_800_000);
  const recent = await use('recent');
  now.mockReturnValue(3_600_000);
  await use('later');
  expect(await isCollected(idle)).toBe(true);
  expect(recent.deref()).toBeDefined();
  await use('idle');
  expect(info).toHaveBeenCalledTimes(3);
});

test('a request shares only a lookup of the pin that began after the request arrived', async () => {
  const pinnedIdOf = vi.fn(() => ID);
  const { channels } = gatewayWith(new Set(), pinnedIdOf);
  vi.spyOn(performance, 'now').mockReturnValue(10);
  const idFor = (arrivedAtMs: number) =>
    channels.use({ name: 'a', channelId: null, arrivedAtMs }, async ({ channelId }) => channelId);
  expect([await idFor(8), await idFor(9)]).toEqual([ID, ID]);
  expect(pinnedIdOf).toHaveBeenCalledTimes(1);
  pinnedIdOf.mockReturnValue('cd'.repeat(32));
  expect(await idFor(10)).toBe('cd'.repeat(32));
});
