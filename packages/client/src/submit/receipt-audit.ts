/**
 * Proves one receipt in many in the background, because a receipt is the word of one orderer.
 *
 * A receipt is false if a majority of the voters has certified another transaction in its place, or if
 * their newest checkpoint, signed 30 seconds later, does not reach its block. The next call then rejects
 * with `FALSE_RECEIPT`. A channel without checkpoints is not audited.
 *
 * Invariant: no timer. Later submissions and reads start the next step, so an idle client stays idle.
 */

import type { Clock } from '@cairn/platform';
import { CairnError, cairnError, type Receipt } from '@cairn/transport';
import type { CertifiedBlocks } from '../read/certified-blocks.ts';
import { isReceipt, type Outcome } from './pending.ts';

/** The block is certified some 50 ms after the receipt. */
const PROVE_AFTER_MS = 1_000;
/** Between two receipts that are proved, and between two looks at a block that is not certified. */
const PAUSE_MS = 5_000;
/** How much later than the first checkpoint after the receipt the one has to be that does not reach it. */
const REACHED_WITHIN_MS = 30_000;

interface Sample {
  readonly receipt: Receipt;
  /** `recoveries` of the blocks at that time. */
  readonly recoveries: number;
  /** When the first checkpoint was signed that did not reach the block; null before that. */
  readonly missedAtMs: number | null;
}

export class ReceiptAudit {
  readonly #clock: Clock;
  readonly #blocks: CertifiedBlocks;
  /** The receipt to prove at `#dueMs`; null: the next one after `#dueMs`. */
  #sample: Sample | null = null;
  #dueMs = 0;
  #isProving = false;
  #isListening = false;
  #finding: CairnError | null = null;

  constructor(clock: Clock, blocks: CertifiedBlocks) {
    this.#clock = clock;
    this.#blocks = blocks;
  }

  /** Throws what was found since the last call. */
  report(): void {
    const finding = this.#finding;
    this.#finding = null;
    if (finding !== null) throw finding;
    this.#proveIfDue();
  }

  /** Listens to one of many outcomes at a time; `done` is called in any case. */
  listening(done: (outcome: Outcome) => void): (outcome: Outcome) => void {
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
    this.#sample = { receipt: outcome, recoveries, missedAtMs: null };
    this.#dueMs = nowMs + PROVE_AFTER_MS;
  }

  #proveIfDue(): void {
    const sample = this.#sample;
    if (sample === null || this.#isProving || this.#clock.monotonicMs() < this.#dueMs) return;
    this.#isProving = true;
    this.#prove(sample).then(
      (next) => this.#proved(next),
      (error) => {
        // Whatever else fails says nothing about the receipt.
        if (error instanceof CairnError && isFinding(error)) this.#finding = error;
        this.#proved(null);
      },
    );
  }

  #proved(next: Sample | null): void {
    this.#isProving = false;
    this.#sample = next;
    this.#dueMs = this.#clock.monotonicMs() + PAUSE_MS;
  }

  /** Null if the receipt is true. */
  async #prove({ receipt, recoveries, missedAtMs }: Sample): Promise<Sample | null> {
    const height = await this.#blocks.height.heightFor(receipt.block);
    // A block that `cairn recover` has lost makes no receipt false.
    if (height === null || recoveries !== this.#blocks.recoveries) return null;
    if (receipt.block < height) {
      await this.#blocks.confirm(receipt);
      return null;
    }
    const { signedAtMs } = this.#blocks.height.head!;
    const sinceMs = missedAtMs ?? signedAtMs;
    if (signedAtMs - sinceMs < REACHED_WITHIN_MS)
      return { receipt, recoveries, missedAtMs: sinceMs };
    const { channel, id, block } = receipt;
    const message = `The receipt for ${id} in block ${block} of ${channel} is false: since then, its voters have certified ${height} blocks.`;
    throw cairnError('FALSE_RECEIPT', { channel, id, message });
  }
}

const isFinding = ({ code }: CairnError): boolean => code === 'FALSE_RECEIPT' || code === 'FORKED';
