/** The `idle` part of `calls`: the CPU time and memory of clusters without load. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ProcessGroups } from '../support/cpu-time.ts';
import type { Figures, Series } from '../support/report.ts';
import { ownMemoryMiB, preciseCpuMs } from '../support/resources.ts';
import { sum } from '../support/statistics.ts';
import type { CallsOptions } from './flags.ts';

/** Orderers wake less often after five seconds without transactions. */
export const IDLE_AFTER_MS = 6_000;

export interface IdleSystem {
  readonly system: string;
  readonly servers: ProcessGroups;
}

/** Idle clusters do not compete for the CPU, so they are measured simultaneously. */
export async function measureIdle(
  systems: readonly IdleSystem[],
  load: string,
  { rounds, seconds }: CallsOptions,
): Promise<Series[]> {
  await sleep(IDLE_AFTER_MS);
  return Promise.all(
    systems.map(async ({ system, servers }) => {
      const pids = Object.values(servers).flatMap((group) => group.map(({ pid }) => pid));
      const figures: Figures[] = [];
      while (figures.length < rounds) {
        const beforeMs = sum(pids.map(preciseCpuMs));
        await sleep(seconds * 1_000);
        figures.push({
          'CPU of all servers, ms/s': (sum(pids.map(preciseCpuMs)) - beforeMs) / seconds,
          'Memory of the largest server, MiB': Math.max(...pids.map(ownMemoryMiB)),
        });
      }
      return { system, load, rounds: figures };
    }),
  );
}
