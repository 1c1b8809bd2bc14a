/**
 * The file of the access log. It never makes a request or an orderer wait: at most one write is in
 * progress, and lines that the file does not accept are dropped and counted.
 */
import { close, fstat, write } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { makeDirectory, openFile } from '@cairn/platform/files';
import { SettingsError } from '@cairn/toolkit';
import type { Log } from '../route.ts';
import { standardStreamOf } from './settings.ts';

const WAITING_BYTES_MAX = 8 * 1024 * 1024;
const BATCH_DELAY_MS = 50;
const PIPE_RETRY_MS = 5;
const CLOSE_TIMEOUT_MS = 2_000;

const writeBytes = promisify(write);

const isDeleted = (descriptor: number): Promise<boolean> =>
  new Promise((resolve) => {
    fstat(descriptor, (error, stats) => resolve(!error && stats.isFile() && stats.nlink === 0));
  });

export class AccessLogFile {
  droppedLines = 0;
  readonly #path: string;
  readonly #log: Log;
  #descriptor: number;
  #waiting = '';
  #writing: Promise<void> | null = null;
  /** True if a failed write left part of a line in the file. */
  #isMidLine = false;
  #isDropping = false;
  #isClosed = false;

  /** Throws `CONFIG_INVALID` if the file cannot be opened. */
  constructor(path: string, log: Log) {
    this.#path = path;
    this.#log = log;
    this.#descriptor = this.#open();
  }

  /** `line` must be ASCII. */
  append(line: string): void {
    if (this.#isClosed || this.#waiting.length > WAITING_BYTES_MAX) {
      this.#drop(1, 'it does not accept them in time');
      return;
    }
    this.#waiting += `${line}\n`;
    this.#writing ??= this.#writeAll();
  }

  /** Opens the file by name after a rotation. If that fails, the old file stays in use. */
  reopen(): void {
    if (this.#isClosed) return;
    try {
      this.#switchFile();
    } catch (error) {
      this.#log.error({ code: 'CONFIG_INVALID' }, (error as Error).message);
    }
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    // Lines that arrived during a write are in the next batch.
    const written = this.#writing?.then(() => this.#writing);
    await Promise.race([written, sleep(CLOSE_TIMEOUT_MS, null, { ref: false })]);
    this.#isClosed = true;
    if (this.#writing !== null) this.#drop(0, 'it did not accept them before the shutdown');
    this.#closeWhenIdle(this.#descriptor);
  }

  #switchFile(): void {
    const old = this.#descriptor;
    this.#descriptor = this.#open();
    this.#closeWhenIdle(old);
  }

  #open(): number {
    // Under systemd, the standard streams are sockets, which cannot be opened by name.
    const stream = standardStreamOf(this.#path);
    if (stream !== null) return process[stream].fd;
    try {
      makeDirectory(dirname(this.#path));
      return openFile(this.#path, 'a-nonblocking', 0o640);
    } catch (error) {
      const message = `Cannot open the access log. ${(error as Error).message}`;
      throw new SettingsError('CONFIG_INVALID', message);
    }
  }

  #closeWhenIdle(descriptor: number): void {
    if (standardStreamOf(this.#path) !== null) return;
    void Promise.resolve(this.#writing).then(() => close(descriptor, () => {}));
  }

  async #writeAll(): Promise<void> {
    await sleep(BATCH_DELAY_MS);
    if ((await isDeleted(this.#descriptor)) && !this.#isClosed) this.#recreate();
    const descriptor = this.#descriptor;
    const separator = this.#isMidLine ? '\n' : '';
    const bytes = Buffer.from(separator + this.#waiting, 'latin1');
    this.#waiting = '';
    let at = 0;
    while (at < bytes.length && !this.#isClosed) {
      try {
        at += (await writeBytes(descriptor, bytes, at)).bytesWritten;
        this.#isMidLine = bytes[at - 1] !== 0x0a;
      } catch (error) {
        const { code, message } = error as NodeJS.ErrnoException;
        // A full pipe accepts more when its reader continues.
        if (code === 'EAGAIN') await sleep(PIPE_RETRY_MS);
        else {
          const lost = bytes.toString('latin1', Math.max(at, separator.length));
          this.#drop(lost.split('\n').length - 1, message);
          break;
        }
      }
    }
    const isWritten = at > separator.length && at === bytes.length;
    if (isWritten && this.#waiting.length <= WAITING_BYTES_MAX) this.#isDropping = false;
    this.#writing = this.#waiting === '' || this.#isClosed ? null : this.#writeAll();
  }

  /** A deleted file still accepts writes, but nobody could read them. */
  #recreate(): void {
    try {
      this.#switchFile();
    } catch (error) {
      this.#drop(this.#waiting.split('\n').length - 1, (error as Error).message);
      this.#waiting = '';
    }
  }

  #drop(count: number, reason: string): void {
    this.droppedLines += count;
    if (this.#isDropping) return;
    this.#isDropping = true;
    this.#log.error({ file: this.#path }, `Dropping lines of the access log: ${reason}`);
  }
}
