/**
 * The record of all library calls in a run, which is judged against the ledger after the run.
 *
 * A recovery replaces the end of the ledger, so a run can have several ledgers. All results of a
 * step of a call must agree with a single ledger that existed during the call.
 */
import { AssertionError } from 'node:assert';
import type { Place, Receipt } from '@cairn/client';
import type { LedgerModel } from './ledger-model.ts';

/**
 * Throws an `AssertionError` if a result contradicts the ledger. Some client had a receipt for block
 * `heightMin - 1` before the call began, so a read of the latest state must cover that block.
 */
export type Expectation = (ledger: LedgerModel, heightMin: number) => void;

export type Check = (ledger: LedgerModel) => void;

export interface CallRecord {
  readonly description: string;
  readonly startMs: number;
  /** Infinite while the call is running. */
  endMs: number;
  /** Without the channel's id, a call cannot always tell an outage from a missing channel. */
  knowsChannelId: boolean;
  /** The expectations of each step. */
  readonly steps: Check[][];
}

/** A ledger, and the time during which clients could reach it. */
export interface Era {
  readonly ledger: LedgerModel;
  readonly fromMs: number;
  readonly untilMs: number;
}

export class History {
  readonly calls: CallRecord[] = [];
  /** In order of arrival, at any application. */
  readonly receipts: Receipt[] = [];
  /** The submissions that were committed or may have been, for other calls to repeat. */
  readonly submissions: { readonly id: string; readonly payload: string }[] = [];
  /** The highest block that has a receipt. */
  tip: Place;
  /** When each block became the tip. */
  readonly #tips: { readonly number: number; readonly atMs: number }[] = [];
  readonly #nowMs: () => number;
  #serial = 0;

  constructor(genesis: Place, nowMs: () => number) {
    this.#nowMs = nowMs;
    this.tip = genesis;
  }

  createId(prefix: string): string {
    return `${prefix}-${++this.#serial}`;
  }

  acknowledge(receipt: Receipt): void {
    this.receipts.push(receipt);
    const { block: number, blockHash: hash } = receipt;
    if (number <= this.tip.number) return;
    this.tip = { number, hash };
    this.#tips.push({ number, atMs: this.#nowMs() });
  }

  /** Returns the number of blocks that were acknowledged before this time. */
  heightBefore(timeMs: number): number {
    return 1 + (this.#tips.findLast(({ atMs }) => atMs < timeMs)?.number ?? 0);
  }
}

/** Returns how a call contradicts the ledger, or null if it does not. */
export function findContradiction(call: CallRecord, eras: readonly Era[]): string | null {
  const possible = eras.filter(
    ({ fromMs, untilMs }) => call.endMs >= fromMs && call.startMs <= untilMs,
  );
  return (
    call.steps.map((checks) => judgeStep(checks, possible)).find((text) => text !== null) ?? null
  );
}

function judgeStep(checks: readonly Check[], eras: readonly Era[]): string | null {
  const contradictions: string[] = [];
  for (const { ledger } of eras) {
    try {
      for (const check of checks) check(ledger);
      return null;
    } catch (error) {
      if (!(error instanceof AssertionError)) throw error;
      contradictions.push(error.message);
    }
  }
  return contradictions.join(', and after the recovery, ');
}
