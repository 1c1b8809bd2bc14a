/** Measures a page's CPU time in all Chromium renderers, and its own renderer's memory. */
import { readFileSync } from 'node:fs';
import type { Browser } from 'playwright-core';
import { cpuSecondsOf, type NamedProcess, spentBetween } from '../support/cpu-time.ts';

export interface PageCost {
  /** The fraction of one core. */
  readonly core: number;
  /** Memory that no other process shares. */
  readonly privateMb: number;
  readonly residentMb: number;
}

/** Chromium keeps a spare renderer in addition to the page's own. */
async function renderersOf(browser: Browser): Promise<NamedProcess[]> {
  const session = await browser.newBrowserCDPSession();
  const { processInfo } = await session.send('SystemInfo.getProcessInfo');
  await session.detach();
  return processInfo
    .filter(({ type }) => type === 'renderer')
    .map(({ id }) => ({ name: String(id), pid: id }));
}

/** Reads fields such as `Rss` and `Private_Dirty` from smaps_rollup, in MB (see proc(5)). */
function memoryOf(pid: number): (field: string) => number {
  const text = readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8');
  return (field) => Number(new RegExp(`^${field}: +(\\d+) kB`, 'm').exec(text)?.[1] ?? 0) / 1024;
}

/** Measures the cost while `work` runs. The browser must have only one page. */
export async function costDuring(browser: Browser, work: () => Promise<void>): Promise<PageCost> {
  const renderers = await renderersOf(browser);
  const [startMs, before] = [performance.now(), cpuSecondsOf(renderers)];
  await work();
  const spent = spentBetween(before, cpuSecondsOf(renderers));
  const seconds = [...spent.values()].reduce((sum, each) => sum + each, 0);
  const [[busiest = ''] = []] = [...spent].sort(([, one], [, other]) => other - one);
  const memory = memoryOf(Number(busiest));
  return {
    core: (seconds * 1000) / (performance.now() - startMs),
    privateMb: memory('Private_Clean') + memory('Private_Dirty'),
    residentMb: memory('Rss'),
  };
}
