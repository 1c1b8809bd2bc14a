/**
 * Writes log lines to one file descriptor, without blocking the event loop.
 *
 * `pino.destination` does the same, but its final flush retries forever. A full disk or a pipe that
 * nobody reads would then keep the process from exiting, even after a fatal error.
 */
import { close, write, writeSync } from 'node:fs';
import { errnoOf } from '@cairn/platform/files';

/** The buffer limit for lines that the file or pipe has not accepted. Further lines are dropped. */
const WAITING_LENGTH_MAX = 8 * 1024 * 1024;
/** A flush cannot repeat a write in flight, so an exit loses the part that a full pipe rejects. */
const CHUNK_LENGTH_MAX = 16 * 1024;
const PIPE_RETRY_MS = 50;
/** A flush gives up on a pipe that has accepted nothing for this long. */
const FLUSH_STALL_MS = 2_000;

const NO_BYTES = Buffer.alloc(0);

const busyWriters = new Set<LogWriter>();

/** Writes the pending lines of every log. Lines already in flight may appear out of order. */
export function flushLogs(): void {
  for (const writer of busyWriters) writer.flush();
}

process.on('exit', flushLogs);

export class LogWriter {
  readonly #descriptor: number;
  readonly #onWritten: (bytes: number) => void;
  /** The part of the last write that was not accepted. It precedes `#waiting`. */
  #remainder = NO_BYTES;
  /** Chunks of complete lines, one for each write. */
  readonly #waiting: string[] = [];
  #waitingLength = 0;
  #isWriting = false;
  #isEnding = false;

  /** If the descriptor is a pipe, it must be nonblocking. */
  constructor(descriptor: number, onWritten: (bytes: number) => void = () => {}) {
    this.#descriptor = descriptor;
    this.#onWritten = onWritten;
  }

  write(lines: string): void {
    if (this.#waitingLength + lines.length <= WAITING_LENGTH_MAX) this.#enqueue(lines);
    busyWriters.add(this);
    if (!this.#isWriting) this.#writeNext();
  }

  /** Closes the descriptor after the pending lines. */
  end(): void {
    this.#isEnding = true;
    if (!this.#isWriting) this.#writeNext();
  }

  /** Blocks until the pending lines are written, and drops them if that is not possible. */
  flush(): void {
    let bytes = Buffer.concat([this.#remainder, this.#takeChunks(this.#waiting.length)]);
    this.#remainder = NO_BYTES;
    let stalledMs = 0;
    while (bytes.length > 0 && stalledMs < FLUSH_STALL_MS) {
      try {
        bytes = bytes.subarray(writeSync(this.#descriptor, bytes));
        stalledMs = 0;
      } catch (error) {
        if (errnoOf(error) !== 'EAGAIN') return;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, PIPE_RETRY_MS);
        stalledMs += PIPE_RETRY_MS;
      }
    }
  }

  #enqueue(lines: string): void {
    const last = this.#waiting.at(-1);
    if (last === undefined || last.length + lines.length > CHUNK_LENGTH_MAX)
      this.#waiting.push(lines);
    else this.#waiting[this.#waiting.length - 1] = last + lines;
    this.#waitingLength += lines.length;
  }

  #takeChunks(count: number): Buffer<ArrayBuffer> {
    const text = this.#waiting.splice(0, count).join('');
    this.#waitingLength -= text.length;
    return Buffer.from(text);
  }

  #writeNext(): void {
    const bytes = this.#remainder.length > 0 ? this.#remainder : this.#takeChunks(1);
    this.#remainder = NO_BYTES;
    if (bytes.length === 0) return this.#pause();
    this.#isWriting = true;
    write(this.#descriptor, bytes, (error, writtenBytes) => {
      this.#remainder = error ? bytes : bytes.subarray(writtenBytes);
      if (error === null) {
        this.#onWritten(writtenBytes);
        this.#writeNext();
      } else if (error.code === 'EAGAIN')
        setTimeout(() => this.#writeNext(), PIPE_RETRY_MS).unref();
      // After another error, such as a full disk, the next line triggers the next attempt.
      else this.#pause();
    });
  }

  #pause(): void {
    this.#isWriting = false;
    if (this.#isEnding || this.#remainder.length === 0) busyWriters.delete(this);
    if (this.#isEnding) close(this.#descriptor, () => {});
  }
}
