/**
 * The main loop of `cairn postgres`, which updates the tables while it holds the lease.
 *
 * After any transient error, the loop restarts from the state in the database. There is only one
 * startup path, so recovery from a crash is the same as recovery from a lost connection.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { CairnError, type ChannelClient, type Place, type Refusal } from '@cairn/client';
import { bytesMaxOf, Copy, newestPlace } from './copy.ts';
import type { Database } from './database.ts';
import { explained, isTransient, LeaseLost, PostgresError } from './errors.ts';
import { Lease } from './lease.ts';
import { Outbox } from './outbox.ts';
import { runTogether } from './run-together.ts';
import { openSchema } from './schema.ts';

export interface RunOptions {
  /** The client signs submissions if it has an author. */
  readonly channel: ChannelClient;
  readonly database: Database;
  readonly isSigned: boolean;
  /** Aborting this signal stops the loop. */
  readonly signal: AbortSignal;
  /** Reports the number of blocks in the tables, or null while another instance is active. */
  readonly onWork: (height: number | null) => void;
  /** Reports a transient error, or null once it has cleared. The loop resumes automatically. */
  readonly onProblem: (error: Error | null) => void;
}

const [RENEWED_MS, RETRY_MS] = [3_000, 1_000];

export async function runPostgres(options: RunOptions): Promise<void> {
  const { channel, database, signal, onWork, onProblem, isSigned } = options;
  const { channelId } = await channel.info({ signal });
  const bytesMax = await bytesMaxOf(channel, isSigned);
  const lease = new Lease(database);
  let hasBegun = false;
  while (!signal.aborted) {
    try {
      await openSchema(database, { channel: channel.name, channelId, bytesMax });
      hasBegun = true;
      if (await lease.take()) await work(options, lease);
      else onWork(null);
    } catch (caught) {
      if (signal.aborted) break;
      const lost =
        suggestsDivergence(caught) && (await findLostBlocks(channel, database).catch(() => null));
      const error = lost || caught;
      const isTemporary = error instanceof CairnError ? error.retryable : isTransient(error);
      // Errors during startup are fatal, so that a wrong address is reported immediately.
      if (!isTemporary || !hasBegun) throw explained(error);
      if (!(error instanceof LeaseLost)) onProblem(explained(error) as Error);
    }
    await delay(RETRY_MS, undefined, { signal }).catch(() => {});
  }
  await lease.release().catch(() => {});
}

async function work(options: RunOptions, lease: Lease): Promise<void> {
  const { channel, database, isSigned, signal, onWork, onProblem } = options;
  let height = 0;
  const onBlocks = (now: number): void => {
    height = now;
    onWork(height);
  };
  const copy = new Copy({ channel, database, lease, isSigned, onBlocks });
  const outbox = new Outbox({
    channel,
    database,
    lease,
    height: () => height,
    onObstacle: (refusal: Refusal | null) => onProblem(refusal && new CairnError(refusal)),
    onContradiction: async () => {
      const lost = await findLostBlocks(channel, database);
      if (lost !== null) throw lost;
    },
  });
  const keepLease = async (until: AbortSignal): Promise<void> => {
    while (!until.aborted) {
      await lease.renew();
      const [known, newest] = [height, await newestPlace(database)];
      if ((newest?.number ?? -1) + 1 < known)
        throw new LeaseLost('The database was restored to an earlier state.');
      await delay(RENEWED_MS, undefined, { signal: until }).catch(() => {});
    }
  };
  await runTogether(signal, [keepLease, (until) => copy.run(until), (until) => outbox.run(until)]);
}

/**
 * The error codes that indicate that the channel's blocks may differ from those a reader has seen.
 */
const DIVERGENCE_CODES = [
  'CHANNEL_MISMATCH',
  'VERIFICATION_FAILED',
  'BLOCK_NOT_FOUND',
  'PIN_NEEDED',
];

const suggestsDivergence = (error: unknown): boolean =>
  error instanceof CairnError && DIVERGENCE_CODES.includes(error.code);

/**
 * Returns an error if the tables have blocks that the channel has lost, as after `cairn recover`.
 */
async function findLostBlocks(channel: ChannelClient, database: Database): Promise<Error | null> {
  // Check the height first, because a request for a block beyond it would wait until it times out.
  const { height } = await channel.info();
  const hasBlock = async ({ number, hash }: Place): Promise<boolean> =>
    number < height && (await channel.block(number)).hash === hash;
  const newest = await newestPlace(database);
  if (newest === null || (await hasBlock(newest))) return null;
  let [kept, lost] = [-1, newest.number];
  while (lost - kept > 1) {
    const middle = await newestPlace(database, Math.floor((kept + lost) / 2));
    if (middle === null || middle.number <= kept) break;
    if (await hasBlock(middle)) kept = middle.number;
    else lost = middle.number;
  }
  const message =
    `${channel.name} no longer has blocks ${lost} to ${newest.number}, which are in the tables. This can happen after "cairn recover". ` +
    'docs/guides/postgres.md explains how to move their rows back into the outbox.';
  return new PostgresError('BLOCKS_LOST', message);
}
