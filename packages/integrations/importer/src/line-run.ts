/**
 * Submits lines until each has an outcome, or until no outcome has arrived for `idleTimeoutMs`.
 *
 * The client retries each line under the same id, so a run survives an election or a lost
 * connection. A line that ends without an outcome may still be in a block, so it is not counted as
 * rejected. Lines are committed in input order, unless the run is unordered.
 */
import { type ChannelClient, isReceipt, type Outcome, type Submission } from '@cairn/client';
import { exitCodes } from '@cairn/platform';
import {
  CairnError,
  exitCodeOf,
  type Rejection,
  rejection,
  unknownBecauseOf,
} from '@cairn/transport';
import { isSimilar } from './compare.ts';
import { bothSpellings } from './excerpts.ts';
import type { ImportPlan, Step } from './import-plan.ts';
import { LedgerLookup } from './ledger-lookup.ts';
import { LineGroups } from './line-groups.ts';

/**
 * Reports a skipped record. This is not a receipt, because the payload that the ledger stores under
 * `id` is not byte-identical to the record.
 */
export interface Skipped {
  readonly skipped: true;
  readonly channel: string;
  readonly id: string;
  readonly line: number;
}

/**
 * The longest timeout that orderers accept. No line waits this long while others are being ordered.
 */
const LINE_TIMEOUT_MS = 600_000;
const POLL_INTERVAL_MS = 100;

/** Submits the lines of one input and tracks their progress. */
export class LineRun {
  readonly #plan: ImportPlan;
  ordered = 0;
  /** The number of ordered lines that an earlier run had already submitted. */
  duplicates = 0;
  readonly duplicateLines = new LineGroups();
  /** The number of lines that the ledger already has in another format or spelling. */
  skipped = 0;
  readonly skippedLines = new LineGroups();
  rejected = 0;
  /** The number of lines that ended without an outcome. */
  unknown = 0;
  firstBlock = Number.POSITIVE_INFINITY;
  lastBlock = 0;
  /** The exit code of the first rejection. */
  exitCode: number = exitCodes.done;
  /** The lines that have no outcome yet, oldest first. Empty once the run has ended. */
  readonly open: Step[] = [];
  /** The number of the last line that was read. */
  lastRead = 0;
  /** Whether the whole input has been read. */
  isRead = false;
  /** Why the open lines are waiting, if the client has reported a reason. */
  #waitReason: Rejection | null = null;
  /** The first unknown outcome. The lines after it may only have been held back. */
  #failure: Rejection | null = null;

  constructor(plan: ImportPlan) {
    this.#plan = plan;
  }

