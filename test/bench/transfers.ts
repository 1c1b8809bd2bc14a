/**
 * `transfers`: the latency of a transfer from an account with a long history and from a new account,
 * beside a lone submission and the same transfers in PostgreSQL. All of them take turns.
 *
 * All data is stored in `TMPDIR`, which must be on a disk.
 */
import { tmpdir } from 'node:os';
import { type ChannelClient, isReceipt, jsonOf, type Submission } from '@cairn/client';
import pg from 'pg';
import { startCluster } from '../support/cluster.ts';
import { startPostgres } from '../support/postgres-server.ts';
import { type Bench, say } from './bench.ts';
import { readFlags, type Values } from './options.ts';
import { describeMachine } from './support/machine.ts';
import { formatSpread, spreadOf } from './support/statistics.ts';

const flags = {
  versions: { value: 10_000, meaning: 'versions of the account with a long history' },
  between: { value: 19, meaning: 'other transactions between two of those versions' },
  rounds: { value: 5, meaning: 'measured rounds, after two rounds of warm-up' },
  calls: { value: 100, meaning: 'sequential calls of each kind per round' },
};
type Options = Values<typeof flags>;

export const transfersBench: Bench = {
  name: 'transfers',
  summary: 'a transfer between two keys, beside a lone submit and the same transfer in PostgreSQL',
  flags,
  run: async (words) => runTransfers(readFlags(flags, words)),
};

const WARM_UP_ROUNDS = 2;
const BALANCE = 1_000_000_000;
const HOT = 'hot';
const openingEvent = JSON.stringify({ eventId: 'opening', balance: BALANCE });

interface Wallet {
  /** Creates an account with one event. */
  open(account: string): Promise<unknown>;
  transfer(id: string, from: string, to: string): Promise<unknown>;
}

async function runTransfers(options: Options): Promise<void> {
  for (const line of describeMachine(tmpdir())) say(line);
  const closers: (() => Promise<unknown>)[] = [];
  try {
    const server = await startPostgres({ settings: ['fsync = on'] });
    closers.push(() => server.close());
    const database = new pg.Client(server.address());
    await database.connect();
    closers.push(() => database.end());
    const mychannel = 'channel: mychannel\nbatch: { maxTransactions: 100 }\n';
    const cluster = await startCluster({ orderers: 3, channels: { mychannel } });
    closers.push(() => cluster.close());
    const channel = (await cluster.sdk()).channel('mychannel');
    say(`PostgreSQL ${server.sql('SHOW server_version')}; writing the histories`);
    const wallets = {
      Cairn: await cairnWallet(channel, options),
      PostgreSQL: await postgresWallet(database, options),
    };
    const rounds: Map<string, number>[] = [];
    for (let round = 1; round <= WARM_UP_ROUNDS + options.rounds; round++) {
      rounds.push(await measureRound(channel, wallets, round, options));
      say(`round ${round} of ${WARM_UP_ROUNDS + options.rounds}`);
    }
    report(rounds.slice(WARM_UP_ROUNDS));
  } finally {
    for (const close of closers.reverse()) await close();
  }
}

function* history({ versions, between }: Options): Generator<Submission> {
  for (let version = 1; version <= versions; version++) {
    yield { id: `${HOT}@${version}`, payload: openingEvent };
    for (let other = 0; other < between; other++) yield { payload: openingEvent };
  }
}

/** A transfer is two concurrent reads, and then one atomic batch. */
async function cairnWallet(channel: ChannelClient, options: Options): Promise<Wallet> {
  for await (const { outcome } of channel.submitMany(history(options), { untilCommitted: true })) {
    if (!isReceipt(outcome)) throw new Error(outcome.error.message);
  }
  const prepare = async (key: string, payment: string, amount: number) => {
    const newest = await channel.key(key).newest();
    const balance = (jsonOf(newest!) as { balance: number }).balance + amount;
    return { key, after: newest!.version, payload: JSON.stringify({ payment, amount, balance }) };
  };
  return {
    open: (account) => channel.key(account).append(openingEvent, { after: 0 }),
    async transfer(id, from, to) {
      const changes = await Promise.all([prepare(from, id, -1), prepare(to, id, 1)]);
      const payload = JSON.stringify({ from, to, amount: 1, status: 'paid' });
      await channel.submitAtomic([{ id, payload }, ...changes]);
    },
  };
}

