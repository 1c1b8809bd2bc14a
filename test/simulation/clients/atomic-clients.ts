/**
 * Simulated clients that submit overlapping atomic batches, and single transactions with the same
 * ids. Each submission has a unique payload, which identifies its transactions in the final chain.
 *
 *   I-29  All transactions of an atomic batch are consecutive in one block, after the ids that they
 *         require, or none of them is in the chain.
 *
 * The replies are checked too: receipts and conflicts must match the chain, and a batch is absent
 * unless one of its attempts got a receipt or had an unknown outcome.
 */
import { encodeBodyTransaction, equalBytes, utf8, utf8Decode } from '@cairn/ledger';
import type { MemoryBus } from '@cairn/testing/memory';
import {
  type BatchConflict,
  encodeBatch,
  type Receipt,
  type Rejection,
  type RequestOutcome,
} from '@cairn/transport';
import type { FailureReporter } from '../oracle/observer.ts';
import { type Cluster, subjects } from '../world/cluster.ts';
import type { Rng } from '../world/random.ts';
import type { FinalChain } from './guarantees.ts';
import { repeat } from './repeat.ts';
import { Signers } from './signers.ts';

const EVERY_MS = 150;
const ATTEMPT_MS = 1_000;
const ATTEMPTS_MAX = 4;
/** The submissions of one burst draw their ids from this many, so that they often overlap. */
const SHARED_IDS = 8;
/** More than the orderer verifies at once in a channel with signed writers. */
const LARGE_BATCH = 70;

interface Submission {
  readonly ids: readonly string[];
  /** Undefined for a single transaction. */
  readonly requiredIds: readonly (string | null)[] | undefined;
  readonly payload: Uint8Array;
  readonly receipts: Receipt[];
  readonly conflicts: BatchConflict[];
  /** The number of attempts that were not rejected. */
  mayCommit: number;
}

export class AtomicClients {
  readonly #cluster: Cluster;
  readonly #channel: string;
  readonly #rng: Rng;
  readonly #reporter: FailureReporter;
  readonly #signers: Signers;
  readonly #bus: MemoryBus;
  readonly #submissions: Submission[] = [];
  #firstId = 0;
  #untilMs = 0;

  constructor(cluster: Cluster, channel: string, rng: Rng, reporter: FailureReporter) {
    this.#cluster = cluster;
    this.#channel = channel;
    this.#rng = rng;
    this.#reporter = reporter;
    this.#signers = new Signers(cluster, channel);
    this.#bus = cluster.connectClient(`${channel}-atomic`);
  }

  runUntil(untilMs: number): void {
    this.#untilMs = untilMs;
    repeat(this.#cluster.world, this.#rng, { untilMs, everyMs: EVERY_MS }, () => {
      this.#firstId += this.#rng.between(SHARED_IDS / 2, SHARED_IDS);
      for (let left = this.#rng.between(1, 5); left > 0; left--) this.#begin();
    });
  }

