/** The operations that stream. A stream must equal the ledger from its start, or fail. */
import { deepStrictEqual, ok } from 'node:assert';
import type { FollowOptions, Place } from '@cairn/client';
import { type Call, EXCHANGE_BYTES, type Operation, pickRecent } from './operation.ts';
import { expectBlock } from './reads.ts';
import { COMMIT, LEADER_READ, READ, VERIFICATION } from './round-trips.ts';

type Start = NonNullable<FollowOptions['from']>;

/** A background writer pauses this long between submissions, so that every stream has new blocks. */
export const PULSE_MS = 400;
/** The longest time for which a filtered stream does not report its position. */
const PROGRESS_MS = 1_000;
/** The longest time that a reply takes to reach an application, in any profile. */
const ONE_WAY_MS_MAX = 250;
/** Each header takes one message, and a stream may have this many unacknowledged. */
const HEADERS_PER_ROUND_TRIP = 16;
/** A saved position must exist, and its block must have the same hash. */
const POSITION_CHECK = LEADER_READ + READ + VERIFICATION;
/** The height, the position, the request that opens the stream, and the tile of its blocks. */
const STREAM = LEADER_READ + POSITION_CHECK + 2 * READ;

function pickStart({ application, history, rng }: Call): Exclude<Start, 'next'> {
  const { block: number, blockHash: hash } = pickRecent(rng, history.receipts);
  const saved = application.position ?? 'oldest';
  return rng.pick([number, { number, hash }, saved, saved, 'newest'] as const);
}

function expectStart(call: Call, from: Start, first: number, earlyHeight = Infinity): void {
  call.expect((ledger, heightMin) => {
    // After an outage, nobody knows the height at the call, and the stream errs on the early side.
    if (from === 'next')
      ledger.checkHeight(first, call.mayBeInterrupted ? 1 : Math.min(heightMin, earlyHeight));
    else if (from === 'newest') ledger.checkHeight(first + 1, heightMin);
    else if (typeof from !== 'object') deepStrictEqual(first, from === 'oldest' ? 0 : from);
    else {
      ledger.checkPlace(from);
      deepStrictEqual(first, from.number + 1);
    }
  });
}

/** Saves a position, and sometimes makes the consumer slow. */
async function consume(call: Call, { number, hash }: Place): Promise<void> {
  call.application.position = { number, hash };
  call.expect((ledger) => ledger.checkPlace({ number, hash }));
  if (call.limits.signal !== undefined || !call.rng.happens(0.01)) return;
  const pauseMs = call.rng.around(500);
  call.cost.waitMs += pauseMs;
  await call.cluster.world.sleep(pauseMs);
}

async function readRange(call: Call): Promise<void> {
  const from = pickStart(call);
  if (typeof from === 'object') call.cost.blocks.push(from.number);
  const to = typeof from === 'number' ? Math.min(from + 5, call.history.tip.number) : 'newest';
  let next: number | undefined;
  for await (const block of call.channel.blocks({ from, to, signal: call.limits.signal })) {
    if (next === undefined) expectStart(call, from, block.number);
    expectBlock(call, block, next ?? block.number);
    next = block.number + 1;
    await consume(call, block);
  }
  const end = next ?? (typeof from === 'object' ? from.number + 1 : 0);
  call.expect((ledger, heightMin) => {
    if (to === 'newest') ledger.checkHeight(end, heightMin);
    else deepStrictEqual(end, to + 1);
  });
}

/** Checks the items of a stream, and yields the first and the last block that each item covers. */
type Follower = (call: Call, from: Start) => AsyncIterable<readonly [first: number, last: Place]>;

export const followers = {
  async *follow(call, from) {
    for await (const block of call.channel.follow({ from, signal: call.limits.signal })) {
      expectBlock(call, block, block.number);
      yield [block.number, block];
    }
  },
  async *followHeaders(call, from) {
    for await (const header of call.channel.followHeaders({ from, signal: call.limits.signal })) {
      call.cost.bytes += EXCHANGE_BYTES;
      call.cost.roundTrips += 1 / HEADERS_PER_ROUND_TRIP;
      yield [header.number, header];
    }
  },
  async *followTransactions(call, from) {
    const keyPrefix = call.rng.happens(0.3) ? call.rng.pick(call.keys) : undefined;
    const options = { from, keyPrefix, signal: call.limits.signal };
    if (keyPrefix !== undefined) call.cost.waitMs += PROGRESS_MS;
    let previous: number | undefined;
    for await (const { position, transactions } of call.channel.followTransactions(options)) {
      // The first item covers no block, and only reports the position before the start.
      const first = (previous ?? position.number) + 1;
      call.cost.blocks.push(...range(Math.min(first, position.number), position.number));
      call.expect((ledger) => {
        ledger.checkPlace(position);
        const due = range(first, position.number)
          .filter((number) => ledger.blocks[number]!.header.kind === 'data')
          .flatMap((number) => ledger.idsIn(number))
          .filter((id) => id.startsWith(keyPrefix ?? ''));
        deepStrictEqual(
          transactions.map(({ id }) => id),
          due,
        );
        for (const each of transactions) ledger.checkTransaction(each.id, each);
      });
      yield [from === 'oldest' && previous === undefined ? 0 : first, position];
      previous = position.number;
    }
  },
} satisfies Record<string, Follower>;

const range = (first: number, last: number): number[] =>
  Array.from({ length: last + 1 - first }, (_, at) => first + at);

/** Follows until it receives a block that had no receipt at the start. Returns the first number. */
export async function follow(call: Call, follower: Follower, from: Start): Promise<number> {
  const { history, cost } = call;
  const known = history.tip.number;
  cost.waitMs += PULSE_MS;
  // The library fetches the block of a position to verify its hash.
  if (typeof from === 'object') cost.blocks.push(from.number);
  // After a retry, the library finds its start by the leader's clock. It cannot know how long that
  // reading was in transit, and starts early by that time rather than skip a block.
  const countRetries = () => call.application.client.stats().retries;
  const retries = countRetries();
  const earlyHeight = history.heightBefore(call.cluster.world.nowMs - ONE_WAY_MS_MAX);
  let start: number | undefined;
  let next: number | undefined;
  for await (const [first, last] of follower(call, from)) {
    const due = next;
    if (due === undefined)
      expectStart(call, from, first, countRetries() > retries ? earlyHeight : undefined);
    else call.expect(() => ok(first === due, `it delivered block ${first} instead of ${due}`));
    start ??= first;
    next = last.number + 1;
    await consume(call, last);
    if (last.number <= known || last.number < first) continue;
    // The orderer has sent ahead, and continues until it learns that the stream is closed.
    cost.streamedFrom = next;
    // After a retry, the library searches backward for the first block that is new enough.
    if (from === 'next') cost.blocks.push(...range(Math.max(0, 2 * known - next - 1), next - 1));
    return start;
  }
  throw new Error('The stream ended by itself.');
}

export const streams: readonly Operation[] = [
  { name: 'blocks', roundTrips: STREAM, obeys: ['signal'], run: readRange },
  ...Object.entries(followers).map(
    ([name, follower]): Operation => ({
      name,
      roundTrips: STREAM + COMMIT,
      obeys: ['signal'],
      async run(call) {
        await follow(call, follower, call.rng.happens(0.25) ? 'next' : pickStart(call));
      },
    }),
  ),
];
