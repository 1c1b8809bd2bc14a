/**
 * Reads every member's copy of each block, for an audit that may run for days.
 *
 * A member that stops responding is retried long enough for a restart. After that, it is missing
 * from that block on, and the audit continues with the other members.
 */
import type { ChannelClient } from '@cairn/client';
import { TILE_WIDTH } from '@cairn/ledger';
import { type PollOptions, until } from '@cairn/toolkit';
import { CairnError, type ErrorCode } from '@cairn/transport';

export interface MemberHeight {
  readonly name: string;
  readonly height: number;
  /** The first block that the member has not pruned. Omitted if it has all blocks. */
  readonly kept?: number;
  /** The first block that was not compared, if the member stopped responding during the audit. */
  readonly missingFrom?: number;
}

/** One member's copy of a block: its bytes, or the reason why it could not be read. */
interface Copy {
  readonly member: string;
  readonly fetched: Uint8Array | string;
}

export interface Row {
  readonly number: number;
  readonly copies: readonly Copy[];
}

export interface RetryOptions extends PollOptions {
  readonly retryForMs?: number;
  /** Tells the user why the audit has paused or continued. */
  readonly note?: (message: string) => void;
}

const RETRY_FOR_MS = 60_000;
const RETRY_EVERY_MS = 1_000;

/** The minimum number of blocks that are fetched together from each member. */
const FETCH_BLOCKS_MIN = 16;

const BAD_BLOCK_CODES: readonly ErrorCode[] = ['VERIFICATION_FAILED', 'DATA_DAMAGED'];
/** The errors of a member that is down, overloaded, or catching up after a restart. */
const ABSENCE_CODES: readonly ErrorCode[] = [
  'NOT_FOUND',
  'NO_ANSWER',
  'STOPPING',
  'OVERLOADED',
  'THROTTLED',
  'BLOCK_NOT_FOUND',
];

const hasCode = (error: unknown, codes: readonly ErrorCode[]): error is CairnError =>
  error instanceof CairnError && codes.includes(error.code);

class MemberMissing extends Error {
  readonly member: string;

  constructor(member: string) {
    super(`${member} does not answer`);
    this.member = member;
  }
}

export class CopyReader {
  /** The number of blocks to read, which is the height of the highest member at the start. */
  readonly height: number;
  readonly #channel: ChannelClient;
  readonly #patience: RetryOptions;
  /** The members that are being retried, so that each outage is noted once. */
  readonly #awaited = new Set<string>();
  #members: readonly MemberHeight[];

  constructor(channel: ChannelClient, members: readonly MemberHeight[], patience: RetryOptions) {
    this.height = Math.max(0, ...members.map(({ height }) => height));
    this.#channel = channel;
    this.#members = members;
    this.#patience = patience;
  }

  get members(): readonly MemberHeight[] {
    return this.#members;
  }

  /**
   * Yields the copies of all blocks in order, and fetches the next rows in the meantime. Ends early
   * if only missing members have the next block.
   */
  async *rows(): AsyncGenerator<Row[], void, undefined> {
    let next = this.#rowsFrom(0);
    for (let rows = await next; rows.length > 0; rows = await next) {
      next = this.#rowsFrom(rows.at(-1)!.number + 1);
      // A failure is handled in the next iteration, and must not count as unhandled until then.
      next.catch(() => {});
      yield rows;
    }
  }

