/** `store`: measures how fast the store writes blocks and index records on this machine. */
import { randomBytes } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import type { Index, MemberId, Term } from '@cairn/raft';
import {
  type ChannelStore,
  type ChannelUpdate,
  type IndexSource,
  openLmdbDisk,
  Store,
} from '@cairn/store';
import { type Bench, say } from './bench.ts';
import { dataFolder, readFlags } from './options.ts';
import { makeFolder } from './support/folder.ts';

const flags = {
  folder: dataFolder,
};

const IDS_PER_BATCH = 5_000;
const BATCHES = 80;
const LEAF_BYTES = 32;

export const storeBench: Bench = {
  name: 'store',
  summary: 'writing blocks and index records to this disk',
  flags,
  run: async (words) => runStore(readFlags(flags, words).folder),
};

async function runStore(parent: string): Promise<void> {
  const folder = makeFolder(parent);
  try {
    await measureStore(folder.path);
  } finally {
    await folder.remove();
  }
}

async function measureStore(directory: string): Promise<void> {
  const disk = await openLmdbDisk({
    directory,
    mapBytes: 2 ** 38,
    fatal: (error) => {
      throw error;
    },
  });
  const store = Store.open(disk, { directory: () => 1 });
  const columns = ['per second', 'p50 ms', 'p99 ms', 'loop us', 'cpu us'];
  say(rowOf('', columns));
  for (const [name, depth, turns, perTurn, turn] of works()) {
    const channel = await newChannel(store, name);
    say(rowOf(name, await measure(store, channel, depth, turns, perTurn, turn)));
  }
  await disk.close();
}

const rowOf = (name: string, columns: readonly string[]): string =>
  `${name.padEnd(34)}${columns.map((column) => column.padStart(12)).join('')}`;

/**
 * Returns the workloads. Each row holds a name, the number of commits in flight, the total number
 * of commits, the number of items per commit, and the function that builds each commit.
 */
function works(): readonly (readonly [string, number, number, number, Turn])[] {
  return [
    ['warm-up', 1, 100, 1, blocks(64)],
    ['64 KiB blocks, 1 in flight', 1, 1_000, 1, blocks(64)],
    ['64 KiB blocks, 3 in flight', 3, 2_000, 1, blocks(64)],
    ['512 KiB blocks, 1 in flight', 1, 400, 1, blocks(512)],
    ['512 KiB blocks, 3 in flight', 3, 600, 1, blocks(512)],
    ['index records, time-ordered ids', 1, BATCHES, IDS_PER_BATCH, index(timeOrdered)],
    ['index records, random ids', 1, BATCHES, IDS_PER_BATCH, index(random)],
  ];
}

function newChannel(store: Store, name: string): Promise<ChannelStore> {
  const creation = {
    name: name.replaceAll(/[^a-z0-9]+/g, '-'),
    channelId: new Uint8Array(randomBytes(32)),
    genesis: new Uint8Array(500),
  };
  return new Promise((resolve) => store.createChannel(creation, resolve));
}

type Turn = (number: number) => Partial<ChannelUpdate>;

/** Writes a total of `turns` commits to the store, with `depth` of them in flight at a time. */
async function measure(
  store: Store,
  channel: ChannelStore,
  depth: number,
  turns: number,
  perTurn: number,
  turn: Turn,
): Promise<readonly string[]> {
  const times: number[] = [];
  const utilization = performance.eventLoopUtilization();
  const cpu = process.cpuUsage();
  const start = performance.now();
  await new Promise<void>((resolve) => {
    let issued = 0;
    const issue = (): void => {
      if (issued === turns) return;
      issued += 1;
      const at = performance.now();
      const nothing = { hard: null, truncateFrom: 0 as Index, entries: [] };
      store.commit([{ channel, ...nothing, index: null, ...turn(issued) }], () => {
        times.push(performance.now() - at);
        if (times.length === turns) resolve();
        else issue();
      });
    };
    for (let number = 0; number < depth; number += 1) issue();
  });
  const elapsedMs = performance.now() - start;
  const busyMs = performance.eventLoopUtilization(utilization).active;
  const { user, system } = process.cpuUsage(cpu);
  times.sort((one, other) => one - other);
  return [
    ((turns * perTurn * 1_000) / elapsedMs).toFixed(0),
    times[turns >> 1]!.toFixed(2),
    times[Math.floor(turns * 0.99)]!.toFixed(2),
    ((busyMs / turns / perTurn) * 1_000).toFixed(1),
    ((user + system) / turns / perTurn).toFixed(1),
  ];
}

function blocks(kib: number): Turn {
  const bytes = randomBytes(kib * 1024);
  return (number) => ({
    hard: { term: 2 as Term, vote: 1 as MemberId, commit: number as Index },
    entries: [
      { index: (number + 1) as Index, term: 2 as Term, kind: 'data', block: { number, bytes } },
    ],
  });
}

/** Builds commits that each write a small block and the index records of the previous block. */
function index(idOf: (batch: number, at: number) => string): Turn {
  const block = blocks(1);
  const sources = Array.from({ length: BATCHES }, (_, batch) => {
    const ids = Array.from({ length: IDS_PER_BATCH }, (_, at) => idOf(batch, at));
    return sourceOf(batch, ids);
  });
  return (number) => {
    return { ...block(number), index: { mark: number - 1, sources: [sources[number - 1]!] } };
  };
}

const timeOrdered = (batch: number, at: number): string =>
  `${(batch * IDS_PER_BATCH + at).toString(16).padStart(12, '0')}-7${randomBytes(9).toString('hex')}`;
const random = (): string => randomBytes(18).toString('hex');

/** Packs one block's ids in the form that the store's id index takes as input. */
function sourceOf(block: number, ids: readonly string[]): IndexSource {
  const [{ length }] = ids as [string];
  return {
    block,
    ids: {
      bytes: Buffer.from(ids.join('')),
      count: ids.length,
      idStarts: Uint32Array.from(ids, (_, position) => position * length),
      idLengths: new Uint8Array(ids.length).fill(length),
    },
    leaves: new Uint8Array(ids.length * LEAF_BYTES).fill(1),
  };
}
