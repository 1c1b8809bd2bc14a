/**
 * Turns the verified block stream into a stream of transactions.
 *
 * A position is always a block, so an atomic batch is never split, and resuming after a position
 * skips and repeats nothing. The filter runs here, after verification, so an orderer cannot hide a
 * matching transaction.
 */
import { KEY_PATTERN, parseVersionId, recoveryIn } from '@cairn/ledger';
import type { Clock } from '@cairn/platform/clock';
import { type Checks, checkOptions, createCheck, followChecks } from '../checks.ts';
import type { FollowOptions, Place } from '../options.ts';
import { type CommittedTransaction, committedAt, jsonOfCommitted } from '../read/lookup.ts';
import type { ChannelReader } from '../read/reader.ts';
import type { VerifiedBlock } from '../read/verified-block.ts';
import type { ChannelStreams } from './channel-streams.ts';
import { followRange, openBlocks, withSignals } from './ranges.ts';

/** The options of `ChannelClient.followTransactions`. */
export interface FollowTransactionsOptions extends Omit<FollowOptions, 'kind'> {
  /**
   * Returns only versions of the keys that start with this text, so `account-7` also selects
   * `account-70`. The empty string selects all keys. By default, transactions with a plain id are
   * returned too.
   */
  readonly keyPrefix?: string | undefined;
}

/** A transaction from `ChannelClient.followTransactions`. */
export interface StreamedTransaction extends CommittedTransaction {
  /** The key, if the id has the form `key@version`. */
  readonly key?: string;
  /** Present together with `key`. */
  readonly version?: number;
}

/** One item of `ChannelClient.followTransactions`. */
export interface TransactionGroup {
  /** The last block that has been read. Pass it as `from` to resume after this group. */
  readonly position: Place;
  /** The matching transactions of that block, in order. Empty if only the position is reported. */
  readonly transactions: readonly StreamedTransaction[];
  /**
   * The time of that block in ISO 8601 format, only if `cairn recover` created the block.
   * Transactions that were acknowledged after the previous block may have been lost.
   */
  readonly recoveredAt?: string;
}

/** Returns the JSON form that the REST API and the CLI use, in which payloads are base64. */
export const jsonOfGroup = ({ position, transactions }: TransactionGroup) => ({
  position,
  transactions: transactions.map((each) => ({
    key: each.key,
    version: each.version,
    ...jsonOfCommitted(each),
  })),
});

/** Without progress reports, a consumer with rare matches would read the same blocks after every restart. */
const PROGRESS_INTERVAL_MS = 1_000;

const { kind: _, ...startChecks } = followChecks;

const checks: Checks<FollowTransactionsOptions> = {
  ...startChecks,
  keyPrefix: createCheck(
    (value) => typeof value === 'string' && (value === '' || KEY_PATTERN.test(value)),
    'the beginning of a key, such as account-, without wildcards or a version',
  ),
};

export function followTransactions(
  streams: ChannelStreams,
  options: FollowTransactionsOptions,
): AsyncGenerator<TransactionGroup, void, undefined> {
  checkOptions('followTransactions', options, checks);
  return withSignals(streams, options, (signal) => readGroups(streams, options, signal));
}

async function* readGroups(
  streams: ChannelStreams,
  { from, since, keyPrefix, onConnectionChange, waitForOrderers }: FollowTransactionsOptions,
  signal: AbortSignal,
): AsyncGenerator<TransactionGroup, void, undefined> {
  const { reader, ports } = streams;
  const { clock } = ports;
  let onStart!: (position: Place) => void;
  const start = new Promise<Place>((resolve) => {
    onStart = resolve;
  });
  const range = followRange({ from, since, onConnectionChange, waitForOrderers });
  const blocks = openBlocks(streams, { ...range, onStart }, signal);
  let coming: Promise<IteratorResult<VerifiedBlock>> | null = blocks.next();
  let transactions: StreamedTransaction[] = [];
  let recoveredAt: string | undefined;
  try {
    // The first block can arrive only after the start, but an error can come first.
    let position = await Promise.race([start, coming.then(() => start)]);
    for (;;) {
      yield { position, transactions, ...(recoveredAt !== undefined && { recoveredAt }) };
      const dueMs = clock.monotonicMs() + PROGRESS_INTERVAL_MS;
      // Read until a block matches or is a recovery, or until a skipped block is due to be reported.
      do {
        const step: IteratorResult<VerifiedBlock> = await (coming ?? blocks.next());
        if (step.done === true) return;
        position = positionOf(step.value);
        transactions = selectTransactions(reader, step.value, keyPrefix);
        const isConfig: boolean = step.value.kind === 'config';
        recoveredAt = isConfig ? recoveryIn(step.value.bytes)?.timestamp : undefined;
        coming = transactions.length === 0 && recoveredAt === undefined ? blocks.next() : null;
      } while (coming !== null && (await settlesBefore(clock, dueMs, coming)));
    }
  } finally {
    await blocks.return();
  }
}

const positionOf = ({ number, hash, channelId }: VerifiedBlock): Place => ({
  number,
  hash,
  channelId,
});

function selectTransactions(reader: ChannelReader, block: VerifiedBlock, keyPrefix?: string) {
  if (block.kind !== 'data') return [];
  return block.transactions.flatMap(({ id }, index): StreamedTransaction[] => {
    // A prefix has no `@`, so an id starts with it only if the key does.
    const keyed = id.startsWith(keyPrefix ?? '') ? parseVersionId(id) : null;
    const isMatch = keyPrefix === undefined || keyed !== null;
    return isMatch ? [Object.assign(committedAt(reader, block, index), keyed)] : [];
  });
}

/** Also marks a rejection of `work` as handled, because the caller may await `work` much later. */
function settlesBefore(clock: Clock, dueMs: number, work: Promise<unknown>): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = clock.after(Math.max(0, dueMs - clock.monotonicMs()), () => resolve(false));
    const settled = () => {
      timer.cancel();
      resolve(clock.monotonicMs() < dueMs);
    };
    work.then(settled, settled);
  });
}
