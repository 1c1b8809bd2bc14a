/**
 * A simulated disk with LMDB's guarantees, and faults that break them.
 *
 * Transactions are atomic and become durable in order. Reads see only durable transactions, and
 * `done` is called once a transaction is durable. A crash preserves a prefix of the pending
 * transactions.
 *
 * The faults are slow reads and writes, stalls, write errors and a full disk (both fatal, as in
 * production), fake syncs that lose data at the next crash, flipped bits, torn records, rollbacks
 * and wipes.
 */
import type { CommitOptions, Disk, DiskOperation, DiskRange, DiskRecord } from '@cairn/store';
import { StoreError } from '@cairn/store';
import type { DiskTransaction, NodeName, Observer } from '../oracle/observer.ts';
import { DiskContent } from './disk-content.ts';
import { LoggedContent } from './logged-content.ts';
import { SimulatedPageCache } from './page-cache.ts';
import type { Rng } from './random.ts';
import { RecordReader } from './record-reader.ts';
import type { World } from './world.ts';

interface Pending {
  readonly operations: readonly DiskOperation[];
  readonly options: CommitOptions | undefined;
  readonly transaction: DiskTransaction;
  readonly done: () => void;
  readonly issuedAtMs: number;
}

/** A process exits if a write takes this long, like the production disk's watchdog. */
const STALL_MS = 30_000;
/** How often a stalled disk is polled. */
const RECHECK_MS = 500;

/** The points during a write at which a process can be crashed. */
export type DiskMoment = 'beforeWrite' | 'afterWrite' | 'beforeSync' | 'afterSync';

export interface DiskBehaviour {
  /** Mean time until a transaction is durable. */
  meanMs: number;
  /** Is added to every sync. Unlike `meanMs`, it does not vary. */
  extraMs: number;
  /** The time to read a page that is not cached. */
  readMs: number;
  /** No transaction becomes durable before this time. */
  stalledUntilMs: number;
  /** Makes the next transaction fail, which stops the process. */
  failure: 'error' | 'full' | null;
  /** The free space that the file system reports. */
  freeBytes: number;
}

/** A node's disk, which persists across process restarts. */
export class SimulatedDisk {
  readonly behaviour: DiskBehaviour = {
    meanMs: 1,
    extraMs: 0,
    readMs: 0,
    stalledUntilMs: 0,
    failure: null,
    freeBytes: Number.POSITIVE_INFINITY,
  };
  content = new DiskContent();
  /** The cache of the latest process, which starts empty. */
  pageCache: SimulatedPageCache | null = null;
  /** The blocks that the orderer has saved outside its store. */
  readonly files: Uint8Array[] = [];
  readonly #world: World;
  readonly #rng: Rng;
  readonly #node: NodeName;
  readonly #observer: Observer;
  /** Created on demand, and again whenever the content changes without a commit. */
  #logged: LoggedContent | null = null;
  #reader = new RecordReader();
  #pending: Pending[] = [];
  #syncing = false;
  #life = 0;
  #seq = 0;
  #backup: DiskContent | null = null;
  /** The content that is really durable while the disk fakes its syncs. */
  #truth: DiskContent | null = null;

  constructor(world: World, rng: Rng, node: NodeName, observer: Observer) {
    this.#world = world;
    this.#rng = rng;
    this.#node = node;
    this.#observer = observer;
  }

  get pending(): number {
    return this.#pending.length;
  }

  /**
   * Opens the disk for a process. `enter` runs a callback as an event of that process, `moment`
   * reports each crash point and returns whether the process survived it, and `fatal` stops the
   * process. `block` delays the process by the duration of a read.
   */
  open(process: {
    enter(run: () => void): void;
    moment(moment: DiskMoment): boolean;
    fatal(error: Error): void;
    block?(durationMs: number): void;
  }): Disk {
    const life = ++this.#life;
    const isMine = () => life === this.#life;
    const pageCache = new SimulatedPageCache(this.#world, process, () => this.behaviour.readMs);
    this.pageCache = pageCache;
    return {
      pageCache,
      get: (key) => {
        pageCache.read(key);
        return this.#withLog().log.get(key);
      },
      range: (range: DiskRange): DiskRecord[] => this.#withLog().log.range(range),
      commit: (operations, done, options) => {
        if (!isMine() || !process.moment('beforeWrite')) return;
        for (const { key } of operations) pageCache.write(key);
        this.#issue({ operations, done, options }, process, isMine);
        process.moment('afterWrite');
      },
      diskBytes: () => 0,
      reusableBytes: () => 0,
      isOpen: true,
      freeBytes: () => this.behaviour.freeBytes,
      close: () => Promise.resolve(),
    };
  }

  #withLog(): LoggedContent {
    this.#logged ??= new LoggedContent(this.content, this.#seq);
    return this.#logged;
  }

