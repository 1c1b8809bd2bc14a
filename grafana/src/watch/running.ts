/**
 * Detects a running Prometheus for this cluster, and checks whether a port is free.
 *
 * The cluster's Prometheus is identified by the data directory that it reports, so a stale URL file
 * or an unrelated Prometheus on the same port cannot cause a false match.
 */
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';

const RESPONSE_TIMEOUT_MS = 2_000;

const fileOf = (directory: string): string => join(directory, 'url');
export const dataOf = (directory: string): string => join(directory, 'data');

/** Returns the URL of the Prometheus that uses this directory, or null if none is running. */
export async function runningPrometheus(directory: string): Promise<string | null> {
  const url = readUrl(fileOf(directory));
  if (url === null) return null;
  const signal = AbortSignal.timeout(RESPONSE_TIMEOUT_MS);
  try {
    const response = await fetch(new URL('/api/v1/status/flags', url), { signal });
    const { data } = (await response.json()) as { data: Readonly<Record<string, string>> };
    return data['storage.tsdb.path'] === dataOf(directory) ? url : null;
  } catch {
    return null;
  }
}

function readUrl(file: string): string | null {
  try {
    const url = readFileSync(file, 'utf8').trim();
    return URL.canParse(url) ? url : null;
  } catch {
    return null;
  }
}

export const rememberRunning = (directory: string, url: string): void =>
  writeFileSync(fileOf(directory), `${url}\n`);

export const forgetRunning = (directory: string): void =>
  rmSync(fileOf(directory), { force: true });

/** Returns `port` if it is free on loopback, any free port if `port` is 0, and otherwise null. */
export async function freePort(port: number): Promise<number | null> {
  const server = createServer();
  try {
    server.listen(port, '127.0.0.1');
    await once(server, 'listening');
    const address = server.address();
    return typeof address === 'object' && address !== null ? address.port : null;
  } catch {
    return null;
  } finally {
    server.close();
  }
}