  /** The reason why lines have no outcome, or null if it is unknown. */
  get lastError(): Rejection['error'] | null {
    return (this.#failure ?? this.#waitReason)?.error ?? null;
  }

  /**
   * Yields each line's outcome. Gives up after `idleTimeoutMs` without an outcome, not counting
   * time spent waiting for input, for a lookup or for the caller. Throws if an error applies to all
   * lines.
   */
  async *outcomes(
    channel: ChannelClient,
    idleTimeoutMs: number,
    { unordered = false }: { readonly unordered?: boolean } = {},
  ): AsyncGenerator<{ readonly line: number; readonly outcome: Outcome | Skipped }> {
    const onConnectionChange = (_: boolean, reason: CairnError | null): void => {
      this.#waitReason = reason?.refusal ?? null;
    };
    const options = { timeoutMs: LINE_TIMEOUT_MS, ordered: !unordered, onConnectionChange };
    const outcomes = channel.submitMany(this.#submissions(), options);
    const ledger = new LedgerLookup(channel);
    let idleSinceMs = performance.now();
    let isHandlingOutcome = false;
    const timer = setInterval(() => {
      if (isHandlingOutcome || this.open.length === 0) idleSinceMs = performance.now();
      else if (performance.now() - idleSinceMs >= idleTimeoutMs) void outcomes.return?.();
    }, POLL_INTERVAL_MS);
    try {
      for await (const { outcome: given } of outcomes) {
        isHandlingOutcome = true;
        throwIfFatal(given);
        if (!isReceipt(given) && isUnresolved(given)) this.#failure ??= given;
        const line = this.open[0]!;
        const isConflict = !isReceipt(given) && given.error.code === 'ID_CONFLICT';
        const outcome = isConflict ? await this.#resolveConflict(line, given, ledger) : given;
        if (outcome === null) this.skipped++;
        else this.#count(outcome);
        this.duplicateLines.see(line.number, isReceipt(given) && given.duplicate);
        this.skippedLines.see(line.number, outcome === null);
        this.open.shift();
        const { id, number } = line;
        const skipped: Skipped = { skipped: true, channel: channel.name, id, line: number };
        yield { line: number, outcome: outcome ?? skipped };
        isHandlingOutcome = false;
        idleSinceMs = performance.now();
      }
      while (this.open.length > 0) {
        const { number: line, id } = this.open.shift()!;
        const outcome =
          this.#waitReason === null
            ? rejection('OUTCOME_UNKNOWN', { channel: channel.name, id })
            : unknownBecauseOf(this.#waitReason, channel.name, id);
        this.#count(outcome);
        yield { line, outcome };
      }
    } finally {
      clearInterval(timer);
    }
  }

  /**
   * Also sends records that are already in the ledger, so that every outcome comes from the leader.
   */
  async *#submissions(): AsyncGenerator<Submission, void, undefined> {
    for await (const step of this.#plan.steps()) {
      this.open.push(step);
      this.lastRead = step.number;
      yield { id: step.id, payload: step.bytes };
    }
    this.isRead = true;
  }

  /**
   * Returns the rejection to report for an id conflict, or null if the record is skipped. Records
   * from a pipe are compared with the ledger for the first time here.
   */
  async #resolveConflict(
    step: Step,
    conflict: Rejection,
    ledger: LedgerLookup,
  ): Promise<Rejection | null> {
    if (step.action === 'skip') return null;
    const earlier = step.earlier ?? (await ledger.payloadOf(step.id));
    if (earlier === null) return conflict;
    if (this.#plan.valuesOf(earlier) === this.#plan.valuesOf(step.bytes)) return null;
    const mayBeSame = isSimilar(step.bytes, earlier);
    if (mayBeSame && this.#plan.similar === 'skip') return null;
    const advice = mayBeSame ? 'If the values are the same, add --similar skip. ' : '';
    const message = `The id ${step.id} is taken by different content: this record is ${bothSpellings(step.bytes, earlier)}. ${advice}To submit it as a new transaction, give it a new id.`;
    return { ...conflict, error: { ...conflict.error, message } };
  }

  #count(outcome: Outcome): void {
    if (isReceipt(outcome)) {
      this.ordered++;
      if (outcome.duplicate) this.duplicates++;
      this.firstBlock = Math.min(this.firstBlock, outcome.block);
      this.lastBlock = Math.max(this.lastBlock, outcome.block);
    } else if (isUnresolved(outcome)) this.unknown++;
    else if (this.rejected++ === 0) this.exitCode = exitCodeOf(outcome.status);
  }
}

/** An orderer's internal error is no fault of the line, so the line should be submitted again. */
const isUnresolved = ({ error }: Rejection): boolean =>
  error.retryable || error.code === 'INTERNAL';

/** Throws if the outcome is a rejection that would also apply to every other line. */
function throwIfFatal(outcome: Outcome): void {
  if (isReceipt(outcome)) return;
  const { status, error } = outcome;
  const isFatal =
    [401, 403, 404, 410].includes(status) ||
    error.code === 'CHANNEL_MISMATCH' ||
    error.cause === 'CHANNEL_NOT_FOUND' ||
    (error.cause === 'CHANNEL_REMOVED' && !error.retryable);
  if (isFatal) throw new CairnError(outcome);
}
