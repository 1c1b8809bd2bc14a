/**
 * Submits lines until each has an outcome, or until no outcome has come for `patienceMs`.
 *
 * The client retries each line under its id, so a run survives an election or a lost connection. A
 * line without an outcome at the end may still be in a block, so it does not count as refused.
 */
import { type ChannelClient, isReceipt, type Outcome, type Submission } from '@cairn/client';
import type { Line } from '@cairn/toolkit';
import { CairnError, exitCodeOf, exitCodes, refusal } from '@cairn/transport';
import { haveOtherMarks, marksOf, sameAs, withDayFirst } from './cells.ts';
import { type ImportIds, idWithMark } from './import-ids.ts';
import { LineGroups } from './line-groups.ts';
import type { LineInput } from './line-input.ts';
import { OrderedRecords } from './ordered-records.ts';

interface OpenLine extends Line {
  id: string;
}

/**
 * The longest timeout that orderers accept, and longer than any line waits while others are being
 * ordered.
 */
const LINE_TIMEOUT_MS = 600_000;
const LOOK_EVERY_MS = 100;

/** The lines of one input, and how far their submission has got. */
export class LineRun {
  readonly #input: LineInput;
  readonly #ids: ImportIds;
  ordered = 0;
  /** Ordered lines that an earlier run had already ordered. */
  duplicates = 0;
  readonly duplicateLines = new LineGroups();
  refused = 0;
  /** Lines that ended without an outcome. */
  unknown = 0;
  firstBlock = Number.POSITIVE_INFINITY;
  lastBlock = 0;
  /** That of the first refusal. */
  exitCode: number = exitCodes.done;
  /** Lines that have no outcome yet, the oldest first; empty once the run has ended. */
  readonly open: OpenLine[] = [];
  /** Number of the last line that was read. */
  lastRead = 0;
  /** Whether all of the input was read. */
  isRead = false;

  constructor(input: LineInput, ids: ImportIds) {
    this.#input = input;
    this.#ids = ids;
  }

  /**
   * Ends after `patienceMs` without any outcome. Waiting for slow input does not count. Throws errors that concern all
   * lines.
   */
  async *outcomes(
    channel: ChannelClient,
    patienceMs: number,
  ): AsyncGenerator<{ readonly line: number; readonly outcome: Outcome }, void, undefined> {
    const outcomes = channel.submitMany(this.#submissions(), { timeoutMs: LINE_TIMEOUT_MS });
    const known = new KnownRecords(channel, this.#input, patienceMs);
    let quietSinceMs = performance.now();
    const timer = setInterval(() => {
      if (this.open.length === 0) quietSinceMs = performance.now();
      else if (performance.now() - quietSinceMs >= patienceMs) void outcomes.return?.();
    }, LOOK_EVERY_MS);
    try {
      for await (const { outcome: given } of outcomes) {
        quietSinceMs = performance.now();
        throwIfForAll(given);
        const line = this.open[0]!;
        const outcome = await known.outcomeOf(line, given);
        this.#count(outcome);
        this.duplicateLines.see(line.number, isReceipt(outcome) && outcome.duplicate);
        this.open.shift();
        yield { line: line.number, outcome };
      }
      while (this.open.length > 0) {
        const { number: line, id } = this.open.shift()!;
        const outcome = refusal('OUTCOME_UNKNOWN', { channel: channel.name, id });
        this.#count(outcome);
        yield { line, outcome };
      }
    } finally {
      clearInterval(timer);
    }
  }

  async *#submissions(): AsyncGenerator<Submission, void, undefined> {
    for await (const record of this.#input.records()) {
      const id = this.#ids.idOf(record);
      this.open.push({ ...record, id });
      this.lastRead = record.number;
      yield { id, payload: record.bytes };
    }
    this.isRead = true;
  }

  #count(outcome: Outcome): void {
    if (isReceipt(outcome)) {
      this.ordered++;
      if (outcome.duplicate) this.duplicates++;
      this.firstBlock = Math.min(this.firstBlock, outcome.block);
      this.lastBlock = Math.max(this.lastBlock, outcome.block);
    } else if (outcome.error.retryable) this.unknown++;
    else if (this.refused++ === 0) this.exitCode = exitCodeOf(outcome.status);
  }
}

/**
 * Programs that save a text again change spaces, quotes and separators. Such a record has its old id and other bytes: it is
 * refused, although the channel has it.
 */
class KnownRecords {
  readonly #channel: ChannelClient;
  readonly #input: LineInput;
  readonly #timeoutMs: number;
  readonly #ordered: OrderedRecords;

  constructor(channel: ChannelClient, input: LineInput, timeoutMs: number) {
    this.#channel = channel;
    this.#input = input;
    this.#timeoutMs = timeoutMs;
    this.#ordered = new OrderedRecords(channel);
  }

  /**
   * The receipt of a record that the channel has in another form, otherwise the given outcome. With another decimal mark
   * it is another record, which is submitted under an id of its own.
   */
  async outcomeOf(line: OpenLine, given: Outcome): Promise<Outcome> {
    if (isReceipt(given) || given.error.code !== 'ID_CONFLICT') return given;
    const { bytes: payload } = line;
    const known = await this.#ordered.find(line.id);
    const readings = [payload, withDayFirst(payload)].map(sameAs);
    if (known === null || !readings.includes(sameAs(known.payload))) return given;
    const mark = this.#input.marksOf(payload);
    if (!haveOtherMarks(mark, marksOf(known.payload))) return known.receipt;
    const id = idWithMark(line.id, mark);
    if (id === null) return given;
    line.id = id;
    const options = { timeoutMs: this.#timeoutMs };
    const [again] = await this.#channel.submitMany([{ id, payload }], options);
    return this.outcomeOf(line, again!.outcome);
  }
}

/** Throws a refusal that every other line would get, too. */
function throwIfForAll(outcome: Outcome): void {
  if (isReceipt(outcome)) return;
  const { status, error } = outcome;
  const isForAll =
    [401, 403, 404].includes(status) ||
    error.code === 'CHANNEL_MISMATCH' ||
    error.cause === 'CHANNEL_NOT_FOUND';
  if (isForAll) throw new CairnError(outcome);
}
