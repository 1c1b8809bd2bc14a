/**
 * The bus port: everything that travels between processes goes through these few verbs.
 *
 * Two implementations, one conformance suite: the NATS bus (production) and the memory bus (tests
 * and simulation). Callbacks, not promises, so that a simulator decides every order. Delivery is at
 * most once; per publisher and subject order holds; nothing is buffered while disconnected.
 */
import type { Cancellable } from '@cairn/platform';
import type { Payload } from './pieces.ts';

export type HeaderRecord = Readonly<Record<string, string>>;

export interface BusMessage {
  readonly subject: string;
  /**
   * Owned by the receiver: never reused by the bus, may be kept and sliced without a copy. It may
   * be a view of a larger chunk as it was read (64 KiB): copy what is small and kept for long.
   */
  readonly payload: Uint8Array;
  /** An inbox. A message with any other reply subject is dropped before it gets here. */
  readonly reply: string | null;
  /** Names are matched exactly, as in NATS. If one occurs twice, the first value counts. */
  header(name: string): string | undefined;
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
  /** Includes refusals of the NATS server: a request without permission gets `NOT_ALLOWED`. */
  | { readonly kind: 'reply'; readonly message: BusMessage }
  | { readonly kind: 'noResponders' }
  | { readonly kind: 'timeout' }
  /** Not sent, or the connection was lost before a reply: it may have been received. */
  | { readonly kind: 'disconnected' };

export interface SubscribeOptions {
  readonly queue?: string;
}

export interface Subscription {
  close(): void;
}

export interface ServiceRequest extends BusMessage {
  /** Frees payload, subject and headers before the answer. Reading them afterwards throws. */
  release(): void;
  /** False if the payload is too large: nothing was sent, and an answer is still due. */
  respond(payload: Uint8Array, headers?: HeaderRecord): boolean;
  /** Counts as an error in $SRV.STATS; adds Nats-Service-Error-Code and Nats-Service-Error. */
  respondError(status: number, message: string, payload: Uint8Array, headers?: HeaderRecord): void;
}

export interface ServiceEndpoint {
  /** Unique in the service, `[A-Za-z0-9_-]+`. */
  readonly name: string;
  readonly subject: string;
  readonly metadata?: HeaderRecord;
  /** A longer payload is refused before `handle` sees it. Default 1 KiB. */
  readonly payloadBytesMax?: number;
  /** Exceptions of the handler are reported, and the request is answered with `INTERNAL`. */
  readonly handle: (request: ServiceRequest) => void;
}

export interface ServiceDefinition {
  /** Semver. The service's name is always `cairn` and its queue group `q`. */
  readonly version: string;
  readonly description: string;
  readonly metadata: HeaderRecord;
  readonly endpoints: readonly ServiceEndpoint[];
}

export interface Bus {
  readonly connected: boolean;
  /** Why there is no connection, as a sentence; null if that is not known. */
  readonly problem?: string | null;
  /** The server's max_payload; the last known one while disconnected. */
  readonly payloadBytesMax: number;
  /**
   * Returns false if the message was dropped and counted (disconnected, too large, outbound queue
   * full). Throws a RangeError for an invalid subject or header. The payload must not change after
   * this call, because a large one is not copied and may wait in the socket beyond this turn.
   */
  publish(subject: string, payload: Payload, options?: PublishOptions): boolean;
  /** Exceptions of `handle` are reported and affect only this message. */
  subscribe(
    subject: string,
    handle: (message: BusMessage) => void,
    options?: SubscribeOptions,
  ): Subscription;
  /**
   * `done` is called exactly once unless cancelled. The caller may reuse the payload's memory after
   * a reply that proves that the whole payload was read.
   */
  request(
    subject: string,
    payload: Uint8Array,
    options: RequestOptions,
    done: (outcome: RequestOutcome) => void,
  ): Cancellable;
  /** A NATS service (ADR-32): answers $SRV requests, each endpoint in queue group `q`. */
  serve(definition: ServiceDefinition): Subscription;
  createInbox(): string;
  /** Writes published messages to the socket now. Called once at the end of a turn. */
  flush(): void;
  onConnectionChange(handle: (connected: boolean) => void): void;
  close(): Promise<void>;
}
