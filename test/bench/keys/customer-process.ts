/** A worker whose customers each pay again as soon as their last payment is decided. */
import { randomUUID } from 'node:crypto';
import { serve } from '../support/worker.ts';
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

async function run(plan: WalletPlan, { customers, seconds }: CustomerRequest) {
  const wallet = await openWallet(plan, customers.length);
  const latenciesMs: number[] = [];
  let paidInTime = 0;
  const cpuBefore = process.cpuUsage();
  const endMs = performance.now() + seconds * 1_000;
  const payRepeatedly = async (customer: number) => {
    for (let sentMs = performance.now(); sentMs < endMs;) {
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
  return { latenciesMs, paidInTime, cpuUs: user + system } satisfies CustomerReport;
}

await serve(async (plan: WalletPlan) => (request: CustomerRequest) => run(plan, request));
