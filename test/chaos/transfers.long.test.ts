import { expect, test } from 'vitest';
import { runTransfers } from './transfers.ts';

test('racing transfers are atomic and applied once while leaders fail', async () => {
  const result = await runTransfers({ seconds: 20, orderers: 3, everySeconds: 3 }, () => {});
  expect(result.violations).toEqual([]);
  expect(result.paid).toBeGreaterThan(0);
}, 180_000);
