import { exchange } from '@cairn/test/support/raw-http';
import { Hono } from 'hono';
import { expect, onTestFinished, test } from 'vitest';
import { AllowedHosts, respond, type ServerEnvironment, startServer } from '../src/index.ts';

test.each([
  ['text', 'päy 5', 200],
  ['a view of a larger buffer', Buffer.from('[pay 5]').subarray(1, -1), 409],
  ['no body', null, 304],
])("Hono's light Response sends %s like the native class", async (_, body, status) => {
  // Starting a server replaces the global class, but not the one that `fetch` uses.
  const Native = (await fetch('data:,')).constructor as typeof Response;
  const headers = { 'content-type': 'text/plain', etag: '"1"' };
  const app = new Hono<ServerEnvironment>()
    .get('/light', () => respond(body, headers, status))
    .get('/native', () => new Native(body, { headers, status }));
  const address = { host: '127.0.0.1', port: 0, setting: 'http.' };
  const server = await startServer(app, { ...address, hosts: new AllowedHosts([]) });
  onTestFinished(() => server.close());
  const linesAt = async (path: string) => {
    const request = `GET ${path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`;
    const lines = (await exchange(server.port, request)).toLowerCase().split('\r\n');
    return lines.filter((line) => !line.startsWith('date:')).sort();
  };
  expect(Response).not.toBe(Native);
  expect(await linesAt('/light')).toEqual(await linesAt('/native'));
});
