import { nodeCrypto, realClock, realRandom } from '@cairn/platform';
import { createMemoryBroker } from '@cairn/test/support/memory';
import { expect, test, vi } from 'vitest';
import { createClient } from '../src/client.ts';

test('concurrent close() calls end pending calls, close the bus once, and await it', async () => {
  const bus = createMemoryBroker().connect({ name: 'client' });
  const closeBus = bus.close.bind(bus);
  let release = () => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const close = vi.spyOn(bus, 'close').mockImplementation(() => released.then(closeBus));
  const client = createClient(bus, { clock: realClock, random: realRandom, crypto: nodeCrypto });
  const reading = client.channel('mychannel').follow().next();
  const onClosed = vi.fn();

  const closing = [client.close().then(onClosed), client.close().then(onClosed)];
  await expect(reading).rejects.toMatchObject({ code: 'CLIENT_CLOSED' });
  expect(onClosed).not.toHaveBeenCalled();
  release();
  await Promise.all(closing);
  await client.close();

  expect(close).toHaveBeenCalledOnce();
  expect(client.connected).toBe(false);
});
