/** How the console reports a slow gateway and an unreachable one. */
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import type { ChannelInfo } from '../../src/model/api.ts';

afterEach(() => {
  vi.unstubAllGlobals();
  vi.useRealTimers();
});

test('a slow gateway gets a longer timeout each time, and is not reported as down', async () => {
  vi.stubGlobal('document', { baseURI: 'http://console.example/' });
  vi.stubGlobal('location', { pathname: '/', hash: '' });
  const { request } = await import('../../src/model/api.ts');
  vi.useFakeTimers();
  const respondAfter =
    (ms: number) =>
    (_: string, { signal }: RequestInit) =>
      new Promise((resolve, reject) => {
        setTimeout(resolve, ms, 'answer');
        signal?.addEventListener('abort', () => reject(signal.reason));
      });
  const fetchOk = async (): Promise<unknown> => {
    const response = request('/v1/channels').catch(({ message }: Error) => message);
    await vi.advanceTimersByTimeAsync(60_000);
    return await response;
  };
  vi.stubGlobal('fetch', respondAfter(10_000));
  expect(await fetchOk()).toMatch(/^Waiting for the gateway/);
  expect(await fetchOk()).toBe('answer');
  // Only a long time without any response is an error.
  vi.stubGlobal('fetch', respondAfter(1_000_000));
  expect(await fetchOk()).toMatch(/^Waiting for the gateway/);
  expect(await fetchOk()).toBe('The gateway is not responding.');
  vi.stubGlobal('fetch', () => Promise.reject(new TypeError('fetch failed')));
  expect(await fetchOk()).toBe('The gateway is not responding.');
});

/** Loads the module with a gateway that always sends `reply`, and records the requested URLs. */
async function withReply(reply: object) {
  const urls: URL[] = [];
  vi.stubGlobal('sessionStorage', { getItem: () => null });
  vi.stubGlobal('fetch', async (path: string) => {
    urls.push(new URL(path, 'http://gateway.invalid'));
    return Response.json(reply);
  });
  return { urls, api: await import('../../src/model/api.ts') };
}

test.each([
  ['"payment-17"', 'payment-17', 'payment-17'],
  ['".."', '..', '..'],
  ['"payment-17"', '"payment-17"', '"payment-17"'],
  ['payment-17', 'payment-18', 'payment-17'],
])(
  'a lookup of %s, to which the gateway replies with the id %s, returns the id %s',
  async (requested, id, expected) => {
    const { api } = await withReply({ id, state: 'committed', block: 1, index: 0 });
    expect((await api.findTransactionPosition('mychannel', requested)).id).toBe(expected);
  },
);

test.each([
  ['1969-01-01T00:00:00Z', '1970-01-01T00:00:00.000Z'],
  ['1972-01-01T00:00:00Z', '1972-01-01T00:00:00.000Z'],
  ['+202600-01-01T00:00:00Z', '9999-12-31T23:59:59.000Z'],
])('a jump to %s requests a time that the gateway accepts', async (time, expected) => {
  const { api, urls } = await withReply({ blocks: [] });
  await api.firstBlockSince({ channel: 'mychannel', channelId: 'a' }, Date.parse(time));
  expect(urls[0]?.searchParams.get('since')).toBe(expected);
});

test('a poll that times out while its body arrives counts as slow, not as failed', async () => {
  vi.stubGlobal('sessionStorage', { getItem: () => null });
  const timeout = new AbortController();
  vi.spyOn(AbortSignal, 'timeout').mockReturnValueOnce(timeout.signal);
  const text = async (): Promise<never> => {
    timeout.abort(new DOMException('The poll timed out.', 'TimeoutError'));
    throw timeout.signal.reason;
  };
  vi.stubGlobal('fetch', async () => ({ ok: true, text }));
  const { followLive } = await import('../../src/model/event-stream.ts');
  const info = { channel: 'mychannel', channelId: 'ab', height: 1 } as ChannelInfo;
  vi.useFakeTimers();
  const error = await new Promise((interrupted) => {
    onTestFinished(followLive(info, { event: () => {}, connected: () => {}, interrupted }));
  });
  expect(error).toMatchObject({ code: 'SLOW' });
});

test.each([
  [403, 'NOT_ALLOWED'],
  [502, 'UNREACHABLE'],
])('an error page of a proxy with status %i is reported as %s', async (status, code) => {
  const { api } = await withReply({});
  vi.stubGlobal('fetch', async () => new Response('<html>', { status }));
  await expect(api.fetchOk('/v1/channels')).rejects.toMatchObject({ code });
});
