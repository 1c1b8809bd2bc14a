import { createServer } from 'node:http';
import { listenDuringTest } from '@cairn/test/support/listen';
import { afterEach, expect, test, vi } from 'vitest';
import { fetchFromLog } from '../../src/verification.ts';

afterEach(() => void vi.unstubAllEnvs().unstubAllGlobals());

const startGateway = () =>
  listenDuringTest(
    createServer(({ url }, response) => {
      response.writeHead(url === '/log/checkpoint' ? 200 : 404).end('signed');
    }),
  );

test('a local gateway is read without the proxy, and other gateways through it', async () => {
  const port = await startGateway();
  const proxied = vi.fn(async () => new Response('from the proxy'));
  vi.stubGlobal('fetch', proxied);
  vi.stubEnv('NODE_USE_ENV_PROXY', '1').stubEnv('HTTP_PROXY', 'http://proxy.test');
  const before = { ...process.env };
  const local = fetchFromLog(`http://127.0.0.1:${port}/log`);
  expect(Buffer.from((await local('checkpoint'))!).toString()).toBe('signed');
  expect(await local('handover 1')).toBeNull();
  expect(proxied).not.toHaveBeenCalled();
  await fetchFromLog('http://localhost.test/log')('checkpoint');
  expect(proxied).toHaveBeenCalledOnce();
  expect({ ...process.env }).toEqual(before);
});

test('localhost is reached at 127.0.0.1 if the resolver omits that address', async () => {
  const port = await startGateway();
  const usual = fetch;
  vi.stubGlobal('fetch', (url: string) =>
    url.includes('localhost') ? Promise.reject(new TypeError('fetch failed')) : usual(url),
  );
  const bytes = await fetchFromLog(`http://localhost:${port}/log`)('checkpoint');
  expect(Buffer.from(bytes!).toString()).toBe('signed');
});
