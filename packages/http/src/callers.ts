/**
 * Limits on the resources that callers can hold concurrently. Each limit is shared out by client
 * address, so that one address cannot starve the others. Behind a proxy, all callers have the same
 * address and together get half of each limit. Memory is counted when the caller controls how long
 * it is held: for slowly sent request bodies and slowly read responses.
 */
import { type Rejection, rejection } from '@cairn/transport';

export const CONNECTIONS_MAX = 4_096;
export const REQUESTS_MAX = 4_096;
export const MEMORY_BYTES_MAX = 128 * 1024 * 1024;
export const REQUEST_HEADER_BYTES_MAX = 16 * 1024;

export interface CallerLimits {
  readonly connections: number;
  readonly requests: number;
  readonly memoryBytes: number;
}

export const limitsDefault: CallerLimits = {
  connections: CONNECTIONS_MAX,
  requests: REQUESTS_MAX,
  memoryBytes: MEMORY_BYTES_MAX,
};
/** The maximum number of pipelined requests on a connection. Exceeding it closes the connection. */
export const PIPELINED_REQUESTS_MAX = 32;

export interface Caller {
  /** Callers with the same name share one quota. */
  readonly name: string;
  /** The socket's remote address. No header can change it. */
  readonly address: string;
  /**
   * Aborted when the connection closes, which is the only way to cancel an HTTP/1.1 request. Signals
   * are expensive to create, so all requests of a connection share one: remove your listeners.
   */
  readonly signal: AbortSignal;
  /** The value of `performance.now()` after the request's headers were received. */
  readonly arrivedAtMs: number;
  /** True for the first request of a connection. */
  readonly isFirst: boolean;
  /** Reserves memory until the response has been read. Returns false if the quota is exhausted. */
  reserve(bytes: number): boolean;
  /** Reserves the most that a read can need. Waits for the quota, and then throws `THROTTLED`. */
  reserveInTurn(bytes: number): Promise<void>;
  /** Returns reserved memory before the response ends, as a stream must. */
  release(bytes: number): void;
  /** Closes the connection without waiting for the client to read. */
  disconnect(): void;
}

export function throttled(): Rejection {
  const message =
    'Too many requests from this address are in progress. Wait for the responses and read them.';
  return rejection('THROTTLED', { message });
}

/** Returns the IPv4 address, or the /64 prefix of an IPv6 address, since one host can own a /64. */
export function callerAddressOf(address = ''): string {
  const mapped = /^::ffff:([0-9.]+)$/i.exec(address)?.[1];
  if (mapped !== undefined || !address.includes(':')) return mapped ?? address;
  const [before = '', after] = address.replace(/%.*$/, '').split('::');
  const left = before === '' ? [] : before.split(':');
  const right = after === undefined || after === '' ? [] : after.split(':');
  const zeros = Array.from({ length: Math.max(0, 8 - left.length - right.length) }, () => '0');
  return [...left, ...zeros, ...right].slice(0, 4).join(':');
}
