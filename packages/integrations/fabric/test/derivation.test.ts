import { readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { begin } from '../src/derivation.ts';
import { play } from './support/play.ts';
import { type Event, scenarios } from './support/scenarios.ts';

/** Bytes are base64. Chains with the same first transaction share it. */
interface Vectors {
  readonly beginnings: readonly string[];
  readonly chains: readonly {
    readonly name: string;
    readonly beginning: number;
    readonly events: readonly (
      | { readonly id: string; readonly bytes: string }
      | { readonly config: 'changed' | 'recovered' }
    )[];
    readonly taken: readonly boolean[];
    readonly blocks: readonly { readonly count: number; readonly hash: string }[];
  }[];
}

const path = new URL('../../../../test/vectors/fabric.json', import.meta.url);
if (process.env.UPDATE_VECTORS === '1') {
  const all = scenarios();
  const beginnings = [...new Set(all.map(({ first }) => first.toString('base64')))];
  const chains = all.map(({ name, first, events }) => ({
    name,
    beginning: beginnings.indexOf(first.toString('base64')),
    events: events.map((event) =>
      'bytes' in event ? { ...event, bytes: event.bytes.toString('base64') } : event,
    ),
    ...play(first, events),
  }));
  writeFileSync(path, `${JSON.stringify({ beginnings, chains }, null, 1)}\n`);
}
const { beginnings, chains }: Vectors = JSON.parse(readFileSync(path, 'utf8'));

describe('rule 1 derives the expected chain', () => {
  test.each(scenarios())('from the scenario: $name', ({ first, events, taken, blocks }) => {
    const played = play(first, events);
    expect(played.taken).toEqual(taken);
    expect(played.blocks.map(({ count }) => count)).toEqual(blocks);
  });

  test.each(chains)('from the saved vector: $name', ({ beginning, events, taken, blocks }) => {
    const read = events.map(
      (event): Event =>
        'bytes' in event ? { id: event.id, bytes: Buffer.from(event.bytes, 'base64') } : event,
    );
    expect(play(Buffer.from(beginnings[beginning]!, 'base64'), read)).toEqual({ taken, blocks });
  });
});

test('a second copy of the record that starts the Fabric chain is not accepted as a transaction', () => {
  const first = Buffer.from(beginnings[0]!, 'base64');
  expect(play(first, [{ id: 'second', bytes: first }])).toEqual({ taken: [false], blocks: [] });
});

test.each([
  [
    '{"channel":"trial","config":0,"fabric":2,"next":1,"previous":"00"}\n',
    'does not contain a Fabric channel',
  ],
  ['anything', 'does not contain a Fabric channel'],
])('a channel that starts with %j is rejected', (first, sentence) => {
  expect(() => begin(Buffer.from(first))).toThrow(sentence);
});
