/**
 * Logs the blocks that a channel applies. A member that is catching up logs its progress instead,
 * because a line for each block of a long history would flood the log.
 */
import type { Index } from '@cairn/raft';
import { catchUpMsLeft, describeCatchUp, type LagSample, NORMAL_LAG_MAX } from '@cairn/transport';
import type { Logger } from '../telemetry.ts';

const PROGRESS_INTERVAL_MS = 10_000;

interface CatchUpProgress {
  readonly startedMs: number;
  /** The catch-up ends with the first block at or after this index. */
  targetIndex: number;
  /** The lag at the latest line. */
  logged: LagSample | null;
  msLeft: number | null;
}

export class BlockLogger {
  readonly #logger: Pick<Logger, 'info'>;
  readonly #raft: { readonly term: number };
  #catchUp: CatchUpProgress | null = null;

  constructor(logger: Pick<Logger, 'info'>, raft: { readonly term: number }) {
    this.#logger = logger;
    this.#raft = raft;
  }

  /** Returns the estimate in the latest line. A stalled catch-up logs nothing, so the estimate expires. */
  catchUpMsLeft(nowMs: number): number | null {
    const catchUp = this.#catchUp;
    if (catchUp === null || catchUp.logged === null) return null;
    return nowMs - catchUp.logged.atMs < 2 * PROGRESS_INTERVAL_MS ? catchUp.msLeft : null;
  }

  /** `commit` is the highest index that is known to be committed, even if it is not stored yet. */
  applied(number: number, index: Index, commit: number, nowMs: number): void {
    if (commit - index > NORMAL_LAG_MAX) {
      this.#catchUp ??= { startedMs: nowMs, targetIndex: commit, logged: null, msLeft: null };
      this.#catchUp.targetIndex = commit;
    }
    const catchUp = this.#catchUp;
    if (catchUp === null) {
      this.#log(`Writing block [${number}] (Raft index: ${index}) to ledger`);
    } else if (index >= catchUp.targetIndex) {
      this.#catchUp = null;
      const seconds = Math.round((nowMs - catchUp.startedMs) / 1_000);
      this.#log(`Caught up at block [${number}] after ${seconds} s`);
    } else if (catchUp.logged === null || nowMs >= catchUp.logged.atMs + PROGRESS_INTERVAL_MS) {
      const sample = { lag: catchUp.targetIndex - index, atMs: nowMs };
      catchUp.msLeft = catchUp.logged && catchUpMsLeft(catchUp.logged, sample);
      catchUp.logged = sample;
      const estimate = describeCatchUp(catchUp.msLeft);
      this.#log(
        `Catching up at block [${number}], about ${sample.lag} blocks left${estimate && `.${estimate}`}`,
      );
    }
  }

  #log(text: string): void {
    this.#logger.info({ term: this.#raft.term }, text);
  }
}
