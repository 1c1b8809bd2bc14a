/**
 * The bus interface, through which all communication between processes passes.
 *
 * Two implementations share one conformance suite: the NATS bus for production, and the in-memory
 * bus for tests and simulation. The interface uses callbacks rather than promises, so that the
 * simulator controls the order of all events. Delivery is at most once, and ordered per publisher
 * and subject. Nothing is buffered while disconnected.
 */
import type { Cancellable } from '@cairn/platform/clock';
import type { Payload } from './buffer-list.ts';

export type HeaderRecord = Readonly<Record<string, string>>;

export interface BusMessage {
  readonly subject: string;
  /**
   * Owned by the receiver, which may keep or slice it without copying. It may be a view of a larger
   * 64 KiB read buffer, so copy small values that are kept for a long time.
   */
  readonly payload: Uint8Array;
  /** An inbox subject. Messages with any other reply subject are dropped before delivery. */
  readonly reply: string | null;
  /** Names are case-sensitive, as in NATS. If a header is repeated, the first value is used. */
  header(name: string): string | undefined;
  /** Omitted if the message was not received from another connection. */
  listHeaders?(): readonly string[];
}

export interface PublishOptions {
  readonly reply?: string;
  readonly headers?: HeaderRecord;
}

export interface RequestOptions {
  readonly timeoutMs: number;
  readonly headers?: HeaderRecord;
}

export type RequestOutcome =
  /** Includes rejections by the NATS server, such as `NOT_ALLOWED` for a missing permission. */
  | { readonly kind: 'reply'; readonly message: BusMessage }
  | { readonly kind: 'noResponders' }
  | { readonly kind: 'timeout' }
  /** The request was not sent, or the connection was lost. It may still have been received. */
  | { readonly kind: 'disconnected' };

export interface SubscribeOptions {
  readonly queue?: string;
}

export interface Subscription {
  close(): void;
}

export interface ServiceRequest extends BusMessage {
  /** Frees the payload, subject and headers before replying. Reading them afterward throws. */
  release(): void;
  /** Returns false if the payload is too large. The caller must then send another response. */
  respond(payload: Uint8Array, headers?: HeaderRecord): boolean;
  /** Counts as an error in $SRV.STATS; adds Nats-Service-Error-Code and Nats-Service-Error. */
  respondError(status: number, message: string, payload: Uint8Array, headers?: HeaderRecord): void;
}

export interface ServiceEndpoint {
  /** Unique in the service, `[A-Za-z0-9_-]+`. */
  readonly name: string;
  readonly subject: string;
  readonly metadata?: HeaderRecord;
  /** Longer payloads are rejected before they reach `handle`. Defaults to 1 KiB. */
  readonly payloadBytesMax?: number;
  /** If the handler throws, the exception is reported and the request fails with `INTERNAL`. */
  readonly handle: (request: ServiceRequest) => void;
}

export interface ServiceDefinition {
  /** Semver. The service's name is always `cairn` and its queue group `q`. */
  readonly version: string;
  readonly description: string;
  readonly metadata: HeaderRecord;
  readonly endpoints: readonly ServiceEndpoint[];
}

export interface BusServer {
  /** The `server_name`, which defaults to the server's random id. */
  readonly name: string;
  /** The `host:port` that was dialed, which may be a load balancer. */
  readonly address: string;
  /** The number of addresses that it advertises: its own, and those of its routed peers. */
  readonly reachable: number;
}

/** The NATS servers that a connection knows. */
export interface ServerPool {
  /** The `host:port` of each listed or discovered server. Empty if there is only one server. */
  readonly addresses: readonly string[];
  /** Runs `use` on a temporary connection to an address. Resolves to null if it cannot connect. */
  probe<T>(address: string, use: (bus: Bus) => Promise<T>): Promise<T | null>;
  /** Moves the connection. As in any reconnection, pending requests fail. */
  moveTo(address: string): Promise<void>;
}

export interface Bus {
  readonly connected: boolean;
  /** A sentence that explains why the bus is disconnected, or null if the reason is unknown. */
  readonly problem?: string | null;
  /** True while the bus is disconnected because the server rejects its login or certificate. */
  readonly isLoginRejected?: boolean;
  /** The NATS server in use, or null while disconnected. The in-memory bus omits it. */
  readonly server?: BusServer | null;
  /** Set if the connection's owner lets the client library move it to another server. */
  readonly roaming?: ServerPool | undefined;
  /** The server's max_payload or, while disconnected, its last known value. */
  readonly payloadBytesMax: number;
  /**
   * Returns false if the message was dropped and counted (disconnected, too large, outbound queue
   * full). Throws a RangeError for an invalid subject or header. The payload must not change after
   * this call, because a large one is not copied and might still be queued in the socket later.
   */
  publish(subject: string, payload: Payload, options?: PublishOptions): boolean;
  /** If `handle` throws, the exception is reported and affects only that message. */
  subscribe(
    subject: string,
    handle: (message: BusMessage) => void,
    options?: SubscribeOptions,
  ): Subscription;
  /**
   * `done` is called exactly once, unless the request is cancelled. The caller may reuse the
   * payload's memory once a reply proves that the receiver has read the whole payload.
   */
  request(
    subject: string,
    payload: Uint8Array,
    options: RequestOptions,
    done: (outcome: RequestOutcome) => void,
  ): Cancellable;
  /** A NATS service (ADR-32): serves $SRV requests, each endpoint in queue group `q`. */
  serve(definition: ServiceDefinition): Subscription;
  createInbox(): string;
  /**
   * Writes published messages to the socket now. An orderer calls this once at the end of each
   * processing pass.
   */
  flush(): void;
  /**
   * Calls back after a round trip to the server, or when the connection is lost. The server has then
   * read all earlier messages, and the messages that it had queued for this bus have arrived.
   */
  ping?(done: () => void): void;
  /**
   * Replies to the server's pings without reading them, for a process that is busy but not stuck.
   */
  sendPongs?(): void;
  onConnectionChange(handle: (connected: boolean) => void): void;
  close(): Promise<void>;
}
