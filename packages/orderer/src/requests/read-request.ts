/**
 * Wraps a read request, and records its reply in the channel's metrics, whichever handler sends it.
 * Requests from other orderers are not recorded, so a channel without readers reports no reads.
 */
import { type HeaderRecord, headerNames, type ServiceRequest } from '@cairn/transport';
import type { Clock } from '../ports.ts';
import {
  type ChannelCounters,
  type ChannelObserver,
  type ReadCounters,
  type ReadKind,
  readResultOf,
} from '../telemetry.ts';

interface ReadServices {
  readonly channel: { readonly counters: ChannelCounters };
  readonly observer: ChannelObserver;
  readonly clock: Clock;
}

export class ReadRequest implements ServiceRequest {
  readonly reply: string | null;
  /** The number of blocks in the reply, which are counted if the reply is sent. */
  blockCount = 0;
  readonly #request: ServiceRequest;
  readonly #services: ReadServices;
  readonly #counters: ReadCounters | null;
  /** Null if the latency is not recorded. */
  #startedAtMs: number | null;

  constructor(request: ServiceRequest, kind: ReadKind, services: ReadServices) {
    this.reply = request.reply;
    this.#request = request;
    this.#services = services;
    const isFromClient = request.header(headerNames.peer) === undefined;
    this.#counters = isFromClient ? services.channel.counters.reads[kind] : null;
    this.#startedAtMs = kind === 'fetch' ? services.clock.monotonicMs() : null;
  }

  get subject(): string {
    return this.#request.subject;
  }

  get payload(): Uint8Array {
    return this.#request.payload;
  }

  header(name: string): string | undefined {
    return this.#request.header(name);
  }

  listHeaders(): readonly string[] {
    return this.#request.listHeaders?.() ?? [];
  }

  release(): void {
    this.#request.release();
  }

  respond(payload: Uint8Array, headers?: HeaderRecord): boolean {
    const isSent = this.#request.respond(payload, headers);
    if (isSent) this.countResult(200, payload.length);
    return isSent;
  }

  respondError(status: number, text: string, payload: Uint8Array, headers?: HeaderRecord): void {
    this.#request.respondError(status, text, payload, headers);
    this.countResult(status);
  }

  countResult(status: number, bytes = 0): void {
    if (this.#counters === null) return;
    const result = readResultOf(status);
    this.#counters.requests[result] += 1;
    // Failures are not timed, because immediate rejections make an overloaded orderer look fast.
    if (result !== 'ok') return;
    this.#counters.bytes += bytes;
    this.#counters.blocks += this.blockCount;
    if (this.#startedAtMs === null) return;
    const { observer, clock } = this.#services;
    observer.fetched((clock.monotonicMs() - this.#startedAtMs) / 1000);
  }

  /** The wait for a future block depends on the channel's writers, and not on this orderer. */
  skipLatency(): void {
    this.#startedAtMs = null;
  }
}
