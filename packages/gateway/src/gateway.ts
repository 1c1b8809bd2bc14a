/**
 * The REST API: an HTTP front end to a NATS client. It serves every channel in the cluster.
 *
 * One route table drives both the router and /openapi.json. Except for binary data, event streams
 * and the page at `/`, every response is JSON with the same status that NATS clients see.
 * Cross-origin reads and writes are rejected.
 */
import type { IncomingMessage } from 'node:http';
import { type ChannelClient, createClient } from '@cairn/client';
import {
  channelStatus,
  discoverOrderers,
  listChannels,
  surveyChannel,
  surveyCluster,
} from '@cairn/client/administration';
import { rejectIfRemoved } from '@cairn/client/internal';
import type { ServerEnvironment } from '@cairn/http';
import {
  allowMethods,
  healthResponse,
  json,
  readBody,
  rejectionResponse,
  rejectWith,
} from '@cairn/http';
import { realClock, realRandom } from '@cairn/platform';
import { fastestCrypto } from '@cairn/platform/sodium';
import {
  type Bus,
  CairnError,
  cairnError,
  HardQuota,
  type Rejection,
  rejection,
  type Subjects,
  unknownBecauseOf,
} from '@cairn/transport';
import { Hono, type HonoRequest } from 'hono';
import { HttpUsers } from './access/http-users.ts';
import { type Identity, rejectedIdentity, rejectionFor } from './access/identity.ts';
import { CLIENT_CLOSED_STATUS, RequestRecorder } from './access/request-recorder.ts';
import {
  ChannelClientCache,
  type FailureListener,
  type LocalOrderer,
  type PinnedChannelIdLookup,
  READ_TIMEOUT_MS,
} from './channels.ts';
import { checkIgnoredInput, IGNORED_PARAMETERS_HEADER } from './compat/ignored-input.ts';
import { consolePaths, serveConsole } from './console.ts';
import { disconnection } from './disconnection.ts';
import { MethodRouter } from './method-router.ts';
import { openapiOf } from './openapi.ts';
import { soleValueOf } from './requests/parameters.ts';
import type { Log, Route, RouteContext, RouteRequest } from './route.ts';
import { atomicRoute } from './routes/atomic-route.ts';
import { batchRoute } from './routes/batch-route.ts';
import { blockRoutes } from './routes/block-routes.ts';
import { infoRoutes } from './routes/info-routes.ts';
import { keyRoutes } from './routes/key-routes.ts';
import { type LocalControls, localRoutes } from './routes/local-routes.ts';
import { logRoutes, proofRoutes } from './routes/log-routes.ts';
import { streamRoutes } from './routes/stream-routes.ts';
import { rawSubmitRoute, submitRoute } from './routes/submit-route.ts';
import { transactionEventsRoute } from './routes/transaction-events-route.ts';
import { whoamiRoute } from './routes/whoami-route.ts';
import { RaftStatusRelay } from './streams/raft-status-relay.ts';
import { StreamMemory } from './streams/stream-memory.ts';

export interface GatewayOptions {
  /** Closing the gateway does not close the bus. */
  readonly bus: Bus;
  readonly subjects: Subjects;
  readonly name: string;
  readonly version: string;
  readonly natsServers: readonly string[];
  readonly orderer: LocalOrderer | null;
  readonly pinnedIdOf?: PinnedChannelIdLookup;
  readonly onChannelFailure?: FailureListener;
  /** Lets the console control a local cluster. Omitted for all other clusters. */
  readonly local?: LocalControls;
  readonly streamsMax: number;
  readonly problem?: () => string | null;
  /** The path of the users file, or null to give every caller full access. */
  readonly usersFile: string | null;
  readonly log: Log;
  readonly recorder?: RequestRecorder;
  /** True if the API is served over HTTPS. */
  readonly isSecure?: boolean;
}

export const routes: readonly Route[] = [
  submitRoute,
  rawSubmitRoute,
  batchRoute,
  atomicRoute,
  ...keyRoutes,
  // This route must precede the transaction status route, whose id parameter can contain a slash.
  ...proofRoutes,
  ...infoRoutes,
  ...blockRoutes,
  ...logRoutes,
  ...streamRoutes,
  transactionEventsRoute,
  whoamiRoute,
];

