/** The rows of the `age` benchmark that start, replace or repair an orderer. */
import { randomInt } from 'node:crypto';
import { rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Disk, renumberData, SCRUB_PARTS, Store, withLmdbDisk } from '@cairn/store';
import { fatal as rethrow } from '../../support/fatal.ts';
import type { Orderer } from '../support/cairn-cluster.ts';
import { copyDataFile } from '../support/ledger/data-files.ts';
import { keyOf, unverifiedRecord } from '../support/ledger/records.ts';
import { evictFromCache, ioBytes } from '../support/resources.ts';
import { spreadOf } from '../support/statistics.ts';
import { type Cost, type OldCluster, outputOf } from './old-cluster.ts';
import type { Figures } from './results.ts';

const HEIGHT = 'cairn_ledger_height';
const GAP_BLOCKS_MAX = 30_000;
/** An older release can take an hour to restore a pruned ledger, and reports no progress. */
const BASELINE_RESTORE_WINDOWS = 4;

/** Changes the data of a stopped orderer. `change` calls `done` once its writes are durable. */
export async function changeStore(
  { directory }: Orderer,
  change: (opened: { disk: Disk; store: Store }, done: () => void) => void,
): Promise<void> {
  await withLmdbDisk({ directory, fatal: rethrow }, (disk) => {
    const store = Store.open(disk, { directory: () => 1 });
    return new Promise<void>((done) => change({ disk, store }, done));
  });
}

const channelOf = (store: Store) => store.channel(store.channels()[0]!.channelId);

export async function measureStarts(cluster: OldCluster, figures: Figures): Promise<void> {
  const { voter, ledger, candidate } = cluster;
  const startCold = async () => {
    evictFromCache(voter.directory);
    const cost = await cluster.measure(() => cluster.start(voter));
    return { ...cost, megabytes: ioBytes(voter.pid, 'read_bytes') / 1e6 };
  };
  const clean: (Cost & { megabytes: number })[] = [];
  const crashed: typeof clean = [];
  let holdMs = 0;
  for (let round = 0; round < candidate.starts; round++) {
    clean.push(await startCold());
    await voter.kill();
    crashed.push(await startCold());
    await sleep((candidate.windowSeconds * 1_000) / candidate.starts);
    holdMs = Math.max(holdMs, cluster.takeHoldMs());
    await cluster.stopVoter();
  }
  const report = (operation: string, starts: typeof clean): number => {
    const median = (field: keyof (typeof clean)[number]) =>
      spreadOf(starts.map((start) => start[field])).median;
    figures.add(operation, 'seconds until ready', median('seconds'));
    figures.add(operation, 'seconds of CPU time', median('cpuSeconds'));
    figures.add(operation, 'MB read', median('megabytes'));
    return median('seconds');
  };
  const operation = `Start after SIGKILL, ${ledger.kind}`;
  const cleanSeconds = report(`Clean start, ${ledger.kind}`, clean);
  figures.add(operation, 'times a clean start', report(operation, crashed) / cleanSeconds);
  figures.addHold(operation, holdMs, 'window');
}

/** Gives the learner a copy of a ledger under a new identity, as a restore does. */
async function copyToLearner({ learner }: OldCluster, directory: string): Promise<void> {
  copyDataFile(directory, learner.directory);
  await renumberData(learner.directory, randomInt(2 ** 32, 2 ** 47));
}

/** Runs the whole procedure: a backup of the voter, its restore, and the start of the learner. */
export async function measureSeeding(cluster: OldCluster, figures: Figures): Promise<void> {
  const { voter, learner, ledger, natsUrl } = cluster;
  await cluster.start(voter);
  let path = '';
  const backup = await cluster.measure(async () => {
    const words = ['orderer', 'backup', voter.name, '--json', '--server', natsUrl];
    path = /"path": ?"(.*?)"/.exec(await cluster.command(...words))![1]!;
  });
  figures.addCost('Backup', backup.cpuSeconds, ledger.height);
  figures.addHold('Backup', cluster.takeHoldMs());
  const restore = await cluster.measure(() =>
    cluster.command('orderer', 'restore', path, '--to', learner.directory),
  );
  figures.addCost('Restore, stored', restore.cpuSeconds, ledger.height);
  rmSync(dirname(path), { recursive: true });
  const height = await voter.gauge(HEIGHT);
  // The learner receives a block only once it has rejoined, and the first one records just that.
  const hasRejoined = async () => (await learner.gauge(HEIGHT)) > height;
  const rejoin = await cluster.measure(async () => {
    await cluster.start(learner);
    await learner.waitFor('it rejoined', hasRejoined, 200);
  });
  const total = (field: keyof Cost) => backup[field] + restore[field] + rejoin[field];
  figures.addCost('Seeding from a backup', total('cpuSeconds'), ledger.height);
  figures.add('Seeding from a backup', 'blocks per second', ledger.height / total('seconds'));
}

export async function measurePrunedRestore(cluster: OldCluster, figures: Figures): Promise<void> {
  const { learner, ledger, candidate } = cluster;
  let isStopped = false;
  const { cpuSeconds } = await cluster.measure(async () => {
    const words = ['orderer', 'restore', ledger.directory, '--to', learner.directory];
    const command = await cluster.startCommand(words);
    if (candidate.isBaseline) {
      const limitMs = BASELINE_RESTORE_WINDOWS * candidate.windowSeconds * 1_000;
      isStopped = await Promise.race([command.ended.then(() => false), sleep(limitMs, true)]);
    }
    await (isStopped ? command.kill() : outputOf(command));
  });
  figures.addCost(
    'Restore, pruned',
    cpuSeconds,
    ledger.height,
    isStopped ? 'lower bound' : 'whole',
  );
}

/** The learner loses recent data blocks. Its check starts at the gap instead of at block 0. */
export async function measureGap(cluster: OldCluster, figures: Figures): Promise<void> {
  const { voter, learner, ledger } = cluster;
  const length = Math.min(GAP_BLOCKS_MAX, Math.floor(ledger.height / 2));
  const first = ledger.height - 1 - length;
  let lost: number[] = [];
  await copyToLearner(cluster, ledger.directory);
  await changeStore(learner, ({ disk, store }, done) => {
    const configs = new Set(
      channelOf(store)
        .load()
        .configBlocks.map(({ number }) => number),
    );
    lost = Array.from({ length }, (_, at) => first + at).filter((number) => !configs.has(number));
    const keys = lost.flatMap((number) => [keyOf('B', number), keyOf('N', number)]);
    const removals = keys.map((key) => ({ type: 'remove', key }) as const);
    disk.commit([...removals, unverifiedRecord(SCRUB_PARTS.blocks, first)], done);
  });
  await cluster.start(voter);
  await cluster.launch(learner);
  const readBlocks = () => learner.gauge('cairn_store_blocks_repaired_total');
  figures.addRate('Repair of a gap', await cluster.measureRate(readBlocks, lost.length));
}

/** Leaves the rebuild unfinished, so the voter's copy is deleted afterward. */
export async function measureRebuild(cluster: OldCluster, figures: Figures): Promise<void> {
  const { voter, ledger } = cluster;
  await changeStore(voter, ({ store }, done) => channelOf(store).rebuildIndex(null, done));
  try {
    await cluster.start(voter);
    const readBlocks = async () =>
      ledger.height - (await voter.gauge('cairn_index_rebuild_backlog_blocks'));
    figures.addRate('Index rebuild', await cluster.measureRate(readBlocks, ledger.height));
  } finally {
    await voter.kill();
    rmSync(voter.directory, { recursive: true });
  }
}
