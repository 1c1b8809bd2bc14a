/**
 * Counts the requests of the REST API, and describes them in the access log.
 *
 * A line never contains a token, a payload, a query or an error message, which can quote them. Text
 * from the caller is truncated, and escaped to printable ASCII so that it cannot forge a line or
 * control a terminal.
 */
import type { IncomingMessage } from 'node:http';
import type { EarlyRejection, JsonResponse, ServerEnvironment } from '@cairn/http';
import { getOrCreate } from '@cairn/platform';
import type { Receipt, Rejection } from '@cairn/transport';
import type { Route, RouteRequest } from '../route.ts';
import type { AccessLogFile } from './access-log-file.ts';

/** The operation of a request that matches no route. */
const UNMATCHED_OPERATION = 'other';
/** The status that nginx logs when the client disconnects. No client ever receives it. */
export const CLIENT_CLOSED_STATUS = 499;
/** These series start at zero, because `rate` cannot see the events that create a series. */
const EXPECTED_STATUSES = [200, 401, 403, 429, 503];
/** An oversized token is the usual cause of 431. */
const DENIED_STATUSES = [401, 403, 421, 431];
const UNCHECKED_TOKEN_CODES: readonly unknown[] = ['AUTH_UNAVAILABLE', 'ISSUER_UNAVAILABLE'];
/** Longer than any valid id or path. */
const ID_LENGTH_MAX = 128;
const PATH_LENGTH_MAX = 512;
/** Callers sometimes start a query with an ampersand by mistake. */
const QUERY_START = /[?#&]/;

interface RecordedRequest {
  readonly route: Route | undefined;
  readonly incoming: IncomingMessage | undefined;
  readonly address: string;
  readonly channel?: string | undefined;
  readonly request?: RouteRequest | undefined;
  readonly status: number;
  /** The value of a JSON body. */
  readonly reply?: unknown;
}

type Bindings = ServerEnvironment['Bindings'];
type Result = Partial<Pick<Receipt, 'block' | 'duplicate'> & Pick<Rejection, 'id' | 'error'>>;
type Reply = Result & { readonly outcomes?: Result[]; readonly receipts?: Result[] };

export class RequestRecorder {
  /** The number of responses by operation and status. */
  readonly counts = new Map<string, Map<number, number>>();
  readonly #patterns: readonly (readonly [Route, RegExp])[];
  /**
   * Open submissions, to be logged at shutdown. This is an array with free slots, because a Map
   * keeps finished requests alive, which doubles the time spent in garbage collection.
   */
  readonly #pending: (RecordedRequest | null)[] = [];
  readonly #freeSlots: number[] = [];
  #file: AccessLogFile | null;
  readonly #logsReads: boolean;

  constructor(routes: readonly Route[], file: AccessLogFile | null, logsReads: boolean) {
    this.#file = file;
    this.#logsReads = logsReads;
    this.#patterns = routes.map((route) => {
      const path = route.path.replace('{channel}', '([^/?]+)').replace(/\{\w+\}/g, '[^/?]+');
      return [route, new RegExp(`${path}(?:\\?|$)`)];
    });
    for (const { operationId } of routes.filter(({ method }) => method === 'POST')) {
      this.counts.set(operationId, new Map(EXPECTED_STATUSES.map((status) => [status, 0])));
    }
  }

  get isLogging(): boolean {
    return this.#file !== null;
  }

  /** Records a request that reached no route, under the route that it was meant for. */
  rejected({ address, status, request: incoming, rejection: reply }: EarlyRejection): void {
    const { method, url = '' } = incoming ?? {};
    const [route, pattern] =
      this.#patterns.find(([each, path]) => each.method === method && path.test(url)) ?? [];
    this.#record({ route, incoming, address, channel: pattern?.exec(url)?.[1], status, reply });
  }

  /** Returns the slot to pass to `finished`. */
  began({ incoming }: Bindings, route: Route, request: RouteRequest): number | undefined {
    if (this.#file === null || route.method !== 'POST') return undefined;
    const { address } = request.caller;
    const slot = this.#freeSlots.pop() ?? this.#pending.length;
    this.#pending[slot] = { route, incoming, address, request, status: CLIENT_CLOSED_STATUS };
    return slot;
  }

  /** Returns `response`. */
  finished(
    { caller: { address }, incoming }: Bindings,
    response: JsonResponse,
    route?: Route,
    request?: RouteRequest,
    slot?: number,
  ): Response {
    const { status, value: reply } = response;
    if (slot !== undefined) {
      this.#pending[slot] = null;
      this.#freeSlots.push(slot);
    }
    this.#record({ route, incoming, address, request, status, reply });
    return response;
  }

  /** Logs the submissions that a shutdown interrupted, because they may still be committed. */
  async close(): Promise<void> {
    for (const pending of this.#pending) if (pending) this.#record(pending);
    const file = this.#file;
    this.#file = null;
    await file?.close();
  }

  #record(finished: RecordedRequest): void {
    const { route, incoming, status } = finished;
    const operation = route?.operationId ?? UNMATCHED_OPERATION;
    const counts = getOrCreate(this.counts, operation, () => new Map<number, number>());
    counts.set(status, (counts.get(status) ?? 0) + 1);
    if (this.#file === null) return;
    const isWanted = this.#logsReads || incoming?.method === 'POST';
    if (isWanted || isDenied(status, (finished.reply as Reply | undefined)?.error))
      this.#file.append(lineOf(finished, operation));
  }
}

const isDenied = (status: number, error: Result['error']): boolean =>
  DENIED_STATUSES.includes(status) || UNCHECKED_TOKEN_CODES.includes(error?.code);

/** Returns the ids in the request, for a reply that does not list them. */
function idsOf({ route, request }: RecordedRequest): readonly string[] {
  try {
    const id = request && route?.transactionIdOf?.(request);
    return id === undefined ? (request?.ids ?? []) : [id];
  } catch {
    // The query is malformed.
    return [];
  }
}

function lineOf(finished: RecordedRequest, operation: string): string {
  const { route, incoming, address, request, status } = finished;
  const channel = finished.channel ?? (request?.path('channel') || undefined);
  const ids = idsOf(finished);
  const reply = (finished.reply ?? {}) as Reply;
  const isWrite = route?.method === 'POST';
  const listed = isWrite ? (reply.outcomes ?? reply.receipts) : undefined;
  // A rejected atomic batch reports only its first id, and a disconnected caller gets no reply.
  const ownIds = isWrite && reply.id !== undefined && ids.length <= 1 ? [reply.id] : ids;
  const describe = (result: Result, id = result.id) => ({
    id: id?.slice(0, ID_LENGTH_MAX),
    outcome: outcomeOf(result, status, true),
    block: result.block,
    code: listed && result.error?.code,
  });
  const transactions =
    listed?.map((each) => describe(each)) ?? ownIds.map((id) => describe(reply, id));
  const outcome = transactions[0]?.outcome ?? outcomeOf(reply, status, isWrite);
  const line = JSON.stringify({
    time: new Date().toISOString(),
    ...request?.identity.principal,
    address,
    method: incoming?.method,
    path: incoming?.url
      ?.split(QUERY_START, 1)[0]
      ?.replace(/^(\w+:\/\/)[^/]*@/, '$1')
      .slice(0, PATH_LENGTH_MAX),
    operation,
    channel: channel?.split(QUERY_START, 1)[0]?.slice(0, ID_LENGTH_MAX),
    status,
    code: reply.error?.code,
    outcome: transactions.every((each) => each.outcome === outcome) ? outcome : 'mixed',
    transactions: transactions.length > 0 ? transactions : undefined,
  });
  return line.replace(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

function outcomeOf({ duplicate, error }: Result, status: number, isWrite: boolean): string {
  if (isWrite && duplicate !== undefined) return duplicate ? 'duplicate' : 'committed';
  if (isDenied(status, error)) return 'denied';
  const isInterrupted = status === CLIENT_CLOSED_STATUS || error?.code === 'INTERNAL';
  if (error?.code === 'OUTCOME_UNKNOWN' || (isWrite && isInterrupted)) return 'unknown';
  return error === undefined && status < 400 ? 'served' : 'rejected';
}