const SURVEY_TIMEOUT_MS = 2_000;

/**
 * The maximum time for which a removed user or an expired token keeps receiving events. New
 * requests fail immediately.
 */
const USERS_CHECKED_EVERY_MS = 500;

export class Gateway {
  readonly app: Hono<ServerEnvironment>;
  readonly #streams = new Map<() => void, string | undefined>();
  readonly #users: HttpUsers;
  readonly #raftStatusRelay: RaftStatusRelay;
  readonly #usersTimer: NodeJS.Timeout;

  constructor(options: GatewayOptions) {
    const { bus, subjects, orderer, streamsMax, usersFile, log } = options;
    const users = new HttpUsers(usersFile, {
      // Clients that are still authorized will reconnect.
      changed: () => this.#endStreams(),
      unusable: (reason, file) =>
        log.error(
          { code: 'AUTH_UNAVAILABLE', file },
          `REST API: rejecting all requests because the ${file === usersFile ? 'users' : 'access'} file is unusable: ${reason}`,
        ),
      recovered: () => log.info({}, 'REST API: the token files are usable again'),
      keysUnavailable: (issuer, reason) =>
        log.error(
          { code: 'ISSUER_UNAVAILABLE', issuer },
          `REST API: cannot refresh the keys of ${issuer} from ${reason}`,
        ),
    });
    this.#users = users;
    this.#usersTimer = setInterval(() => this.#checkUsers(), USERS_CHECKED_EVERY_MS).unref();
    const { prefix, user } = subjects;
    const ports = { clock: realClock, random: realRandom, crypto: fastestCrypto() };
    const localOrdererOf = (channel: string, channelId: string) =>
      orderer?.hasCurrentCopy(channel, channelId) ? orderer.name : null;
    const client = createClient(bus, { ...ports, prefix, user: user ?? undefined, localOrdererOf });
    this.#raftStatusRelay = new RaftStatusRelay(bus, subjects, realClock);
    this.app = createApp(options, {
      client,
      isLoginRejected: () => bus.isLoginRejected === true,
      channels: new ChannelClientCache(
        client,
        orderer,
        options.pinnedIdOf,
        options.onChannelFailure,
      ),
      ...createSurveys(options),
      raftStatusRelay: this.#raftStatusRelay,
      streams: this.#streams,
      streamShares: new HardQuota(streamsMax),
      streamMemory: new StreamMemory(),
      users,
      hasAccessLog: options.recorder?.isLogging === true,
      log,
    });
  }

  /** The number of identity providers whose latest key refresh failed. */
  get failingKeyRefreshes(): number {
    return this.#users.failingKeyRefreshes;
  }

  get requiresTokens(): boolean {
    return !this.#users.isOpen;
  }

  get isAuthUnavailable(): boolean {
    return this.#users.isClosed;
  }

  close(): void {
    clearInterval(this.#usersTimer);
    this.#endStreams();
    this.#raftStatusRelay.close();
  }

  /** Ends the streams whose token has expired, or whose signing key was withdrawn. */
  #checkUsers(): void {
    const startedMs = performance.now();
    this.#users.poll();
    for (const [end, authorization] of this.#streams) {
      void Promise.resolve(this.#users.identify(authorization, startedMs)).then((identity) => {
        if ('error' in identity) end();
      });
    }
  }

  #endStreams(): void {
    for (const end of [...this.#streams.keys()]) end();
  }
}

function createSurveys({ bus, subjects, orderer, natsServers }: GatewayOptions) {
  const isOrderer = orderer !== null;
  const ports = { bus, clock: realClock, subjects, timeoutMs: SURVEY_TIMEOUT_MS, isOrderer };
  const known = () => orderer?.channelNames() ?? [];
  return {
    listChannels: coalesce(async () => {
      const channels = await listChannels(ports, known());
      const isNoneUp = channels.length === 0 && (await discoverOrderers(ports)).length === 0;
      if (isNoneUp) throw cairnError('NO_ANSWER');
      return channels;
    }),
    surveyChannel: async (channel: ChannelClient) => {
      const survey = await surveyChannel(
        { ...ports, channelIdOf: () => channel.channelId },
        channel.name,
        [],
      );
      // If the channel was re-created, this fails with the new id, which the gateway then uses.
      if (survey.answers.length === 0 && survey.namesakes)
        await channel.info({ timeoutMs: SURVEY_TIMEOUT_MS });
      await rejectIfRemoved(ports, survey, [channel.channelId!]);
      return channelStatus(survey);
    },
    surveyCluster: coalesce(() =>
      surveyCluster(ports, natsServers, { channels: known(), orderers: [] }),
    ),
  };
}

