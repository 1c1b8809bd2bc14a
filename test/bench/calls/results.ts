/** The results of the `calls` benchmark, in the form that `--json` saves. */
import type { Part, System } from './flags.ts';

export interface Figures {
  readonly callsPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** The CPU time per call of each kind of server, such as `orderers` or `gateway`. */
  readonly serverCpuUs: Readonly<Record<string, number>>;
  /** The CPU time per call of the callers. It is not measured for wrk. */
  readonly clientCpuUs: number | null;
  readonly leaderChanges: number;
  /** It is measured only for writes to Cairn. */
  readonly transactionsPerBlock?: number;
}

export interface Cell {
  readonly part: Part;
  readonly system: System;
  /** True for the checkout that `--against` specifies. */
  readonly isOther: boolean;
  readonly callers: number;
  readonly channels: number;
  readonly processes: number;
  readonly rounds: Figures[];
}

export interface Results {
  /** Describes the machine, the versions and the settings. */
  readonly setup: readonly string[];
  readonly sizeBytes: number;
  readonly cells: readonly Cell[];
}

export function titleOf({
  part,
  system,
  isOther,
}: Pick<Cell, 'part' | 'system' | 'isOther'>): string {
  const library = part === 'write' ? 'Cairn submit' : 'Cairn block';
  const titles = { library, rest: 'Cairn REST', etcd: 'etcd', jetstream: 'JetStream' };
  return isOther ? `${titles[system]} (other)` : titles[system];
}
