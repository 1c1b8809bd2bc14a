/** A worker that reads or writes through the Node.js client that an application would use. */
import { randomInt, randomUUID } from 'node:crypto';
import { connect } from 'nats';
import { type CallerPlan, type CallerReport, runCallers } from '../support/callers.ts';
import { connectWith } from '../support/checkout.ts';
import { CHANNEL, payloadOf, STREAM, SUBJECT } from '../support/load.ts';
import { serve } from '../support/worker.ts';
import { idOf, keyOf, serialOf } from './ids.ts';
import type { Load } from './loads.ts';

/** One call of the `stream` load reads this many consecutive blocks. */
const STREAM_BLOCKS = 5_000;

export interface ClientPlan {
  readonly url: string;
  /** The checkout whose library connects, or null for JetStream. */
  readonly checkout: string | null;
  readonly sizeBytes: number;
  /** The transactions in each block. */
  readonly transactions: number;
}

export interface ClientRequest extends CallerPlan {
  readonly operation: Load['read'] | 'write';
  /** Reads blocks from 1 to this number. */
  readonly blocks: number;
}

export interface ClientReport extends CallerReport {
  /** Each block of a stream counts as one. */
  readonly calls: number;
}

/** Each operation gets the blocks to read, and rejects unless it had its effect. */
type Operations = Partial<
  Record<ClientRequest['operation'], (first: number, last: number) => Promise<unknown>>
>;

function expectBlock(actual: number | undefined, expected: number): void {
  if (actual !== expected) throw new Error(`Expected block ${expected}, but got ${actual}.`);
}

async function connectCairn(
  { url, transactions }: ClientPlan,
  checkout: string,
  payload: Uint8Array,
) {
  const pickFrom = (block: number) => serialOf(block, randomInt(transactions), transactions);
  const channel = (await connectWith(checkout, url)).channel(CHANNEL);
  return {
    write: () => channel.submit(payload, { id: randomUUID() }),
    block: (number) => channel.block(number),
    lookup: async (number) =>
      expectBlock((await channel.lookup(idOf(pickFrom(number))))?.block, number),
    transaction: async (number) =>
      expectBlock((await channel.transaction(idOf(pickFrom(number)))).block, number),
    prove: (number) => channel.prove(idOf(pickFrom(number))),
    async key(number) {
      const key = keyOf(pickFrom(number));
      if ((await channel.key(key).newest()) === null) throw new Error(`${key} was not found.`);
    },
    async stream(from, to) {
      let last: number | undefined;
      for await (const block of channel.blocks({ from, to })) last = block.number;
      expectBlock(last, to);
    },
  } satisfies Operations;
}

async function connectJetStream(url: string, payload: Uint8Array) {
  const connection = await connect({ servers: url, noAsyncTraces: true });
  const client = connection.jetstream();
  const { streams } = await connection.jetstreamManager();
  return {
    write: () => client.publish(SUBJECT, payload, { msgID: randomUUID() }),
    block: (seq) => streams.getMessage(STREAM, { seq }),
  } satisfies Operations;
}

await serve(async (plan: ClientPlan) => {
  const { url, checkout, sizeBytes } = plan;
  const payload = payloadOf(sizeBytes);
  const operations: Operations = await (checkout === null
    ? connectJetStream(url, payload)
    : connectCairn(plan, checkout, payload));
  return async (request: ClientRequest): Promise<ClientReport> => {
    const { operation, blocks } = request;
    const run = operations[operation]!;
    const length = operation === 'stream' ? Math.min(STREAM_BLOCKS, blocks) : 1;
    const report = await runCallers(() => {
      const first = 1 + randomInt(blocks - length + 1);
      return run(first, first + length - 1);
    }, request);
    return { ...report, calls: report.latenciesMs.length * length };
  };
});