  #issue(
    commit: Pick<Pending, 'operations' | 'done' | 'options'>,
    process: Parameters<SimulatedDisk['open']>[0],
    isMine: () => boolean,
  ): void {
    this.#seq += 1;
    const transaction = this.#reader.read(this.#seq, commit.operations);
    this.#observer.diskIssued(this.#node, transaction);
    this.#pending.push({ ...commit, transaction, issuedAtMs: this.#world.nowMs });
    if (!this.#syncing) this.#syncLater(process, isMine);
  }

  #syncLater(process: Parameters<SimulatedDisk['open']>[0], isMine: () => boolean): void {
    const { meanMs, extraMs, stalledUntilMs } = this.behaviour;
    this.#syncing = true;
    const stallMs = Math.max(0, stalledUntilMs - this.#world.nowMs);
    const delayMs =
      stallMs > 0 ? Math.min(stallMs, RECHECK_MS) : extraMs + this.#rng.around(meanMs);
    this.#world.in(delayMs, () => {
      if (!isMine()) return;
      if (stallMs === 0) this.#syncOldest(process, isMine);
      else if (!this.#isGivenUp(process)) this.#syncLater(process, isMine);
    });
  }

  #isGivenUp(process: Parameters<SimulatedDisk['open']>[0]): boolean {
    if (this.#world.nowMs - this.#pending[0]!.issuedAtMs < STALL_MS) return false;
    this.#observer.diskFailed(this.#node, 'stalled');
    process.fatal(new StoreError('WRITE_STALLED', 'The simulated disk stands still.'));
    return true;
  }

  #syncOldest(process: Parameters<SimulatedDisk['open']>[0], isMine: () => boolean): void {
    const { failure } = this.behaviour;
    if (failure !== null) {
      this.behaviour.failure = null;
      this.#observer.diskFailed(this.#node, failure);
      process.fatal(
        new StoreError('WRITE_FAILED', `The simulated disk refused a write (${failure}).`),
      );
      return;
    }
    if (!process.moment('beforeSync')) return;
    const oldest = this.#pending.shift()!;
    this.#syncing = this.#pending.length > 0;
    this.#makeDurable(oldest);
    if (!process.moment('afterSync')) return;
    if (this.#syncing) this.#syncLater(process, isMine);
    process.enter(oldest.done);
  }

  #makeDurable(commit: Pending): void {
    this.#apply(commit);
    this.#observer.diskDurable(this.#node, commit.transaction);
  }

  #apply({ operations, options }: Pending): void {
    this.#withLog().apply(operations, options);
    const deleted = this.#reader.blocksDeletedBy(operations, this.content);
    this.content.apply(operations);
    for (const block of deleted) {
      if (this.#reader.hasBlock(block, this.content)) continue;
      if (this.files.some((file) => Buffer.compare(file, block.bytes) === 0)) continue;
      this.#observer.blockDeleted(this.#node, block.channel, block.number, block.bytes);
    }
  }

  /** Simulates a crash, after which a random prefix of the pending transactions is on disk. */
  crash(): void {
    this.#life += 1;
    const kept = this.#rng.below(this.#pending.length + 1);
    const survived = this.#pending.slice(0, kept);
    const lost = this.#pending.slice(kept);
    this.#pending = [];
    this.#syncing = false;
    for (const commit of survived) this.#apply(commit);
    this.#logged?.crash(lost[0]?.operations, this.content);
    this.#logged = null;
    for (const { transaction } of lost) this.#reader.forget(transaction);
    const isFoundOut = this.#truth !== null;
    if (this.#truth !== null) this.#become(this.#truth);
    this.#truth = null;
    const transactionsOf = (those: readonly Pending[]) => those.map((each) => each.transaction);
    this.#observer.diskCrashed(this.#node, transactionsOf(survived), transactionsOf(lost));
    if (isFoundOut) this.#observer.diskDamaged(this.#node, 'rolledBack');
  }

  /** Starts faking syncs, so that later writes reach only a volatile cache. */
  lie(): void {
    this.#truth ??= this.content.copy();
  }

  /**
   * Flushes the cache. Returns false if the disk was not faking syncs, or a crash lost the cache.
   */
  stopLying(): boolean {
    const wasLying = this.#truth !== null;
    this.#truth = null;
    return wasLying;
  }

  /** Takes a backup for a later `rollBack`. */
  backUp(): void {
    this.#backup = this.content.copy();
  }

  get hasBackup(): boolean {
    return this.#backup !== null;
  }

  rollBack(): void {
    if (this.#backup === null) return;
    this.#become(this.#backup.copy());
    this.#observer.diskDamaged(this.#node, 'rolledBack');
  }

  /** Replaces the content, and rereads the channel names because they may differ. */
  #become(content: DiskContent): void {
    this.content = content;
    this.#logged = null;
    this.#reader = new RecordReader();
    this.#reader.learn(content.puts());
  }

  wipe(): void {
    this.#become(new DiskContent());
    this.#observer.diskDamaged(this.#node, 'wiped');
  }

  /** Corrupts one random stored value. */
  damage(kind: 'bitFlip' | 'tornRecord'): void {
    const keys = this.content.keys();
    if (keys.length === 0) return;
    const key = this.#rng.pick(keys);
    const value = this.content.get(Uint8Array.from(Buffer.from(key, 'latin1')))!;
    this.overwrite(key, kind === 'bitFlip' ? this.#flipped(value) : this.#torn(value));
    this.#observer.diskDamaged(this.#node, kind);
  }

  /** Changes a stored value without a commit, also for a running process. */
  overwrite(key: string, value: Uint8Array): void {
    this.content.set(key, value);
    this.#logged = null;
  }

  #flipped(value: Uint8Array): Uint8Array {
    const flipped = new Uint8Array(value);
    const at = this.#rng.below(flipped.length);
    flipped[at] = flipped[at]! ^ (1 << this.#rng.below(8));
    return flipped;
  }

  #torn(value: Uint8Array): Uint8Array {
    return new Uint8Array(value.subarray(0, this.#rng.below(value.length)));
  }
}
