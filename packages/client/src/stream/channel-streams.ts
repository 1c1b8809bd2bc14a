/**
 * Opens the block and header streams of one ledger: resolves where they start and end, and verifies
 * what they deliver.
 *
 * Invariant: a stream that starts after a position delivers only blocks that descend from it.
 */
import { type Block, type HeaderJson, toHex } from '@cairn/ledger';
import { CairnError, cairnError } from '@cairn/transport';
import { Deadline } from '../call/deadline.ts';
import { headerIn } from '../call/replies.ts';
import { untilDoneOrAborted } from '../call/signals.ts';
import { MISMATCHED_REPLIES_MAX } from '../limits.ts';
import type { Place } from '../options.ts';
import { type ChannelPin, isMismatch } from '../pin.ts';
import { type ChannelReader, checkBlockName, type ReaderOptions } from '../read/reader.ts';
import type { VerifiedBlock } from '../read/verified-block.ts';
import { backoffMs } from '../retry/backoff.ts';
import type { RequestPorts } from '../retry/retry.ts';
import { noteSuppliedId } from '../routing/known-id.ts';
import { findLast } from '../search.ts';
import type { Verification } from '../verify/channel-verifier.ts';
import { hasCode, isAlarm } from '../verify/fork-error.ts';
import { nullIfMissing } from '../verify/tree-source.ts';
import type { LiveStream } from './live-stream.ts';
import { OutageReporter } from './outage-reporter.ts';
import { type Check, type StreamRange, streamBlocks } from './stream.ts';

interface Extent extends Awaited<ReturnType<ChannelReader['extent']>> {
  /** Set if the stream has waited out an outage, so that the height may include new blocks. */
  readonly isLate: boolean;
}

/**
 * Without the leader's time, a stream starts early, and may replay the whole ledger. A leader
 * change can prevent one reading of that time, so there are several attempts.
 */
const LEADER_TIME_ATTEMPTS_MAX = 3;

/** The monotonic time and the known height when an iteration began. */
interface IterationStart {
  readonly atMs: number;
  readonly height: number;
}

export class ChannelStreams {
  readonly reader: ChannelReader;
  readonly ports: RequestPorts;
  readonly #pin: ChannelPin;
  readonly #live: Readonly<Record<LiveStream['content'], LiveStream>>;
  /** The blocks that several consumers receive, by their bytes. */
  readonly #sharedBlocks = new WeakMap<Uint8Array, Block>();

  constructor(
    { subjects, pin }: Pick<ReaderOptions, 'subjects' | 'pin'>,
    ports: RequestPorts,
    reader: ChannelReader,
  ) {
    this.reader = reader;
    this.ports = ports;
    this.#pin = pin;
    const readHeight = (deadline: Deadline) => reader.height(deadline);
    const idle = { ports, subjects, pin, readHeight, route: reader.route, live: null, cursors: 0 };
    this.#live = { bytes: { ...idle, content: 'bytes' }, header: { ...idle, content: 'header' } };
  }

  blocks(range: StreamRange): AsyncGenerator<VerifiedBlock, void, undefined> {
    return this.#stream(range, this.#live.bytes, (after) => this.#createBlockCheck(after));
  }

  headers(range: StreamRange): AsyncGenerator<HeaderJson, void, undefined> {
    return this.#stream(range, this.#live.header, (after) => this.#createHeaderCheck(after));
  }

