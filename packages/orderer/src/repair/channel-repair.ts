/**
 * The state of one channel's data on this disk, and the work that makes it healthy again.
 *
 *   state     | entered when                            | work                 | `info` reports
 *   --------- | --------------------------------------- | -------------------- | ---------------
 *   healthy   | no check runs, and no damage is known   | daily `Scrub`        | no problem
 *   checking  | the channel is opened with the mark, or | read every record    | DATA_UNVERIFIED,
 *             | a second record is damaged              | now, and repair      | or the damage
 *   repairing | a read, the scrub or the check finds    | `RepairPass`,        | DATA_DAMAGED
 *             | damage                                  | `IndexRebuild`       |
 *   waiting   | a pass has repaired nothing             | retry after a pause  | DATA_DAMAGED
 *
 * A salvage, the restore of a damaged backup, or any damage outside the id index marks the channel
 * as unverified on disk. The mark always covers all known damage, and is removed only in the healthy
 * state, so a restart never hides a problem. Unless a full check is outstanding, the mark covers
 * only the range of the damaged blocks, so a block that nobody can supply does not cost a full check
 * at every restart.
 */
import { ID_INDEX, SCRUB_PARTS, SCRUB_START, type UnverifiedMark } from '@cairn/store';
import type { Task } from '../resources/task.ts';
import type { ChannelRecord } from '../state/channel-record.ts';
import { IndexRebuild } from './index-rebuild.ts';
import { RepairPass } from './repair-pass.ts';

const RETRY_MS = 10_000;
const SAVE_POSITION_INTERVAL_MS = 10_000;

export class ChannelRepair {
  readonly #channel: ChannelRecord;
  readonly #indexRebuild: IndexRebuild;
  /** The mark that is on disk or about to be written, or null if there is none. */
  #mark: UnverifiedMark | null;
  /** A write is `postponed` while the disk is full. */
  #markWrite: 'issued' | 'queued' | 'postponed' = 'issued';
  /** The mark with which the channel was opened, until the channel is healthy. */
  #initialMark: UnverifiedMark | null;
  /** Whether a full check has started since the channel was last healthy. */
  #hasChecked = false;
  #checkedBlocks = 0;
  #pass: { readonly run: RepairPass; readonly sinceMs: number } | null = null;
  /** When the next pass starts, or null unless the state is `waiting`. */
  #retryAtMs: number | null = null;
  /** Whether damage was found since the latest pass started, which that pass may have missed. */
  #hasNewDamage = false;

  constructor(channel: ChannelRecord) {
    this.#channel = channel;
    this.#indexRebuild = new IndexRebuild(channel);
    this.#mark = channel.store.unverified;
    this.#initialMark = this.#mark;
    if (this.#mark !== null) this.#check(this.#mark);
  }

  get state(): 'healthy' | 'checking' | 'repairing' | 'waiting' {
    const { damage } = this.#channel;
    if (damage.isChecking) return 'checking';
    if (damage.count === 0) return 'healthy';
    return this.#retryAtMs === null ? 'repairing' : 'waiting';
  }

  /** Describes the state for an operator, or returns null if it is healthy. */
  get problem(): { readonly code: string; readonly message: string } | null {
    const { damage, store, host } = this.#channel;
    const { state } = this;
    if (state === 'healthy') return null;
    const { summary } = damage;
    const sentences = [
      summary !== null && `Damaged on this disk: ${summary}`,
      state === 'checking' &&
        `Checking every record: ${this.#checkedBlocks} of ${store.committed + 1} blocks done`,
      state === 'waiting' &&
        `Waiting for ${host.diskReserve.isLow ? 'free disk space' : AWAITED_SOURCE_TEXT}`,
      this.#indexRebuild.progress,
    ].filter(Boolean);
    const code = summary === null ? 'DATA_UNVERIFIED' : 'DATA_DAMAGED';
    return { code, message: `${sentences.join('. ')}.` };
  }

  /**
   * Whether the blocks that the orderer started with are still being checked or repaired. Blocks
   * that nobody can supply do not count, because a rolling restart would wait for them forever.
   */
  get isRecovering(): boolean {
    const { state } = this;
    const isRefilling = state === 'repairing' && this.#channel.damage.blocks.count > 0;
    return this.#initialMark !== null && (state === 'checking' || isRefilling);
  }

  /** Called when damage is found in a kind of record. */
  found(record: string): void {
    if (record === ID_INDEX) return this.#indexRebuild.start();
    this.#retryAtMs = null;
    this.#hasNewDamage = true;
    this.#markDamage();
  }

  /** Updates the mark for the known damage, and starts a full check if the damage calls for one. */
  #markDamage(): void {
    const { damage } = this.#channel;
    const { blocks } = damage;
    const needsCheck = !this.#hasChecked && this.#isWidespread();
    if (needsCheck && !damage.isChecking) this.#check(SCRUB_START);
    if (needsCheck || damage.isChecking || !damage.affectsOnlyBlocks)
      return this.#setMark(SCRUB_START);
    const [number, lastBlock] = [blocks.ranges[0]!.first, blocks.ranges.at(-1)!.last];
    this.#setMark({ part: SCRUB_PARTS.blocks, number, lastBlock });
  }

