/**
 * Makes a small commit durable with one write to a circular log. The database receives such commits
 * later and together, in a *transfer*. Other commits are *direct*: they are part of a transfer.
 *
 * I1  One group of commits is written at a time, so only the last record can be torn, and `done`
 *     callbacks run in commit order. A transfer without a direct commit runs in the background.
 * I2  Every group has a sequence number, including a direct one, so replay cannot skip a commit.
 * I3  Every transfer contains all earlier commits, and records its position in the gate (gate.ts).
 * I4  The database has two headers, and a salvage can fall back to the older one. A record is
 *     therefore written only after both have the gate, and overwritten only after both cover it.
 * I5  Terms, votes, config blocks and the store's catalog are never logged, so they survive the loss
 *     of the log.
 *
 * The size of the log bounds memory and replay time. I/O and time come in through ports.
 */
import { Buffer } from 'node:buffer';
import { equalBytes } from '@cairn/ledger';
import type { Cancellable, Clock } from '@cairn/platform';
import {
  type CommitOptions,
  checkedBytes,
  type Disk,
  type DiskOperation,
  type DiskRange,
  type DiskRecord,
  operationsOf,
  takeGroup,
} from '../disk.ts';
import { assert } from '../errors.ts';
import { gateCopyKey, isChannelRecord, isInTable, storeKey, TABLES } from '../format/keys.ts';
import { lowerGate, raiseGate, readGate } from './gate.ts';
import {
  decodePayload,
  encodePayload,
  encodeRecord,
  payloadBytesFor,
  recordBytesFor,
} from './log-format.ts';
import { Overlay } from './overlay.ts';

/** A logged commit is written three times in all, which does not pay for a large one. */
const LOGGED_BYTES_MAX = 128 * 1024;
const TRANSFER_DELAY_MS = 1_000;
/** Transfers start early enough that, despite I4, the log rarely runs out of space. */
const TRANSFERS_PER_PASS = 4;
const STORE_KEY = storeKey();

/** A new log file, which durably contains only filler. */
export interface LogDevice {
  readonly logId: Uint8Array;
  readonly bytes: number;
  /** Calls `done` when the bytes are durable. After a failure, the process exits instead. */
  write(bytes: Uint8Array, offset: number, done: () => void): void;
}

type Database = Pick<Disk, 'get' | 'range' | 'commit'>;

interface PendingCommit {
  readonly operations: readonly DiskOperation[];
  readonly bytes: number;
  readonly isDirect: boolean;
  readonly done: () => void;
}

/** Deleted blocks must free their pages at once, because a nearly full disk waits for them. */
const mustBeDirect = ({ type, key }: DiskOperation): boolean =>
  !isChannelRecord(key) ||
  (type === 'remove' && isInTable(key, TABLES.block)) ||
  isInTable(key, TABLES.configBlock);

export class WriteAheadLog {
  readonly #database: Database;
  readonly #device: LogDevice;
  readonly #clock: Pick<Clock, 'after'>;
  readonly #overlay: Overlay;
  readonly #capacityBytes: number;
  readonly #recordBuffer = Buffer.alloc(recordBytesFor(LOGGED_BYTES_MAX));
  readonly #waiting: PendingCommit[] = [];
  #isWriting = false;
  #isStopping = false;
  /** The latest store record, which every transfer wraps in the gate. */
  #storeRecord: Uint8Array | undefined;
  /** The last group that is in the log or was passed to the database. */
  #sequence = 0;
  #lastLogged = 0;
  /** Where the last record ends. Positions keep growing when the log wraps around. */
  #position = 0;
  /** How far the latest transfer reaches, whether or not it has finished. */
  #transferred = { sequence: 0, position: 0 };
  /** The position that each header of the database covers, or null if it has no gate. */
  #covered: Record<'older' | 'newer', number | null> = { older: null, newer: null };
  /** The direct commit in progress, as long as the overlay may have older values of its keys. */
  #directSequence: number | null = null;
  #transferTimer: Cancellable | null = null;

  constructor(database: Database, device: LogDevice, clock: Pick<Clock, 'after'>) {
    assert(readGate(database) === null, 'the previous log is replayed before a new one starts');
    this.#database = database;
    this.#device = device;
    this.#clock = clock;
    this.#overlay = new Overlay(database);
    this.#capacityBytes = device.bytes;
    this.#storeRecord = database.get(STORE_KEY);
  }

