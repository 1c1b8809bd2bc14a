/** `block`: the fixed cost of a block with one transaction, as exact counts and after a start. */
import type { Bench } from '../bench.ts';
import { dataFolder, parseChoice, parseCounts, readFlags } from '../options.ts';
import { checkoutsOf, otherCheckout } from '../support/checkout.ts';
import { withWorkspace } from '../support/workspace.ts';
import { reportCounts } from './counts.ts';
import { reportWarmUp } from './warm-up.ts';

const PARTS = ['warm-up', 'counts'] as const;

const flags = {
  parts: { value: PARTS.join(), meaning: 'the parts to run' },
  rounds: { value: 3, meaning: 'warm-up: the number of clusters to start' },
  'pause-ms': { value: '1,50', meaning: 'counts: the pauses between a receipt and the next write' },
  top: { value: 0, meaning: 'counts: list this many of the most frequently called functions' },
  against: otherCheckout,
  folder: dataFolder,
};

export const blockBench: Bench = {
  name: 'block',
  summary: 'functions and calls per block, and the first 4,000 writes after a start',
  flags,
  async run(words) {
    const values = readFlags(flags, words);
    const parts = values.parts.split(',').map((part) => parseChoice('parts', part, PARTS));
    const pausesMs = parseCounts('pause-ms', values['pause-ms']);
    const checkouts = checkoutsOf(values.against);
    if (parts.includes('warm-up'))
      await withWorkspace(values.folder, ({ folder }) =>
        reportWarmUp(folder, checkouts, values.rounds),
      );
    // Counting disables the optimizer of this process, so it comes last.
    if (parts.includes('counts')) await reportCounts(checkouts, { pausesMs, top: values.top });
  },
};
