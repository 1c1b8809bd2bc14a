/**
 * Progress on standard error: a bar on a terminal, an occasional line in a log.
 */

import { formatNumber } from '@cairn/toolkit';
import { formatEstimate } from '@cairn/transport';
import { Presets, SingleBar } from 'cli-progress';
import type { Terminal } from './terminal.ts';

export interface ProgressBar {
  /** Reports how much is done. `total` may change while the work runs. */
  update(done: number, total?: number): void;
  stop(): void;
}

const NOTE_EVERY_MS = 10_000;
/** A rate measured over less time than this is too noisy to show. */
const SHOW_RATE_AFTER_MS = 1_000;

export const formatTimeLeft = (ms: number): string => `${formatEstimate(ms)} left`;

/**
 * Returns a function that formats the average rate and the ETA, such as ", 9,000/s, 12 s left". The
 * average starts at the first report, because resumed work does not start at zero. The average
 * restarts when the count decreases, for example when an audit moves on to the next channel.
 */
export function createRateFormatter(): (done: number, total: number, nowMs: number) => string {
  let start = { done: Number.POSITIVE_INFINITY, atMs: 0 };
  let previous = start.done;
  return (done, total, nowMs) => {
    if (done < previous) start = { done, atMs: nowMs };
    previous = done;
    const elapsedMs = nowMs - start.atMs;
    if (elapsedMs < SHOW_RATE_AFTER_MS || done === start.done) return '';
    const perMs = (done - start.done) / elapsedMs;
    const rate = `, ${formatNumber(Math.ceil(perMs * 1_000))}/s`;
    return total > done ? `${rate}, ${formatTimeLeft((total - done) / perMs)}` : rate;
  };
}

/** Prints a line every ten seconds, so short tasks print nothing. */
function progressNotes(terminal: Terminal, label: string, total: number): ProgressBar {
  const formatRate = createRateFormatter();
  let notedAtMs = performance.now();
  return {
    update: (done, newTotal = total) => {
      const nowMs = performance.now();
      const rate = formatRate(done, newTotal, nowMs);
      if (nowMs - notedAtMs < NOTE_EVERY_MS) return;
      notedAtMs = nowMs;
      const of = newTotal === 0 ? '' : ` of ${formatNumber(newTotal)}`;
      terminal.note(`  ${label}: ${formatNumber(done)}${of}${rate}`);
    },
    stop: () => {},
  };
}

/** A `total` of 0 means that the amount of work is unknown: a count is shown instead of a bar. */
export function progressBar(terminal: Terminal, label: string, total: number): ProgressBar {
  if (!terminal.interactive) return progressNotes(terminal, label, total);
  const format =
    total === 0
      ? `  ${label}: {value}{rate}`
      : `  ${label} [{bar}] {percentage}%  {value} of {total}{rate}`;
  const options = { format, clearOnComplete: true, hideCursor: true, barsize: 20 };
  const bar = new SingleBar({ ...options, stream: process.stderr }, Presets.shades_classic);
  const formatRate = createRateFormatter();
  bar.start(total, 0, { rate: '' });
  return {
    update: (done, newTotal) => {
      if (newTotal !== undefined && newTotal !== bar.getTotal()) bar.setTotal(newTotal);
      bar.update(done, { rate: formatRate(done, bar.getTotal(), performance.now()) });
    },
    stop: () => bar.stop(),
  };
}

/** Runs `work` and displays the progress that it reports. */
export async function withProgress<T>(
  terminal: Terminal,
  label: string,
  total: number,
  work: (progress: ProgressBar['update']) => Promise<T>,
): Promise<T> {
  const bar = progressBar(terminal, label, total);
  return await work((done, newTotal) => bar.update(done, newTotal)).finally(() => bar.stop());
}
