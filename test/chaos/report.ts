/** Formats the results of a chaos run as a text table. */

import type { CatchUpResult } from './catch-up.ts';
import type { Fault } from './checker.ts';
import { type FailoverResult, percentile } from './failover.ts';
import type { HostileResult } from './hostile.ts';
import type { KillRunResult } from './kills.ts';

const FAULTS_SHOWN = 20;

function table(rows: readonly (readonly [string, string | number])[]): string {
  const width = Math.max(...rows.map(([name]) => name.length));
  return rows.map(([name, value]) => `${name.padEnd(width)}  ${value}`).join('\n');
}

export function killTable(result: KillRunResult): string {
  const { faults, refusals, digests } = result;
  const codes = [...refusals].map(([code, count]) => `${count} ${code}`).join(', ');
  const isOne = new Set(digests.values()).size === 1;
  const [digest] = digests.values();
  const rows: (readonly [string, string | number])[] = [
    ['submitted', result.submitted],
    ['acknowledged', result.acknowledged],
    ['refused', codes === '' ? result.refused : `${result.refused} (${codes})`],
    ['unknown', result.unknown],
    ['in the chain', result.transactionsInChain],
    ['height', result.height],
    ['disturbances', countsOf(result.disturbances)],
    ...(result.healedMs.length > 0 ? [['  finished after', spread(result.healedMs)] as const] : []),
    ...result.recoveries.map(
      ({ fault, ms }) => [`  ${fault}`, `continued after ${Math.round(ms)} ms`] as const,
    ),
    ['leaders elected', result.leaders],
    ...(result.handoversMs.length > 0
      ? [['  without a leader at planned changes', spread(result.handoversMs)] as const]
      : []),
    ['load lasted', `${result.loadSeconds.toFixed(1)} s`],
    ['committed per second', Math.round(result.transactionsInChain / result.loadSeconds)],
    ['longest time without a receipt', `${Math.round(result.longestGapMs)} ms`],
    ['connections cut off as slow consumers', result.slowConsumers],
    ['blocks read meanwhile', result.served],
    ...[...result.questions].map(
      ([name, { asked, answered, refused }]): readonly [string, string] => [
        `  ${name}`,
        `${asked} asked, ${answered} answered, ${refused} told to ask again`,
      ],
    ),
    [`chains (${digests.size})`, isOne ? `all ${digest}` : JSON.stringify([...digests])],
    ['errors in logs', result.logErrors.length],
    ['broken promises', faults.length],
  ];
  const shown = faults
    .slice(0, FAULTS_SHOWN)
    .map(({ check, sentence }) => `  ${check} ${sentence}`);
  const errors = result.logErrors.slice(0, FAULTS_SHOWN).map((line) => `  log ${line}`);
  return [table(rows), ...shown, ...errors].join('\n');
}

function linesOf(faults: readonly Fault[]): string[] {
  return faults.slice(0, FAULTS_SHOWN).map(({ check, sentence }) => `  ${check} ${sentence}`);
}

function spread(samples: readonly number[]): string {
  const ms = (value: number): string => `${Math.round(value)} ms`;
  const [p50, p99] = [percentile(samples, 50), percentile(samples, 99)];
  return `p50 ${ms(p50)}, p99 ${ms(p99)} of ${samples.length}`;
}

export function failoverTable({ killGapsMs, stopGapsMs, pause }: FailoverResult): string {
  const rows: (readonly [string, string | number])[] = [
    ['leader killed, to the next receipt', spread(killGapsMs)],
    ['leader stopped, to the next receipt', spread(stopGapsMs)],
    ['leader paused under load: transactions', pause.transactions],
    ['  slowest answer', `${Math.round(pause.slowestMs)} ms`],
    ['  never answered', pause.unanswered],
    ['  refused or unknown', pause.notAcknowledged],
    ['broken promises', pause.faults.length],
  ];
  return [table(rows), ...linesOf(pause.faults)].join('\n');
}

export function catchUpTable(result: CatchUpResult): string {
  return table([
    ['blocks before it joined', result.height],
    ['killed on the way', result.kills],
    ['has its vote after', `${(result.joinedAfterMs / 1000).toFixed(1)} s`],
    ['memory allocated, at most', `${Math.round(result.allocatedMb)} MB`],
    ['  with mapped file pages', `${Math.round(result.residentMb)} MB`],
    ['submitted meanwhile', result.submittedMeanwhile],
    ['  without a receipt', result.rejectedMeanwhile],
    ['  slowest receipt', `${Math.round(result.slowestMs)} ms`],
  ]);
}

function countsOf(items: readonly string[]): string {
  const counts = new Map<string, number>();
  for (const item of items) counts.set(item, (counts.get(item) ?? 0) + 1);
  const parts = [...counts].map(([item, count]) => `${count} x ${item}`);
  return `${items.length} (${parts.join(', ')})`;
}

export function hostileTable(result: HostileResult): string {
  const { costs, refusals, ended, faults } = result;
  const codes = [...refusals].map(([code, count]) => `${count} ${code}`).join(', ');
  const dearest = [...costs].sort((left, right) => right.cpuMs - left.cpuMs);
  const rows: (readonly [string, string | number])[] = [
    ['honest submissions', result.submitted],
    ['  with a receipt within 1 s', `${(100 * result.withinASecond).toFixed(1)} %`],
    ['  p50, p99', `${Math.round(result.p50Ms)} ms, ${Math.round(result.p99Ms)} ms`],
    ['  without a receipt', codes === '' ? 0 : codes],
    ['orderers that ended', ended.length === 0 ? 0 : ended.join(', ')],
    ['growth of allocated memory', `${Math.round(result.growth.allocatedMb)} MB`],
    ['growth of mapped file pages', `${Math.round(result.growth.mappedFileMb)} MB`],
    ['broken promises', faults.length],
    ['event loop time of one message', ''],
    ...dearest.map(({ name, cpuMs }) => [`  ${name}`, `${cpuMs.toFixed(1)} ms`] as const),
  ];
  return [table(rows), ...linesOf(faults)].join('\n');
}