  async *#stream<T extends Pick<HeaderJson, 'kind'>>(
    range: StreamRange,
    live: LiveStream,
    createCheck: (after: Place | null) => Check<T>,
  ): AsyncGenerator<T, void, undefined> {
    const { from, to, signal, stallTimeoutMs } = range;
    if (typeof from === 'number') checkBlockName(from);
    if (typeof to === 'number') checkBlockName(to);
    if (typeof from === 'object') noteSuppliedId(this.#pin, from.channelId);
    const stall = Deadline.perStep(this.ports, { signal, timeoutMs: stallTimeoutMs ?? undefined });
    const each = Deadline.perStep(this.ports, { signal }, 'stream');
    const began = { atMs: this.ports.clock.monotonicMs(), height: this.#pin.height };
    try {
      const known = await this.readForStart(range, async (isLate) => ({
        ...(await stall.wait(this.reader.extent(each))),
        isLate,
      }));
      const start = await this.readForStart(range, () => this.#resolveStart(range, known, began));
      const readPosition = () => stall.wait(this.#resolvePosition(range, start, known, each));
      const check = createCheck(await this.readForStart(range, readPosition));
      const checkInTime: Check<T> = (...block) => {
        const checked = check(...block);
        return checked instanceof Promise ? stall.wait(checked) : checked;
      };
      const read = (first: number, last: number | null) =>
        streamBlocks(live, { ...range, from: first, to: last }, checkInTime);
      if (to !== 'newest') return yield* read(start, to);
      // Only a leader can confirm the newest block, and there may be no leader. The blocks that are
      // known to exist are therefore delivered before that confirmation is awaited.
      yield* read(start, known.height - 1);
      yield* read(Math.max(start, known.height), (await this.#confirmHeight(range, known)) - 1);
    } catch (error) {
      if (isMismatch(error)) this.#pin.giveUpFor(error.refusal.channelId);
      throw error;
    }
  }

  /**
   * Runs a read that a stream needs before its first block. With `waitForOrderers`, a read that has
   * used up its own retries is reported as a lost connection, and is repeated.
   */
  async readForStart<T>(range: StreamRange, read: (isRepeated: boolean) => Promise<T>): Promise<T> {
    const { waitForOrderers, onConnectionChange, signal } = range;
    const { budget, random } = this.ports;
    const outage = new OutageReporter(onConnectionChange);
    for (let failures = 0; ;) {
      try {
        const result = await read(failures > 0);
        outage.end();
        return result;
      } catch (error) {
        if (waitForOrderers !== true || signal.aborted || !isOutage(error)) throw error;
        failures++;
        outage.report(error.refusal);
      }
      const delayMs = backoffMs(random, failures, null);
      await untilDoneOrAborted([signal], (done) => budget.after(this.#pin.channel, delayMs, done));
    }
  }

  /** `follow` waits for a leader indefinitely. */
  #leaderDeadline({ signal, stallTimeoutMs }: StreamRange): Deadline {
    return stallTimeoutMs === null
      ? Deadline.perCall(this.ports, { signal, timeoutMs: Number.POSITIVE_INFINITY }, 'stream')
      : Deadline.perStep(this.ports, { signal }, 'stream').step(stallTimeoutMs);
  }

  async #confirmHeight(range: StreamRange, known: Extent): Promise<number> {
    return known.isConfirmed ? known.height : this.reader.height(this.#leaderDeadline(range));
  }

  /** Returns the number of the first block, so that the stream can resume after an interruption. */
  async #resolveStart(range: StreamRange, known: Extent, began: IterationStart): Promise<number> {
    const { from, signal } = range;
    if (from === 'oldest') return 0;
    if (from === 'newest') return (await this.#confirmHeight(range, known)) - 1;
    if (from === 'next') return this.#resolveNext(range, known, began);
    if (typeof from === 'object') return from.number + 1;
    if (known.isConfirmed && from > known.height) {
      await this.reader.requireBlock(from - 1, Deadline.perStep(this.ports, { signal }, 'stream'));
    }
    return from;
  }

  /**
   * Returns the first block of a stream from `next`, which must include the blocks that were
   * committed while it waited for a leader. Those blocks have a newer term, or a timestamp after
   * the iteration began. Clocks differ, so that moment is computed as the leader's time minus the
   * length of the wait. Without the leader's time, the stream starts at the earliest block that may
   * be new.
   */
  async #resolveNext(range: StreamRange, known: Extent, began: IterationStart): Promise<number> {
    if (known.isConfirmed && !known.wasRetried && !known.isLate) return known.height;
    const height = await this.#confirmHeight(range, known);
    const earliest =
      known.isConfirmed || known.isLate ? Math.max(1, began.height, known.kept) : known.height;
    if (height <= earliest) return height;
    const deadline = this.#leaderDeadline(range);
    let leaderNowMs: number | null = null;
    for (let attempt = 0; leaderNowMs === null && attempt < LEADER_TIME_ATTEMPTS_MAX; attempt++)
      leaderNowMs = await this.reader.leaderTimeMs(deadline);
    if (leaderNowMs === null) return earliest;
    const beganMs = leaderNowMs - (this.ports.clock.monotonicMs() - began.atMs);
    const isNew = async (back: number): Promise<boolean> => {
      const { term, timestampMs } = await this.reader.knownBlock(height - back, deadline);
      return term > known.term || timestampMs >= beganMs;
    };
    return height - (await findLast(height - earliest, isNew));
  }

  /**
   * Returns the position that the application holds before the first block, if any. Rejects with
   * `CHANNEL_MISMATCH` if it belongs to an earlier ledger with the same name. The stream would
   * otherwise wait silently or start in the middle of this ledger.
   */
  async #resolvePosition(
    { from, onStart }: StreamRange,
    start: number,
    known: Extent,
    deadline: Deadline,
  ): Promise<Place | null> {
    const given = typeof from === 'object' ? from : null;
    if (given === null && onStart === undefined) return null;
    const channelId = this.#pin.channelId!;
    if ((given?.channelId ?? channelId) !== channelId)
      throw this.#pin.mismatchOf(given!.channelId!);
    // No position precedes the genesis block, which has no transactions of applications.
    const number = Math.max(start - 1, 0);
    const hash = given?.hash ?? (await this.#hashOf(number, known, deadline));
    if (given !== null) await this.#requirePosition({ number, hash }, known, deadline);
    onStart?.({ number, hash, channelId });
    return start === 0 ? null : { number, hash };
  }

  async #requirePosition(position: Place, known: Extent, deadline: Deadline): Promise<void> {
    const found = await this.reader
      .requireBlock(position.number, deadline)
      .then(() => this.#hashOf(position.number, known, deadline))
      .catch(nullIfMissing);
    if (found !== position.hash) throw this.#notInThisLedger(position, found);
  }

  /** The hash of the last pruned block is in the next header, so it needs no archive. */
  async #hashOf(number: number, { kept, height }: Extent, deadline: Deadline): Promise<string> {
    return number + 1 === kept && kept < height
      ? (await this.reader.knownBlock(kept, deadline)).previousHash
      : (await this.reader.knownBlock(number, deadline)).hash;
  }

  #createBlockCheck(after: Place | null): Check<VerifiedBlock> {
    const { verifier } = this.reader;
    const verify = verifier.createStreamVerifier(({ number, hash }) =>
      this.#requireNotLost({ number, hash: toHex(hash) }),
    );
    let { generation } = verifier;
    const nullIfRecovered = async (error: unknown): Promise<null> => {
      if (!hasCode(error, 'VERIFICATION_FAILED')) throw error;
      const deadline = Deadline.perStep(this.ports, {}, 'stream');
      if (!(await this.reader.hasRecoveredSince(generation, deadline))) throw error;
      generation = verifier.generation;
      return null;
    };
    return (bytes, number, isShared) => {
      const block = this.#sharedBlocks.get(bytes) ?? verifier.signatures.read(bytes, number);
      if (isShared) this.#sharedBlocks.set(bytes, block);
      if (after?.number === number - 1 && toHex(block.header.previousHash) !== after.hash) {
        return this.#requireNotLost(after).then(() => {
          const { channel } = this.#pin;
          const message = `Block ${number} of ${channel} does not follow the block with the hash ${after.hash}. Compare the members with \`cairn verify\`.`;
          throw cairnError('VERIFICATION_FAILED', { channel, message });
        });
      }
      const expose = (verification: Verification) =>
        this.reader.toVerifiedBlock(isShared ? copyOf(block) : block, verification);
      try {
        const found = verify(block, isShared);
        return found instanceof Promise ? found.then(expose).catch(nullIfRecovered) : expose(found);
      } catch (error) {
        return nullIfRecovered(error);
      }
    };
  }

  /** Verifies the channel id and the hash chain. */
  #createHeaderCheck(after: Place | null): Check<HeaderJson> {
    let newest = after;
    let unlinked = 0;
    return async (bytes, number) => {
      const header = headerIn(bytes, this.#pin);
      if (header === null || header.number !== number) return null;
      if (newest !== null && header.previousHash !== newest.hash) {
        if (++unlinked >= MISMATCHED_REPLIES_MAX) await this.#requireNotLost(newest);
        return null;
      }
      newest = { number, hash: header.hash };
      unlinked = 0;
      return header;
    };
  }

  /**
   * Rejects with `CHANNEL_MISMATCH` if `cairn recover` discarded a block that the application has
   * processed, because a new block has taken that number. If there was no recovery, this resolves,
   * and the caller rejects the next block for breaking the hash chain.
   */
  async #requireNotLost(position: Place): Promise<void> {
    const { reader } = this;
    const deadline = Deadline.perStep(this.ports, {}, 'stream');
    try {
      await reader.findRecoveries(deadline);
      if (reader.verifier.signatures.recoveryUpTo(position.number) === null) return;
      const present = await reader.knownBlock(position.number, deadline).catch(nullIfMissing);
      if (present?.hash !== position.hash)
        throw this.#notInThisLedger(position, present?.hash ?? null);
    } catch (error) {
      // `PIN_NEEDED` reports a recovery that no administrator approved.
      if (isAlarm(error) || hasCode(error, 'PIN_NEEDED')) throw error;
      // After an outage, the stream repeats this check. Otherwise the caller rejects the block.
      if (error instanceof CairnError && error.retryable) throw error;
    }
  }

  /**
   * Returns the error for a position (a block number and hash) that is not in this ledger. `found`
   * is the hash of this ledger's block with that number, or null if there is no such block.
   */
  #notInThisLedger({ number, hash }: Place, found: string | null): CairnError {
    const pin = this.#pin;
    const { channel } = pin;
    const here = found === null ? 'does not exist' : `has the hash ${found}`;
    const since = this.reader.verifier.signatures.recoveryUpTo(number);
    const message =
      since === null
        ? `This position belongs to a different ledger: block ${number} has the hash ${hash} there, and ${here} in ${channel} ` +
          `with the channel id ${pin.channelId}. Read from block 0, or check the server address.`
        : `Block ${number} with the hash ${hash} is not in ${channel} any longer, where it ${here}: \`cairn recover\` has ` +
          `lost the blocks from ${since} on. Roll back their effects on your data, and read again from block ${since}.`;
    return cairnError('CHANNEL_MISMATCH', { channel, channelId: pin.channelId!, message });
  }
}

/** `BLOCK_NOT_FOUND` is retryable, but here it means that the start is not in this ledger. */
const isOutage = (error: unknown): error is CairnError =>
  error instanceof CairnError && error.retryable && error.code !== 'BLOCK_NOT_FOUND';

/** Payloads are mutable views, so consumers must not share their bytes. */
function copyOf(block: Block): Block {
  const bytes = Buffer.from(block.bytes);
  return { ...block, bytes, body: { ...block.body, bytes } };
}
