/** Compares the observations of the clients with a verified chain. */
import type { Chain } from './chain.ts';
import { type Observations, transactionItem, UPDATE_ID_PREFIX } from './observations.ts';

type Observed = Pick<Observations, 'receipts' | 'streams'>;

/** Returns one sentence for each problem. Requires that every write has a final outcome. */
export function checkChain(chain: Chain, observed: Observed): string[] {
  const receipts = observed.receipts.filter(({ channel }) => channel === chain.channel);
  const ids = new Set(receipts.map(({ id }) => id));
  const problems = [
    ...receipts
      .filter((receipt) => chain.submitted.get(receipt.id) !== transactionItem(receipt))
      .map((receipt) => `The chain lacks the receipt for ${transactionItem(receipt)}.`),
    ...[...chain.submitted]
      .filter(([id]) => !ids.has(id))
      .map(([, item]) => `No client has a receipt for ${item}.`),
    ...checkCounter(chain, [...ids].filter((id) => id.startsWith(UPDATE_ID_PREFIX)).length),
    ...checkStreams(chain, observed),
  ];
  return problems.map((problem) => `${chain.channel}: ${problem}`);
}

function checkCounter({ counters }: Chain, updates: number): string[] {
  const wrong = counters.findIndex((value, at) => value !== at + 1);
  if (wrong >= 0) return [`Version ${wrong + 1} of the busy key has the value ${counters[wrong]}.`];
  if (counters.length === updates) return [];
  return [`The busy key's counter is ${counters.length} after ${updates} updates.`];
}

function checkStreams(chain: Chain, { streams }: Observed): string[] {
  return streams
    .filter(({ channel }) => channel === chain.channel)
    .flatMap(({ name, content, items }) => {
      const expected = chain.items[content];
      const longer = items.length > expected.length ? items : expected;
      const at = longer.findIndex((_, index) => items[index] !== expected[index]);
      if (at < 0) return [];
      return [
        `${name} delivered ${items[at] ?? 'nothing'} instead of ${expected[at] ?? 'nothing'}.`,
      ];
    });
}