function createApp(
  { name, version, local, problem, log, isSecure = false, ...options }: GatewayOptions,
  context: RouteContext,
): Hono<ServerEnvironment> {
  const app = new Hono<ServerEnvironment>({ router: new MethodRouter() });
  const { recorder = new RequestRecorder(routes, null, false) } = options;
  const disconnected = () => (context.client.connected ? null : 'There is no connection to NATS.');
  // Health checks work without a token or a NATS connection.
  app.get('/livez', () => json(200, { live: true }));
  app.get('/healthz', () => {
    context.users.refresh();
    if (!context.users.isClosed) return healthResponse((problem ?? disconnected)());
    const { code, message } = rejection('AUTH_UNAVAILABLE').error;
    return json(503, { healthy: false, problem: message, code });
  });
  const served = local === undefined ? routes : [...routes, ...localRoutes(local)];
  for (const route of served) addRoute(app, route, context, recorder);
  let openapi: object | undefined;
  app.get('/openapi.json', () => {
    openapi ??= openapiOf(served, version);
    return json(200, openapi);
  });
  serveConsole(app, frontPage(name, version, isSecure));
  const fallback = createFallback(served);
  app.notFound(async ({ req, env }) => recorder.finished(env, await fallback.fetch(req.raw, env)));
  app.onError((error, { env }) => recorder.finished(env, internalError(log, error)));
  return app;
}

/**
 * Handles requests with an unknown path or method. It has its own router, because Hono is faster
 * when a request matches only one handler.
 */
function createFallback(served: readonly Route[]): Hono<ServerEnvironment> {
  const app = new Hono<ServerEnvironment>();
  for (const path of ['/livez', '/healthz', '/openapi.json', ...consolePaths]) {
    allowMethods(app, path, ['GET']);
  }
  for (const path of new Set(served.map((route) => route.path))) {
    const methods = served.filter((route) => route.path === path).map(({ method }) => method);
    allowMethods(app, routerPath(path), methods);
  }
  app.notFound(({ req }) => {
    const message = `No route matches ${JSON.stringify(req.path.slice(0, 100))}. /openapi.json lists the routes.`;
    return rejectWith('NOT_FOUND', { message });
  });
  return app;
}

/**
 * Lets concurrent callers share one survey, since a survey queries every orderer of every channel.
 * A caller that arrives during a survey waits for the next one, because the current survey may
 * predate a receipt that the caller already holds.
 */
function coalesce<T>(make: () => Promise<T>): () => Promise<T> {
  let running: Promise<T> | null = null;
  let next: Promise<T> | null = null;
  const begin = (): Promise<T> => {
    next = null;
    running = make().finally(() => {
      running = null;
    });
    return running;
  };
  return () => {
    if (running === null) return begin();
    next ??= running.then(begin, begin);
    return next;
  };
}

/**
 * Converts `{name}` to the router's `:name` syntax. Tile paths can contain slashes, and so can ids,
 * because some proxies decode them.
 */
function routerPath(path: string): string {
  return path
    .replaceAll(/\{([a-zA-Z]+)\}/g, ':$1')
    .replace(/:id\/proof$/, ':id{.+/proof}')
    .replace(/:(id|tile)$/, ':$1{.+}');
}

