/**
 * Reads archives from web servers with HTTP range requests.
 *
 * An archive may be slow, unresponsive or malicious, so each request has bounded time and memory:
 * it is aborted after a period of inactivity, and reading stops at the last requested byte.
 * Redirects are not followed, because they could point anywhere. Requests contain neither the
 * orderer's name nor credentials.
 */

import {
  type ClientRequest,
  Agent as HttpAgent,
  type IncomingMessage,
  request as requestHttp,
} from 'node:http';
import { type AgentOptions, Agent as HttpsAgent, request as requestHttps } from 'node:https';
import type { Socket } from 'node:net';
import { assert } from '@cairn/orderer/errors';
import {
  ARCHIVE_READ_BYTES_MAX,
  type Archive,
  type ArchiveRead,
  type ArchiveResponse,
} from '@cairn/orderer/ports';
import { classifyBody, classifyError, classifyStatus, networkFailure } from '@cairn/platform';
import { CacheEvidence, NONCE_PARAMETER } from './cache-evidence.ts';

/**
 * The inactivity timeout for connecting, the TLS handshake and each chunk of the response. It is
 * short because a client is waiting and another archive can be tried.
 */
const IDLE_TIMEOUT_MS = 1_000;
/** The inactivity timeout when verifying an archived copy, which no client is waiting for. */
const VERIFY_IDLE_TIMEOUT_MS = 5_000;
/**
 * A response must deliver `PROGRESS_BYTES` within each such period. A minimum rate lets a large range
 * cross a slow link, and still bounds the time that a server can hold a request.
 */
const PROGRESS_TIMEOUT_MS = 10_000;
const PROGRESS_BYTES = 128 * 1024;
/**
 * The connection limit per host. DNS lookups share a thread pool with disk I/O, so connections are
 * kept alive and few are opened at a time.
 */
const CONNECTIONS_MAX = 16;

export class HttpArchive implements Archive {
  readonly #http: HttpAgent;
  readonly #https: HttpsAgent;
  readonly #caches = new CacheEvidence();
  /** How long each archive took to respond to its latest verification. */
  readonly #latenciesMs = new Map<string, number>();

  /** Omit `ca` to trust the default CAs of Node.js, including `NODE_EXTRA_CA_CERTS`. */
  constructor({ ca }: Pick<AgentOptions, 'ca'> = {}) {
    const options = { keepAlive: true, maxSockets: CONNECTIONS_MAX, scheduling: 'lifo' } as const;
    this.#http = new HttpAgent(options);
    this.#https = new HttpsAgent({ ...options, ...(ca !== undefined && { ca }) });
  }

  read(read: ArchiveRead, done: (result: ArchiveResponse) => void): void {
    const { address, from, to, nonce } = read;
    assert(to > from && to - from <= ARCHIVE_READ_BYTES_MAX, 'an archive is read in small pieces');
    const isCached = nonce === null ? () => false : this.#caches.begin(address, nonce);
    const request = this.#request(read);
    let isOver = false;
    /**
     * Finishes the request, or retries it if `result` is null. A connection with an unread response
     * is not reused.
     */
    const end = (result: ArchiveResponse | null, isRead = false): void => {
      if (isOver) return;
      isOver = true;
      clearTimeout(idleTimer);
      clearTimeout(progressTimer);
      if (!isRead) request.destroy();
      if (result === null) this.read(read, done);
      else done(result);
    };
    const giveUp = (): void => end(networkFailure(isConnected(request) ? 'slow' : 'silent'));
    const startMs = performance.now();
    const idleTimer = setTimeout(giveUp, this.#idleTimeoutMs(read));
    const progressTimer = setTimeout(giveUp, PROGRESS_TIMEOUT_MS);
    request.on('socket', (socket) => whileConnecting(socket, () => idleTimer.refresh()));
    // The server may have closed a keep-alive connection just as it was reused, so retry.
    request.on('error', (error) => end(request.reusedSocket ? null : classifyError(error)));
    request.on('response', (response) => {
      idleTimer.refresh();
      if (nonce !== null) this.#latenciesMs.set(address, performance.now() - startMs);
      response.on('error', (error) => end(classifyError(error)));
      if (isCached(response)) return end(networkFailure('cached'));
      const result = resultWithoutBody(response, read);
      if (result !== null) return end(result);
      const body = new Body(to - from, response);
      let dueBytes = PROGRESS_BYTES;
      // Only a full response is checked for an HTML error page, because a range from the middle of
      // a file can start with HTML that a client submitted.
      const type = response.statusCode === 200 ? response.headers['content-type'] : null;
      const found = () => classifyBody(type, body.bytes) ?? body.bytes;
      response.on('data', (chunk: Uint8Array) => {
        idleTimer.refresh();
        const isExcess = body.add(chunk);
        if (body.length >= dueBytes) {
          dueBytes = body.length + PROGRESS_BYTES;
          progressTimer.refresh();
        }
        if (isExcess) end(found());
      });
      response.on('end', () => end(response.complete ? found() : networkFailure('closed'), true));
    });
    request.end();
  }

  /** An archive that is fast enough to permit pruning must also be able to serve readers. */
  #idleTimeoutMs({ address, nonce }: ArchiveRead): number {
    if (nonce !== null) return VERIFY_IDLE_TIMEOUT_MS;
    const latencyMs = this.#latenciesMs.get(address) ?? 0;
    return Math.min(VERIFY_IDLE_TIMEOUT_MS, Math.max(IDLE_TIMEOUT_MS, 2 * latencyMs));
  }

