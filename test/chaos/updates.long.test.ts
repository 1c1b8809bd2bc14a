/** CAIRN_CAMPAIGN=full runs for five minutes. */
import { expect, test } from 'vitest';
import { runUpdates } from './transfers.ts';

const seconds = process.env.CAIRN_CAMPAIGN === 'full' ? 300 : 15;

test(
  'four processes that update a busy key keep the sum and decide each payment once while leaders fail',
  async ({ annotate }) => {
    const result = await runUpdates({ seconds, orderers: 3, everySeconds: 4 }, () => {});
    await annotate(JSON.stringify(result));
    expect(result.violations).toEqual([]);
    expect(result.paid).toBeGreaterThan(0);
  },
  (seconds + 180) * 1_000,
);
