/**
 * Verifies a sample of receipts in the background, because a receipt is the claim of a single
 * orderer.
 *
 * A receipt is false if a majority of the voters has certified a different transaction at its
 * position, or if a checkpoint signed 30 seconds later still does not include its block. The next
 * call then rejects with `FALSE_RECEIPT`. A channel without checkpoints is not audited.
 *
 * Invariant: The audit uses no timers. Later submissions and reads drive it, so an idle client
 * stays idle.
 */

import type { Clock } from '@cairn/platform/clock';
import { type CairnError, cairnError, type Receipt } from '@cairn/transport';
import type { CertifiedBlocks } from '../verify/certified-blocks.ts';
import { hasCode } from '../verify/fork-error.ts';
import { isReceipt, type Outcome } from './pending.ts';

/** A block is typically certified about 50 ms after its receipt is issued. */
const PROVE_AFTER_MS = 1_000;
/** The interval between two samples, and between two checks of an uncertified block. */
const AUDIT_INTERVAL_MS = 5_000;
/**
 * How long a receipt's block may remain uncertified, counted from the first checkpoint that does
 * not include the block.
 */
const CERTIFICATION_TIMEOUT_MS = 30_000;

interface Sample {
  readonly receipt: Receipt;
  /** The number of recoveries that were known when the receipt was sampled. */
  readonly recoveries: number;
  /** When the first checkpoint that omitted the block was signed, or null if there is none. */
  readonly missedAtMs: number | null;
}

export class ReceiptAudit {
  readonly #clock: Clock;
  readonly #blocks: CertifiedBlocks;
  /** The receipt to verify at `#dueMs`. If null, the next receipt after `#dueMs` is sampled. */
  #sample: Sample | null = null;
  #dueMs = 0;
  #isProving = false;
  #isListening = false;
  #finding: CairnError | null = null;

  constructor(clock: Clock, blocks: CertifiedBlocks) {
    this.#clock = clock;
    this.#blocks = blocks;
  }

  /** Throws any violation that was found since the last call. */
  report(): void {
    const finding = this.#finding;
    this.#finding = null;
    if (finding !== null) throw finding;
    this.#proveIfDue();
  }

  /** Wraps `done` to observe its outcome, unless another submission is already being observed. */
  observe(done: (outcome: Outcome) => void): (outcome: Outcome) => void {
    if (this.#isListening) return done;
    this.#isListening = true;
    return (outcome) => {
      this.#isListening = false;
      this.received(outcome);
      done(outcome);
    };
  }

  received(outcome: Outcome): void {
    this.#proveIfDue();
    const nowMs = this.#clock.monotonicMs();
    if (this.#sample !== null || nowMs < this.#dueMs || !isReceipt(outcome)) return;
    const { recoveries } = this.#blocks;
    // The application may modify its receipt, so the audit keeps a copy. The timestamp is not
    // enumerable, so it is copied explicitly.
    const { timestampMs } = outcome;
    const receipt = { ...outcome, ...(timestampMs !== undefined && { timestampMs }) };
    this.#sample = { receipt, recoveries, missedAtMs: null };
    this.#dueMs = nowMs + PROVE_AFTER_MS;
  }

  #proveIfDue(): void {
    const sample = this.#sample;
    if (sample === null || this.#isProving || this.#clock.monotonicMs() < this.#dueMs) return;
    this.#isProving = true;
    this.#prove(sample).then(
      (next) => this.#scheduleNextProof(next),
      (error) => {
        // Other errors do not indicate that the receipt is false.
        if (isFinding(error)) this.#finding = error;
        this.#scheduleNextProof(null);
      },
    );
  }

  #scheduleNextProof(next: Sample | null): void {
    this.#isProving = false;
    this.#sample = next;
    this.#dueMs = this.#clock.monotonicMs() + AUDIT_INTERVAL_MS;
  }

  /** Resolves with the sample if it must be checked again later, and otherwise with null. */
  async #prove({ receipt, recoveries, missedAtMs }: Sample): Promise<Sample | null> {
    const height = await this.#blocks.height.heightFor(receipt.block, isFinding);
    // Losing a block through `cairn recover` does not make its receipt false.
    if (height === null || recoveries !== this.#blocks.recoveries) return null;
    if (receipt.block < height) {
      await this.#blocks.confirm(receipt);
      return null;
    }
    const { signedAtMs } = this.#blocks.height.head!;
    const sinceMs = missedAtMs ?? signedAtMs;
    if (signedAtMs - sinceMs < CERTIFICATION_TIMEOUT_MS)
      return { receipt, recoveries, missedAtMs: sinceMs };
    const { channel, id, block } = receipt;
    const message = `The receipt for ${id} in block ${block} of ${channel} is false: since then, its voters have certified ${height} blocks.`;
    throw cairnError('FALSE_RECEIPT', { channel, id, message });
  }
}

const isFinding = (error: unknown): error is CairnError =>
  hasCode(error, 'FALSE_RECEIPT', 'FORKED');
