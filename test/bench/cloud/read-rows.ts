/** The rows of the `cloud` benchmark that read history, and the state of the cache before them. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { DATA_FILE } from '@cairn/store';
import type { Figures } from '../support/report.ts';
import { run } from '../support/volume/tools.ts';
import { countMajorFaults, observe, reportFailures, trackDiskReads } from './observe.ts';
import { isRead, type Read, type Row } from './rows.ts';
import { evict, isRunning, OTHER_USER, type Target, WRITER } from './target.ts';

/** Warm rows read the start of the chain, so that the copies of all members fit in memory. */
const WARM_SHARE = { ofChain: 1 / 10, ofFile: 1 / 8 };
/** Includes a commit to the data file. */
const BRIEF_WRITE_MS = 1_100;
/** The write path takes the longest to optimize, and a slow baseline would improve every ratio. */
const WRITER_WARM_UP_FACTOR = 3;

const routeOf = ({ modifiers }: Row) => ({ ...WRITER, isRest: modifiers.has('rest') });

function read({ reader, options }: Target, row: Row, action: Read, seconds: number) {
  const { modifiers, readers: callers } = row;
  const blocks = Math.ceil(options.blocks * (modifiers.has('warm') ? WARM_SHARE.ofChain : 1));
  const user = modifiers.has('other') ? OTHER_USER : WRITER.user;
  return reader.request({ ...routeOf(row), user, action, callers, seconds, blocks });
}

/** Runs each kind of call that the rows use, so that its code is optimized. */
export async function warmUp(target: Target): Promise<void> {
  const { rows, blocks, 'warm-up': seconds } = target.options;
  for (const isRest of new Set(rows.map((row) => routeOf(row).isRest))) {
    reportFailures(
      await target.writer.request({
        ...WRITER,
        isRest,
        action: 'write',
        callers: 2,
        seconds: isRest ? seconds : WRITER_WARM_UP_FACTOR * seconds,
        blocks,
      }),
    );
  }
  const distinct = new Map(rows.map((row) => [`${row.kind} ${routeOf(row).isRest}`, row]));
  for (const row of distinct.values()) {
    const warmRow: Row = { ...row, modifiers: new Set(row.modifiers).add('warm') };
    if (isRead(row.kind)) reportFailures(await read(target, warmRow, row.kind, seconds));
  }
}

export async function writeBriefly({ writer, options }: Target): Promise<void> {
  await writer.request({ ...WRITER, action: 'start-writing', perSecond: options.rate });
  await sleep(BRIEF_WRITE_MS);
  reportFailures(await writer.request({ ...WRITER, action: 'stop-writing' }));
}

/** Leaves only the pages that a writer needs, which stay cached on a real machine too. */
export async function emptyCache(target: Target): Promise<void> {
  await Promise.all(
    target.members.filter(isRunning).map((member) => evict(member, [member.orderer.pid])),
  );
  await writeBriefly(target);
}

export async function prepareCache(target: Target, row: Row): Promise<void> {
  if (!isRead(row.kind) || !row.modifiers.has('warm')) return emptyCache(target);
  const count = Math.ceil((target.ledgerBytes * WARM_SHARE.ofFile) / 1024 ** 2);
  for (const { directory } of target.members) {
    await run('dd', [
      `if=${join(directory, DATA_FILE)}`,
      'of=/dev/null',
      'bs=1M',
      `count=${count}`,
    ]);
  }
  // Branch pages and the id index are spread over the whole file.
  reportFailures(await read(target, row, row.kind, 1));
}

export function measureReads(target: Target, row: Row): Promise<Figures> {
  const { members, options } = target;
  const load = async (): Promise<Figures> => {
    if (!isRead(row.kind)) return sleep(options.seconds * 1_000, {});
    const [diskReads, faults] = [trackDiskReads(members), countMajorFaults(members)];
    const report = await read(target, row, row.kind, options.seconds);
    return {
      'reads/s': report.completed / report.seconds,
      'disk KB/read': diskReads('bytes') / 1_000 / report.completed,
      'faults/read': (countMajorFaults(members) - faults) / report.completed,
      'disk latency ms': diskReads('waitedMs') / diskReads('requests'),
      'failed reads': reportFailures(report),
    };
  };
  return observe(target, load, routeOf(row));
}
