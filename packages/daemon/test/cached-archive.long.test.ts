/**
 * No orderer may prune blocks that the archive has lost but a cache still serves. The tests use
 * nginx with a basic cache configuration, and with one that silently ignores query strings.
 */

import { chmodSync, existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@cairn/client';
import { AllowedHosts, startServer } from '@cairn/http';
import { archiveFiles } from '@cairn/test/support/archive-files';
import { cairnHere } from '@cairn/test/support/command';
import { makeGuardedDirectory } from '@cairn/test/support/guarded-directory';
import { startGuarded } from '@cairn/test/support/guarded-process';
import { parseMetrics } from '@cairn/test/support/metrics';
import { findFreePorts } from '@cairn/test/support/ports';
import { hasProgram } from '@cairn/test/support/programs';
import { until } from '@cairn/test/support/until';
import { expect, onTestFinished, test } from 'vitest';
import { RunningCluster } from './support/running-cluster.ts';

/** Each transaction gets its own block. The first 512 may be pruned. */
const TRANSACTIONS = 800;
const hasNginx = hasProgram('nginx');

interface Caches {
  /** nginx serves the files itself, behind its own cache. */
  readonly usual: string;
  /** A cache in front of `cairn archive --serve`. */
  readonly ignoringQueries: string;
}

/**
 * The archive is in the `archive` subdirectory of `folder`, and is also served on port `served`.
 */
async function startCaches(folder: string, served: number): Promise<Caches> {
  const { nats: port } = await findFreePorts();
  const cached = (at: number, to: number, key: string) => `
    server { listen 127.0.0.1:${at}; location / {
      proxy_pass http://127.0.0.1:${to}; proxy_cache kept; proxy_cache_valid 200 1h; ${key}
      proxy_ignore_headers Cache-Control Expires; } }`;
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
    .map((each) => `${each}_temp_path ${folder}/${each};`)
    .join(' ');
  const http = `access_log off; ${temporary} proxy_cache_path ${folder}/kept keys_zone=kept:1m;
    server { listen 127.0.0.1:${port}; root ${folder}/archive; }
    ${cached(port + 1, port, '')} ${cached(port + 2, served, 'proxy_cache_key silent$uri;')}`;
  // When root starts nginx, it reads files as another user.
  chmodSync(folder, 0o755);
  const main = `daemon off; pid ${folder}/pid; error_log ${folder}/log;`;
  writeFileSync(join(folder, 'nginx.conf'), `${main} events {} http { ${http} }`);
  const nginx = await startGuarded({
    command: 'nginx',
    parameters: ['-p', folder, '-c', join(folder, 'nginx.conf')],
    outputFile: join(folder, 'output'),
  });
  onTestFinished(async () => {
    nginx.signal('SIGTERM');
    await nginx.ended;
  });
  await until('nginx listens', () => existsSync(join(folder, 'pid')));
  const at = (offset: number): string => `http://127.0.0.1:${port + offset}`;
  return { usual: at(1), ignoringQueries: at(2) };
}

async function order(server: string): Promise<void> {
  const client = await connect({ servers: server });
  const channel = client.channel('mychannel');
  for (let at = 0; at < TRANSACTIONS; at += 100) {
    const some = Array.from({ length: 100 }, (_, each) => channel.submit(`payment ${at + each}`));
    await Promise.all(some);
  }
  await client.close();
}

test.skipIf(!hasNginx)(
  'no orderer deletes blocks that only a cache still has',
  async () => {
    const folder = makeGuardedDirectory('cairn-cached-');
    onTestFinished(() => folder.remove());
    const archive = join(folder.path, 'archive');
    const cluster = await RunningCluster.start({
      orderers: 1,
      channels: { mychannel: ['orderer1'] },
      batch: { maxTransactions: 1 },
    });
    onTestFinished(() => cluster.end());
    await order(cluster.nats.url);
    const copy = ['archive', '-c', 'mychannel', '--to', archive, '--once'];
    const copied = await cairnHere([...copy, '--server', cluster.nats.url]);
    expect(copied).toMatchObject({ exitCode: 0 });
    const address = { host: '127.0.0.1', port: 0, setting: '', hosts: new AllowedHosts([]) };
    const served = await startServer(archiveFiles(archive), address);
    onTestFinished(() => served.close());

    const caches = await startCaches(folder.path, served.port);
    const channelId = readdirSync(archive).find((name) => name.length === 64)!;
    const lost = `${channelId}/blocks/001`;
    const read = async (url: string) => (await (await fetch(url)).arrayBuffer()).byteLength;
    for (const cache of Object.values(caches)) await read(`${cache}/${lost}`);
    rmSync(join(archive, lost));
    // A read without a nonce sees an intact archive.
    for (const cache of Object.values(caches)) {
      expect(await read(`${cache}/${lost}`)).toBeGreaterThan(50_000);
    }

    const metricsAfter = async (cache: string, sign: RegExp) => {
      await cluster.stopOrderer('orderer1');
      const config = { ...cluster.configOf('orderer1'), archive: [cache], keep: '1h' };
      await cluster.startOrderer('orderer1', config, {
        pruning: { keepMs: 1_000, durableAfterMs: 500 },
      });
      return await until(
        `${cache} is judged`,
        async () => {
          const text = await (await fetch(`${cluster.operations('orderer1')}/metrics`)).text();
          return sign.test(text) ? text : null;
        },
        60_000,
      );
    };
    const kept = 'cairn_archive_kept_block{channel="mychannel"}';
    const faulty = await metricsAfter(caches.usual, /^cairn_archive_faulty\{.*blocks\/001"/m);
    // The first file was intact, so its blocks were pruned despite the cache.
    expect(parseMetrics(faulty).get(kept)).toBe(256);
    const hidden = await metricsAfter(
      caches.ignoringQueries,
      /^cairn_archive_staying_seconds\{.*a cache answers instead of the server/m,
    );
    expect(parseMetrics(hidden).get(kept)).toBe(256);
  },
  180_000,
);