  get(key: Uint8Array): Uint8Array | undefined {
    if (equalBytes(key, STORE_KEY))
      return readGate(this.#database)?.storeRecord ?? this.#database.get(key);
    return this.#currentView().get(key);
  }

  range(range: DiskRange): DiskRecord[] {
    if (isChannelRecord(range.from)) return this.#currentView().range(range);
    // The gate and its copy stay hidden from the store.
    return this.#currentView()
      .range({ ...range, limit: range.limit + 1 })
      .filter(({ key }) => !equalBytes(key, gateCopyKey()))
      .slice(0, range.limit)
      .map(({ key, value }) => ({
        key,
        value: equalBytes(key, STORE_KEY) ? this.get(key)! : value,
      }));
  }

  commit(operations: readonly DiskOperation[], done: () => void, options?: CommitOptions): void {
    const bytes = payloadBytesFor(operations.length, checkedBytes(operations));
    const isDirect = options?.changesVote === true || operations.some(mustBeDirect);
    this.#waiting.push({ operations, bytes, isDirect, done });
    this.#writeNext();
  }

  /** Calls `done` when the database contains every earlier commit. */
  flush(done: () => void): void {
    this.#waiting.push({ operations: [], bytes: 0, isDirect: true, done });
    this.#writeNext();
  }

  /** Transfers every commit, and lowers the gate in both headers. Later commits are direct. */
  stop(done: () => void): void {
    this.#isStopping = true;
    this.flush(() => this.flush(done));
  }

  /** The database shows a commit before it reports it, and a read must see all of it or none. */
  #currentView(): Overlay {
    if (this.#directSequence === null) return this.#overlay;
    const gate = readGate(this.#database);
    if (gate === null || gate.covered === this.#directSequence) {
      this.#overlay.dropThrough(this.#directSequence);
      this.#directSequence = null;
    }
    return this.#overlay;
  }

  #writeNext(): void {
    if (this.#isWriting || this.#waiting.length === 0) return;
    this.#isWriting = true;
    const group = takeGroup(this.#waiting);
    const operations = operationsOf(group);
    const finish = (): void => {
      this.#isWriting = false;
      this.#writeNext();
      for (const { done } of group) done();
    };
    const bytes = group.reduce((sum, commit) => sum + commit.bytes, 0);
    const isDirect = bytes > LOGGED_BYTES_MAX || group.some((commit) => commit.isDirect);
    const start = isDirect || this.#isStopping ? null : this.#findSpace(recordBytesFor(bytes));
    if (start === null) this.#writeDirectly(operations, finish);
    else this.#append(encodePayload(operations, bytes), start, finish);
  }

  /** Returns the position of the next record, or null if I4 forbids writing it. */
  #findSpace(recordBytes: number): number | null {
    const { older } = this.#covered;
    const remainingBytes = this.#capacityBytes - (this.#position % this.#capacityBytes);
    const start = this.#position + (recordBytes > remainingBytes ? remainingBytes : 0);
    // With this limit, a torn write also spares the previous record, which the gate refers to.
    if (older === null || recordBytes > this.#capacityBytes / TRANSFERS_PER_PASS) return null;
    return start + recordBytes - older <= this.#capacityBytes ? start : null;
  }

  #append(payload: Buffer, start: number, done: () => void): void {
    const sequence = this.#sequence + 1;
    const record = encodeRecord(this.#recordBuffer, this.#device.logId, sequence, payload);
    this.#device.write(record, start % this.#capacityBytes, () => {
      assert(sequence === this.#sequence + 1, 'one group of commits is written at a time');
      this.#sequence = sequence;
      this.#lastLogged = sequence;
      this.#position = start + record.length;
      // The callers may reuse their buffers now, so the overlay refers to the payload instead.
      this.#overlay.add(decodePayload(payload), sequence);
      this.#scheduleTransfer();
      done();
    });
  }

  #writeDirectly(operations: readonly DiskOperation[], done: () => void): void {
    for (const operation of operations) {
      if (!equalBytes(operation.key, STORE_KEY)) continue;
      assert(operation.type === 'put', 'the store record is never removed');
      this.#storeRecord = new Uint8Array(operation.value);
    }
    this.#sequence += 1;
    if (this.#position > (this.#covered.newer ?? 0)) this.#directSequence = this.#sequence;
    this.#transfer(operations, () => {
      this.#directSequence = null;
      done();
    });
  }

  #scheduleTransfer(): void {
    const pendingBytes = this.#position - this.#transferred.position;
    if (pendingBytes >= this.#capacityBytes / TRANSFERS_PER_PASS) this.#transfer();
    else this.#transferTimer ??= this.#clock.after(TRANSFER_DELAY_MS, () => this.#transfer());
  }

  #transfer(direct: readonly DiskOperation[] | null = null, done = (): void => {}): void {
    this.#transferTimer?.cancel();
    this.#transferTimer = null;
    const [covered, position, storeRecord] = [this.#sequence, this.#position, this.#storeRecord];
    const operations = this.#overlay
      .operationsAfter(this.#transferred.sequence)
      .concat(direct ?? []);
    if (storeRecord !== undefined) {
      const { logId, bytes: logBytes } = this.#device;
      const gate = { logId, logBytes, covered, lastLogged: this.#lastLogged, storeRecord };
      // A background transfer may overlap an append, which still needs the gate.
      const isFinal = this.#isStopping && direct !== null;
      operations.push(...(isFinal ? lowerGate(storeRecord) : raiseGate(gate)));
    }
    this.#transferred = { sequence: covered, position };
    // The database may merge waiting commits into one transaction, which writes only one header.
    const older = this.#covered.newer;
    this.#database.commit(operations, () => {
      if (storeRecord !== undefined) this.#covered = { older, newer: position };
      this.#overlay.dropThrough(covered);
      done();
    });
  }
}
