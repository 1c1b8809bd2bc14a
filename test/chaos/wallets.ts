/**
 * Eight processes withdraw from three keys while leaders are killed and paused. The check replays
 * the blocks without the key API, and compares them with what the processes reported.
 */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ChannelClient, jsonOf } from '@cairn/client';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairnProgram, environmentWithoutSettings } from '../support/command.ts';
import { startGuarded } from '../support/guarded-process.ts';
import type { WalletEvent, Withdrawal } from './wallet-client.ts';

const CLIENTS = 8;
const PAUSE_MS = 3_000;
const accounts = ['account-1', 'account-2', 'account-3'];
const clientProgram = join(dirname(cairnProgram), '../../../test/dist', 'chaos/wallet-client.js');

export interface WalletOptions {
  readonly seconds: number;
  readonly orderers: number;
  readonly everySeconds: number;
  /** The CLI of another release, which runs every second orderer. */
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
    const clients = Array.from({ length: CLIENTS }, (_, at) =>
      runClient(cluster, `client${at}`, endMs),
    );
    const [faults, ...reports] = await Promise.all([
      disturb(cluster, endMs, options.everySeconds, say),
      ...clients,
    ]);
    const reported = reports.flat();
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

function tally(names: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const name of names.toSorted()) counts[name] = (counts[name] ?? 0) + 1;
  return counts;
}

async function runClient({ directory }: TestCluster, name: string, endMs: number) {
  const outputFile = join(directory, `${name}.log`);
  const client = await startGuarded({
    command: process.execPath,
    parameters: [clientProgram, directory, name, String(endMs), ...accounts],
    outputFile,
    environment: environmentWithoutSettings(),
  });
  const exitCode = await client.ended;
  const output = readFileSync(outputFile, 'utf8');
  if (exitCode !== 0) throw new Error(`${name} exited with ${exitCode}: ${output.slice(-2_000)}`);
  const lines = output.split('\n').filter((line) => line !== '');
  return lines.map((line) => JSON.parse(line) as Withdrawal);
}

/** Alternately kills and pauses the leader. Returns a description of each fault. */
async function disturb(
  cluster: TestCluster,
  endMs: number,
  everySeconds: number,
  say: (line: string) => void,
) {
  const faults: string[] = [];
  while (Date.now() + everySeconds * 1_000 < endMs) {
    await sleep(everySeconds * 1_000);
    const leader = await cluster.waitForLeader();
    const isKilled = faults.length % 2 === 0;
    faults.push(`${isKilled ? 'killed' : 'paused'} ${leader}`);
    say(faults.at(-1)!);
    if (isKilled) {
      await cluster.kill(leader);
      await cluster.start(leader);
    } else {
      cluster.pause(leader);
      await sleep(PAUSE_MS);
      cluster.continue(leader);
    }
  }
  return faults;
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
