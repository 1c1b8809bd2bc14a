/** What the console says of a gateway that is slow, and of one that is not there. */
import { afterEach, expect, test, vi } from 'vitest';

afterEach(() => {
  vi.unstubAllGlobals();
  vi.useRealTimers();
});

test('a gateway that is slow is waited for longer each time, and not called dead', async () => {
  vi.stubGlobal('document', { baseURI: 'http://console.example/' });
  vi.stubGlobal('location', { pathname: '/', hash: '' });
  const { request } = await import('../src/api.ts');
  vi.useFakeTimers();
  const answerAfter =
    (ms: number) =>
    (_: string, { signal }: RequestInit) =>
      new Promise((resolve, reject) => {
        setTimeout(resolve, ms, 'answer');
        signal?.addEventListener('abort', () => reject(signal.reason));
      });
  const ask = async (): Promise<unknown> => {
    const answer = request('/v1/channels').catch(({ message }: Error) => message);
    await vi.advanceTimersByTimeAsync(60_000);
    return await answer;
  };
  vi.stubGlobal('fetch', answerAfter(10_000));
  expect(await ask()).toMatch(/^Waiting for the gateway/);
  expect(await ask()).toBe('answer');
  vi.stubGlobal('fetch', () => Promise.reject(new TypeError('fetch failed')));
  expect(await ask()).toBe('The gateway is not responding.');
});
