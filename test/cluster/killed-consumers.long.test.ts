/**
 * Kills the manual's two filtered consumers while payments are committed. After every kill, a
 * consumer's saved state must be exactly the matching transactions up to its saved position.
 */
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { AtomicItem, ChannelClient } from '@cairn/client';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { exampleAt, PYTHON, run, runPython } from '../cli/other-languages.ts';
import { checkout } from '../docs/checkout.ts';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { type GuardedCommand, startGuarded } from '../support/guarded-process.ts';
import { until } from '../support/until.ts';

const KILLS = 20;
const WRITERS = 3;
const PATIENCE_MS = 60_000;

let cluster: TestCluster;
let channel: ChannelClient;
let directory: string;
/** The matching transactions, from their receipts. Each is `id payload`. */
const committed: { block: number; index: number; entry: string }[] = [];
const versions = new Map<string, number>();
let payments = 0;

beforeAll(async () => {
  cluster = await startCluster({ orderers: 3 });
  channel = (await cluster.sdk()).channel('mychannel');
  directory = join(cluster.directory, 'consumers');
  mkdirSync(directory);
  symlinkSync(join(checkout, 'node_modules'), join(directory, 'node_modules'));
}, 120_000);
afterAll(() => cluster?.close(), 60_000);

/** Two of three batches have three matches, which other transactions separate. */
async function pay(writer: number): Promise<void> {
  const id = `payment-${++payments}`;
  const prefix = payments % 3 === 0 ? 'voucher' : 'account';
  const keys = [`${prefix}-${writer}a`, `fees-${writer}`, `${prefix}-${writer}b`];
  const items: AtomicItem[] = [...keys, `${prefix}-${writer}c`].map((key) => {
    const after = versions.get(key) ?? 0;
    versions.set(key, after + 1);
    return { key, after, payload: id };
  });
  const batch = [{ id: `account-${id}`, payload: id }, ...items];
  for (const receipt of await channel.submitAtomic(batch, { timeoutMs: PATIENCE_MS })) {
    const { block, index, version } = receipt;
    const isMatch = version !== undefined && receipt.id.startsWith('account-');
    if (isMatch) committed.push({ block, index, entry: `${receipt.id} ${id}` });
  }
}

const entriesUpTo = (number: number): string[] =>
  committed
    .filter(({ block }) => block <= number)
    .sort((one, other) => one.block - other.block || one.index - other.index)
    .map(({ entry }) => entry);

interface Saved {
  readonly position: number;
  readonly entries: readonly string[];
}

async function killRepeatedly(
  command: Omit<GuardedCommand, 'outputFile'>,
  readSaved: () => Promise<Saved>,
): Promise<void> {
  let isWriting = true;
  const writing = Promise.all(
    Array.from({ length: WRITERS }, async (_, writer) => {
      while (isWriting) await pay(writer).then(() => sleep(20));
    }),
  );
  onTestFinished(() => {
    isWriting = false;
  });
  const start = async () => {
    const consumer = await startGuarded({ ...command, outputFile: join(directory, 'output') });
    onTestFinished(() => consumer.kill());
    const prints = (text: string, skipped = 0) =>
      until(
        `the consumer prints ${text}`,
        () => {
          expect(consumer.isRunning(), consumer.output()).toBe(true);
          return consumer.output().includes(text, skipped);
        },
        PATIENCE_MS,
      );
    await prints('account-');
    return { consumer, prints };
  };
  const states: Saved[] = [];
  for (let kill = 0; kill < KILLS; kill++) {
    const { consumer, prints } = await start();
    if (kill === KILLS / 2) {
      // This orderer is the gateway of the REST consumer, and the other one is the leader.
      for (const name of new Set(['orderer1', await cluster.waitForLeader()])) {
        await cluster.kill(name);
        await cluster.start(name);
      }
      await prints('account-', consumer.output().length);
    }
    const before = states.at(-1)?.position ?? 0;
    const hasAdvanced = async () => (await readSaved()).position > before;
    await until('the consumer saves a new position', hasAdvanced, PATIENCE_MS);
    await sleep(Math.random() * 30);
    await consumer.kill();
    states.push(await readSaved());
  }
  const { consumer } = await start();
  isWriting = false;
  await writing;
  // A block without a match shows that progress is saved too.
  const { block: last } = await channel.submit('end');
  await until(
    'the consumer catches up',
    async () => (await readSaved()).position >= last,
    PATIENCE_MS,
  );
  await consumer.kill();
  states.push(await readSaved());
  for (const { position, entries } of states) expect(entries).toEqual(entriesUpTo(position));
  expect(states.at(-1)!.entries).toHaveLength(committed.length);
}

test('a library consumer that is killed 20 times gets every match once, in whole batches', async () => {
  const page = readFileSync(join(checkout, 'packages', 'client', 'README.md'), 'utf8');
  const programs = [...page.matchAll(/^```ts\n(.*?)^```$/gms)].map(([, code = '']) => code);
  const example = programs.find((code) => code.includes('followTransactions'))!;
  // The example keeps only the newest payload of each key, which would hide a duplicate.
  const recording = example.replace(
    /^ +state\.accounts\[.*$/m,
    "(state.entries ??= []).push([entry.key + '@' + entry.version, entry.payload].join(' '));",
  );
  expect(recording).not.toBe(example);
  const [program, stateFile] = [join(directory, 'follow.mjs'), join(directory, 'accounts.json')];
  writeFileSync(program, `process.chdir(${JSON.stringify(directory)});\n${recording}`);
  const environment = { ...process.env, CAIRN_DIR: cluster.directory };
  await killRepeatedly(
    { command: process.execPath, parameters: [program], environment },
    async () => {
      if (!existsSync(stateFile)) return { position: 0, entries: [] };
      const { position, entries = [] } = JSON.parse(readFileSync(stateFile, 'utf8'));
      return { position: position.number, entries };
    },
  );
}, 600_000);

const DUMP = `
import json, sqlite3, sys
database = sqlite3.connect(sys.argv[1], timeout=60)
database.execute("BEGIN")
[(event_id,)] = database.execute("SELECT event_id FROM positions")
rows = database.execute("SELECT key, version, payload FROM transactions ORDER BY rowid")
entries = [f"{key}@{version} {payload.decode()}" for key, version, payload in rows]
print(json.dumps({"position": int(event_id.split(":")[0]), "entries": entries}))`;

test.skipIf(!existsSync(PYTHON))(
  'follow.py that is killed 20 times gets every match once, in whole batches',
  async () => {
    const database = join(directory, 'accounts.db');
    const words = [cluster.place('orderer1').http, 'mychannel', database, 'account-'];
    await killRepeatedly(
      { command: PYTHON, parameters: [exampleAt('follow.py'), ...words] },
      async () =>
        JSON.parse((await run(PYTHON, ['-c', DUMP, database], { maxBuffer: 2 ** 26 })).stdout),
    );

    await expect(runPython('follow.py', words.slice(0, -1))).rejects.toMatchObject({
      stderr: expect.stringContaining('Use a new database'),
    });
    const update = `database.execute("UPDATE positions SET event_id = '1:${'0'.repeat(64)}'")`;
    const open =
      'import sqlite3, sys; database = sqlite3.connect(sys.argv[1], isolation_level=None)';
    await run(PYTHON, ['-c', `${open}; ${update}`, database]);
    await expect(runPython('follow.py', words)).rejects.toMatchObject({
      stderr: expect.stringMatching(/^Rejected: CHANNEL_MISMATCH/m),
    });
  },
  600_000,
);
