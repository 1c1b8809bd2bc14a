/**
 * Reads archives from web servers, with plain requests for ranges of files.
 *
 * An archive may be slow, stuck or false, so a request costs a bounded time and memory: it ends when nothing has moved for a
 * while, and with the last byte that was asked for. It follows no redirect, because that could lead to any address, and says
 * nothing of this orderer: neither names nor credentials.
 */
import {
  type ClientRequest,
  Agent as HttpAgent,
  type IncomingMessage,
  request as requestHttp,
} from 'node:http';
import { type AgentOptions, Agent as HttpsAgent, request as requestHttps } from 'node:https';
import type { Socket } from 'node:net';
import { trouble, troubleOf, troubleOfBody, troubleOfStatus } from '@cairn/platform';
import { assert } from '../errors.ts';
import {
  ARCHIVE_READ_BYTES_MAX,
  type Archive,
  type ArchiveAnswer,
  type ArchiveRead,
} from '../ports.ts';
import { CacheEvidence, QUESTION } from './cache-evidence.ts';

/** For each step: the connection, TLS, the first byte and every further one. Readers wait, and may ask another archive. */
const SILENCE_MS = 1_000;
/** For a copy that is read back, because no reader waits for it. */
const PATIENT_SILENCE_MS = 5_000;
const WHOLE_MS = 10_000;
/**
 * To each host. Looking names up takes threads that the disk needs as well, so connections are kept, and
 * few are made at once.
 */
const CONNECTIONS_MAX = 16;

export class HttpArchive implements Archive {
  readonly #http: HttpAgent;
  readonly #https: HttpsAgent;
  readonly #caches = new CacheEvidence();

  /** `ca`: left out for the authorities that Node.js trusts, with those of `NODE_EXTRA_CA_CERTS`. */
  constructor({ ca }: Pick<AgentOptions, 'ca'> = {}) {
    const options = { keepAlive: true, maxSockets: CONNECTIONS_MAX, scheduling: 'lifo' } as const;
    this.#http = new HttpAgent(options);
    this.#https = new HttpsAgent({ ...options, ...(ca !== undefined && { ca }) });
  }

  read(read: ArchiveRead, done: (answer: ArchiveAnswer) => void): void {
    const { address, from, to, question } = read;
    assert(to > from && to - from <= ARCHIVE_READ_BYTES_MAX, 'an archive is read in small pieces');
    const isStored = question === null ? () => false : this.#caches.begin(address, question);
    const request = this.#request(read);
    let isOver = false;
    /** A connection with an unread answer is not used again. */
    const end = (answer: ArchiveAnswer | null, isRead = false): void => {
      if (isOver) return;
      isOver = true;
      clearTimeout(silence);
      clearTimeout(whole);
      if (!isRead) request.destroy();
      if (answer === null) this.read(read, done);
      else done(answer);
    };
    const giveUp = (): void => end(trouble(isConnected(request) ? 'slow' : 'silent'));
    const silence = setTimeout(giveUp, question === null ? SILENCE_MS : PATIENT_SILENCE_MS);
    const whole = setTimeout(giveUp, WHOLE_MS);
    request.on('socket', (socket) => whileConnecting(socket, () => silence.refresh()));
    // The server may have closed a connection just when it was used again.
    request.on('error', (error) => end(request.reusedSocket ? null : troubleOf(error)));
    request.on('response', (response) => {
      silence.refresh();
      response.on('error', (error) => end(troubleOf(error)));
      if (isStored(response)) return end(trouble('cached'));
      const answer = answerWithoutBody(response, read);
      if (answer !== null) return end(answer);
      const body = new Body(to - from, response);
      // A range from the middle of a file can begin with a page that somebody has submitted.
      const type = response.statusCode === 200 ? response.headers['content-type'] : null;
      const found = (): ArchiveAnswer => troubleOfBody(type, body.bytes) ?? body.bytes;
      response.on('data', (piece: Uint8Array) => {
        silence.refresh();
        if (body.add(piece)) end(found());
      });
      response.on('end', () => end(response.complete ? found() : trouble('closed'), true));
    });
    request.end();
  }

  #request({ address, path, from, to, question }: ArchiveRead): ClientRequest {
    const query = question === null ? '' : `?${QUESTION}=${question}`;
    const url = new URL(`${address.replace(/\/+$/, '')}/${path}${query}`);
    const headers = {
      range: `bytes=${from}-${to - 1}`,
      'accept-encoding': 'identity',
      ...(question !== null && { 'cache-control': 'no-cache' }),
    };
    return url.protocol === 'https:'
      ? requestHttps(url, { agent: this.#https, headers })
      : requestHttp(url, { agent: this.#http, headers });
  }
}

const STEPS = ['lookup', 'connect', 'secureConnect'] as const;

/** Calls `moved` at each step until the connection is there. Far away, each takes its time. */
function whileConnecting(socket: Socket, moved: () => void): void {
  moved();
  if (!socket.connecting) return;
  for (const step of STEPS) socket.once(step, moved);
}

const isConnected = ({ socket }: ClientRequest): boolean => socket !== null && !socket.connecting;

/** A redirect leads to a file. This is the address of its archive, as it would stand in the configuration. */
function archiveAt(location: string, path: string): string {
  const [file = ''] = location.split('?');
  return file.endsWith(`/${path}`) ? file.slice(0, -path.length - 1) : location;
}

/** Null if the body has the bytes that were asked for. */
function answerWithoutBody(
  { statusCode = 0, headers }: IncomingMessage,
  { from, path }: ArchiveRead,
): ArchiveAnswer | null {
  // The file ends before the range.
  if (statusCode === 416) return new Uint8Array(0);
  if (statusCode !== 200 && statusCode !== 206) {
    return troubleOfStatus(statusCode, headers.location && archiveAt(headers.location, path));
  }
  const encoding = headers['content-encoding'];
  if (encoding !== undefined) return trouble('failed', `: it compresses files (${encoding})`);
  // Servers that know no ranges send the whole file.
  if (statusCode === 200) return from === 0 ? null : trouble('noRanges');
  const isAsked = headers['content-range']?.startsWith(`bytes ${from}-`) === true;
  return isAsked ? null : trouble('failed', ': it sends another range');
}

/** Takes no more memory than was asked for, whatever the server sends. */
class Body {
  readonly #target: Uint8Array;
  #length = 0;

  constructor(most: number, { headers }: IncomingMessage) {
    const promised = Number(headers['content-length'] ?? most);
    this.#target = new Uint8Array(Number.isInteger(promised) ? Math.min(promised, most) : most);
  }

  get bytes(): Uint8Array {
    return this.#target.subarray(0, this.#length);
  }

  /** True once more came than was asked for. */
  add(piece: Uint8Array): boolean {
    const fitting = piece.subarray(0, this.#target.length - this.#length);
    this.#target.set(fitting, this.#length);
    this.#length += fitting.length;
    return fitting.length < piece.length;
  }
}
