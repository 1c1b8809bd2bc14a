/**
 * One process of `wallets.ts`. It withdraws from random accounts until the given time, and prints
 * one line of JSON per finished withdrawal.
 */
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { CairnError, connect, jsonOf } from '@cairn/client';

export interface WalletEvent {
  readonly eventId: string;
  readonly amount: number;
}

export interface Withdrawal extends WalletEvent {
  readonly account: string;
  /** Null if the withdrawal was declined for insufficient funds. */
  readonly version: number | null;
  /** The codes of the errors that were retried. */
  readonly errors: readonly string[];
}

const [directory = '', name = '', endMs = '', ...accounts] = process.argv.slice(2);
process.env.CAIRN_DIR = directory;
const client = await connect();
const histories = new Map(accounts.map((account): [string, WalletEvent[]] => [account, []]));

/** Shorter than an election, so that failovers produce unknown outcomes. */
const timeoutMs = 700;

async function withdraw(account: string, event: WalletEvent, errors: string[]) {
  const key = client.channel('mychannel').key(account);
  const events = histories.get(account)!;
  for (;;) {
    try {
      for await (const entry of key.history({ after: events.length, timeoutMs })) {
        events.push(jsonOf(entry) as WalletEvent);
      }
      const earlier = events.findIndex(({ eventId }) => eventId === event.eventId);
      if (earlier >= 0) return earlier + 1;
      if (events.reduce((sum, { amount }) => sum + amount, event.amount) < 0) return null;
      return (await key.append(JSON.stringify(event), { after: events.length, timeoutMs })).version;
    } catch (error) {
      if (!(error instanceof CairnError)) throw error;
      if (error.code !== 'VERSION_CONFLICT' && !error.retryable) throw error;
      errors.push(error.code);
    }
  }
}

for (let count = 1; Date.now() < Number(endMs); count++) {
  const account = accounts[randomInt(accounts.length)]!;
  // The first client also makes deposits, which total less than the clients try to withdraw.
  const amount = name === 'client0' && count % 2 === 0 ? 60 : -5;
  const event = { eventId: `${name}-${count}`, amount };
  const errors: string[] = [];
  const version = await withdraw(account, event, errors);
  const result: Withdrawal = { ...event, account, version, errors };
  process.stdout.write(`${JSON.stringify(result)}\n`);
  // Waking at the same moments makes the clients race.
  await sleep(400 - (Date.now() % 400));
}
await client.close();
