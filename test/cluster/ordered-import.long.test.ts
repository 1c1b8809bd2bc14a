/**
 * Imports numbered rows while leaders are killed and replaced, and checks their order in the ledger.
 * CAIRN_CAMPAIGN=full imports a million rows through 20 leader changes.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { textOf } from '@cairn/client';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairnHere, cairnProgram, environmentWithoutSettings } from '../support/command.ts';
import { until } from '../support/until.ts';

const isFull = process.env.CAIRN_CAMPAIGN === 'full';
const [CHANGES, ROWS_PER_CHANGE] = isFull ? [20, 50_000] : [4, 12_000];
const ROWS = CHANGES * ROWS_PER_CHANGE;
const PATIENCE_MS = 120_000;
/** Small blocks spread each request over many blocks, so that a leader change interrupts it. */
const DEFINITION = 'channel: mychannel\nbatch:\n  maxTransactions: 200\n';

async function killLeader(cluster: TestCluster, leader: string): Promise<void> {
  await cluster.kill(leader);
  await cluster.start(leader);
}

async function transferLeadership(cluster: TestCluster, leader: string): Promise<void> {
  const target = cluster.names.find((name) => name !== leader)!;
  const words = ['member', 'transfer-leader', target, '-c', 'mychannel'];
  // A transfer fails while its target is catching up after a restart.
  const transfer = async () => (await cairnHere([...words, '--dir', cluster.directory])).exitCode;
  await until(`${target} is the leader`, async () => (await transfer()) === 0, PATIENCE_MS);
}

test(`${ROWS} rows keep their order through ${CHANGES} leader kills and transfers`, async () => {
  const cluster = await startCluster({ orderers: 3, channels: { mychannel: DEFINITION } });
  onTestFinished(() => cluster.close());
  const channel = (await cluster.sdk()).channel('mychannel');
  const words = ['submit', '-c', 'mychannel', '--lines', '-', '--id-prefix', 'row'];
  const importer = spawn(
    process.execPath,
    [cairnProgram, ...words, '--timeout-ms', `${PATIENCE_MS}`, '--dir', cluster.directory],
    { env: environmentWithoutSettings() },
  );
  onTestFinished(() => void importer.kill('SIGKILL'));
  const ended = Promise.all([
    once(importer, 'close'),
    text(importer.stdout),
    text(importer.stderr),
  ]);

  for (let change = 0; change < CHANGES; change++) {
    const first = change * ROWS_PER_CHANGE;
    const leader = await cluster.waitForLeader();
    const rows = Array.from({ length: ROWS_PER_CHANGE }, (_, at) => `row ${first + at}\n`);
    importer.stdin.write(rows.join(''));
    // Ids contain the line number, which starts at 1.
    const id = `row-${String(first + 1).padStart(9, '0')}`;
    const hasBegun = () => channel.lookup(id).catch(() => null);
    await until(`row ${first} is committed`, hasBegun, PATIENCE_MS);
    await (change % 2 === 0 ? transferLeadership : killLeader)(cluster, leader);
  }
  importer.stdin.end();
  const [[exitCode], , stderr] = await ended;
  expect(exitCode, stderr).toBe(0);

  let count = 0;
  const terms = new Set<number>();
  for await (const { transactions, term } of channel.blocks({ kind: 'data' })) {
    const rows = transactions.map((transaction) => textOf(transaction));
    expect(rows).toEqual(rows.map((_, at) => `row ${count + at}`));
    count += rows.length;
    terms.add(term);
  }
  expect(count).toBe(ROWS);
  // The import may finish before the last change takes effect.
  expect(terms.size).toBeGreaterThan(CHANGES / 2);
}, 3_600_000);
