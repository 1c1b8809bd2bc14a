/**
 * The operations listener of `cairn postgres`: `/livez`, `/readyz` and `/metrics`, as orderers have them.
 *
 * The tables are read every few seconds, so neither a scrape nor a probe waits for a slow database.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { Client } from '@cairn/client';
import type { Database, TablesStatus } from '@cairn/postgres';
import { describeFailure } from '@cairn/toolkit';
import { blocksBehind } from './postgres.ts';

export interface OperationsOptions {
  readonly host: string;
  readonly port: number;
  readonly channel: string;
  readonly database: Database;
  readonly client: Client;
}

interface Reading {
  /** Null while the database does not answer. */
  readonly status: TablesStatus | null;
  /** Null while the orderers do not answer, too. */
  readonly behind: number | null;
  readonly problem: string | null;
}

type Metric = readonly [help: string, valueIn: (reading: Reading) => number | null | undefined];

/** All are gauges with the label `channel`. A metric whose value is not known is left out. */
const metrics: Readonly<Record<string, Metric>> = {
  cairn_postgres_working: [
    '1 while a "cairn postgres" keeps the tables. 0 while none does, or the database does not answer.',
    ({ status }) => Number(status?.isWorking ?? false),
  ],
  cairn_postgres_lag_blocks: [
    'Committed blocks of the channel that are not in the tables.',
    ({ behind }) => behind,
  ],
  cairn_postgres_waiting_rows: [
    'Rows of the outbox that are not ordered yet, or whose block is not in the tables.',
    ({ status }) => status?.waiting,
  ],
  cairn_postgres_waiting_seconds: [
    'Time since the oldest waiting row was inserted; 0 if none waits.',
    ({ status }) => status?.waitingSeconds,
  ],
  cairn_postgres_refused_rows: [
    'Rows of the outbox that the ledger has refused and will never have.',
    ({ status }) => status?.refused,
  ],
};

/** Name and meaning, for the reference page. */
export const postgresMetrics = Object.entries(metrics).map(([name, [help]]) => ({ name, help }));

const READ_EVERY_MS = 5_000;
const CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

function textOf(channel: string, reading: Reading): string {
  const lines = Object.entries(metrics).flatMap(([name, [help, valueIn]]) => {
    const value = valueIn(reading) ?? null;
    const head = [`# HELP ${name} ${help}`, `# TYPE ${name} gauge`];
    return value === null ? head : [...head, `${name}{channel="${channel}"} ${value}`];
  });
  return `${lines.join('\n')}\n`;
}

async function read({ database, client }: OperationsOptions): Promise<Reading> {
  const { explained, tablesStatus } = await import('@cairn/postgres');
  let status: TablesStatus | null = null;
  try {
    status = await tablesStatus(database);
    const behind = await blocksBehind(status, client);
    const problem = status.isWorking ? null : 'No "cairn postgres" keeps the tables.';
    return { status, behind, problem };
  } catch (error) {
    return { status, behind: null, problem: describeFailure(explained(error)).message };
  }
}

/** Resolves once it listens. `close` also ends the reading. */
export async function startOperations(
  options: OperationsOptions,
): Promise<{ readonly port: number; close(): Promise<void> }> {
  const { host, port, channel } = options;
  // Loaded only here: without a port, nothing needs an HTTP server.
  const { AllowedHosts, json, refuseWith, startServer } = await import('@cairn/gateway');
  let reading: Reading = { status: null, behind: null, problem: 'The tables were not read yet.' };
  const fetch = ({ method, url }: Request): Response => {
    if (method !== 'GET' && method !== 'HEAD') return refuseWith('METHOD_NOT_ALLOWED');
    const { pathname } = new URL(url);
    const { problem } = reading;
    if (pathname === '/livez') return json(200, { live: true });
    if (pathname === '/readyz') {
      const channels = [{ channel, problem }];
      return json(problem === null ? 200 : 503, { ready: problem === null, channels });
    }
    if (pathname !== '/metrics') {
      return refuseWith('NOT_FOUND', { message: 'There are only /livez, /readyz and /metrics.' });
    }
    return new Response(textOf(channel, reading), { headers: { 'Content-Type': CONTENT_TYPE } });
  };
  const hosts = new AllowedHosts([host]);
  const server = await startServer({ fetch }, { host, port, setting: '--operations-', hosts });
  const stop = new AbortController();
  const reads = (async () => {
    while (!stop.signal.aborted) {
      reading = await read(options);
      await delay(READ_EVERY_MS, undefined, { signal: stop.signal }).catch(() => {});
    }
  })();
  const close = async (): Promise<void> => {
    stop.abort();
    await Promise.all([server.close(), reads]);
  };
  return { port: server.port, close };
}
