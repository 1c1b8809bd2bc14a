import { execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { hasProgram } from '@cairn/test/support/programs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';
import { downloadNatsServer } from '../../src/lifecycle/nats-download.ts';

test.runIf(hasProgram('curl'))('the download uses the proxy in the environment', async () => {
  const folder = temporaryFolder();
  const program = '#!/bin/sh\necho nats-server: v2.12.15\n';
  writeFileSync(join(folder, 'nats-server'), program, { mode: 0o755 });
  const archive = join(folder, 'archive.tar.gz');
  execFileSync('tar', ['-czf', archive, '-C', folder, './nats-server']);
  const sha256 = createHash('sha256').update(readFileSync(archive)).digest('hex');
  // The proxy is another process, because this one blocks while curl runs.
  const code = `require('node:http')
    .createServer((_, response) => response.end(require('node:fs').readFileSync(process.argv[1])))
    .listen(0, '127.0.0.1', function () { console.log(String(this.address().port)); });
    process.stdin.on('end', process.exit).resume();`;
  const proxy = spawn(process.execPath, ['-e', code, archive]);
  onTestFinished(() => {
    proxy.kill();
    vi.unstubAllEnvs();
  });
  const [port] = await once(proxy.stdout, 'data');
  vi.stubEnv('http_proxy', `http://127.0.0.1:${Number(String(port))}`);
  for (const name of ['no_proxy', 'NO_PROXY']) vi.stubEnv(name, undefined);
  // Only the proxy has an archive at this address.
  const { natsProgram } = clusterDirectoryAt(temporaryFolder());
  await downloadNatsServer(
    natsProgram,
    { url: 'http://127.0.0.1:1/nats.tar.gz', sha256 },
    () => {},
  );
  expect(readFileSync(natsProgram, 'utf8')).toBe(program);
});
