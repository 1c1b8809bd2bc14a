/** Derives a chain from the contents of a Cairn channel. */
import { type DerivedBlock, hashOf } from '../../src/blocks.ts';
import { begin, derive, processConfigBlock } from '../../src/derivation.ts';
import type { Event } from './scenarios.ts';

interface Played {
  readonly taken: readonly boolean[];
  readonly blocks: readonly { readonly count: number; readonly hash: string }[];
}

export function play(first: Buffer, events: readonly Event[]): Played {
  const state = begin(first);
  const taken: boolean[] = [];
  const blocks: DerivedBlock[] = [];
  for (const event of events) {
    if ('config' in event) {
      blocks.push(...processConfigBlock(state, event.config === 'recovered'));
      continue;
    }
    const { before, after, rejection } = derive(state, event.id, event.bytes);
    taken.push(rejection === null);
    blocks.push(...before, ...after);
  }
  return {
    taken,
    blocks: blocks.map(({ header, transactions }) => ({
      count: transactions.length,
      hash: hashOf(header).toString('hex'),
    })),
  };
}
