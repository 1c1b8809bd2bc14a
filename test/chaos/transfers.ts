/**
 * Eight processes transfer between ten accounts with atomic batches, and repeat each other's
 * payments, while leaders are killed and paused. With `program`, the orderers start with another
 * release and are upgraded one at a time, so that old and new leaders alternate. In the `update`
 * design, four processes have eight callers each, and one account takes part in most payments.
 */
import type { ChannelClient } from '@cairn/client';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { check, readChain } from './checker.ts';
import { collectChains, leadersInLogs } from './collect.ts';
import { History } from './history.ts';
import { LAST_ID, settle } from './settle.ts';
import { checkTransfers, type Observation, type Submission } from './transfer-checker.ts';
import type { WalletOptions } from './wallets.ts';
import { failLeaders, runWorkers, tally } from './workers.ts';

const CHANNEL = 'mychannel';
const OPENING_BALANCE = 100;
const accounts = Array.from({ length: 10 }, (_, at) => `account-${at}`);
/** Each block limit leaves room for part of a transfer, which tempts the leader to split a batch. */
const designs = {
  atomic: { worker: 'chaos/transfer-client.js', workers: 8, maxTransactions: 7 },
  update: { worker: 'chaos/update-client.js', workers: 4, maxTransactions: 19 },
};

export async function runTransfers(
  options: WalletOptions,
  say: (line: string) => void,
  design: keyof typeof designs = 'atomic',
) {
  const { worker, workers, maxTransactions } = designs[design];
  const batch = `batch: { maxTransactions: ${maxTransactions} }`;
  const channels = { [CHANNEL]: `channel: ${CHANNEL}\n${batch}\n` };
  const cluster = await startCluster({ ...options, channels });
  try {
    const channel = (await cluster.sdk()).channel(CHANNEL);
    const openings = await Promise.all(accounts.map((account) => open(channel, account)));
    const endMs = Date.now() + options.seconds * 1_000;
    const upgrade = new RollingUpgrade(cluster, options, say);
    const [, reported] = await Promise.all([
      failLeaders(cluster, endMs, options.everySeconds, say, (leader) => upgrade.step(leader)),
      runWorkers<Observation>(cluster, worker, [String(endMs), ...accounts], workers),
    ]);
    say('all workers have exited; reading the chain from every orderer and every directory');
    const { chain, faults } = await verifiedChain(cluster, channel);
    const replies = reported.flatMap((each) => (each.kind === 'submission' ? [each.reply] : []));
    const count = (text: string) => chain.filter(({ payload }) => payload.includes(text)).length;
    return {
      failedLeaders: tally(upgrade.failedLeaders),
      upgraded: upgrade.upgraded,
      paid: count('"paid"'),
      declined: count('"declined"'),
      observations: tally(reported.map(({ kind }) => kind)),
      replies: tally(replies.map((each) => (each.kind === 'rejected' ? each.code : each.kind))),
      violations: [...faults, ...checkTransfers(chain, [...openings, ...reported])],
    };
  } finally {
    await cluster.close();
  }
}

export const runUpdates = (options: WalletOptions, say: (line: string) => void) =>
  runTransfers(options, say, 'update');

async function open(channel: ChannelClient, account: string): Promise<Submission> {
  const id = `${account}@1`;
  const payload = JSON.stringify({ amount: OPENING_BALANCE, balance: OPENING_BALANCE });
  const places = [await channel.submit(payload, { id, timeoutMs: 60_000 })];
  const reply = { kind: 'committed', places } as const;
  return { kind: 'submission', items: [{ id, payload }], reply, endedMs: Date.now() };
}

/** Stops the cluster, verifies and compares all copies of the chain, and returns its content. */
async function verifiedChain(cluster: TestCluster, channel: ChannelClient) {
  const history = new History();
  const chains = await collectChains(cluster, CHANNEL, await settle(cluster, channel, history));
  const leaders = leadersInLogs(cluster, CHANNEL);
  const faults = check({ history, chains, served: [], leaders, strangersAllowed: true });
  const [first = []] = chains.values();
  const all = [...readChain(first).transactions].map(([id, found]) => ({ id, ...found }));
  return {
    chain: all.filter(({ id }) => id !== LAST_ID),
    faults: faults.map(({ sentence }) => sentence),
  };
}

/** Spreads the upgrades over the run, so that it has a phase with each mix of releases. */
class RollingUpgrade {
  readonly upgraded: string[] = [];
  /** The release that each killed or paused leader was running. */
  readonly failedLeaders: ('previous release' | 'this release')[] = [];
  readonly #cluster: TestCluster;
  readonly #say: (line: string) => void;
  readonly #waiting: string[];
  readonly #phaseMs: number;
  readonly #startMs = Date.now();

  constructor(cluster: TestCluster, options: WalletOptions, say: (line: string) => void) {
    this.#cluster = cluster;
    this.#say = say;
    this.#waiting = options.program === undefined ? [] : [...cluster.names];
    this.#phaseMs = (options.seconds * 1_000) / cluster.names.length;
  }

  /** Runs between faults, so that at most one orderer is down at a time. */
  async step(failedLeader: string): Promise<void> {
    const isOld = this.#waiting.includes(failedLeader);
    this.failedLeaders.push(isOld ? 'previous release' : 'this release');
    // The first phase is short, because no batch commits until an orderer is upgraded.
    const dueMs = this.#startMs + this.upgraded.length * this.#phaseMs;
    const name = Date.now() < dueMs ? undefined : this.#waiting.shift();
    if (name === undefined) return;
    await this.#cluster.stop(name);
    this.#cluster.upgrade(name);
    await this.#cluster.start(name);
    this.upgraded.push(name);
    this.#say(`upgraded ${name}`);
  }
}
