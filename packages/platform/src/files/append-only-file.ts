/** A file that grows by appends, which are durable only after `sync`. */
import { appendFileSync, closeSync, fdatasyncSync, fstatSync, ftruncateSync } from 'node:fs';
import { dirname } from 'node:path';
import { attempt } from './errors.ts';
import { openFile } from './open.ts';
import { makeDirectory, syncPath } from './write.ts';

export class AppendOnlyFile {
  readonly path: string;
  /** Use this descriptor only for reading. */
  readonly descriptor: number;

  /** Opens the file, and creates it durably if it is missing. */
  constructor(path: string) {
    makeDirectory(dirname(path));
    this.path = path;
    this.descriptor = openFile(path, 'a+');
    syncPath(dirname(path));
  }

  get size(): number {
    return fstatSync(this.descriptor).size;
  }

  /** If this throws, the file may end with a part of `bytes`. */
  append(bytes: Uint8Array): void {
    attempt('write', this.path, () => appendFileSync(this.descriptor, bytes));
  }

  truncate(size: number): void {
    attempt('write', this.path, () => ftruncateSync(this.descriptor, size));
  }

  sync(): void {
    attempt('sync', this.path, () => fdatasyncSync(this.descriptor));
  }

  close(): void {
    closeSync(this.descriptor);
  }
}
