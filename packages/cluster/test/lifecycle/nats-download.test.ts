/** Downloads from a real HTTP server. The archives are created with tar, like the official ones. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from 'node:fs';
import { createServer, type Server } from 'node:http';
import { dirname, join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { listenOnLoopback } from '@cairn/test/support/listen';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';
import { archiveFor, downloadNatsServer } from '../../src/lifecycle/nats-download.ts';

/** The archives that the server sends, by path. */
const archives = new Map<string, Buffer>();
let server: Server;
let address: string;

beforeAll(async () => {
  server = createServer((request, response) => {
    const body = archives.get(request.url ?? '');
    if (request.url === '/endless') {
      const piece = Buffer.alloc(1024 * 1024);
      const write = (): void => {
        while (!response.destroyed && response.write(piece));
      };
      response.on('drain', write);
      write();
    } else if (body === undefined) response.writeHead(404).end();
    else response.end(body);
  });
  address = `http://127.0.0.1:${await listenOnLoopback(server)}`;
});

afterAll(() => {
  server.closeAllConnections();
  server.close();
});

/** Serves an archive with these files at `path`, and returns its source description. */
function serve(path: string, files: Readonly<Record<string, string>>) {
  const folder = temporaryFolder();
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(join(folder, 'in', dirname(name)), { recursive: true });
    writeFileSync(join(folder, 'in', name), content);
    chmodSync(join(folder, 'in', name), 0o755);
  }
  const file = join(folder, 'archive.tar.gz');
  execFileSync('tar', ['-czf', file, '-C', join(folder, 'in'), '.']);
  archives.set(path, readFileSync(file));
  const sha256 = createHash('sha256').update(readFileSync(file)).digest('hex');
  return { url: `${address}${path}`, sha256 };
}

const program = '#!/bin/sh\necho nats-server: v2.12.15\n';

function download(source: { url: string; sha256: string }) {
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  const steps: string[] = [];
  const done = downloadNatsServer(clusterDir.natsProgram, source, (step) => void steps.push(step));
  return { clusterDir, steps, done };
}

test('only the binary is extracted from the expected archive', async () => {
  const release = 'nats-server-v2.15.3-linux-amd64';
  const source = serve('/right', {
    [`${release}/LICENSE`]: 'Apache',
    [`${release}/nats-server`]: program,
    [`${release}/zzz`]: 'something else',
  });
  const { clusterDir, steps, done } = download(source);
  await done;
  expect(readFileSync(clusterDir.natsProgram, 'utf8')).toBe(program);
  expect(readdirSync(dirname(clusterDir.natsProgram))).toEqual(['nats-server']);
  expect(steps[0]).toBe(`downloading nats-server from ${source.url} to ${clusterDir.natsProgram}`);
});

test.each([
  ['another archive', { 'a/nats-server': program }, '0'.repeat(64), /SHA-256 is .*, expected/],
  ['no program in it', { 'a/nats-server.txt': program }, null, /does not contain nats-server/],
  [
    'a program that does not run',
    { 'nats-server': 'exit 1' },
    null,
    /does not run on this machine/,
  ],
])('%s is rejected and leaves no file', async (name, files, sha256, sentence) => {
  const source = serve(`/${encodeURIComponent(name)}`, files);
  const { clusterDir, done } = download({ ...source, sha256: sha256 ?? source.sha256 });
  await expect(done).rejects.toThrow(sentence);
  expect(existsSync(clusterDir.natsProgram)).toBe(false);
});

test('endless, silent and missing downloads are rejected', async () => {
  const sha256 = '0'.repeat(64);
  const rejection = (url: string) => download({ url, sha256 }).done;
  await expect(rejection(`${address}/endless`)).rejects.toThrow(/larger than 33.6 MB/);
  await expect(rejection(`${address}/missing`)).rejects.toThrow(/returned 404/);
  await expect(rejection('http://127.0.0.1:1/')).rejects.toThrow(/ECONNREFUSED|bad port/);
});

test('a mirror uses the pinned checksum, and an unknown platform needs an explicit one', () => {
  const mirror = archiveFor({ url: 'http://mirror/nats.tar.gz' }, 'linux-arm64');
  expect(mirror?.sha256).toMatch(/^4a2088b3/);
  expect(archiveFor({}, 'linux-x64')?.url).toContain('v2.15.3-linux-amd64.tar.gz');
  expect(archiveFor({ url: 'http://mirror/nats.tar.gz' }, 'sunos-x64')).toBeNull();
});
