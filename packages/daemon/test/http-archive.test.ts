/** Reads from a slow web server, in virtual time. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { ArchiveResponse } from '@cairn/orderer/ports';
import { listenDuringTest } from '@cairn/test/support/listen';
import { expect, onTestFinished, test, vi } from 'vitest';
import { HttpArchive } from '../src/http-archive.ts';

const CHUNKS = 60;
const CHUNK_INTERVAL_MS = 500;

/** Resolves with the client's side of the next response, which shows when a chunk has arrived. */
const nextResponse = (): Promise<IncomingMessage> =>
  new Promise((resolve) => {
    const onResponse = (event: unknown) =>
      resolve((event as { response: IncomingMessage }).response);
    subscribe('http.client.response.finish', onResponse);
    onTestFinished(() => void unsubscribe('http.client.response.finish', onResponse));
  });

async function readInChunks(chunkBytes: number): Promise<ArchiveResponse> {
  const server = createServer();
  const address = `http://127.0.0.1:${await listenDuringTest(server)}`;
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const read = { address, path: 'file', from: 0, to: CHUNKS * chunkBytes, nonce: null };
  const response = new Promise<ArchiveResponse>((resolve) => new HttpArchive().read(read, resolve));
  const [, outgoing] = await once(server, 'request');
  outgoing.flushHeaders();
  const incoming = await nextResponse();
  for (let sent = 0; sent < CHUNKS && !incoming.socket.destroyed; sent++) {
    outgoing.write(Buffer.alloc(chunkBytes));
    await once(incoming, 'data');
    vi.advanceTimersByTime(CHUNK_INTERVAL_MS);
  }
  outgoing.end();
  return await response;
}

test('a range that arrives steadily for 30 seconds is read completely', async () => {
  expect(await readInChunks(16_000)).toHaveLength(CHUNKS * 16_000);
});

test('a server cannot hold a request by sending single bytes', async () => {
  expect(await readInChunks(1)).toMatchObject({ cause: 'slow' });
});

test.each([
  ['before', false],
  ['within', true],
])('a reader gives up after a second of silence %s the response', async (_, hasBegun) => {
  const server = createServer();
  const address = `http://127.0.0.1:${await listenDuringTest(server)}`;
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const read = { address, path: 'file', from: 0, to: 10, nonce: null };
  const response = new Promise<ArchiveResponse>((resolve) => new HttpArchive().read(read, resolve));
  const [, outgoing] = await once(server, 'request');
  if (hasBegun) {
    outgoing.flushHeaders();
    await nextResponse();
  }
  vi.advanceTimersByTime(1_000);
  expect(await response).toMatchObject({ cause: 'slow' });
});

test('a slow archive that passes verification also serves readers', async () => {
  const server = createServer((_, response) => {
    vi.advanceTimersByTime(2_000);
    response.end('block');
  });
  const address = `http://127.0.0.1:${await listenDuringTest(server)}`;
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const archive = new HttpArchive();
  const read = (nonce: string | null) =>
    new Promise((resolve) =>
      archive.read({ address, path: 'file', from: 0, to: 5, nonce }, resolve),
    );
  expect(await read(null)).toMatchObject({ cause: 'slow' });
  expect(await read('1')).toHaveLength(5);
  expect(await read(null)).toHaveLength(5);
});