  /** One damaged record can be a flipped bit. A second one suggests that a whole range is lost. */
  #isWidespread(): boolean {
    const { blocks, entries } = this.#channel.damage;
    if (blocks.count + entries.count <= 1) return false;
    if (entries.count > 0) return true;
    const [first, last] = [blocks.ranges[0]!.first, blocks.ranges.at(-1)!.last];
    const { number = 0, lastBlock = -1 } = this.#initialMark ?? {};
    const wasKnown = first >= number && last <= lastBlock;
    return !wasKnown && !this.#channel.store.tree.sharesRecord(first, last);
  }

  #check(mark: UnverifiedMark): void {
    this.#channel.damage.isChecking = true;
    this.#hasChecked ||= mark.lastBlock === undefined;
    this.#checkedBlocks = 0;
    this.#channel.host.runInBackground(this.#readRecords(mark));
  }

  *#readRecords(mark: UnverifiedMark): Task {
    const { damage, store, host, clock } = this.#channel;
    let storeAtMs = clock.monotonicMs() + SAVE_POSITION_INTERVAL_MS;
    for (const { position, damage: error } of store.scrub(mark)) {
      if (error !== null) damage.note(error);
      if (position.part === SCRUB_PARTS.blocks) this.#checkedBlocks = position.number + 1;
      if (position.number > (mark.lastBlock ?? Number.POSITIVE_INFINITY)) break;
      // After a restart, the check must find any known damage again.
      if (this.#hasChecked && damage.count === 0 && clock.monotonicMs() >= storeAtMs) {
        storeAtMs = clock.monotonicMs() + SAVE_POSITION_INTERVAL_MS;
        this.#setMark(position);
      }
      yield;
    }
    damage.isChecking = false;
    if (!damage.affectsChain) return this.settle();
    host.logger.error({ code: 'DATA_DAMAGED' }, this.problem!.message);
    this.#markDamage();
  }

  /** Retries a postponed write of the mark, and removes the mark if the data is healthy. */
  settle(): void {
    if (this.#markWrite === 'postponed') this.#queueMarkWrite();
    if (this.#mark === null || this.state !== 'healthy') return;
    if (this.#hasChecked) this.#channel.host.logger.info({}, VERIFIED_MESSAGE);
    this.#hasChecked = false;
    this.#initialMark = null;
    this.#setMark(null);
  }

  #setMark(mark: UnverifiedMark | null): void {
    if (isSameMark(mark, this.#mark)) return;
    this.#mark = mark;
    this.#queueMarkWrite();
  }

  #queueMarkWrite(): void {
    if (this.#markWrite === 'queued') return;
    this.#markWrite = 'queued';
    this.#channel.host.runInBackground(this.#writeMark());
  }

  *#writeMark(): Task {
    const { store, host } = this.#channel;
    this.#markWrite = host.diskReserve.isSpent ? 'postponed' : 'issued';
    if (this.#markWrite === 'issued') yield (resume) => store.markUnverified(this.#mark, resume);
  }

  /** Whether `step` has work to do. */
  get isDue(): boolean {
    const { damage, clock } = this.#channel;
    if (this.#pass !== null) return true;
    const hasDamage = damage.blocks.count + damage.entries.count > 0;
    return hasDamage && clock.monotonicMs() >= (this.#retryAtMs ?? -Infinity);
  }

  /** Repairs one batch in the background. `done` may not be called if the channel closes. */
  step(done: (hasMore: boolean) => void): void {
    const { host, clock, damage } = this.#channel;
    if (this.#pass === null) this.#hasNewDamage = false;
    this.#pass ??= { run: new RepairPass(this.#channel), sinceMs: clock.monotonicMs() };
    const { run, sinceMs } = this.#pass;
    let hasMore = false;
    function* repairBatch(): Task {
      hasMore = yield* run.step();
    }
    host.runInBackground(repairBatch(), () => {
      const nowMs = clock.monotonicMs();
      if (run.hasRepaired) this.#retryAtMs = null;
      if (!hasMore) this.#pass = null;
      const isStuck = host.diskReserve.isLow || !(run.hasRepaired || this.#hasNewDamage);
      if (!hasMore && isStuck && damage.blocks.count > 0) {
        // Long passes that achieve nothing take at most half of the time.
        this.#retryAtMs = nowMs + Math.max(RETRY_MS, nowMs - sinceMs);
        if (!damage.isChecking) this.#markDamage();
      }
      this.settle();
      done(hasMore);
    });
  }
}

const isSameMark = (one: UnverifiedMark | null, other: UnverifiedMark | null): boolean =>
  one?.part === other?.part &&
  one?.number === other?.number &&
  one?.id === other?.id &&
  one?.lastBlock === other?.lastBlock;

const AWAITED_SOURCE_TEXT = 'a member or an archive to supply the blocks';
const VERIFIED_MESSAGE =
  'Every record of the channel has been checked, and none is missing or damaged';
