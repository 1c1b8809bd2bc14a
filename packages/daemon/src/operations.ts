/**
 * The operations listener, which serves probes, Prometheus and operators. It should not be exposed
 * publicly.
 *
 *   GET /livez  /readyz  /healthz  /metrics  /version      GET, PUT /loglevel
 */
import {
  allowMethods,
  healthResponse,
  json,
  plainText,
  readBody,
  rejectionResponse,
  rejectWith,
  type ServerEnvironment,
} from '@cairn/http';
import { isName, utf8Decode } from '@cairn/ledger';
import { type Health, type Readiness, STARTING_MESSAGE } from '@cairn/orderer';
import { type Metrics, MetricsRenderThrottle } from '@cairn/orderer/metrics';
import { commitHash, version } from '@cairn/platform/version';
import { CairnError, parseJson } from '@cairn/transport';
import { Hono } from 'hono';
import { z } from 'zod';
import { logLevels } from './config-schema.ts';
import type { LogLevel, ProcessLog } from './log.ts';
import type { Progress } from './progress.ts';

/** The state behind the probes. It changes as the process starts. */
export interface ProcessState {
  /** The data file check, while it runs. */
  check: Progress | null;
  /** Null until the data directory is open and NATS is connected. */
  running: { readonly health: Health; isStopping(): boolean } | null;
}

export interface OperationsOptions {
  readonly ordererName: string;
  readonly state: Readonly<ProcessState>;
  readonly metrics: Metrics;
  readonly log: ProcessLog;
}

const BODY_BYTES_MAX = 1024;
const levelSchema = z.strictObject({ level: z.enum(logLevels) });
const LEVEL_USAGE = `Send JSON {"level": one of ${logLevels.join(', ')}}.`;
const CHANNEL_USAGE = 'Give one channel name per parameter, as in /readyz?channel=a&channel=b.';
const INDEX_PAGE = 'Cairn operations: /livez /readyz /healthz /metrics /version /loglevel\n';

export function operationsApp(options: OperationsOptions): Hono<ServerEnvironment> {
  const { ordererName, state, metrics, log } = options;
  const startupMessage = (): string => state.check?.message ?? STARTING_MESSAGE;
  const app = new Hono<ServerEnvironment>();
  const metricsPage = new MetricsRenderThrottle(() => metrics.render());
  app.get('/livez', () => json(200, { live: true }));
  app.get('/readyz', ({ req }) => {
    const { running, check } = state;
    const names = req.queries('channel');
    if (names?.every(isName) === false) {
      return rejectWith('MALFORMED_REQUEST', { message: CHANNEL_USAGE });
    }
    const readiness = names
      ? running?.health.checkChannels(names)
      : running?.health.checkReadiness();
    if (readiness !== undefined) return json(readiness.ready ? 200 : 503, readiness);
    const problem = startupMessage();
    const starting: Readiness = { ready: false, code: 'NOT_OPEN', problem, channels: [] };
    const bytes = check && { doneBytes: check.doneBytes, totalBytes: check.totalBytes };
    return json(503, { ...starting, ...(bytes && { check: bytes }) });
  });
  app.get('/healthz', () =>
    healthResponse(state.running ? state.running.health.problem : startupMessage()),
  );
  app.get('/metrics', async () => {
    // Fail the scrape during startup, so that the "orderer down" alert keeps firing until the
    // orderer serves its channels.
    if (state.running === null) return healthResponse(startupMessage());
    const text = await metricsPage.text();
    return new Response(text, { headers: { 'Content-Type': metrics.contentType } });
  });
  const release = { name: ordererName, version, commit: commitHash(), node: process.version };
  app.get('/version', () => json(200, release));
  app.get('/loglevel', () => json(200, { level: log.level }));
  app.put('/loglevel', async (context) => {
    const level = readLevel(await readBody(context.env, BODY_BYTES_MAX));
    if (level === null) return rejectWith('MALFORMED_REQUEST', { message: LEVEL_USAGE });
    log.level = level;
    return json(200, { level });
  });
  app.get('/', () => plainText(INDEX_PAGE));
  for (const path of ['/', '/livez', '/readyz', '/healthz', '/metrics', '/version']) {
    allowMethods(app, path, ['GET']);
  }
  allowMethods(app, '/loglevel', ['GET', 'PUT']);
  app.notFound(() =>
    rejectWith('NOT_FOUND', { message: `No route matches this path. ${INDEX_PAGE.trim()}` }),
  );
  app.onError((error) =>
    error instanceof CairnError ? rejectionResponse(error.refusal) : rejectWith('INTERNAL'),
  );
  return app;
}

function readLevel(body: Uint8Array | null): LogLevel | null {
  const text = body === null ? null : utf8Decode(body);
  return levelSchema.safeParse(parseJson(text ?? '')).data?.level ?? null;
}
