/**
 * Clients that ask what the channel has, all the time and of every orderer, also of one that is cut off or was paused.
 *
 * An answer may refuse and ask for a repetition. It must never deny a receipt that any client got before the question
 * (promise 4): neither its transaction, nor its block, nor the height that it proves.
 */

import type { MemoryBus } from '@cairn/testing/memory';
import type { BusMessage } from '@cairn/transport';
import type { Verdict } from '../oracle/observer.ts';
import { type Cluster, subjects } from '../world/cluster.ts';
import type { Rng } from '../world/random.ts';
import type { Clients } from './clients.ts';
import { repeat } from './repeat.ts';
import type { ClientRequest } from './requests.ts';

const ATTEMPT_MS = 3_000;

type Json = Readonly<Record<string, unknown>>;

interface Question {
  readonly subject: string;
  readonly payload: string;
  /** What the answer says that contradicts the receipt for this block; null if it agrees. */
  readonly denial: (answer: Json, block: number) => string | null;
}

export class QueryClients {
  answered = 0;
  readonly #cluster: Cluster;
  readonly #channel: string;
  readonly #chance: Rng;
  readonly #clients: Pick<Clients, 'acknowledged'>;
  readonly #verdict: Verdict;
  readonly #bus: MemoryBus;

  constructor(
    cluster: Cluster,
    channel: string,
    watch: {
      readonly chance: Rng;
      readonly clients: Pick<Clients, 'acknowledged'>;
      readonly verdict: Verdict;
    },
  ) {
    this.#cluster = cluster;
    this.#channel = channel;
    this.#chance = watch.chance;
    this.#clients = watch.clients;
    this.#verdict = watch.verdict;
    this.#bus = cluster.connectClient(`${channel}-asker`);
  }

  runUntil(untilMs: number, everyMs: number): void {
    repeat(this.#cluster.world, this.#chance, { untilMs, everyMs }, () => {
      const { acknowledged } = this.#clients;
      if (acknowledged.length > 0) this.#ask(acknowledged);
    });
  }

  #ask(acknowledged: readonly ClientRequest[]): void {
    // Mostly the last receipts, because an orderer that lacks blocks lacks the newest ones.
    const back = this.#chance.below(this.#chance.happens(0.8) ? 4 : acknowledged.length);
    const wish = acknowledged[Math.max(0, acknowledged.length - 1 - back)]!;
    const { block } = wish.place!;
    const { subject, payload, denial } = this.#questionAbout(wish);
    const askedAtMs = this.#cluster.world.nowMs;
    const headers = { 'Cairn-Wait-Ms': '100' };
    this.#bus.request(
      subject,
      Buffer.from(payload),
      { timeoutMs: ATTEMPT_MS, headers },
      (outcome) => {
        if (outcome.kind !== 'reply') return;
        const answer = jsonIn(outcome.message);
        this.answered += 1;
        const said = 'error' in answer ? denialIn(answer) : denial(answer, block);
        if (said === null) return;
        const question = `${subject} ${payload}, asked at ${askedAtMs.toFixed(0)} ms`;
        const text = `${wish.id} has a receipt for block ${block}, and the answer to ${question} is ${said}`;
        this.#verdict.fail('promise 4', text);
      },
    );
  }

  #questionAbout({ id, place }: ClientRequest): Question {
    const channel = this.#channel;
    const { block, index } = place!;
    const { name } = this.#chance.pick(this.#cluster.nodes);
    const isBelow = (height: unknown) => !(Number(height) > block);
    const questions: readonly Question[] = [
      {
        subject: subjects.transaction(channel),
        payload: id,
        denial: ({ state, ...at }) =>
          state === 'committed' && at.block === block && at.index === index ? null : `${state}`,
      },
      {
        subject: subjects.info(channel),
        payload: '',
        denial: ({ leader, height }) =>
          leader !== null && isBelow(height) ? `height ${height} under ${leader}` : null,
      },
      {
        subject: subjects.infoFrom(channel, name),
        payload: '',
        denial: ({ leader, state, height }) =>
          state === 'leader' && leader !== null && isBelow(height) ? `leads at ${height}` : null,
      },
      {
        subject: subjects.fetch(channel),
        payload: this.#chance.happens(0.5) ? 'newest' : String(block),
        denial: ({ block: found }) => {
          const { number } = found as { readonly number: number };
          return isBelow(number + 1) ? `block ${number}` : null;
        },
      },
    ];
    return this.#chance.pick(questions);
  }
}

/** "Ask again" denies nothing, nor does an orderer that says of itself that it does not have the channel. */
function denialIn({ error }: Json): string | null {
  const { code, retryable } = error as { readonly code: string; readonly retryable: boolean };
  return retryable || code === 'NOT_FOUNDED' ? null : code;
}

const jsonIn = ({ payload }: BusMessage): Json => JSON.parse(Buffer.from(payload).toString());
