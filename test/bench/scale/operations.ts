/**
 * Runs the operations of the manual on ledgers of several sizes, to find those that grow faster
 * than the ledger or block an orderer's event loop.
 *
 * The channel has one voter, and each copy is deleted before the next is made. The benchmark
 * therefore needs twice the size of the largest ledger on disk.
 */
import { randomUUID } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../support/ports.ts';
import { say } from '../bench.ts';
import { CairnCluster, type Orderer } from '../support/cairn-cluster.ts';
import { thisCheckout } from '../support/checkout.ts';
import { CHANNEL, submitAll, timeSeconds } from '../support/load.ts';
import { format } from '../support/report.ts';
import { diskBytes, waitUntilQuiet } from '../support/resources.ts';
import type { ScaleOptions } from './flags.ts';

const PAYLOAD_BYTES = 4_096;
/** Pruning is paced, so only this many blocks are timed. */
const PRUNED_BLOCKS = 512;
const POLL_MS = 250;
const TARGET = ['--channel', CHANNEL];

interface Ledger {
  readonly cluster: CairnCluster;
  readonly voter: Orderer;
  readonly genesis: string;
  /** The id of a transaction in the oldest data block. */
  readonly oldestId: string;
}

export async function measureOperations(folder: string, options: ScaleOptions): Promise<void> {
  for (const gigabytes of options.gigabytes.split(',').map(Number)) {
    say(`\noperations: ${gigabytes} GB of ${format(PAYLOAD_BYTES)}-byte payloads, one voter`);
    await CairnCluster.run({ folder }, async (cluster) => {
      await cluster.killOrderer(cluster.orderers[2]!);
      const ledger = await fill(cluster, gigabytes * 1e9);
      await measureQueries(ledger);
      await measureNewMember(ledger);
      await measureRestore(ledger);
      await measureArchive(ledger);
      await measure(ledger, 'channel remove', () =>
        cluster.cli('channel', 'remove', ...TARGET, '--yes'),
      );
      await measure(ledger, 'background work after it', () => waitUntilQuiet([ledger.voter]));
    });
    rmSync(folder, { recursive: true });
  }
}

/** Prints the duration of `work`, and the longest stall of any orderer's event loop during it. */
async function measure<Result>(
  { cluster }: Pick<Ledger, 'cluster'>,
  name: string,
  work: () => Promise<Result>,
): Promise<Result> {
  const takeStallsMs = () => cluster.orderers.map((orderer) => orderer.takeLongestStallMs());
  await Promise.all(takeStallsMs());
  let result: Result | undefined;
  const seconds = await timeSeconds(async () => {
    result = await work();
  });
  const stallMs = Math.max(...(await Promise.all(takeStallsMs())));
  say(`  ${name}: ${format(seconds, 1)} s, longest stall ${format(stallMs)} ms`);
  return result as Result;
}

async function fill(cluster: CairnCluster, bytes: number): Promise<Ledger> {
  const voter = cluster.orderers[0]!;
  await cluster.addChannel(CHANNEL, { voters: [voter.name] });
  const client = await cluster.connect();
  const channel = client.channel(CHANNEL);
  const oldestId = randomUUID();
  await channel.submit('first', { id: oldestId });
  const count = Math.ceil(bytes / PAYLOAD_BYTES);
  await measure({ cluster }, 'submit', () => submitAll(channel, count, PAYLOAD_BYTES, randomUUID));
  await client.close();
  await waitUntilQuiet([voter]);
  say(`  The data directory holds ${format(diskBytes(voter.directory) / 1e9, 1)} GB.`);
  const genesis = join(cluster.folder, 'genesis');
  await cluster.cli('fetch', '0', ...TARGET, '--out', genesis);
  return { cluster, voter, genesis, oldestId };
}

async function measureQueries(ledger: Ledger): Promise<void> {
  const { cluster, oldestId } = ledger;
  const commands = {
    status: ['status'],
    'channel info': ['channel', 'info'],
    'fetch by id': ['fetch', '--id', oldestId],
    prove: ['prove', oldestId],
    'follow --since': ['follow', '--since', '1d', '--count', '1'],
    'channel config set': ['channel', 'config', 'set', 'batch.maxTransactions=5000'],
    'channel freeze': ['channel', 'freeze'],
    'channel unfreeze': ['channel', 'unfreeze'],
    verify: ['verify'],
  };
  for (const [name, words] of Object.entries(commands)) {
    await measure(ledger, name, () => cluster.cli(...words, ...TARGET));
  }
}

