/**
 * Continually checks reads against receipts, through the library, each orderer's REST API and plain
 * NATS.
 *
 *   C10 No reply contradicts the transaction, block or height in a receipt that was issued before
 *       the request. A retryable error is not a contradiction.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { CairnError, type ChannelClient } from '@cairn/client';
import type { NatsConnection } from 'nats';
import type { TestCluster } from '../support/cluster.ts';
import type { Fault } from './checker.ts';
import type { Acknowledged, History } from './history.ts';

const PAUSE_MS = 5;
const TIMEOUT_MS = 3_000;
/**
 * How many of the latest receipts to query. Recent receipts are used because a lagging orderer
 * lacks the newest blocks.
 */
const NEWEST = 50;

type Json = Readonly<Record<string, unknown>>;

/** Resolves to null if there was no reply, or a retryable error. */
type Query = (receipt: Acknowledged) => Promise<Json | null>;
type IsTrue = (reply: Json, receipt: Acknowledged) => boolean;

const matchesReceipt: IsTrue = ({ state, block, index }, { place }) =>
  state === 'committed' && block === place.block && index === place.index;
const isHighEnough: IsTrue = ({ leader, height }, { place }) =>
  leader === null || Number(height) > place.block;
const isNewEnough: IsTrue = ({ number }, { place }) => Number(number) >= place.block;

export interface ReadCounts {
  readonly asked: number;
  readonly answered: number;
  readonly refused: number;
}

export class ReadChecker {
  readonly faults: Fault[] = [];
  readonly counts = new Map<string, { asked: number; answered: number; refused: number }>();
  readonly #history: History;
  readonly #kinds: readonly (readonly [name: string, ask: Query, isTrue: IsTrue])[];
  #stopped = false;

  constructor(
    cluster: TestCluster,
    clients: { readonly sdk: ChannelClient; readonly bare: NatsConnection },
    history: History,
  ) {
    this.#history = history;
    const { sdk, bare } = clients;
    const channel = 'mychannel';
    const options = { timeoutMs: TIMEOUT_MS };
    const rest = (path: (receipt: Acknowledged) => string): Query => {
      return async (receipt) => {
        const { http } = cluster.place(
          cluster.names[Math.floor(Math.random() * cluster.names.length)]!,
        );
        const url = `${http}/v1/channels/${channel}${path(receipt)}`;
        return (
          await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS) })
        ).json() as Promise<Json>;
      };
    };
    const nats = (verb: string, payload: (receipt: Acknowledged) => string): Query => {
      return async (receipt) =>
        (
          await bare.request(`cairn.${channel}.${verb}`, payload(receipt), { timeout: TIMEOUT_MS })
        ).json<Json>();
    };
    const blockOf =
      (query: Query): Query =>
      async (receipt) => {
        const reply = await query(receipt);
        return reply?.block === undefined ? reply : (reply.block as Json);
      };
    this.#kinds = [
      [
        'library: transaction',
        async ({ id }) => ({ ...(await sdk.transaction(id, options)) }),
        matchesReceipt,
      ],
      ['library: info', async () => ({ ...(await sdk.info(options)) }), isHighEnough],
      ['library: newest', async () => ({ ...(await sdk.block('newest', options)) }), isNewEnough],
      ['REST: transaction', rest(({ id }) => `/transactions/${id}`), matchesReceipt],
      ['REST: info', rest(() => ''), isHighEnough],
      ['REST: newest', blockOf(rest(() => '/blocks/newest')), isNewEnough],
      ['NATS: transaction', nats('transaction', ({ id }) => id), matchesReceipt],
      ['NATS: info', nats('info', () => ''), isHighEnough],
      ['NATS: newest', blockOf(nats('fetch', () => 'newest')), isNewEnough],
      ['NATS: block', blockOf(nats('fetch', ({ place }) => `${place.block}`)), isNewEnough],
    ];
  }

  async run(): Promise<void> {
    const request = this.#kinds.map(async ([name, query, isTrue]) => {
      while (!this.#stopped) {
        await this.#queryOnce(name, query, isTrue);
        await sleep(PAUSE_MS);
      }
    });
    await Promise.all(request);
  }

  stop(): void {
    this.#stopped = true;
  }

  async #queryOnce(name: string, query: Query, isTrue: IsTrue): Promise<void> {
    const { acknowledged } = this.#history;
    const back = Math.floor(Math.random() * Math.min(NEWEST, acknowledged.length));
    const receipt = acknowledged[acknowledged.length - 1 - back];
    if (receipt === undefined) return;
    const counts = this.counts.get(name) ?? { asked: 0, answered: 0, refused: 0 };
    this.counts.set(name, counts);
    counts.asked += 1;
    const reply = await query(receipt).catch(errorIn);
    if (reply === null) return;
    const { error } = reply as { readonly error?: { code: string; retryable: boolean } };
    if (error?.retryable === true) counts.refused += 1;
    else {
      counts.answered += 1;
      if (error === undefined && isTrue(reply, receipt)) return;
      const { id, place } = receipt;
      const told = JSON.stringify(reply).slice(0, 2_000);
      this.faults.push({
        check: 'C10',
        sentence: `${id} is in block ${place.block}; ${name}: ${told}`,
      });
    }
  }
}

/** A lost connection or an exited process is not a reply. */
function errorIn(error: unknown): Json | null {
  if (!(error instanceof CairnError)) return null;
  const { code, retryable } = error;
  return { error: { code, retryable } };
}
