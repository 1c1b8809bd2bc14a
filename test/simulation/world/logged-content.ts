/**
 * Runs the real write-ahead log on a simulated disk. The orderer reads through it, and after every
 * crash its replay must equal the plain content, to which the same commits were applied directly.
 *
 * `SimulatedDisk` decides when a commit becomes durable. This class adds the transfers, which lag
 * behind, and torn writes. It has its own randomness, so it does not change what a seed means.
 */
import {
  type CommitOptions,
  type DiskOperation,
  encodeFiller,
  readGate,
  replayLog,
  WriteAheadLog,
} from '@cairn/store';
import { sfc32 } from '../../support/sfc32.ts';
import type { DiskContent } from './disk-content.ts';

/** Small, so that every run makes many passes over the log. */
const FILE_BYTES = 256 * 1024;
const TORN_SECTOR_BYTES = 512;

export class LoggedContent {
  readonly log: WriteAheadLog;
  readonly #database: DiskContent;
  readonly #file = Buffer.alloc(FILE_BYTES);
  readonly #transfers: (() => void)[] = [];
  readonly #random: () => number;
  #timer: (() => void) | null = null;
  #isPowerFailing = false;

  constructor(content: DiskContent, seed: number) {
    const database = content.copy();
    const logId = new Uint8Array(16).fill(1);
    this.#database = database;
    this.#random = sfc32(seed, 0);
    this.#file.fill(encodeFiller(logId));
    this.log = new WriteAheadLog(
      {
        get: (key) => database.get(key),
        range: (range) => database.range(range),
        commit: (operations, done) =>
          this.#transfers.push(() => {
            database.apply(operations.map(withPlainValue));
            done();
          }),
      },
      { logId, bytes: FILE_BYTES, write: (...request) => this.#write(...request) },
      {
        after: (_, callback) => {
          this.#timer = callback;
          return {
            cancel: () => {
              this.#timer = null;
            },
          };
        },
      },
    );
  }

  /** Makes a commit durable. */
  apply(operations: readonly DiskOperation[], options: CommitOptions | undefined): void {
    if (this.#random() % 32 === 0) this.#timer?.();
    if (this.#random() % 4 === 0) this.#transfers.shift()?.();
    let isDone = false;
    this.log.commit(
      operations,
      () => {
        isDone = true;
      },
      options,
    );
    while (!isDone) this.#transfers.shift()!();
  }

  /** Cuts the power while `torn` is being written. Throws unless the replay yields `expected`. */
  crash(torn: readonly DiskOperation[] | undefined, expected: DiskContent): void {
    this.#isPowerFailing = true;
    if (torn !== undefined) this.log.commit(torn, () => {});
    const gate = readGate(this.#database);
    const { operations = [], loss = null } =
      gate === null ? {} : replayLog(gate, { bytes: this.#file });
    if (loss !== null) throw new Error(`After a crash, the write-ahead log is lost (${loss}).`);
    this.#database.apply(operations);
    const [found, wanted] = [this.#database.puts(), expected.puts()];
    const isSame =
      found.length === wanted.length &&
      found.every(
        ({ key, value }, at) =>
          Buffer.compare(key, wanted[at]!.key) === 0 &&
          Buffer.compare(value, wanted[at]!.value) === 0,
      );
    if (!isSame) throw new Error('The replay of the write-ahead log differs from the commits.');
  }

  #write(bytes: Uint8Array, offset: number, done: () => void): void {
    if (!this.#isPowerFailing) {
      this.#file.set(bytes, offset);
      return done();
    }
    for (let at = 0; at < bytes.length; at += TORN_SECTOR_BYTES) {
      // The commit must be lost, so neither copy gets its first bytes.
      if (at % (bytes.length / 2) === 0 || this.#random() % 8 === 0) continue;
      this.#file.set(bytes.subarray(at, at + TORN_SECTOR_BYTES), offset + at);
    }
  }
}

/** Like LMDB, the content must not return the `Buffer` objects that the log passes to it. */
const withPlainValue = (operation: DiskOperation): DiskOperation =>
  operation.type === 'put' && Buffer.isBuffer(operation.value)
    ? { ...operation, value: new Uint8Array(operation.value) }
    : operation;
