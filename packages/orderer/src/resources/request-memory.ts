/**
 * Limits the memory that waiting requests retain, and shares the limit fairly among users.
 *
 * A payload retains the whole buffer into which it was read, and requests that were read from the
 * socket together share that buffer. The first of them is charged for the buffer, until the last one
 * stops waiting. The others are charged only for their payloads, in whatever order they arrive.
 */
import { SoftQuota } from '@cairn/transport';

interface RetainedBuffer {
  readonly user: string;
  /** The size of the buffer, without the payload of its first request. */
  readonly bytes: number;
  requests: number;
}

export class RequestMemory {
  readonly #quota: SoftQuota;
  readonly #overheadBytes: number;
  readonly #buffers = new Map<ArrayBufferLike, RetainedBuffer>();

  /** Each request is also charged `overheadBytes`. */
  constructor(bytesMax: number, overheadBytes = 0) {
    this.#quota = new SoftQuota(bytesMax);
    this.#overheadBytes = overheadBytes;
  }

  get totalBytes(): number {
    return this.#quota.total;
  }

  /** Returns false, and charges nothing, if the user has too much waiting. */
  take(user: string, { buffer, length }: Uint8Array): boolean {
    const retained = this.#buffers.get(buffer);
    const bytes = retained === undefined ? buffer.byteLength - length : 0;
    if (!this.#quota.take(user, bytes + length + this.#overheadBytes)) return false;
    if (retained === undefined) this.#buffers.set(buffer, { user, bytes, requests: 1 });
    else retained.requests += 1;
    return true;
  }

  giveBack(user: string, { buffer, length }: Uint8Array): void {
    this.#quota.giveBack(user, length + this.#overheadBytes);
    const retained = this.#buffers.get(buffer)!;
    retained.requests -= 1;
    if (retained.requests > 0) return;
    this.#buffers.delete(buffer);
    this.#quota.giveBack(retained.user, retained.bytes);
  }
}
