/**
 * Submits lines until each has an outcome, or until no outcome has arrived for `patienceMs`.
 *
 * The client retries each line under the same id, so a run survives an election or a lost
 * connection. A line that ends without an outcome may still be in a block, so it is not counted as
 * rejected.
 */
import { type ChannelClient, isReceipt, type Outcome, type Submission } from '@cairn/client';
import type { Line } from '@cairn/toolkit';
import { CairnError, exitCodeOf, exitCodes, refusal } from '@cairn/transport';
import { haveOtherMarks, marksOf, normalizeRecord, withDayFirst } from './cells.ts';
import { type ImportIds, idWithMark } from './import-ids.ts';
import { LineGroups } from './line-groups.ts';
import type { LineInput } from './line-input.ts';
import { OrderedRecords } from './ordered-records.ts';

interface OpenLine extends Line {
  id: string;
}

/**
 * The longest timeout that orderers accept. No line waits this long while others are being ordered.
 */
const LINE_TIMEOUT_MS = 600_000;
const POLL_INTERVAL_MS = 100;

/** Submits the lines of one input and tracks their progress. */
export class LineRun {
  readonly #input: LineInput;
  readonly #ids: ImportIds;
  ordered = 0;
  /** The number of ordered lines that an earlier run had already submitted. */
  duplicates = 0;
  readonly duplicateLines = new LineGroups();
  refused = 0;
  /** The number of lines that ended without an outcome. */
  unknown = 0;
  firstBlock = Number.POSITIVE_INFINITY;
  lastBlock = 0;
  /** The exit code of the first rejection. */
  exitCode: number = exitCodes.done;
  /** The lines that have no outcome yet, oldest first. Empty once the run has ended. */
  readonly open: OpenLine[] = [];
  /** The number of the last line that was read. */
  lastRead = 0;
  /** Whether the whole input has been read. */
  isRead = false;

  constructor(input: LineInput, ids: ImportIds) {
    this.#input = input;
    this.#ids = ids;
  }

  /**
   * Yields each line's outcome. Gives up after `patienceMs` without an outcome, not counting time
   * spent waiting for input. Throws an error that applies to all lines.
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
    }, POLL_INTERVAL_MS);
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
 * Resolves id conflicts caused by reformatting. Saving a file again can change whitespace, quotes
 * and separators. Such a record keeps its id but has different bytes, so it is rejected even though
 * the channel already has it.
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
   * Returns the existing receipt if the channel has the record in another spelling, and otherwise
   * the given outcome. A record with a different decimal mark is a different record, and is
   * submitted under its own id.
   */
  async outcomeOf(line: OpenLine, given: Outcome): Promise<Outcome> {
    if (isReceipt(given) || given.error.code !== 'ID_CONFLICT') return given;
    const { bytes: payload } = line;
    const known = await this.#ordered.find(line.id);
    const readings = [payload, withDayFirst(payload)].map(normalizeRecord);
    if (known === null || !readings.includes(normalizeRecord(known.payload))) return given;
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

/** Throws a rejection that every other line would also get. */
function throwIfForAll(outcome: Outcome): void {
  if (isReceipt(outcome)) return;
  const { status, error } = outcome;
  const isForAll =
    [401, 403, 404].includes(status) ||
    error.code === 'CHANNEL_MISMATCH' ||
    error.cause === 'CHANNEL_NOT_FOUND';
  if (isForAll) throw new CairnError(outcome);
}
