/**
 * Measures the cost of looking up new ids when the Bloom filters exceed their memory budget. It
 * uses the store alone, with one-byte blocks, so that nearly the whole file is the id index.
 */
import { randomBytes, randomFillSync } from 'node:crypto';
import type { Index, MemberId, Term } from '@cairn/raft';
import {
  type ChannelStore,
  type FileDisk,
  type IndexSource,
  openLmdbDisk,
  Store,
} from '@cairn/store';
import { fatal } from '../../support/fatal.ts';
import { say } from '../bench.ts';
import { format } from '../support/report.ts';
import { diskBytes, evictFromCache } from '../support/resources.ts';
import type { ScaleOptions } from './flags.ts';

const CHANNEL_ID = new Uint8Array(32).fill(1);
const ID_BYTES = 16;
const BATCH_IDS = 40_000;
const LEAVES = new Uint8Array(32 * BATCH_IDS);
const ID_STARTS = Uint32Array.from({ length: BATCH_IDS }, (_, at) => at * ID_BYTES);
const ID_LENGTHS = new Uint8Array(BATCH_IDS).fill(ID_BYTES);
/** The number of lookups in each round. Later rounds show how the page cache warms up. */
const ROUNDS = [200, 2_000, 40_000, 40_000, 40_000];
const SECTOR_BYTES = 512;

export async function measureFilters(directory: string, options: ScaleOptions): Promise<void> {
  const ids = options['index-ids'];
  say(`\nfilters: new ids in an index of ${format(ids)} random ids of ${ID_BYTES} characters`);
  await withStore(directory, 0, async (store, disk) => {
    const created = { name: 'ids', channelId: CHANNEL_ID, genesis: Uint8Array.of(0) };
    const channel = await new Promise<ChannelStore>((done) => store.createChannel(created, done));
    for (let batch = 1; batch * BATCH_IDS <= ids; batch++) {
      await addBatch(store, channel, batch);
      if (batch % 250 === 0) say(`  Wrote ${format(batch * BATCH_IDS)} ids.`);
    }
    while (channel.index.statistics.backlogIds > 0) await maintain(store, disk);
    const runs = channel.index.manifest.runs.map(({ count }) => format(count / 1e6, 2));
    say(
      `  ${format(diskBytes(directory) / 1e9, 1)} GB. Millions of ids in each run: ${runs.join(', ')}`,
    );
  });
  for (const budgetMiB of options['filter-mib'].split(',').map(Number)) {
    evictFromCache(directory);
    await withStore(directory, budgetMiB * 2 ** 20, async (store, disk) => {
      const channel = store.channel(CHANNEL_ID);
      do await maintain(store, disk);
      while (channel.index.maintain());
      say(`  ${format(budgetMiB)} MiB for filters, after a cold start:`);
      for (const lookups of ROUNDS) measureLookups(channel, disk, lookups);
    });
  }
}

async function withStore(
  directory: string,
  filterCacheBytes: number,
  use: (store: Store, disk: FileDisk) => Promise<void>,
): Promise<void> {
  const disk = await openLmdbDisk({ directory, fatal, stallMs: 600_000 });
  await use(Store.open(disk, { directory: () => 1, randomBytes, filterCacheBytes }), disk);
  await disk.close();
}

function maintain(store: Store, disk: FileDisk): Promise<void> {
  store.maintainIndexes((_, error) => fatal(error));
  return new Promise((done) => disk.commit([], done));
}

function randomIds(): IndexSource['ids'] {
  const bytes = randomFillSync(new Uint8Array(BATCH_IDS * ID_BYTES));
  for (let at = 0; at < bytes.length; at++) bytes[at] = 0x30 + (bytes[at]! & 0x3f);
  return { bytes, count: BATCH_IDS, idStarts: ID_STARTS, idLengths: ID_LENGTHS };
}

function addBatch(store: Store, channel: ChannelStore, number: number): Promise<void> {
  const [index, term] = [(number + 1) as Index, 1 as Term];
  const write = {
    channel,
    hard: { term, vote: 0 as MemberId, commit: index },
    truncateFrom: 0 as Index,
    entries: [{ index, term, kind: 'data', block: { number, bytes: Uint8Array.of(1) } } as const],
    index: { mark: number, sources: [{ block: number, ids: randomIds(), leaves: LEAVES }] },
  };
  return new Promise((done) => store.commit([write], done));
}

function measureLookups({ index }: ChannelStore, disk: FileDisk, lookups: number): void {
  const { bytes } = randomIds();
  const { get } = disk;
  let records = 0;
  disk.get = (key) => {
    records += 1;
    return get.call(disk, key);
  };
  const before = process.resourceUsage();
  const startMs = performance.now();
  for (let at = 0; at < lookups; at++) {
    if (index.find(bytes, at * ID_BYTES, ID_BYTES) !== null) throw new Error('A new id was found.');
  }
  const elapsedUs = (performance.now() - startMs) * 1_000;
  const after = process.resourceUsage();
  disk.get = get;
  const perId = (total: number, digits: number) => format(total / lookups, digits);
  const cpuUs = after.userCPUTime + after.systemCPUTime - before.userCPUTime - before.systemCPUTime;
  say(
    `    ${format(lookups)} ids, each: ${perId(records, 2)} records, ${perId(after.majorPageFault - before.majorPageFault, 3)} disk reads ` +
      `(${perId(((after.fsRead - before.fsRead) * SECTOR_BYTES) / 1_024, 1)} KiB), ${perId(elapsedUs, 1)} µs, ${perId(cpuUs, 1)} µs of CPU time`,
  );
}
