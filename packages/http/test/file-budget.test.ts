import { connect, type Socket } from 'node:net';
import { Hono } from 'hono';
import { expect, onTestFinished, test } from 'vitest';
import { FileBudget } from '../src/file-budget.ts';
import { AllowedHosts } from '../src/hosts.ts';
import { type ServerEnvironment, startServer } from '../src/server.ts';

test('a listener that runs out of files warns once, leaves room for probes, and recovers', async () => {
  const warnings: string[] = [];
  const sockets: Socket[] = [];
  const app = new Hono<ServerEnvironment>().get('/', (context) => context.text('ok'));
  const options = {
    host: '127.0.0.1',
    port: 0,
    setting: 'http.',
    hosts: new AllowedHosts([]),
    fileBudget: new FileBudget(148),
    onWarning: (message: string) => warnings.push(message),
  };
  const [api, probes] = [await startServer(app, options), await startServer(app, options)];
  onTestFinished(async () => {
    for (const socket of sockets) socket.destroy();
    await Promise.all([api.close(), probes.close()]);
  });
  const isServed = (port: number) =>
    new Promise<boolean>((resolve) => {
      const socket = connect(port, '127.0.0.1').on('error', () => {});
      sockets.push(socket);
      socket.once('data', () => resolve(true)).once('close', () => resolve(false));
      socket.write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n');
    });

  for (let count = 1; count <= 22; count++) expect(await isServed(api.port)).toBe(count <= 20);
  expect(warnings).toEqual([expect.stringContaining('limited to 148 open files')]);
  expect(await isServed(probes.port)).toBe(true);
  for (const socket of sockets.slice(0, 2)) socket.destroy();
  await expect.poll(() => isServed(api.port)).toBe(true);
});