async function measureNewMember(ledger: Ledger): Promise<void> {
  const { cluster, voter } = ledger;
  const learner = cluster.orderers[1]!;
  const height = await voter.gauge('cairn_ledger_height');
  const hasCaughtUp = async () => (await learner.gauge('cairn_ledger_height')) >= height;
  await measure(ledger, 'member add', async () => {
    await cluster.cli('member', 'add', learner.name, ...TARGET, '--learner', '--detach');
    await learner.waitFor('it caught up', hasCaughtUp, POLL_MS);
  });
  await measure(ledger, 'member remove and leave', async () => {
    await cluster.cli('member', 'remove', learner.name, ...TARGET);
    await cluster.cli('member', 'leave', learner.name, ...TARGET);
    await waitUntilQuiet([learner]);
  });
  await cluster.killOrderer(learner);
  rmSync(learner.directory, { recursive: true });
}

/** Discards the only voter's data, and recovers the channel from a backup. */
async function measureRestore(ledger: Ledger): Promise<void> {
  const { cluster, voter } = ledger;
  const backup = await measure(ledger, 'orderer backup', async () => {
    const to = join(cluster.folder, 'backups');
    return String((await cluster.cli('orderer', 'backup', voter.name, '--to', to)).path);
  });
  await voter.kill();
  await measure(ledger, 'start after a crash', () => start(voter));
  await voter.stop();
  await measure(ledger, 'start after a shutdown', () => start(voter));
  await voter.stop();
  await measure(ledger, 'orderer downgrade', () =>
    cluster.offlineCli('orderer', 'downgrade', voter.directory),
  );
  rmSync(voter.directory, { recursive: true });
  await measure(ledger, 'verify --data', () => cluster.offlineCli('verify', '--data', backup));
  await measure(ledger, 'orderer restore', () =>
    cluster.offlineCli('orderer', 'restore', backup, '--to', voter.directory),
  );
  rmSync(backup, { recursive: true });
  await voter.start(thisCheckout);
  const isOpen = async () => (await voter.gauge('cairn_ledger_height')) > 0;
  await voter.waitFor('it opened the channel', isOpen, POLL_MS);
  await measure(ledger, 'recover', () => cluster.cli('recover', ...TARGET, '--yes'));
}

async function measureArchive(ledger: Ledger): Promise<void> {
  const { cluster, voter, genesis, oldestId } = ledger;
  const directory = join(cluster.folder, 'archive');
  const state = join(cluster.folder, 'state');
  writeFileSync(state, await cluster.output('channel', 'info', ...TARGET, '--state'));
  const archive = ['archive', ...TARGET, '--to', directory, '--once', '--state', state];
  await measure(ledger, 'archive', () => cluster.cli(...archive));
  await measure(ledger, 'archive again', () => cluster.cli(...archive));
  await measure(ledger, 'archive --check', () => cluster.cli(...archive, '--check'));
  await measure(ledger, 'verify --archive', () =>
    cluster.offlineCli('verify', '--archive', directory, '--genesis', genesis, '--state', state),
  );
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const server = await cluster.startCli(['archive', '--to', directory, '--serve', address]);
  try {
    await voter.stop();
    await voter.startPruning(`http://${address}`);
    await voter.waitForProbe('/readyz');
    const isPruned = async () => (await voter.gauge('cairn_archive_kept_block')) >= PRUNED_BLOCKS;
    await measure(ledger, `prune ${PRUNED_BLOCKS} blocks`, () =>
      voter.waitFor('it pruned blocks', isPruned, POLL_MS),
    );
    await measure(ledger, 'fetch a pruned transaction', () =>
      cluster.cli('fetch', '--id', oldestId, ...TARGET),
    );
  } finally {
    await server.kill();
  }
}

async function start(orderer: Orderer): Promise<void> {
  await orderer.start(thisCheckout);
  await orderer.waitForProbe('/readyz');
}
