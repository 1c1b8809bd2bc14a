/**
 * Progress on standard error: a bar on a terminal, an occasional line in a log.
 */

import { formatNumber } from '@cairn/toolkit';
import { Presets, SingleBar } from 'cli-progress';
import type { Terminal } from './terminal.ts';

export interface ProgressBar {
  /** `total` may change on the way, if it was known at the start. */
  update(done: number, total?: number): void;
  stop(): void;
}

const NOTE_EVERY_MS = 10_000;

/** Prints a line every ten seconds, and so nothing for short work. */
function progressNotes(terminal: Terminal, label: string, total: number): ProgressBar {
  let notedAtMs = performance.now();
  return {
    update: (done, newTotal = total) => {
      const nowMs = performance.now();
      if (nowMs - notedAtMs < NOTE_EVERY_MS) return;
      notedAtMs = nowMs;
      const of = newTotal === 0 ? '' : ` of ${formatNumber(newTotal)}`;
      terminal.note(`  ${label}: ${formatNumber(done)}${of}`);
    },
    stop: () => {},
  };
}

/** With `total` 0 the amount of work is unknown, and only the finished part is shown. */
export function progressBar(terminal: Terminal, label: string, total: number): ProgressBar {
  if (!terminal.interactive) return progressNotes(terminal, label, total);
  const format =
    total === 0 ? `  ${label}: {value}` : `  ${label} [{bar}] {percentage}%  {value} of {total}`;
  const options = { format, clearOnComplete: true, hideCursor: true, etaBuffer: 100 };
  const bar = new SingleBar({ ...options, stream: process.stderr }, Presets.shades_classic);
  bar.start(total, 0);
  return {
    update: (done, newTotal) => {
      if (newTotal !== undefined && newTotal !== bar.getTotal()) bar.setTotal(newTotal);
      bar.update(done);
    },
    stop: () => bar.stop(),
  };
}

/** Shows the progress that the work reports until it ends. */
export async function withProgress<T>(
  terminal: Terminal,
  label: string,
  total: number,
  work: (progress: ProgressBar['update']) => Promise<T>,
): Promise<T> {
  const bar = progressBar(terminal, label, total);
  return await work((done, newTotal) => bar.update(done, newTotal)).finally(() => bar.stop());
}
