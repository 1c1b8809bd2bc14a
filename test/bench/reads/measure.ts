/** Measures one load on one target: throughput, latency, CPU time, and who served the reads. */
import { setTimeout as sleep } from 'node:timers/promises';
import { say } from '../bench.ts';
import type { CairnCluster } from '../support/cairn-cluster.ts';
import { startCpuMeter } from '../support/cpu-time.ts';
import { CHANNEL } from '../support/load.ts';
import type { Figures } from '../support/report.ts';
import { evictFromCache, ioBytes, loadIntoCache } from '../support/resources.ts';
import { sum } from '../support/statistics.ts';
import type { ReadsOptions } from './flags.ts';
import type { Load } from './loads.ts';
import { type Target, waitUntilSettled } from './targets.ts';

export const READ_RATE = 'Reads/s';

/** Work that the servers finish after the last response still counts toward their CPU time. */
const DRAIN_MS = 100;
/** After a restart, reads of this part of the chain warm up V8, but leave the rest on the disk. */
const COLD_WARM_UP_FRACTION = 0.01;

function run(target: Target, load: Load, blocks: number, seconds: number) {
  const { read: operation, callers, writer: rate } = load;
  return Promise.all([
    target.read({ operation, blocks: load.range || blocks, callers, seconds }),
    rate > 0 ? target.write!({ operation: 'write', blocks, rate, seconds }) : null,
  ]);
}

/** Runs each kind of read once, beside a writer if any of its loads has one. */
export async function warmUp(target: Target, options: ReadsOptions): Promise<void> {
  if (options['warm-up'] === 0) return;
  const loads = target.loads.toSorted((a, b) => a.writer - b.writer || b.range - a.range);
  for (const load of new Map(loads.map((each) => [each.read, each])).values()) {
    say(`Warming up: ${load.read}, ${target.system}`);
    await run(target, load, options.blocks, options['warm-up']);
  }
}

/** The kernel does not evict pages that a process has mapped, so the orderers must restart. */
async function evictLedger({ cluster, read }: Target, blocks: number): Promise<void> {
  await cluster!.stopAll();
  for (const { directory } of cluster!.orderers) evictFromCache(directory);
  await cluster!.startAll();
  await waitUntilSettled(cluster!);
  const range = Math.ceil(blocks * COLD_WARM_UP_FRACTION);
  await read({ operation: 'block', blocks: range, callers: 64, seconds: 1 });
}

/** Returns a function that reports the orderers' requests and disk reads since now. */
async function startOrdererMeter(cluster: CairnCluster) {
  const { leader, followers } = await cluster.findRoles(CHANNEL);
  const orderers = [...leader, ...followers];
  const readRequests = () =>
    Promise.all(
      orderers.map(async (orderer) => {
        const samples = [...(await orderer.metrics())];
        return sum(
          samples.map(([key, n]) => (key.startsWith('cairn_read_requests_total{') ? n : 0)),
        );
      }),
    );
  const readDiskBytes = () => sum(orderers.map(({ pid }) => ioBytes(pid, 'read_bytes')));
  const [before, diskBytesBefore] = [await readRequests(), readDiskBytes()];
  return async (calls: number): Promise<Figures> => {
    const requests = (await readRequests()).map((count, at) => count - before[at]!);
    const shares = requests.map((count, at) => [
      `Share of ${at === 0 ? 'the leader' : `follower ${at}`}, %`,
      (100 * count) / sum(requests),
    ]);
    return {
      'Requests per read': sum(requests) / calls,
      ...Object.fromEntries(shares),
      'Disk, KiB/read': (readDiskBytes() - diskBytesBefore) / 1_024 / calls,
    };
  };
}

export async function measure(target: Target, load: Load, options: ReadsOptions): Promise<Figures> {
  if (options.cold) await evictLedger(target, options.blocks);
  else for (const { directory } of target.cluster?.orderers ?? []) loadIntoCache(directory);
  const readOrderers = target.cluster && (await startOrdererMeter(target.cluster));
  const readCpuUs = startCpuMeter(target.servers);
  const [reads, writes] = await run(target, load, options.blocks, options.seconds);
  await sleep(DRAIN_MS);
  const { calls, cpuUs } = reads;
  const serverCpuUs = Object.entries(readCpuUs(calls));
  return {
    [READ_RATE]: calls / reads.seconds,
    'Server CPU, µs/read': sum(serverCpuUs.map(([, us]) => us)),
    ...(cpuUs !== undefined && { 'Client CPU, µs/read': cpuUs / calls }),
    ...(serverCpuUs.length > 1 &&
      Object.fromEntries(serverCpuUs.map(([kind, us]) => [`CPU of ${kind}`, us]))),
    ...(load.read !== 'stream' && { 'p50, ms': reads.p50, 'p99, ms': reads.p99 }),
    ...(writes && { 'Writer p50, ms': writes.p50, 'Writer p99, ms': writes.p99 }),
    ...(await readOrderers?.(calls)),
  };
}
