/**
 * Implements NATS services (ADR-32) on any bus. The NATS library's implementation does not count
 * error replies as errors, does not time asynchronous replies, and cannot open endpoints
 * synchronously. A test with the library's own service client confirms that the two are compatible.
 *
 * Invariants: A stopped service still handles requests that were already delivered. Every request
 * that can be replied to either gets a reply or is passed to its handler, even if its payload is
 * too long or its handler throws.
 */

import type {
  BusMessage,
  HeaderRecord,
  ServiceDefinition,
  ServiceEndpoint,
  ServiceRequest,
  Subscription,
} from '../bus.ts';
import type { ErrorCode } from '../protocol/error-table.ts';
import { headerNames } from '../protocol/subjects.ts';
import { rejectionMessage } from './arrival-gate.ts';
import { headerBytesOf } from './headers.ts';
import type { BusCore, CoreSubscription } from './request-mux.ts';

export const serviceName = 'cairn';
const serviceQueue = 'q';

/**
 * The maximum number of replies per second for each discovery verb. Above it, only clients that
 * have had less than an equal share get a reply, so one looping client cannot hide a service from
 * the others.
 */
const DISCOVERY_PER_SECOND_MAX = 500;

const verbs = ['PING', 'INFO', 'STATS'] as const;
type Verb = (typeof verbs)[number];

/** The default limit on a request's payload. An endpoint can raise it. */
export const REQUEST_BYTES_MAX = 1024;
/** The limit on the text in `Nats-Service-Error`. The payload carries the full text. */
const ERROR_LENGTH_MAX = 512;

/** `processing_time` is in nanoseconds. */
const EMPTY_STATISTICS = { num_requests: 0, num_errors: 0, last_error: '', processing_time: 0 };
type Statistics = typeof EMPTY_STATISTICS;

interface RunningEndpoint {
  readonly endpoint: ServiceEndpoint;
  readonly statistics: Statistics;
}

/** Starts a service. `id` identifies the instance in discovery, and must be a unique token. */
export function startService(
  core: BusCore,
  id: string,
  { version, metadata, description, endpoints }: ServiceDefinition,
): Subscription {
  const started = new Date(core.nowMs()).toISOString();
  const running = endpoints.map((endpoint) => ({ endpoint, statistics: { ...EMPTY_STATISTICS } }));
  const describe = (verb: Verb) => ({
    type: `io.nats.micro.v1.${verb.toLowerCase()}_response`,
    name: serviceName,
    id,
    version,
    metadata,
    ...(verb === 'INFO' && { description, endpoints: running.map(infoOf) }),
    ...(verb === 'STATS' && { started, endpoints: running.map(statisticsOf) }),
  });
  const subscriptions = [
    ...verbs.flatMap((verb) => subscribeVerb(core, id, verb, () => describe(verb))),
    ...running.map((each) => subscribeEndpoint(core, each)),
  ];
  return {
    close() {
      for (const subscription of subscriptions) subscription.drain();
    },
  };
}

function infoOf({ endpoint: { name, subject, metadata } }: RunningEndpoint) {
  return { name, subject, queue_group: serviceQueue, ...(metadata !== undefined && { metadata }) };
}

function statisticsOf({ endpoint: { name, subject }, statistics }: RunningEndpoint) {
  const { num_requests: requests, processing_time: time } = statistics;
  const average_processing_time = requests === 0 ? 0 : Math.round(time / requests);
  return { name, subject, queue_group: serviceQueue, ...statistics, average_processing_time };
}