  async #rowsFrom(from: number): Promise<Row[]> {
    for (;;) {
      try {
        return await this.#fetchRows(from);
      } catch (error) {
        if (!(error instanceof MemberMissing)) throw error;
        await this.#continueWithout(error.member, from);
      }
    }
  }

  /** The other members may have been behind at the start, so their heights are read again. */
  async #continueWithout(missing: string, from: number): Promise<void> {
    this.#patience.note?.(`${missing} still does not answer; continuing without it.`);
    const update = async (member: MemberHeight): Promise<MemberHeight> => {
      if (member.name === missing) return { ...member, missingFrom: from };
      if (member.missingFrom !== undefined || member.height === this.height) return member;
      const { height } = await this.#channel.infoOf(member.name).catch(() => member);
      return { ...member, height: Math.min(this.height, Math.max(member.height, height)) };
    };
    this.#members = await Promise.all(this.#members.map(update));
  }

  /**
   * Fetches the copies of consecutive blocks, starting at `from`. All of these blocks are requested
   * from the members that hold the first one. Returns no rows if there is no such member.
   */
  async #fetchRows(from: number): Promise<Row[]> {
    const members = this.#members.filter(({ missingFrom }) => missingFrom === undefined);
    const holders = holdersOf(members, from);
    if (holders.length === 0) return [];
    const boundaries = members.flatMap(({ height, kept = 0 }) => [height, kept]);
    const nextFile = (Math.floor(from / TILE_WIDTH) + 1) * TILE_WIDTH;
    const count = Math.min(nextFile, ...boundaries.filter((number) => number > from)) - from;
    const batches = await Promise.all(holders.map(({ name }) => this.#batchOf(name, from, count)));
    // Batches are short if blocks are large or damaged, or if an orderer predates batches. The
    // remaining copies are then requested individually and concurrently.
    const shortest = Math.min(...batches.map(({ length }) => length));
    const length = Math.min(count, Math.max(shortest, FETCH_BLOCKS_MIN));
    const fetchRow = async (offset: number): Promise<Row> => {
      const number = from + offset;
      const copies = holders.map(({ name: member }, at) => {
        const fetched = batches[at]![offset];
        return fetched === undefined ? this.#copyOf(member, number) : { member, fetched };
      });
      return { number, copies: await Promise.all(copies) };
    };
    return await Promise.all(Array.from({ length }, (_, offset) => fetchRow(offset)));
  }

  async #batchOf(member: string, from: number, count: number): Promise<Uint8Array[]> {
    try {
      return await this.#retry(member, () => this.#channel.batchOf(member, from, count));
    } catch (error) {
      if (hasCode(error, BAD_BLOCK_CODES)) return [];
      throw error;
    }
  }

  async #copyOf(member: string, number: number): Promise<Copy> {
    try {
      const { bytes } = await this.#retry(member, () => this.#channel.blockOf(member, number));
      return { member, fetched: bytes };
    } catch (error) {
      if (hasCode(error, BAD_BLOCK_CODES)) return { member, fetched: error.message };
      throw error;
    }
  }

  /** Throws `MemberMissing` if the member stays absent. A lasting NATS outage is not its fault. */
  async #retry<T>(member: string, request: () => Promise<T>): Promise<T> {
    const { retryForMs = RETRY_FOR_MS, note, ...polling } = this.#patience;
    let failure: unknown;
    const attempt = () =>
      request().catch((error: unknown) => {
        if (!hasCode(error, [...ABSENCE_CODES, 'DISCONNECTED'])) throw error;
        failure = hasCode(error, ABSENCE_CODES) ? new MemberMissing(member) : error;
        if (!this.#awaited.has(member)) {
          note?.(
            `${member} does not answer (${error.code}); retrying for ${retryForMs / 1_000} s.`,
          );
        }
        this.#awaited.add(member);
        return null;
      });
    const reply = await until(retryForMs, attempt, { everyMs: RETRY_EVERY_MS, ...polling });
    if (reply === null) throw failure;
    this.#awaited.delete(member);
    return reply;
  }
}

/**
 * Returns the members that have the block on disk. If all have pruned it, every member would read
 * the same archive, so only one member per archive file is returned.
 */
function holdersOf(members: readonly MemberHeight[], number: number): readonly MemberHeight[] {
  const all = members.filter(({ height }) => number < height);
  const onDisk = all.filter(({ kept = 0 }) => number >= kept);
  const file = Math.floor(number / TILE_WIDTH);
  return onDisk.length > 0 || all.length === 0 ? onDisk : [all[file % all.length]!];
}
