import { expect, test } from 'vitest';
import { bypassProxyForLoopback } from '../src/proxy-variables.ts';

const local = '127.0.0.1,localhost,::1';

test.each([
  ['nothing without a proxy', { NO_PROXY: 'a.example' }, { NO_PROXY: 'a.example' }],
  [
    'this machine',
    { HTTP_PROXY: 'http://proxy:3128' },
    { HTTP_PROXY: 'http://proxy:3128', no_proxy: local, NO_PROXY: local },
  ],
  [
    'this machine beside the hosts that the name in lower case lists',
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
