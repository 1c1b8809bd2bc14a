/**
 * The clients' history: one record per transaction id, with its timing and outcome.
 *
 * Each id has one payload, which is derived from the id. The outcome is the most definite reply
 * that any client received, so a receipt overrides all others.
 */
import { createHash } from 'node:crypto';

export interface Place {
  readonly block: number;
  readonly index: number;
  readonly blockHash: string;
}

export type Outcome =
  | { readonly kind: 'open' }
  | { readonly kind: 'acknowledged'; readonly place: Place }
  /** The transaction will never be in a block. */
  | { readonly kind: 'refused'; readonly code: string }
  | { readonly kind: 'unknown' };

export interface Acknowledged {
  readonly id: string;
  readonly place: Place;
}

export interface Attempt {
  readonly id: string;
  /** The monotonic times of the first submission and the first receipt. */
  readonly submittedMs: number;
  endedMs: number;
  outcome: Outcome;
}

/** Two different receipts for one id, or an id reused with a different payload without an error. */
export interface Contradiction {
  readonly id: string;
  readonly sentence: string;
}

export class History {
  readonly attempts = new Map<string, Attempt>();
  readonly contradictions: Contradiction[] = [];
  /** In the order in which the receipts arrived. */
  readonly acknowledged: Acknowledged[] = [];
  openCount = 0;

  begin(id: string): Attempt {
    const attempt: Attempt = {
      id,
      submittedMs: performance.now(),
      endedMs: Number.POSITIVE_INFINITY,
      outcome: { kind: 'open' },
    };
    this.attempts.set(id, attempt);
    this.openCount += 1;
    return attempt;
  }

  end(attempt: Attempt, outcome: Outcome): void {
    attempt.outcome = outcome;
    attempt.endedMs = performance.now();
    this.openCount -= 1;
    if (outcome.kind === 'acknowledged') {
      this.acknowledged.push({ id: attempt.id, place: outcome.place });
    }
  }

  contradict(id: string, sentence: string): void {
    this.contradictions.push({ id, sentence });
  }

  count(kind: Outcome['kind']): number {
    let count = 0;
    for (const { outcome } of this.attempts.values()) if (outcome.kind === kind) count += 1;
    return count;
  }
}

const FILLER = 'the quick brown fox jumps over the lazy dog, '.repeat(16);

/** Derives an id's payload: the id itself, followed by up to 500 bytes of filler. */
export function payloadOf(id: string): string {
  const length = createHash('sha256').update(id).digest().readUInt16BE(0) % 500;
  return `${id}|${FILLER.slice(0, length)}`;
}
