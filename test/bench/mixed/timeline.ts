/** Records when each event of a run was in progress, so that failed calls can be attributed. */
import { setTimeout as sleep } from 'node:timers/promises';
import { say } from '../bench.ts';

/** Clients can notice an event after its end, for example when they reuse a dead connection. */
const AFTERMATH_MS = 5_000;

interface Period {
  readonly name: string;
  readonly startMs: number;
  endMs: number;
}

export class Timeline {
  readonly durationMs: number;
  readonly #startMs = Date.now();
  readonly #periods: Period[] = [];

  constructor(durationMs: number) {
    this.durationMs = durationMs;
  }

  get elapsedMs(): number {
    return Date.now() - this.#startMs;
  }

  /** Returns immediately if that fraction of the run has already passed. */
  sleepUntil(fraction: number): Promise<void> {
    return sleep(Math.max(0, fraction * this.durationMs - this.elapsedMs));
  }

  async during(name: string, work: () => Promise<unknown>): Promise<void> {
    const period = { name, startMs: Date.now(), endMs: Number.POSITIVE_INFINITY };
    this.#periods.push(period);
    this.log(`Started: ${name}`);
    await work();
    period.endMs = Date.now();
    this.log(`Finished: ${name}`);
  }

  /** Returns the latest event that overlaps a call, or null if there is none. */
  eventDuring(call: { readonly startMs: number; readonly endMs: number }): string | null {
    const period = this.#periods.findLast(
      ({ startMs, endMs }) => startMs <= call.endMs && call.startMs <= endMs + AFTERMATH_MS,
    );
    if (period === undefined) return null;
    const when = call.startMs <= period.endMs ? 'during' : 'just after';
    return `${when} "${period.name}" of ${timeOf(period.startMs)}`;
  }

  log(line: string): void {
    say(`${timeOf(Date.now())}  ${line}`);
  }
}

/** Formats the time of day in UTC, for comparison with the logs. */
export const timeOf = (unixMs: number): string => new Date(unixMs).toISOString().slice(11, 21);
