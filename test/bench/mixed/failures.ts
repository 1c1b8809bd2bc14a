/** Reports the failed calls of a run, and decides which of them the events explain. */
import { getOrCreate } from '@cairn/platform';
import { say } from '../bench.ts';
import { format } from '../support/report.ts';
import type { Failure } from './observations.ts';
import { type Timeline, timeOf } from './timeline.ts';

export function reportFailures(failures: readonly Failure[], timeline: Timeline): void {
  say(`\nFailed calls: ${format(failures.length)}`);
  const sorted = failures.toSorted((left, right) => left.endMs - right.endMs);
  for (const [code, ofCode] of groupBy(sorted, (failure) => failure.code)) {
    say(`${code}: ${format(ofCode.length)}. First message: ${ofCode[0]!.message}`);
    const eventOf = (failure: Failure) => timeline.eventDuring(failure) ?? 'outside any event';
    for (const [event, ofEvent] of groupBy(ofCode, eventOf)) {
      say(`  ${event}`);
      for (const [source, ofSource] of groupBy(ofEvent, (failure) => failure.source)) {
        say(`    ${source}: ${ofSource.map(({ endMs }) => timeOf(endMs)).join(' ')}`);
      }
    }
  }
}

/** An event explains only retryable failures. Returns one sentence for each problem. */
export function checkFailures(failures: readonly Failure[], timeline: Timeline): string[] {
  const permanent = failures.filter(({ isRetryable }) => !isRetryable).length;
  const outside = failures.filter((failure) => timeline.eventDuring(failure) === null).length;
  return [
    ...(permanent > 0
      ? [`Calls that failed with an error that is not retryable: ${permanent}.`]
      : []),
    ...(outside > 0 ? [`Calls that failed outside any event: ${outside}.`] : []),
  ];
}

function groupBy(failures: readonly Failure[], keyOf: (failure: Failure) => string) {
  const groups = new Map<string, Failure[]>();
  for (const failure of failures) getOrCreate(groups, keyOf(failure), () => []).push(failure);
  return groups;
}
