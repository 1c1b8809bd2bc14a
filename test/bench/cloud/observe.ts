/** Measures how a load affects a steady writer, the leader's main thread and the volumes. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { say } from '../bench.ts';
import type { Figures } from '../support/report.ts';
import { latencyReportOf, sum } from '../support/statistics.ts';
import type { ReadCounters } from '../support/volume/volume.ts';
import type { ClientReport } from './client-process.ts';
import { findLeader, isRunning, type Member, type Target, WRITER } from './target.ts';

export const WRITER_P50 = 'writer p50 ms';
/** Shares no factor with the intervals of the writer and of the orderer's timers. */
const SAMPLE_INTERVAL_MS = 7;
/** In a file much larger than memory, a page is gone before a second pass returns to it. */
export const EVICTION_INTERVAL_MS = 3_000;

function readMainThread({ orderer: { pid } }: Member) {
  const fields = readFileSync(`/proc/${pid}/task/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ');
  return { isWaitingForDisk: fields[0] === 'D', majorFaults: Number(fields[9]) };
}

export const countMajorFaults = (members: readonly Member[]): number =>
  sum(members.map((member) => readMainThread(member).majorFaults));

/** Returns a function that reports the total reads of these members' volumes since this call. */
export function trackDiskReads(
  members: readonly Member[],
): (counter: keyof ReadCounters) => number {
  const before = members.map(({ volume }) => volume.readCounters());
  return (counter) =>
    sum(members.map(({ volume }, at) => volume.readCounters()[counter] - before[at]![counter]));
}

/** Runs `step` periodically until `work` settles. */
export async function repeatDuring<Result>(
  work: Promise<Result>,
  intervalMs: number,
  step: () => unknown,
): Promise<Result> {
  const stop = new AbortController();
  const repeat = async () => {
    while (await sleep(intervalMs, true, { signal: stop.signal }).catch(() => false)) await step();
  };
  return (await Promise.all([work.finally(() => stop.abort()), repeat()]))[0];
}

/** Prints the first error, and returns the number of failed calls. */
export function reportFailures({ errors }: ClientReport): number {
  if (errors.length > 0) say(`  ${errors.length} calls failed. The first error: ${errors[0]}`);
  return errors.length;
}

/** Includes pre-votes. */
async function countElections({ members }: Target): Promise<number> {
  const counts = members
    .filter(isRunning)
    .map(({ orderer }) => orderer.gauge('cairn_raft_elections_total'));
  return sum(await Promise.all(counts));
}

/** Runs the writer for as long as `load` takes. The load may start members, but not stop any. */
export async function observe(
  target: Target,
  load: () => Promise<Figures>,
  route = WRITER,
): Promise<Figures> {
  const leader = await findLeader(target);
  const elections = await countElections(target);
  await leader.orderer.takeLongestStallMs();
  const waits: number[] = [];
  const sample = () => waits.push(readMainThread(leader).isWaitingForDisk ? 100 : 0);
  await target.writer.request({
    ...route,
    action: 'start-writing',
    perSecond: target.options.rate,
  });
  const figures = await repeatDuring(load(), SAMPLE_INTERVAL_MS, sample);
  const written = await target.writer.request({ ...route, action: 'stop-writing' });
  const { p50, p99 } = latencyReportOf(Float64Array.from(written.latenciesMs));
  return {
    [WRITER_P50]: p50,
    'writer p99 ms': p99,
    'leader disk wait %': sum(waits) / waits.length,
    ...figures,
    'leader stall ms': await leader.orderer.takeLongestStallMs(),
    'failed writes': reportFailures(written),
    elections: (await countElections(target)) - elections,
  };
}
