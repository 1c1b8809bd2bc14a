/** The wallets that the `updates` part compares. Each moves one cent from a customer to the merchant. */
import type { KeyVersion } from '@cairn/client';
import pg from 'pg';
import { connectWith } from '../support/checkout.ts';
import { CHANNEL } from '../support/load.ts';

export const MERCHANT = 'merchant';
export const OPENING_BALANCE = 1_000_000_000;
export const customerOf = (number: number): string => `customer-${number}`;

export type WalletPlan =
  | { readonly design: 'update'; readonly url: string; readonly checkout: string }
  | { readonly design: 'sql'; readonly url: string };

export interface Wallet {
  pay(id: string, from: string): Promise<unknown>;
  close(): Promise<unknown>;
}

const TIMEOUT_MS = 120_000;

export const balanceOf = ({ payload }: KeyVersion): number =>
  JSON.parse(Buffer.from(payload).toString()).balance;

const recordOf = (from: string) =>
  JSON.stringify({ from, to: MERCHANT, amount: 1, status: 'paid' });
const changesOf = (payment: string, newest: readonly (KeyVersion | null)[]) =>
  [-1, 1].map((amount, at) =>
    JSON.stringify({ payment, amount, balance: balanceOf(newest[at]!) + amount }),
  );

export async function openWallet(plan: WalletPlan, customers: number): Promise<Wallet> {
  if (plan.design === 'sql') return openSqlWallet(plan.url, customers);
  const client = await connectWith(plan.checkout, plan.url);
  const channel = client.channel(CHANNEL);
  await channel.key(MERCHANT).newest();
  return {
    pay: (id, from) =>
      channel.update({ id, keys: [from, MERCHANT], timeoutMs: TIMEOUT_MS }, (newest) => ({
        payload: recordOf(from),
        append: changesOf(id, newest),
      })),
    close: () => client.close(),
  };
}

export const SCHEMA = `
  CREATE TABLE payments (id text PRIMARY KEY, source text, target text, amount bigint);
  CREATE TABLE accounts (id text PRIMARY KEY, version int, balance bigint CHECK (balance >= 0));
  CREATE TABLE events (account text, version int, payment text, amount bigint, balance bigint,
    PRIMARY KEY (account, version));`;

const PAY = `WITH payment AS (INSERT INTO payments VALUES ($1, $2, $3, 1)),
  changed AS (
    UPDATE accounts SET version = version + 1, balance = balance + amount
    FROM (VALUES ($2, -1), ($3, 1)) AS changes (account, amount) WHERE id = account
    RETURNING id, version, amount, balance)
  INSERT INTO events SELECT id, version, $1, amount, balance FROM changed`;

/** A payment is one prepared statement. Each customer has a connection, up to a pool's usual size. */
async function openSqlWallet(url: string, customers: number): Promise<Wallet> {
  const max = Math.min(customers, 32);
  const pool = new pg.Pool({ connectionString: url, max, idleTimeoutMillis: 0 });
  const connections = await Promise.all(Array.from({ length: max }, () => pool.connect()));
  for (const connection of connections) connection.release();
  return {
    pay: (id, from) => pool.query({ name: 'pay', text: PAY, values: [id, from, MERCHANT] }),
    close: () => pool.end(),
  };
}
