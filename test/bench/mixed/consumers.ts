/** The streams that clients consume. Each starts at block 1, and resumes as the manual describes. */
import type { FollowOptions } from '@cairn/client';
import { errorOf, request } from './errors.ts';
import type { Target } from './loads.ts';
import { blockItem, KEY_PREFIX, type StreamContent, transactionItem } from './observations.ts';

/** Opens a stream after the last item of the previous one. */
export type OpenStream = (signal: AbortSignal) => AsyncIterable<readonly string[]>;

export interface Consumer {
  readonly name: string;
  readonly content: StreamContent;
  create(target: Target): OpenStream;
}

export const libraryConsumers: readonly Consumer[] = [
  {
    name: 'follow',
    content: 'blocks',
    create({ channel }) {
      let from: FollowOptions['from'] = 1;
      return async function* (signal) {
        for await (const { number, hash } of channel.follow({ from, signal })) {
          from = { number, hash };
          yield [blockItem(from)];
        }
      };
    },
  },
  {
    name: 'followTransactions',
    content: 'transactions',
    create({ channel }) {
      let from: FollowOptions['from'] = 1;
      return async function* (signal) {
        const groups = channel.followTransactions({ from, keyPrefix: KEY_PREFIX, signal });
        for await (const { position, transactions } of groups) {
          from = position;
          yield transactions.map(transactionItem);
        }
      };
    },
  },
];

export const restConsumers: readonly Consumer[] = [
  {
    name: '/events',
    content: 'blocks',
    create: ({ url }) =>
      eventStream(`${url}/events?lastEventId=0`, (data) => [blockItem(JSON.parse(data).block)]),
  },
  {
    name: '/transaction-events',
    content: 'transactions',
    create: ({ url }) =>
      eventStream(`${url}/transaction-events?keyPrefix=${KEY_PREFIX}&from=1`, (data) =>
        JSON.parse(data).transactions.map(transactionItem),
      ),
  },
];

function eventStream(url: string, itemsOf: (data: string) => string[]): OpenStream {
  const headers: Record<string, string> = {};
  return async function* (signal) {
    const { body } = await request(url, { headers, signal });
    let incomplete = '';
    for await (const text of body!.pipeThrough(new TextDecoderStream())) {
      const events = (incomplete + text).split('\n\n');
      incomplete = events.pop()!;
      for (const event of events) {
        const [type, id, data] = ['event', 'id', 'data'].map((name) => fieldOf(event, name));
        if (type === 'ended') throw errorOf(JSON.parse(data!).error);
        if (id !== undefined) headers['Last-Event-ID'] = id;
        if (data !== undefined) yield itemsOf(data);
      }
    }
  };
}

const fieldOf = (event: string, name: string): string | undefined =>
  new RegExp(`^${name}: (.*)$`, 'm').exec(event)?.[1];
