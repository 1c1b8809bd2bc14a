/**
 * The main loop of `cairn postgres`, which updates the tables while it holds the lease.
 *
 * After any transient error, the loop restarts from the state in the database. There is only one
 * startup path, so recovery from a crash is the same as recovery from a lost connection.
 */

import { CairnError, type ChannelClient, type Place } from '@cairn/client';
import { pause, type WaitState } from '@cairn/toolkit';
import {
  BlockCopier,
  type CopyOptions,
  latestStoredPosition,
  transactionBytesMaxOf,
} from './copy.ts';
import type { Database } from './database.ts';
import { isTransient, LeaseLost, PostgresError, toPostgresError } from './errors.ts';
import { requireNoInterference } from './interference.ts';
import { Lease } from './lease.ts';
import { Outbox } from './outbox.ts';
import { runTogether } from './run-together.ts';
import { openSchema } from './schema.ts';

export interface RunOptions extends Pick<CopyOptions, 'channel' | 'database' | 'isSigned'> {
  /** Aborting this signal stops the loop. */
  readonly signal: AbortSignal;
  /**
   * Reports the number of blocks in the tables, or null while another instance is active. `target`
   * is the height that the channel had when the copy started.
   */
  readonly onWork: (height: number | null, target?: number) => void;
  /** Receives each transient error and its end. The loop resumes automatically. */
  readonly waits: WaitState;
}

const RENEW_EVERY_MS = 3_000;
const RETRY_MS = 1_000;
/**
 * A failure counts as cleared if it does not recur for this long, which exceeds the lock timeout.
 */
const RECOVERED_AFTER_MS = 8_000;

export async function runPostgres(options: RunOptions): Promise<void> {
  const { channel, database, signal, onWork, waits, isSigned } = options;
  const { channelId } = await channel.info({ signal });
  const bytesMax = await transactionBytesMaxOf(channel, isSigned);
  const ledger = { channel: channel.name, channelId, bytesMax };
  const lease = new Lease(database, waits);
  // A failure of the first connection is fatal, so that a wrong address is reported immediately.
  await database.query('SELECT');
  try {
    while (!signal.aborted) {
      try {
        const isCurrent = await openSchema(database, ledger);
        if (isCurrent && (await lease.take())) await runWithLease(options, lease);
        else {
          onWork(null);
          waits.report('outbox', null);
          waits.report('database', null);
        }
      } catch (error) {
        if (!signal.aborted) await handleFailure(options, lease, error);
      }
      // The stream has ended with the round, so it cannot report that its outage is over.
      if (!signal.aborted) waits.report('stream', null);
      await pause(RETRY_MS, signal);
    }
  } finally {
    await lease.release().catch(() => {});
  }
}

/** Records an error for `cairn status`, and rethrows it unless it is transient. */
async function handleFailure(options: RunOptions, lease: Lease, caught: unknown) {
  if (caught instanceof LeaseLost) return;
  const { channel, database, waits } = options;
  const lost =
    suggestsDivergence(caught) &&
    (await findLostBlocks(channel, database).catch((failure: unknown) =>
      explainUnfinishedCheck(caught, failure),
    ));
  const error = (lost || toPostgresError(caught)) as Error;
  const isTemporary = isRetryable(error);
  if (isTemporary) waits.report('database', error);
  await lease.recordProblem(error.message);
  if (!isTemporary) throw error;
}

const isRetryable = (error: unknown): boolean =>
  error instanceof CairnError ? error.retryable : isTransient(error);

/** Keeps the original error code, because an orderer could otherwise hide a fault by timing out. */
function explainUnfinishedCheck(original: CairnError, failure: unknown): CairnError {
  if (original.retryable || !isRetryable(failure)) return original;
  const rejection = original.refusal;
  const message = `${rejection.error.message} The check for blocks lost in a recovery did not finish. Restart the connector to repeat the check.`;
  return new CairnError({ ...rejection, error: { ...rejection.error, message } });
}

async function runWithLease(options: RunOptions, lease: Lease): Promise<void> {
  const { channel, database, signal, onWork, waits } = options;
  const startMs = performance.now();
  let height = 0;
  const onBlocks = (now: number, target?: number): void => {
    height = now;
    onWork(height, target);
    if (target !== undefined) waits.report('database', null);
  };
  const onConnectionChange = waits.listenerFor('stream');
  const copier = new BlockCopier({ ...options, lease, onBlocks, onConnectionChange });
  const outbox = new Outbox({
    ...options,
    lease,
    height: () => height,
    onObstacle: (error) => waits.report('outbox', error),
    onContradiction: async () => {
      const lost = await findLostBlocks(channel, database);
      if (lost !== null) throw lost;
    },
  });
  const keepLease = async (until: AbortSignal): Promise<void> => {
    while (!until.aborted) {
      const hasRecovered = copier.isIdle && performance.now() - startMs > RECOVERED_AFTER_MS;
      if (hasRecovered) waits.report('database', null);
      await lease.renew();
      await requireNoInterference(database, 'write');
      const known = height;
      const newest = await latestStoredPosition(database);
      if ((newest?.number ?? -1) + 1 < known)
        throw new LeaseLost('The database was restored to an earlier state.');
      await pause(RENEW_EVERY_MS, until);
    }
  };
  await runTogether(signal, [
    keepLease,
    (until) => copier.run(until),
    (until) => outbox.run(until),
  ]);
}

/** Returns true if the channel's blocks may differ from those that a reader has seen. */
const suggestsDivergence = (error: unknown): error is CairnError =>
  error instanceof CairnError &&
  ['CHANNEL_MISMATCH', 'VERIFICATION_FAILED', 'BLOCK_NOT_FOUND', 'PIN_NEEDED'].includes(error.code);

/**
 * Returns an error if the tables have blocks that the channel has lost, as after `cairn recover`.
 */
async function findLostBlocks(channel: ChannelClient, database: Database): Promise<Error | null> {
  // Check the height first, because a request for a block beyond it would wait until it times out.
  const height = await channel.height();
  const hasBlock = async ({ number, hash }: Place): Promise<boolean> =>
    number < height && (await channel.block(number)).hash === hash;
  const newest = await latestStoredPosition(database);
  if (newest === null || (await hasBlock(newest))) return null;
  let kept = -1;
  let lost = newest.number;
  while (lost - kept > 1) {
    const middle = await latestStoredPosition(database, Math.floor((kept + lost) / 2));
    if (middle === null || middle.number <= kept) break;
    if (await hasBlock(middle)) kept = middle.number;
    else lost = middle.number;
  }
  const message =
    `${channel.name} no longer has blocks ${lost} to ${newest.number}, which are in the tables. This can happen after "cairn recover". ` +
    'docs/guides/postgres.md explains how to move their rows back into the outbox.';
  return new PostgresError('BLOCKS_LOST', message);
}
