import { createServer, type Server } from 'node:http';
import { listenOnLoopback } from '@cairn/test/support/listen';
import { afterEach, describe, expect, test } from 'vitest';
import { fetchReadiness, firstProblem, isOpen } from '../../src/lifecycle/readiness.ts';

let server: Server | null = null;
afterEach(() => {
  server?.closeAllConnections();
  server?.close();
});

async function responding(status: number, body: string): Promise<string> {
  const opened = createServer((_request, response) => response.writeHead(status).end(body));
  server = opened;
  return `http://127.0.0.1:${await listenOnLoopback(opened)}`;
}

const withChannels = (...channels: object[]): string => JSON.stringify({ ready: false, channels });

describe('the readiness check of an orderer', () => {
  test("reports the orderer's first problem", async () => {
    const fine = { channel: 'audit', problem: null };
    const late = { channel: 'mychannel', code: 'NO_LEADER', problem: 'It knows no leader.' };
    const url = await responding(503, withChannels(fine, late));
    expect(firstProblem((await fetchReadiness(url))!)).toBe('mychannel: It knows no leader.');
  });

  test.each([
    [false, 'channels that are not open', withChannels({ code: 'NOT_OPEN', problem: 'No.' })],
    [true, 'a channel without a leader', withChannels({ code: 'NO_LEADER', problem: 'No.' })],
    [true, 'no channel', '{"ready":false,"code":"NOT_FOUNDED","channels":[]}'],
  ])('returns isOpen = %s for an orderer with %s', async (expected, _what, body) => {
    expect(isOpen((await fetchReadiness(await responding(503, body)))!)).toBe(expected);
  });

  test('returns null if the orderer does not respond', async () => {
    expect(await fetchReadiness('http://127.0.0.1:9')).toBeNull();
  });
});
