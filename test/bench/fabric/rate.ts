/** Offers transactions at a fixed rate or one at a time, and measures latency and CPU time. */
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSecondsOf, type NamedProcess, spentBetween } from '../support/cpu-time.ts';
import type { Figures } from '../support/report.ts';
import { latencyReportOf } from '../support/statistics.ts';
import { cpuFigures } from './comparison.ts';

export interface Commit {
  readonly block: number;
  /** When the ordering service's response reached the client, from `performance.now()`. */
  readonly acceptedAtMs: number;
}

export interface Committer {
  commit(): Promise<Commit>;
}

export const rateFlags = {
  seconds: { value: 10, meaning: 'duration of each rate in a round' },
  'warm-up': { value: 20, meaning: 'seconds at the first rate before the rounds' },
  lone: { value: 5, meaning: 'isolated transactions in a round' },
};

/** Long enough for both services to consider themselves idle. */
const IDLE_MS = 300;
/** The unmeasured start of each load, in which a service adapts its batching to the rate. */
const LEAD_IN_SECONDS = 2;

export async function measureLone(committer: Committer, count: number): Promise<Figures> {
  const latenciesMs = new Float64Array(count);
  for (let index = 0; index < count; index++) {
    await sleep(IDLE_MS);
    const startMs = performance.now();
    await committer.commit();
    latenciesMs[index] = performance.now() - startMs;
  }
  return count === 0 ? {} : { 'isolated, commit p50 ms': latencyReportOf(latenciesMs).p50 };
}

/** Latency starts at the scheduled time, so that it includes any queueing in the client. */
export async function measureRate(
  committer: Committer,
  { rate, seconds }: { rate: number; seconds: number },
  service: readonly NamedProcess[],
  others: readonly NamedProcess[] = [],
): Promise<Figures> {
  const count = rate * seconds;
  const [committedMs, acceptedMs] = [new Float64Array(count), new Float64Array(count)];
  const blocks = new Set<number>();
  const startMs = performance.now() + LEAD_IN_SECONDS * 1_000;
  const send = async (index: number): Promise<void> => {
    const dueMs = startMs + (index * 1_000) / rate;
    await sleep(Math.max(0, dueMs - performance.now()));
    const { block, acceptedAtMs } = await committer.commit();
    if (index < 0) return;
    blocks.add(block);
    acceptedMs[index] = acceptedAtMs - dueMs;
    committedMs[index] = performance.now() - dueMs;
  };
  const leadIn = rate * LEAD_IN_SECONDS;
  const [[before, othersBefore]] = await Promise.all([
    sleep(LEAD_IN_SECONDS * 1_000).then(
      () => [cpuSecondsOf(service), cpuSecondsOf(others)] as const,
    ),
    ...Array.from({ length: leadIn + count }, (_, index) => send(index - leadIn)),
  ]);
  const { p50, p99 } = latencyReportOf(committedMs);
  const figures: Record<string, number> = {
    'commit p50 ms': p50,
    'commit p99 ms': p99,
    'accepted p50 ms': latencyReportOf(acceptedMs).p50,
    'tx per block': count / blocks.size,
    ...cpuFigures(spentBetween(before, cpuSecondsOf(service)), count),
  };
  for (const [name, spent] of spentBetween(othersBefore, cpuSecondsOf(others))) {
    figures[`CPU µs per tx, ${name}`] = (spent * 1e6) / count;
  }
  return Object.fromEntries(
    Object.entries(figures).map(([key, value]) => [`${rate} tx/s, ${key}`, value]),
  );
}
