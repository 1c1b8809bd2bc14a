import { expect, test } from 'vitest';
import { bypassProxyForLoopback } from '../src/proxy-variables.ts';

const local = '127.0.0.1,localhost,::1';

test.each([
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
      no_proxy: 'a.example,localhost,127.0.0.1,::1',
      NO_PROXY: 'a.example,localhost,127.0.0.1,::1',
    },
  ],
])('bypasses the proxy for %s', (_, environment: NodeJS.ProcessEnv, expected) => {
  bypassProxyForLoopback(environment);
  expect(environment).toEqual(expected);
});
