/**
 * Clients that continually query transactions, heights and blocks on every orderer, including
 * partitioned and recently paused ones.
 *
 * A reply may be a retryable error. It must never contradict the transaction, block or height in a
 * receipt that was issued before the query (promise 4).
 */

import type { MemoryBus } from '@cairn/testing/memory';
import type { BusMessage } from '@cairn/transport';
import type { FailureReporter } from '../oracle/observer.ts';
import { type Cluster, subjects } from '../world/cluster.ts';
import type { Rng } from '../world/random.ts';
import type { Clients } from './clients.ts';
import { repeat } from './repeat.ts';
import type { ClientRequest } from './requests.ts';

const ATTEMPT_MS = 3_000;

type Json = Readonly<Record<string, unknown>>;

interface Query {
  readonly subject: string;
  readonly payload: string;
  /** Describes how the reply contradicts a receipt for this block, or returns null. */
  readonly contradiction: (reply: Json, block: number) => string | null;
}

export class QueryClients {
  replied = 0;
  readonly #cluster: Cluster;
  readonly #channel: string;
  readonly #rng: Rng;
  readonly #clients: Pick<Clients, 'acknowledged'>;
  readonly #reporter: FailureReporter;
  readonly #bus: MemoryBus;

  constructor(
    cluster: Cluster,
    channel: string,
    watch: {
      readonly rng: Rng;
      readonly clients: Pick<Clients, 'acknowledged'>;
      readonly reporter: FailureReporter;
    },
  ) {
    this.#cluster = cluster;
    this.#channel = channel;
    this.#rng = watch.rng;
    this.#clients = watch.clients;
    this.#reporter = watch.reporter;
    this.#bus = cluster.connectClient(`${channel}-asker`);
  }

  runUntil(untilMs: number, everyMs: number): void {
    repeat(this.#cluster.world, this.#rng, { untilMs, everyMs }, () => {
      const { acknowledged } = this.#clients;
      if (acknowledged.length > 0) this.#request(acknowledged);
    });
  }

  #request(acknowledged: readonly ClientRequest[]): void {
    // Prefer recent receipts, because a lagging orderer lacks the newest blocks.
    const back = this.#rng.below(this.#rng.happens(0.8) ? 4 : acknowledged.length);
    const request = acknowledged[Math.max(0, acknowledged.length - 1 - back)]!;
    const { block } = request.place!;
    const { subject, payload, contradiction } = this.#queryFor(request);
    const requestedAtMs = this.#cluster.world.nowMs;
    const headers = { 'Cairn-Wait-Ms': '100' };
    this.#bus.request(
      subject,
      Buffer.from(payload),
      { timeoutMs: ATTEMPT_MS, headers },
      (outcome) => {
        if (outcome.kind !== 'reply') return;
        const reply = jsonIn(outcome.message);
        this.replied += 1;
        const said = 'error' in reply ? contradictionInError(reply) : contradiction(reply, block);
        if (said === null) return;
        const query = `${subject} ${payload}, asked at ${requestedAtMs.toFixed(0)} ms`;
        const text = `${request.id} has a receipt for block ${block}, and the answer to ${query} is ${said}`;
        this.#reporter.fail('promise 4', text);
      },
    );
  }

  #queryFor({ id, place }: ClientRequest): Query {
    const channel = this.#channel;
    const { block, index } = place!;
    const { name } = this.#rng.pick(this.#cluster.nodes);
    const isBelow = (height: unknown) => !(Number(height) > block);
    const queries: readonly Query[] = [
      {
        subject: subjects.transaction(channel),
        payload: id,
        contradiction: ({ state, ...at }) =>
          state === 'committed' && at.block === block && at.index === index ? null : `${state}`,
      },
      {
        subject: subjects.info(channel),
        payload: '',
        contradiction: ({ leader, height }) =>
          leader !== null && isBelow(height) ? `height ${height} under ${leader}` : null,
      },
      {
        subject: subjects.infoFrom(channel, name),
        payload: '',
        contradiction: ({ leader, state, height }) =>
          state === 'leader' && leader !== null && isBelow(height) ? `leads at ${height}` : null,
      },
      {
        subject: subjects.fetch(channel),
        payload: this.#rng.happens(0.5) ? 'newest' : String(block),
        contradiction: ({ block: found }) => {
          const { number } = found as { readonly number: number };
          return isBelow(number + 1) ? `block ${number}` : null;
        },
      },
    ];
    return this.#rng.pick(queries);
  }
}

/** Neither a retryable error nor an orderer that lacks the channel contradicts a receipt. */
function contradictionInError({ error }: Json): string | null {
  const { code, retryable } = error as { readonly code: string; readonly retryable: boolean };
  return retryable || code === 'NOT_FOUNDED' ? null : code;
}

const jsonIn = ({ payload }: BusMessage): Json => JSON.parse(Buffer.from(payload).toString());
