/**
 * The state of one channel's data on this disk, and the work that makes it healthy again.
 *
 *   state     | entered when                            | work                 | `info` reports
 *   --------- | --------------------------------------- | -------------------- | ---------------
 *   healthy   | no check runs, and no damage is known   | daily `Scrub`        | no problem
 *   checking  | the channel is opened with the mark, or | read every record    | DATA_UNVERIFIED,
 *             | a second block or entry is damaged      | now, and repair      | or the damage
 *   repairing | a read, the scrub or the check finds    | `RepairPass`,        | DATA_DAMAGED
 *             | damage                                  | `IndexRebuild`       |
 *   waiting   | a pass has repaired nothing             | retry after a pause  | DATA_DAMAGED
 *
 * A salvage, a restore, or any damage outside the id index marks the channel as unverified on disk.
 * The mark is removed only in the healthy state, so a restart never hides a problem.
 */
import { ID_INDEX, SCRUB_PARTS, SCRUB_START, type ScrubPosition } from '@cairn/store';
import { STEP_MS } from '../resources/background-work.ts';
import type { ChannelRecord } from '../state/channel-record.ts';
import { IndexRebuild } from './index-rebuild.ts';
import { RepairPass } from './repair-pass.ts';

const RETRY_MS = 10_000;
const STORE_POSITION_MS = 10_000;

export class ChannelRepair {
  readonly #channel: ChannelRecord;
  readonly #indexRebuild: IndexRebuild;
  /** The position in the mark on disk, or null if there is no mark. */
  #mark: ScrubPosition | null;
  /** Whether the channel was opened with the mark, and has not been healthy since. */
  #wasMarked: boolean;
  /** Whether a check has started since the channel was last healthy. */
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
    this.#wasMarked = this.#mark !== null;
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
      state === 'waiting' && `Waiting for ${host.diskReserve.isLow ? 'free disk space' : SOURCE}`,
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
    return this.#wasMarked && (state === 'checking' || isRefilling);
  }

  /** Called when damage is found in a kind of record. */
  found(record: string): void {
    if (record === ID_INDEX) return this.#indexRebuild.start();
    const { damage } = this.#channel;
    this.#retryAtMs = null;
    this.#hasNewDamage = true;
    this.#setMark(SCRUB_START);
    // One record can be a flipped bit. A second one suggests that a whole range is lost.
    if (!this.#hasChecked && damage.blocks.count + damage.entries.count > 1)
      this.#check(SCRUB_START);
  }

  #check(from: ScrubPosition): void {
    const { damage, store, host, clock } = this.#channel;
    const steps = store.scrub(from);
    let storeAtMs = clock.monotonicMs() + STORE_POSITION_MS;
    damage.isChecking = true;
    this.#hasChecked = true;
    this.#checkedBlocks = 0;
    const proceed = (): void => {
      const untilMs = clock.monotonicMs() + STEP_MS;
      for (let step = steps.next(); step.done !== true; step = steps.next()) {
        const { position } = step.value;
        if (step.value.damage !== null) damage.note(step.value.damage);
        if (position.part === SCRUB_PARTS.blocks) this.#checkedBlocks = position.number + 1;
        if (clock.monotonicMs() < untilMs) continue;
        // After a restart, the check must find any known damage again.
        if (untilMs >= storeAtMs && damage.count === 0) {
          storeAtMs = untilMs + STORE_POSITION_MS;
          this.#setMark(position);
        }
        return host.runInBackground(proceed);
      }
      damage.isChecking = false;
      if (damage.affectsChain) host.logger.error({ code: 'DATA_DAMAGED' }, this.problem!.message);
      this.settle();
    };
    host.runInBackground(proceed);
  }

  /** Removes the mark if the data is healthy. */
  settle(): void {
    if (this.#mark === null || this.state !== 'healthy') return;
    if (this.#hasChecked) this.#channel.host.logger.info({}, VERIFIED);
    this.#hasChecked = false;
    this.#wasMarked = false;
    this.#setMark(null);
  }

  #setMark(position: ScrubPosition | null): void {
    if (position === this.#mark) return;
    const { store, host } = this.#channel;
    this.#mark = position;
    host.runInBackground(() => {
      if (!host.diskReserve.isSpent) store.markUnverified(position, () => {});
    });
  }

  /** Whether `step` has work to do. */
  get isDue(): boolean {
    const { damage, clock } = this.#channel;
    if (this.#pass !== null) return true;
    const hasDamage = damage.blocks.count + damage.entries.count > 0;
    return hasDamage && clock.monotonicMs() >= (this.#retryAtMs ?? -Infinity);
  }

  /** Repairs one batch in the background. `done` is not called if the channel is closed first. */
  step(done: (hasMore: boolean) => void): void {
    const { host, clock, damage } = this.#channel;
    if (this.#pass === null) this.#hasNewDamage = false;
    this.#pass ??= { run: new RepairPass(this.#channel), sinceMs: clock.monotonicMs() };
    const { run, sinceMs } = this.#pass;
    const task = run.step();
    const finish = (hasMore: boolean): void => {
      const nowMs = clock.monotonicMs();
      if (run.hasRepaired) this.#retryAtMs = null;
      if (!hasMore) this.#pass = null;
      const isStuck = host.diskReserve.isLow || !(run.hasRepaired || this.#hasNewDamage);
      // Long passes that achieve nothing take at most half of the time.
      if (!hasMore && isStuck && damage.blocks.count > 0)
        this.#retryAtMs = nowMs + Math.max(RETRY_MS, nowMs - sinceMs);
      this.settle();
      done(hasMore);
    };
    const resume = (): void =>
      host.runInBackground(() => {
        const isOk = host.guard(() => {
          const next = task.next();
          if (next.done === true) finish(next.value);
          else next.value(resume);
        });
        if (!isOk) finish(false);
      });
    resume();
  }
}

const SOURCE = 'a member or an archive to supply the blocks';
const VERIFIED = 'Every record of the channel has been checked, and none is missing or damaged';
