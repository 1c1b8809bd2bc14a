/** A malicious web page in a real browser, against a listener on this machine. */

import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { connect, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { AllowedHosts, type ServerEnvironment, startServer } from '@cairn/http';
import { listenOnLoopback } from '@cairn/test/support/listen';
import { hasProgram } from '@cairn/test/support/programs';
import { Hono } from 'hono';
import { expect, test } from 'vitest';

const program = '/usr/bin/chromium';
const hasChromium = hasProgram('chromium');
if (!hasChromium) process.stderr.write(`SKIPPED: hostile-page.test.ts needs ${program}\n`);

/** The page's attempts, each with the status that it sees, or `null` if the browser hides it. */
const pageOf = (target: string, reports: string): string => `<script>(async () => {
  const tried = {};
  const attempt = async (name, url, init) => {
    tried[name] = await fetch(url, init).then((answer) => answer.status || null, () => null);
  };
  await attempt('rebound read', '/secret');
  await attempt('rebound write', '/write', { method: 'POST', body: 'x' });
  await attempt('rebound setting', '/loglevel', { method: 'PUT', body: '{"level":"fatal"}' });
  await attempt('simple write', '${target}/write', { method: 'POST', body: 'x', mode: 'no-cors' });
  await attempt('asked write', '${target}/write', { method: 'PUT', body: 'x' });
  const image = new Image();
  image.src = '${target}/secret';
  await new Promise((done) => { image.onload = image.onerror = done; });
  await fetch('${reports}', { method: 'POST', body: JSON.stringify(tried), mode: 'no-cors' });
})()</script>`;

async function listen(server: Server): Promise<number> {
  return listenOnLoopback(server);
}

/**
 * A DNS rebinding server. It serves the page, and then the same name and port lead to the listener
 * on `targetPort`. `report` is what the page found out.
 */
async function startRebinding(targetPort: number) {
  let tell: (report: unknown) => void;
  const report = new Promise<unknown>((resolve) => {
    tell = resolve;
  });
  const reports = createHttpServer(async (request, response) => {
    const body = await text(request);
    response.end();
    tell(JSON.parse(body));
  });
  const reportsUrl = `http://evil.example:${await listen(reports)}`;
  const page = pageOf(`http://127.0.0.1:${targetPort}`, reportsUrl);
  const server = createServer((socket) => {
    socket.on('error', () => socket.destroy());
    socket.once('data', (first) => {
      if (first.toString().startsWith('GET /page')) {
        const headers = 'Content-Type: text/html\r\nConnection: close';
        socket.end(`HTTP/1.1 200 OK\r\n${headers}\r\n\r\n${page}`);
        return;
      }
      const target = connect(targetPort, '127.0.0.1');
      target.on('error', () => socket.destroy());
      target.write(first);
      socket.pipe(target).pipe(socket);
    });
  });
  const port = await listen(server);
  const close = () => {
    reports.close();
    server.close();
  };
  return { port, report, close };
}

test.skipIf(!hasChromium)(
  'a web page can neither read nor write, even if its host name resolves to this machine',
  async () => {
    const reached: string[] = [];
    const app = new Hono<ServerEnvironment>();
    app.all('*', (context) => {
      reached.push(`${context.req.method} ${context.req.path}`);
      return context.text('secret');
    });
    const hosts = new AllowedHosts([]);
    const listener = await startServer(app, { host: '127.0.0.1', port: 0, setting: 'http', hosts });
    const attacker = await startRebinding(listener.port);
    const profile = mkdtempSync(join(tmpdir(), 'cairn-chromium-'));
    const browser = spawn(
      program,
      [
        ...['--headless=new', '--no-sandbox', '--disable-gpu', `--user-data-dir=${profile}`],
        '--host-resolver-rules=MAP evil.example 127.0.0.1',
        `http://evil.example:${attacker.port}/page`,
      ],
      { stdio: 'ignore' },
    );
    const ended = new Promise((resolve) => browser.once('exit', resolve));
    try {
      expect(await attacker.report).toEqual({
        'rebound read': 421,
        'rebound write': 421,
        'rebound setting': 421,
        'simple write': null,
        'asked write': null,
      });
      expect(reached).toEqual([]);
    } finally {
      browser.kill('SIGKILL');
      await ended;
      attacker.close();
      await listener.close();
      rmSync(profile, { recursive: true, force: true, maxRetries: 20 });
    }
  },
  60_000,
);
