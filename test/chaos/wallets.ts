/**
 * Eight processes withdraw from three keys while leaders are killed and paused. The check replays
 * the blocks without the key API, and compares them with what the processes reported.
 */
import { type ChannelClient, jsonOf } from '@cairn/client';
import { startCluster } from '../support/cluster.ts';
import type { WalletEvent, Withdrawal } from './wallet-client.ts';
import { failLeaders, runWorkers, tally } from './workers.ts';

const accounts = ['account-1', 'account-2', 'account-3'];

export interface WalletOptions {
  readonly seconds: number;
  readonly orderers: number;
  readonly everySeconds: number;
  /** The CLI of another release, which the orderers start with. */
  readonly program?: string;
}

export async function runWallets(options: WalletOptions, say: (line: string) => void) {
  const cluster = await startCluster(options);
  try {
    const upgraded =
      options.program === undefined ? [] : cluster.names.filter((_, at) => at % 2 === 1);
    for (const name of upgraded) {
      await cluster.stop(name);
      cluster.upgrade(name);
      await cluster.start(name);
    }
    const endMs = Date.now() + options.seconds * 1_000;
    const [faults, reported] = await Promise.all([
      failLeaders(cluster, endMs, options.everySeconds, say),
      runWorkers<Withdrawal>(cluster, 'chaos/wallet-client.js', [String(endMs), ...accounts]),
    ]);
    const applied = reported.filter(({ version }) => version !== null);
    return {
      upgraded,
      faults: tally(faults),
      deposits: applied.filter(({ amount }) => amount > 0).length,
      withdrawals: applied.filter(({ amount }) => amount < 0).length,
      declined: reported.length - applied.length,
      retried: tally(reported.flatMap(({ errors }) => errors)),
      violations: await findViolations((await cluster.sdk()).channel('mychannel'), applied),
    };
  } finally {
    await cluster.close();
  }
}

async function findViolations(channel: ChannelClient, applied: readonly Withdrawal[]) {
  const violations: string[] = [];
  const unseen = new Map(applied.map((each) => [each.eventId, `${each.account}@${each.version}`]));
  const states = new Map(accounts.map((account) => [account, { version: 0, balance: 0 }]));
  for await (const { transactions } of channel.blocks({ kind: 'data' })) {
    for (const transaction of transactions) {
      const { id } = transaction;
      const { eventId, amount } = jsonOf(transaction) as WalletEvent;
      const [account = '', version] = id.split('@');
      const state = states.get(account)!;
      state.balance += amount;
      if (Number(version) !== ++state.version) violations.push(`${id} is out of sequence`);
      if (state.balance < 0) violations.push(`${id} overdraws the account`);
      if (unseen.get(eventId) !== id) violations.push(`${id} doubles ${eventId}, or was declined`);
      unseen.delete(eventId);
    }
  }
  return [...violations, ...[...unseen.keys()].map((eventId) => `${eventId} was lost`)];
}
