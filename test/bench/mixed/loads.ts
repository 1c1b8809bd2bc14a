/** The calls that clients make. A write can be repeated, because its ids derive from `id`. */
import { randomInt } from 'node:crypto';
import { type ChannelClient, isReceipt, textOf } from '@cairn/client';
import { payloadOf } from '../support/load.ts';
import { errorOf, request } from './errors.ts';
import { BUSY_KEY, KEY_PREFIX, type Position, UPDATE_ID_PREFIX } from './observations.ts';

const BULK_TRANSACTIONS = 200;
const CUSTOMERS = 1_000;
const payload = payloadOf(256);

export interface Target {
  readonly channel: ChannelClient;
  /** The channel's URL on the gateway. */
  readonly url: string;
}

export interface Load {
  readonly name: string;
  /** The mean pause between two calls of one client, at the default rate. */
  readonly pauseMs: number;
  call(target: Target, id: string, onReceipt: (receipt: Position) => void): Promise<void>;
}

export const libraryLoads: readonly Load[] = [
  {
    name: 'single writes',
    pauseMs: 2_800,
    call: ({ channel }, id, onReceipt) => channel.submit(payload, { id }).then(onReceipt),
  },
  {
    name: 'bulk writes',
    pauseMs: 40_000,
    async call({ channel }, id, onReceipt) {
      const ids = Array.from({ length: BULK_TRANSACTIONS }, (_, at) => `${id}-${at}`);
      const submissions = ids.map((each) => ({ id: each, payload }));
      for await (const { outcome } of channel.submitMany(submissions, { untilCommitted: true })) {
        if (!isReceipt(outcome)) throw errorOf(outcome.error);
        onReceipt(outcome);
      }
    },
  },
  {
    name: 'updates',
    pauseMs: 4_000,
    async call({ channel }, id, onReceipt) {
      const keys = [BUSY_KEY, `${KEY_PREFIX}${randomInt(CUSTOMERS)}`];
      const receipt = await channel.update({ id: UPDATE_ID_PREFIX + id, keys }, ([counter]) => ({
        payload,
        append: [`${(counter ? Number(textOf(counter)) : 0) + 1}`, id],
      }));
      onReceipt(receipt);
    },
  },
  {
    name: 'fetches',
    pauseMs: 4_000,
    async call({ channel }) {
      await channel.block(randomInt(await channel.height()));
    },
  },
];

export const restLoads: readonly Load[] = [
  {
    name: 'REST writes and reads',
    pauseMs: 4_000,
    async call({ url }, id, onReceipt) {
      const options = { method: 'POST', headers: { 'Idempotency-Key': id }, body: payload };
      const receipt = (await (await request(`${url}/transactions`, options)).json()) as Position;
      onReceipt(receipt);
      await (await request(`${url}/blocks/${receipt.block}`)).arrayBuffer();
    },
  },
];
