/**
 * A process of customers, each of which pays again as soon as its last payment is decided. It stays
 * up between measurements, so that its code stays optimized, and exits when the benchmark does.
 */
import { randomUUID } from 'node:crypto';
import { customerOf, openWallet, type WalletPlan } from './wallets.ts';

export interface CustomerRequest {
  readonly customers: readonly number[];
  readonly seconds: number;
}

export interface CustomerReport {
  /** Includes the payments that were still open when the time ended. */
  readonly latenciesMs: readonly number[];
  readonly paidInTime: number;
  readonly cpuUs: number;
}

process.on('disconnect', () => process.exit());
const plan = JSON.parse(process.argv[2]!) as WalletPlan;

// A failed payment is an unhandled rejection, which ends this process and fails the benchmark.
process.on('message', async ({ customers, seconds }: CustomerRequest) => {
  const wallet = await openWallet(plan, customers.length);
  const latenciesMs: number[] = [];
  let paidInTime = 0;
  const cpuBefore = process.cpuUsage();
  const endMs = performance.now() + seconds * 1_000;
  const payRepeatedly = async (customer: number) => {
    for (let sentMs = performance.now(); sentMs < endMs; ) {
      await wallet.pay(randomUUID(), customerOf(customer));
      const nowMs = performance.now();
      latenciesMs.push(nowMs - sentMs);
      if (nowMs <= endMs) paidInTime++;
      sentMs = nowMs;
    }
  };
  await Promise.all(customers.map(payRepeatedly));
  const { user, system } = process.cpuUsage(cpuBefore);
  await wallet.close();
  process.send!({ latenciesMs, paidInTime, cpuUs: user + system } satisfies CustomerReport);
});