/** Transfers with a single prepared statement, which takes one round trip and one commit. */
async function postgresWallet(database: pg.Client, options: Options): Promise<Wallet> {
  await database.query(`
    CREATE TABLE payments (id text PRIMARY KEY, source text, target text, amount bigint);
    CREATE TABLE accounts (id text PRIMARY KEY, version int, balance bigint CHECK (balance >= 0));
    CREATE TABLE events (account text, version int, payment text, amount bigint, balance bigint,
      PRIMARY KEY (account, version));
    INSERT INTO accounts VALUES ('${HOT}', ${options.versions}, ${BALANCE});
    INSERT INTO events SELECT CASE other WHEN 0 THEN '${HOT}' ELSE 'other-' || other END, version
      FROM generate_series(1, ${options.versions}) version, generate_series(0, ${options.between}) other;
    CHECKPOINT`);
  const opening = `WITH opened AS (INSERT INTO accounts VALUES ($1, 1, ${BALANCE}))
    INSERT INTO events VALUES ($1, 1, 'opening', ${BALANCE}, ${BALANCE})`;
  const text = `WITH payment AS (INSERT INTO payments VALUES ($1, $2, $3, 1)),
    changed AS (
      UPDATE accounts SET version = version + 1, balance = balance + amount
      FROM (VALUES ($2, -1), ($3, 1)) AS changes (account, amount) WHERE id = account
      RETURNING id, version, amount, balance)
    INSERT INTO events SELECT id, version, $1, amount, balance FROM changed`;
  return {
    open: (account) => database.query(opening, [account]),
    async transfer(...values) {
      const { rowCount } = await database.query({ name: 'transfer', text, values });
      if (rowCount !== 2) throw new Error(`The transfer changed ${rowCount} accounts.`);
    },
  };
}

/** Returns the median milliseconds of each kind of call. */
async function measureRound(
  channel: ChannelClient,
  wallets: Record<string, Wallet>,
  round: number,
  { calls }: Options,
): Promise<Map<string, number>> {
  const samples = new Map<string, number[]>();
  const measure = async (title: string, call: () => Promise<unknown>) => {
    const startMs = performance.now();
    await call();
    samples.set(title, [...(samples.get(title) ?? []), performance.now() - startMs]);
  };
  for (let call = 0; call < calls; call++) {
    const [from, to] = [`from-${round}-${call}`, `to-${round}-${call}`];
    await measure('Cairn, lone submit', () => channel.submit(openingEvent, { id: `lone-${from}` }));
    for (const [system, wallet] of Object.entries(wallets)) {
      await wallet.open(from);
      await wallet.open(to);
      const sources = Object.entries({ 'long history': HOT, 'new account': from });
      for (const [kind, source] of call % 2 === 0 ? sources : sources.reverse()) {
        await measure(`${system}, ${kind}`, () => wallet.transfer(`${source}-${to}`, source, to));
      }
    }
  }
  return new Map([...samples].map(([title, ms]) => [title, spreadOf(ms).median]));
}

function report(rounds: readonly Map<string, number>[]): void {
  const show = (value: (round: Map<string, number>) => number) =>
    formatSpread(spreadOf(rounds.map(value)), 2);
  for (const title of rounds[0]!.keys()) say(`${title}: ${show((round) => round.get(title)!)} ms`);
  const hot = 'Cairn, long history';
  for (const other of ['Cairn, new account', 'Cairn, lone submit', 'PostgreSQL, long history']) {
    say(`${hot} / ${other}: ${show((round) => round.get(hot)! / round.get(other)!)}`);
  }
}
