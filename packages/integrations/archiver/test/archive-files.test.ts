/**
 * The web server of `cairn archive --serve`. It serves ranges of archive files and nothing else.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { AllowedHosts, type RunningServer, startServer } from '@cairn/http';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { archiveFiles } from '../src/archive-files.ts';

const channelId = 'ab'.repeat(32);
let folder: string;
let server: RunningServer;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'cairn-served-'));
  mkdirSync(join(folder, 'archive', channelId, 'blocks', 'x001'), { recursive: true });
  const write = (path: string, text: string) => writeFileSync(join(folder, path), text);
  write(`archive/${channelId}/blocks/x001/234`, '0123456789');
  write(`archive/${channelId}/blocks/x001/234.left.part`, 'half of it');
  write(`archive/${channelId}/checkpoint`, 'a checkpoint');
  write('archive/notes', 'of somebody else');
  write('block0', 'outside');
  const hosts = new AllowedHosts([]);
  const address = { host: '127.0.0.1', port: 0, setting: '', hosts };
  server = await startServer(archiveFiles(join(folder, 'archive')), address);
});
afterAll(async () => {
  await server?.close();
  rmSync(folder, { recursive: true, force: true });
});

async function get(path: string, init: RequestInit = {}) {
  const response = await fetch(`http://127.0.0.1:${server.port}/${path}`, init);
  return { status: response.status, text: await response.text() };
}

test('serves whole files and ranges', async () => {
  const file = `${channelId}/blocks/x001/234`;
  expect(await get(`${channelId}/checkpoint`)).toEqual({ status: 200, text: 'a checkpoint' });
  expect(await get(file)).toEqual({ status: 200, text: '0123456789' });
  const range = (bytes: string) => get(file, { headers: { Range: `bytes=${bytes}` } });
  expect(await range('2-4')).toEqual({ status: 206, text: '234' });
  expect(await range('8-99')).toEqual({ status: 206, text: '89' });
  expect(await range('10-12')).toMatchObject({ status: 416 });
});

test('sends the headers that caches need for ranges and changing files', async () => {
  const head = async (path: string, init: RequestInit = {}) => {
    const { headers, body } = await fetch(`http://127.0.0.1:${server.port}/${path}`, init);
    await body?.cancel();
    const names = ['Accept-Ranges', 'Cache-Control', 'Content-Type', 'X-Cairn-Question'];
    return names.map((name) => headers.get(name));
  };
  const bytes = 'application/octet-stream';
  const file = `${channelId}/blocks/x001/234`;
  expect(await head(file)).toEqual(['bytes', 'no-cache', bytes, 'none']);
  const range = { headers: { Range: 'bytes=2-4' } };
  const requested = await head(`${file}?x-cairn-question=0af3`, range);
  expect(requested).toEqual(['bytes', 'no-cache', bytes, '0af3']);
  const forged = await head(`${file}?x-cairn-question=%0d%0aSet-Cookie:a`);
  expect(forged[3]).toBe('none');
  // C2SP tlog-tiles, "Checkpoints".
  expect((await head(`${channelId}/checkpoint`))[2]).toBe('text/plain; charset=utf-8');
  expect((await head(`${channelId}/blocks/x001/999?x-cairn-question=0af3`))[3]).toBe('0af3');
});

test('lists no directories, serves no other files, and accepts no uploads', async () => {
  const blocks = `${channelId}/blocks`;
  const hidden = ['', channelId, blocks, `${blocks}/x001/234.left.part`, 'notes', 'place'];
  const outside = ['../block0', '%2e%2e/block0', '..%2fblock0', `${blocks}/..%2f..%2f..%2fnotes`];
  for (const path of [...hidden, ...outside]) {
    expect(await get(path), path).toMatchObject({ status: 404 });
  }
  expect(await get('place', { method: 'PUT', body: 'x' })).toMatchObject({ status: 405 });
});
