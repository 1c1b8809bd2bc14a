import { expect, test } from 'vitest';
import { runWallets } from './wallets.ts';

test('racing withdrawals are neither lost nor doubled, and never overdraw an account', async () => {
  const result = await runWallets({ seconds: 20, orderers: 3, everySeconds: 5 }, () => {});
  expect(result.violations).toEqual([]);
  expect(result.withdrawals).toBeGreaterThan(0);
}, 180_000);
