import dns from 'node:dns';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { listenDuringTest } from '@cairn/test/support/listen';
import { expect, onTestFinished, test } from 'vitest';
import { bypassProxyForLoopback, makeLoopbackReachable } from '../src/loopback.ts';

const local = '127.0.0.1,localhost,::1,[::1]';

test.each([
  [
    'every host if no_proxy is the wildcard',
    { HTTP_PROXY: 'http://proxy:3128', NO_PROXY: '*' },
    { HTTP_PROXY: 'http://proxy:3128', NO_PROXY: '*' },
  ],
  ['no host if no proxy is set', { NO_PROXY: 'a.example' }, { NO_PROXY: 'a.example' }],
  [
    'this machine',
    { HTTP_PROXY: 'http://proxy:3128' },
    { HTTP_PROXY: 'http://proxy:3128', no_proxy: local, NO_PROXY: local },
  ],
  [
    'this machine in addition to the hosts in no_proxy',
    { https_proxy: 'http://proxy:3128', no_proxy: 'a.example localhost', NO_PROXY: 'b.example' },
    {
      https_proxy: 'http://proxy:3128',
      no_proxy: 'a.example,localhost,127.0.0.1,::1,[::1]',
      NO_PROXY: 'a.example,localhost,127.0.0.1,::1,[::1]',
    },
  ],
])('bypasses the proxy for %s', (_, environment: NodeJS.ProcessEnv, expected) => {
  bypassProxyForLoopback(environment);
  expect(environment).toEqual(expected);
});

test('any socket reaches localhost on a network that has only IPv6', async () => {
  const port = await listenDuringTest(createServer((socket) => socket.end()));
  const { lookup } = dns;
  onTestFinished(() => void Object.assign(dns, { lookup }));
  type Done = (error: Error | null, addresses?: dns.LookupAddress[]) => void;
  const lookUpWithoutIpv4 = (_: string, { hints = 0 }: dns.LookupOptions, done: Done) => {
    if (hints & dns.ADDRCONFIG) setImmediate(done, new Error('no address'));
    else setImmediate(done, null, [{ address: '127.0.0.1', family: 4 }]);
  };
  Object.assign(dns, { lookup: lookUpWithoutIpv4 });
  await expect(once(connect(port, 'localhost'), 'connect')).rejects.toThrow('no address');
  makeLoopbackReachable();
  const socket = connect(port, 'localhost');
  await once(socket, 'connect');
  expect(socket.remoteAddress).toBe('127.0.0.1');
  socket.destroy();
  await expect(once(connect(port, 'other.test'), 'connect')).rejects.toThrow('no address');
});
