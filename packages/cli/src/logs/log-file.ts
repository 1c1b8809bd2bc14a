/**
 * Tails a log file, following it across rotation.
 *
 * Partial lines are never returned, and memory use is bounded by the number of lines requested.
 */
import { closeSync, fstatSync, readSync, statSync } from 'node:fs';
import { openInput } from '@cairn/platform/files';

const CHUNK_BYTES = 64 * 1024;
const LINE_FEED = 0x0a;

export class LogFile {
  readonly #path: string;
  #descriptor: number | null = null;
  #position = 0;
  /** The start of a line that has not been completely written yet. */
  #rest: Buffer<ArrayBufferLike> = Buffer.alloc(0);

  constructor(path: string) {
    this.#path = path;
  }

  /**
   * The last `count` lines, including those of the rotated file (`.1`). `next` continues after
   * them.
   */
  last(count: number): string[] {
    if (!this.#open()) return [];
    const { size } = fstatSync(this.#descriptor!);
    for (let length = CHUNK_BYTES; ; length *= 4) {
      const start = Math.max(0, size - length);
      const bytes = Buffer.alloc(size - start);
      readSync(this.#descriptor!, bytes, 0, bytes.length, start);
      const end = bytes.lastIndexOf(LINE_FEED) + 1;
      const lines = bytes.toString('utf8', 0, end).split('\n').slice(0, -1);
      // The first line may be truncated, so read one more than needed.
      if (start > 0 && lines.length <= count) continue;
      this.#position = start + end;
      if (lines.length >= count) return lines.slice(lines.length - count);
      const before = new LogFile(`${this.#path}.1`);
      const older = before.last(count - lines.length);
      before.close();
      return [...older, ...lines];
    }
  }

  /** The lines that were written since the last call. */
  next(): string[] {
    const lines = this.#read();
    if (!this.#isReplaced()) return lines;
    lines.push(...this.#read());
    this.close();
    return this.#open() ? [...lines, ...this.#read()] : lines;
  }

  close(): void {
    if (this.#descriptor !== null) closeSync(this.#descriptor);
    this.#descriptor = null;
    this.#position = 0;
    this.#rest = Buffer.alloc(0);
  }

  /** Returns false if the file does not exist yet. */
  #open(): boolean {
    if (this.#descriptor !== null) return true;
    try {
      this.#descriptor = openInput(this.#path);
      return true;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
      throw error;
    }
  }

  #isReplaced(): boolean {
    if (this.#descriptor === null) return true;
    const now = statSync(this.#path, { throwIfNoEntry: false });
    const { ino, size } = fstatSync(this.#descriptor);
    return now !== undefined && (now.ino !== ino || size < this.#position);
  }

  #read(): string[] {
    if (this.#descriptor === null) return [];
    const lines: string[] = [];
    const chunk = Buffer.alloc(CHUNK_BYTES);
    for (;;) {
      const bytes = readSync(this.#descriptor, chunk, 0, CHUNK_BYTES, this.#position);
      if (bytes === 0) return lines;
      this.#position += bytes;
      const text = Buffer.concat([this.#rest, chunk.subarray(0, bytes)]);
      const end = text.lastIndexOf(LINE_FEED) + 1;
      this.#rest = text.subarray(end);
      if (end > 0) lines.push(...text.toString('utf8', 0, end - 1).split('\n'));
    }
  }
}
