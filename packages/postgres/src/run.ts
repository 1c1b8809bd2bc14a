/**
 * `cairn postgres`: keeps the tables, as long as it has the lease.
 *
 * After any error that passes it begins anew with what the database says. So there is one way to start, and a crash is no other
 * case than a lost connection.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { CairnError, type ChannelClient, type Place, type Refusal } from '@cairn/client';
import { bytesMaxOf, Copy, newestPlace } from './copy.ts';
import type { Database } from './database.ts';
import { explained, LeaseLost, PostgresError, passes } from './errors.ts';
import { Lease } from './lease.ts';
import { Outbox } from './outbox.ts';
import { openSchema } from './schema.ts';
import { together } from './together.ts';

export interface RunOptions {
  /** Signs what it orders, if it has an author. */
  readonly channel: ChannelClient;
  readonly database: Database;
  readonly isSigned: boolean;
  /** Ends the work. */
  readonly signal: AbortSignal;
  /** It works, and the tables have so many blocks; null: another command works. */
  readonly onWork: (height: number | null) => void;
  /** It goes on by itself when this is over. */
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
      const lost = isDoubtful(caught) && (await lostBlocks(channel, database).catch(() => null));
      const error = lost || caught;
      const isTemporary = error instanceof CairnError ? error.retryable : passes(error);
      // A wrong address is noticed at once, and not waited for.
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
    ...{ channel, database, lease, height: () => height },
    onObstacle: (refusal: Refusal | null) => onProblem(refusal && new CairnError(refusal)),
    onContradiction: async () => {
      const lost = await lostBlocks(channel, database);
      if (lost !== null) throw lost;
    },
  });
  const keepLease = async (until: AbortSignal): Promise<void> => {
    while (!until.aborted) {
      await lease.renew();
      const [known, newest] = [height, await newestPlace(database)];
      if ((newest?.number ?? -1) + 1 < known) throw new LeaseLost('A restore was here.');
      await delay(RENEWED_MS, undefined, { signal: until }).catch(() => {});
    }
  };
  await together(signal, [keepLease, (until) => copy.run(until), (until) => outbox.run(until)]);
}

/** What an orderer says when its channel has other blocks than a reader has seen. */
const OTHER_BLOCKS = ['CHANNEL_MISMATCH', 'VERIFICATION_FAILED', 'BLOCK_NOT_FOUND', 'PIN_NEEDED'];

const isDoubtful = (error: unknown): boolean =>
  error instanceof CairnError && OTHER_BLOCKS.includes(error.code);

/** Not null if the channel has no longer all blocks of the tables, as after `cairn recover`. */
async function lostBlocks(channel: ChannelClient, database: Database): Promise<Error | null> {
  // Of a block beyond the height, the orderers would wait for the end of the request.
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
    `${channel.name} has no longer the blocks ${lost} to ${newest.number} of the tables, as after "cairn recover". ` +
    'docs/guides/postgres.md says how their rows get back into the outbox.';
  return new PostgresError('BLOCKS_LOST', message);
}