function subscribeVerb(
  core: BusCore,
  id: string,
  verb: Verb,
  describe: () => object,
): readonly CoreSubscription[] {
  let secondOfLast = 0;
  let replies = 0;
  const repliesTo = new Map<string, number>();
  const mayReply = (requester: string): boolean => {
    const second = Math.floor(core.nowMs() / 1000);
    if (second !== secondOfLast) {
      replies = 0;
      repliesTo.clear();
    }
    secondOfLast = second;
    const own = (repliesTo.get(requester) ?? 0) + 1;
    const requesters = repliesTo.size + (own === 1 ? 1 : 0);
    if (replies >= DISCOVERY_PER_SECOND_MAX && own > DISCOVERY_PER_SECOND_MAX / requesters)
      return false;
    replies += 1;
    repliesTo.set(requester, own);
    return true;
  };
  const respond = ({ reply }: BusMessage): void => {
    if (reply === null || !mayReply(requesterOf(reply))) return;
    core.publish(reply, new TextEncoder().encode(JSON.stringify(describe())));
  };
  const subject = `$SRV.${verb}`;
  return [subject, `${subject}.${serviceName}`, `${subject}.${serviceName}.${id}`].map((name) =>
    core.subscribe(name, respond),
  );
}

/** Identifies the requester by its inbox prefix: `_INBOX.<user>` or `_INBOX.<connection>`. */
const requesterOf = (reply: string): string => reply.split('.', 2).join('.');

function subscribeEndpoint(core: BusCore, running: RunningEndpoint): CoreSubscription {
  const { endpoint, statistics } = running;
  const bytesMax = endpoint.payloadBytesMax ?? REQUEST_BYTES_MAX;
  const accept = (message: BusMessage) => {
    statistics.num_requests += 1;
    const request = new Request(core, statistics, message);
    const { length } = message.payload;
    if (length > bytesMax) {
      core.gate.drop('longRequest');
      const text = `The request has ${length} bytes; ${endpoint.name} takes at most ${bytesMax}.`;
      reject(request, 'MALFORMED_REQUEST', text);
    } else handle(core, endpoint, request);
  };
  return core.subscribe(endpoint.subject, accept, { queue: serviceQueue });
}

function handle(core: BusCore, endpoint: ServiceEndpoint, request: ServiceRequest): void {
  try {
    endpoint.handle(request);
  } catch (error) {
    core.gate.fail(error);
    reject(request, 'INTERNAL', 'Internal error: this request cannot be answered. This is a bug.');
  }
}

function reject(request: ServiceRequest, code: ErrorCode, message: string): void {
  const { status, payload } = rejectionMessage(code, message);
  request.respondError(status, message, payload);
}

/** This is a class so that its methods are not allocated for each request. */
class Request implements ServiceRequest {
  readonly reply: string | null;
  readonly #core: BusCore;
  readonly #statistics: Statistics;
  readonly #startedMs: number;
  /** Null once released. */
  #message: BusMessage | null;

  constructor(core: BusCore, statistics: Statistics, message: BusMessage) {
    this.reply = message.reply;
    this.#core = core;
    this.#statistics = statistics;
    this.#message = message;
    this.#startedMs = core.nowMs();
  }

  get #received(): BusMessage {
    if (this.#message === null) throw new Error('a request cannot be read after it is released');
    return this.#message;
  }

  get subject(): string {
    return this.#received.subject;
  }

  get payload(): Uint8Array {
    return this.#received.payload;
  }

  header(name: string): string | undefined {
    return this.#received.header(name);
  }

  listHeaders(): readonly string[] {
    return this.#received.listHeaders?.() ?? [];
  }

  release(): void {
    this.#message = null;
  }

  respond(payload: Uint8Array, headers?: HeaderRecord): boolean {
    if (payload.length + headerBytesOf(headers) > this.#core.payloadBytesMax) return false;
    const tookMs = this.#core.nowMs() - this.#startedMs;
    this.#statistics.processing_time += Math.round(tookMs * 1e6);
    if (this.reply !== null) this.#core.publish(this.reply, payload, headers && { headers });
    return true;
  }

  respondError(status: number, text: string, payload: Uint8Array, headers?: HeaderRecord): void {
    const oneLine = text.slice(0, ERROR_LENGTH_MAX).replaceAll(/[\r\n]+/g, ' ');
    this.#statistics.num_errors += 1;
    this.#statistics.last_error = oneLine;
    this.respond(payload, {
      ...headers,
      [headerNames.errorCode]: String(status),
      [headerNames.error]: oneLine,
    });
  }
}