  #begin(): void {
    const rng = this.#rng;
    const number = this.#submissions.length;
    const isSingle = rng.happens(0.3);
    const ownCount = !isSingle && rng.happens(0.05) ? LARGE_BATCH : 0;
    const own = Array.from({ length: ownCount }, (_, at) => `own-${number}-${at}`);
    const draw = (from: number) => `shared-${from + rng.below(SHARED_IDS)}`;
    const length = isSingle ? 1 : rng.between(2, 4);
    const ids = [...own, ...new Set(Array.from({ length }, () => draw(this.#firstId)))];
    const require = () => (rng.happens(0.3 / ids.length) ? draw(this.#firstId - SHARED_IDS) : null);
    const submission: Submission = {
      ids,
      requiredIds: isSingle ? undefined : ids.map(require),
      payload: utf8(`submission ${number}`),
      receipts: [],
      conflicts: [],
      mayCommit: 0,
    };
    this.#submissions.push(submission);
    this.#attempt(submission, 1);
  }

  #attempt(submission: Submission, attempt: number): void {
    const { ids, requiredIds, payload } = submission;
    const { world } = this.#cluster;
    const members = ids.map((id) => {
      const content = { id, payload, invalidSigner: null, isInvalid: false };
      const transaction = this.#signers.transactionOf(content);
      return { transaction, bodyBytes: encodeBodyTransaction(transaction).length };
    });
    const timeoutMs = this.#rng.happens(0.3) ? this.#rng.between(1, 150) : 3_000;
    const options = { timeoutMs: ATTEMPT_MS, headers: { 'Cairn-Timeout-Ms': String(timeoutMs) } };
    const frame = encodeBatch(members, requiredIds);
    submission.mayCommit += 1;
    this.#bus.request(subjects.batch(this.#channel), frame, options, (outcome) => {
      const isSettled = record(submission, outcome);
      // Settled submissions are sometimes repeated too, as after a crash of the application.
      const isRepeated = !isSettled || this.#rng.happens(0.2);
      if (!isRepeated || attempt === ATTEMPTS_MAX || world.nowMs > this.#untilMs) return;
      world.in(this.#rng.between(1, 300), () => this.#attempt(submission, attempt + 1));
    });
  }

  check(chain: FinalChain): void {
    for (const submission of this.#submissions) {
      if (submission.requiredIds !== undefined) this.#checkWhole(submission, chain);
      this.#checkReplies(submission, chain);
    }
  }

  #checkWhole(batch: Submission, chain: FinalChain): void {
    const places = batch.ids.map((id) => ownPlaceOf(batch, id, chain));
    const first = places.find((place) => place !== undefined);
    if (first === undefined) return;
    for (const [item, place] of places.entries()) {
      const id = batch.ids[item];
      if (place?.block !== first.block || place.index !== first.index + item) {
        return this.#reporter.fail(
          'I-29',
          `block ${first.block} has part of a batch, without ${id}`,
        );
      }
      const required = batch.requiredIds![item] ?? null;
      const before = required === null ? null : chain.positions.get(required);
      if (before === null) continue;
      if (before === undefined || (before.block - place.block || before.index - place.index) >= 0) {
        this.#reporter.fail('I-29', `${id} is committed, but ${required} is not before it`);
      }
    }
  }

  #checkReplies(submission: Submission, chain: FinalChain): void {
    const { ids, receipts, conflicts, mayCommit } = submission;
    for (const { id, block, index } of receipts) {
      const place = ownPlaceOf(submission, id, chain);
      if (place?.block === block && place.index === index) continue;
      this.#reporter.fail(
        'promise 1',
        `${id} was acknowledged at ${block}/${index}, but is not there`,
      );
    }
    for (const { item, id, block, index, sameBytes } of conflicts) {
      const place = chain.positions.get(id);
      const isThere = ids[item] === id && place?.block === block && place.index === index;
      if (isThere && sameBytes === equalBytes(place.payload, submission.payload)) continue;
      this.#reporter.fail('promise 2', `the conflict on ${id} does not match the chain`);
    }
    const isRejected = mayCommit === 0 || conflicts.length > 0;
    if (isRejected && ids.some((id) => ownPlaceOf(submission, id, chain) !== undefined)) {
      this.#reporter.fail(
        'promise 4',
        `the submission of ${ids[0]} was rejected, but is committed`,
      );
    }
  }
}

function ownPlaceOf({ payload }: Submission, id: string, { positions }: FinalChain) {
  const place = positions.get(id);
  return place !== undefined && equalBytes(place.payload, payload) ? place : undefined;
}

/** Records a reply, and returns true if it is a receipt or a permanent rejection. */
function record(submission: Submission, outcome: RequestOutcome): boolean {
  if (outcome.kind !== 'reply') return false;
  const lines = (utf8Decode(outcome.message.payload) ?? '').split('\n');
  const replies = lines.map((line) => JSON.parse(line) as Receipt | Rejection);
  submission.receipts.push(...replies.flatMap((reply) => ('error' in reply ? [] : [reply])));
  const [first] = replies;
  if (first === undefined || !('error' in first)) return true;
  const { code, cause, conflicts = [], retryable } = first.error;
  submission.conflicts.push(...conflicts);
  if (code !== 'OUTCOME_UNKNOWN' || cause !== undefined) submission.mayCommit -= 1;
  return !retryable;
}
