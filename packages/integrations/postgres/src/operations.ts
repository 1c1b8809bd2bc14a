/**
 * The operations listener of `cairn postgres`, which serves `/livez`, `/readyz` and `/metrics` like
 * an orderer.
 *
 * The tables are polled every few seconds, so that scrapes and probes never wait for a slow
 * database.
 */

import type { Client } from '@cairn/client';
import type { OperationsAddress, RunningServer } from '@cairn/http';
import { describeFailure, pause, type WaitState } from '@cairn/toolkit';
import type { Gauge } from 'prom-client';
import type { Database } from './database.ts';
import { toPostgresError } from './errors.ts';
import { blocksBehind, type TablesStatus, tablesStatus } from './status.ts';

export interface OperationsOptions extends OperationsAddress {
  readonly channel: string;
  readonly database: Database;
  readonly client: Client;
  readonly waits: WaitState;
}

interface Reading {
  /** Null while the database is unreachable. */
  readonly status: TablesStatus | null;
  /** Null while the database or the orderers are unreachable. */
  readonly behind: number | null;
  readonly problem: string | null;
}

type Metric = readonly [help: string, valueIn: (reading: Reading) => number | null | undefined];

/**
 * All metrics are gauges with a `channel` label. A series is omitted while its value is unknown.
 */
const metrics: Readonly<Record<string, Metric>> = {
  cairn_postgres_working: [
    '1 while an instance of "cairn postgres" is updating the tables. 0 while `/readyz` reports a problem.',
    ({ problem }) => Number(problem === null),
  ],
  cairn_postgres_lag_blocks: [
    'Committed blocks that have not been copied to the tables.',
    ({ behind }) => behind,
  ],
  cairn_postgres_waiting_rows: [
    'Outbox rows that are not yet ordered, or whose block has not been copied to the tables.',
    ({ status }) => status?.waiting,
  ],
  cairn_postgres_waiting_seconds: [
    'Age of the oldest pending outbox row, or 0 if there is none.',
    ({ status }) => status?.waitingSeconds,
  ],
  cairn_postgres_refused_rows: [
    'Outbox rows that the ledger has permanently rejected.',
    ({ status }) => status?.refused,
  ],
};

/** The name and help text of each metric, for the reference page. */
export const postgresMetrics = Object.entries(metrics).map(([name, [help]]) => ({ name, help }));

const READ_EVERY_MS = 5_000;
/** A reading is no longer reported as current once the next one has taken this long. */
const STALE_AFTER_MS = 15_000;
const STALE_MESSAGE = `The status has been unavailable for over ${STALE_AFTER_MS / 1000} s: the database or the channel does not respond.`;

const unknown = (problem: string): Reading => ({ status: null, behind: null, problem });

async function readSyncStatus({ database, client }: OperationsOptions): Promise<Reading> {
  let status: TablesStatus | null = null;
  try {
    status = await tablesStatus(database);
    const behind = await blocksBehind(status, client);
    return { status, behind, problem: status.problem };
  } catch (error) {
    return { status, behind: null, problem: describeFailure(toPostgresError(error)).message };
  }
}

/** Resolves once the server is listening. `close` stops both the server and the polling. */
export async function startOperations(options: OperationsOptions): Promise<RunningServer> {
  const { channel, waits } = options;
  // Loaded on demand, because these modules are needed only when an operations port is set.
  const { json, rejectWith, serveOperations } = await import('@cairn/http');
  const { default: prometheus } = await import('prom-client');
  let reading = unknown('The tables have not been read yet.');
  const current = (): Reading => ({
    ...reading,
    problem: reading.problem ?? waits.problem?.message ?? null,
  });
  const registry = new prometheus.Registry();
  for (const [name, [help, valueIn]] of Object.entries(metrics)) {
    function collect(this: Gauge): void {
      const value = valueIn(current()) ?? null;
      if (value === null) this.reset();
      else this.set({ channel }, value);
    }
    new prometheus.Gauge({ name, help, labelNames: ['channel'], registers: [registry], collect });
  }
  const server = await serveOperations(options, async (path, method) => {
    if (method !== 'GET' && method !== 'HEAD') return rejectWith('METHOD_NOT_ALLOWED');
    const { problem } = current();
    if (path === '/livez') return json(200, { live: true });
    if (path === '/readyz') {
      const channels = [{ channel, problem }];
      return json(problem === null ? 200 : 503, { ready: problem === null, channels });
    }
    if (path !== '/metrics') {
      return rejectWith('NOT_FOUND', { message: 'Not found. Use /livez, /readyz or /metrics.' });
    }
    const headers = { 'Content-Type': registry.contentType };
    return new Response(await registry.metrics(), { headers });
  });
  const stop = new AbortController();
  void (async () => {
    while (!stop.signal.aborted) {
      const stale = setTimeout(() => {
        reading = unknown(STALE_MESSAGE);
        waits.report('status', { code: 'STATUS_UNAVAILABLE', message: STALE_MESSAGE });
      }, STALE_AFTER_MS).unref();
      reading = await readSyncStatus(options);
      clearTimeout(stale);
      waits.report('status', null);
      await pause(READ_EVERY_MS, stop.signal);
    }
  })();
  const close = async (): Promise<void> => {
    stop.abort();
    await server.close();
  };
  return { port: server.port, close };
}