function addRoute(
  app: Hono<ServerEnvironment>,
  route: Route,
  context: RouteContext,
  recorder: RequestRecorder,
): void {
  const { users } = context;
  const denialOf = (identity: Identity | Rejection, channel?: string): Response | null => {
    const denial = 'error' in identity ? identity : rejectionFor(identity, route.method, channel);
    return (
      denial &&
      rejectionResponse(denial, denial.status === 401 ? { 'WWW-Authenticate': 'Bearer' } : {})
    );
  };
  app.on(route.method, routerPath(route.path), async ({ req, env }) => {
    const authorization = headerOf(env.incoming, 'authorization');
    const channel = req.param('channel');
    const found = users.identify(authorization, env.caller.arrivedAtMs);
    const identity = found instanceof Promise ? await found : found;
    const request = routeRequest(req, env, 'error' in identity ? rejectedIdentity : identity);
    const slot = recorder.began(env, route, request);
    const denial = denialOf(identity, channel);
    let response = denial ?? (await handleRoute(route, context, request, req.method));
    // A read can wait for a block that is committed after its user was removed.
    if (denial === null && route.method === 'GET') {
      const readAtMs = performance.now();
      // Yield, so that reads whose results arrived together share one check of the users file.
      await null;
      const current = users.identify(authorization, readAtMs);
      const lateDenial = denialOf(current instanceof Promise ? await current : current, channel);
      if (lateDenial !== null) await response.body?.cancel();
      response = lateDenial ?? response;
    }
    return recorder.finished(env, response, route, request, slot);
  });
}

async function handleRoute(
  route: Route,
  context: RouteContext,
  request: RouteRequest,
  method: string,
): Promise<Response> {
  try {
    const ignored = checkIgnoredInput(route, request);
    // Fail fast. Nothing has been sent, so the caller can try another gateway.
    if (!context.client.connected) return rejectionResponse(disconnected(route, context, request));
    const response = await route.handle(context, request);
    if (ignored !== '') response.headers.set(IGNORED_PARAMETERS_HEADER, ignored);
    // HEAD requests run the GET handler. Cancel the body so that no event stream waits for a reader.
    if (method === 'HEAD') await response.body?.cancel();
    return response;
  } catch (error) {
    if (request.signal.aborted) return new Response(null, { status: CLIENT_CLOSED_STATUS });
    return error instanceof CairnError
      ? rejectionResponse(error.refusal)
      : internalError(context.log, error as Error);
  }
}

function internalError(log: Log, { stack, message }: Error): Response {
  log.error({ code: 'INTERNAL', stack }, `REST API: ${message}`);
  return rejectWith('INTERNAL');
}

/** If the caller chose the id, the outcome is unknown: an earlier attempt may have committed. */
function disconnected(route: Route, context: RouteContext, request: RouteRequest): Rejection {
  const rejected = disconnection(context.isLoginRejected());
  const key = route.transactionIdOf?.(request);
  // The ids of an atomic batch are in its body, which has not been read.
  const hasChosenId = key !== undefined || route === atomicRoute;
  return hasChosenId ? unknownBecauseOf(rejected, request.path('channel'), key) : rejected;
}

/** Uses the headers that Node.js has parsed, because building web `Headers` validates them again. */
const headerOf = ({ headersDistinct }: IncomingMessage, lowercaseName: string) =>
  headersDistinct[lowercaseName]?.join(', ');

function routeRequest(
  req: HonoRequest,
  { caller, incoming }: ServerEnvironment['Bindings'],
  identity: Identity,
): RouteRequest {
  const { signal } = caller;
  const hasQuery = req.url.includes('?');
  return {
    path: (name) => req.param(name) ?? '',
    query: (name) => (hasQuery ? soleValueOf(name, req.queries(name)) : undefined),
    queryNames: () => (hasQuery ? Object.keys(req.query()) : []),
    header: (name) => headerOf(incoming, name.toLowerCase()),
    headerNames: () => Object.keys(incoming.headersDistinct),
    body: (bytesMax, copies) => readBody({ caller, incoming }, bytesMax, copies),
    caller,
    identity,
    signal,
    reading: { timeoutMs: READ_TIMEOUT_MS, signal },
  };
}

function frontPage(name: string, version: string, isSecure: boolean): string {
  const lines = routes.map(({ method, path, summary }) => `${method.padEnd(5)}${path}  ${summary}`);
  const example = `curl --data-binary 'hello' ${isSecure ? 'https' : 'http'}://HOST/v1/channels/CHANNEL/transactions`;
  return [`Cairn ${version}, ${name}`, '', ...lines, '', example, ''].join('\n');
}
