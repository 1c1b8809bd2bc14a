import { networkInterfaces } from 'node:os';
import { expect, test } from 'vitest';
import { sortLocalServerFirst } from '../src/preferred-server.ts';

/** Documentation addresses (RFC 5737). Nothing is sent to them. */
const remote = ['nats://203.0.113.1:4222', 'tls://user:p@ss@203.0.113.2:4222'];
const own = Object.values(networkInterfaces())
  .flatMap((each) => each ?? [])
  .filter(({ family }) => family === 'IPv4')
  .map(({ address }) => address);

test.each([...own, '127.0.1.1', 'localhost'])(
  'an orderer prefers the server at %s',
  async (host) => {
    const url = `nats://${host}:4222`;
    for (let round = 0; round < 10; round++) {
      const [first, ...others] = await sortLocalServerFirst([
        ...remote,
        url,
        'nats://127.0.0.1:4223',
      ]);
      expect([first, others.length]).toEqual([url, 3]);
    }
  },
);

test('an orderer without a local server prefers a random one', async () => {
  const orders = await Promise.all(Array.from({ length: 50 }, () => sortLocalServerFirst(remote)));
  expect(new Set(orders.map(([first]) => first))).toEqual(new Set(remote));
});