  #request({ address, path, from, to, nonce }: ArchiveRead): ClientRequest {
    const query = nonce === null ? '' : `?${NONCE_PARAMETER}=${nonce}`;
    const url = new URL(`${address.replace(/\/+$/, '')}/${path}${query}`);
    const headers = {
      range: `bytes=${from}-${to - 1}`,
      'accept-encoding': 'identity',
      ...(nonce !== null && { 'cache-control': 'no-cache' }),
    };
    return url.protocol === 'https:'
      ? requestHttps(url, { agent: this.#https, headers })
      : requestHttp(url, { agent: this.#http, headers });
  }
}

const CONNECTION_EVENTS = ['lookup', 'connect', 'secureConnect'] as const;

/**
 * Calls `onActivity` after each step of connection setup, since each can be slow on a distant host.
 */
function whileConnecting(socket: Socket, onActivity: () => void): void {
  onActivity();
  if (!socket.connecting) return;
  for (const step of CONNECTION_EVENTS) socket.once(step, onActivity);
}

const isConnected = ({ socket }: ClientRequest): boolean => socket !== null && !socket.connecting;

/** Converts the file URL in a redirect to the archive's base URL, as it would be configured. */
function archiveBaseUrlOf(location: string, path: string): string {
  const [file = ''] = location.split('?');
  return file.endsWith(`/${path}`) ? file.slice(0, -path.length - 1) : location;
}

/** Returns the result if the status and headers decide it, or null if the body must be read. */
function resultWithoutBody(
  { statusCode = 0, headers }: IncomingMessage,
  { from, path }: ArchiveRead,
): ArchiveResponse | null {
  // The file ends before the range.
  if (statusCode === 416) return new Uint8Array(0);
  if (statusCode !== 200 && statusCode !== 206) {
    return classifyStatus(statusCode, headers.location && archiveBaseUrlOf(headers.location, path));
  }
  const encoding = headers['content-encoding'];
  if (encoding !== undefined)
    return networkFailure('failed', `: it compresses files (${encoding})`);
  // Servers that do not support range requests send the whole file.
  if (statusCode === 200) return from === 0 ? null : networkFailure('noRanges');
  const isRequested = headers['content-range']?.startsWith(`bytes ${from}-`) === true;
  return isRequested ? null : networkFailure('failed', ': it returned the wrong byte range');
}

/** Collects a response body in a buffer no larger than the requested range. */
class Body {
  readonly #target: Uint8Array;
  #length = 0;

  constructor(bytesMax: number, { headers }: IncomingMessage) {
    const promised = Number(headers['content-length'] ?? bytesMax);
    this.#target = new Uint8Array(
      Number.isInteger(promised) ? Math.min(promised, bytesMax) : bytesMax,
    );
  }

  get length(): number {
    return this.#length;
  }

  get bytes(): Uint8Array {
    return this.#target.subarray(0, this.#length);
  }

  /** Appends a chunk. Returns true if the server has sent more than was requested. */
  add(chunk: Uint8Array): boolean {
    const fitting = chunk.subarray(0, this.#target.length - this.#length);
    this.#target.set(fitting, this.#length);
    this.#length += fitting.length;
    return fitting.length < chunk.length;
  }
}
