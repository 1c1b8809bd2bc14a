/** `scale`: measures how throughput, startup and reads depend on a ledger's size and its ids. */
import { existsSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type Bench, say } from '../bench.ts';
import { readFlags, UsageError } from '../options.ts';
import { makeFolder } from '../support/folder.ts';
import { describeMachine } from '../support/machine.ts';
import { ScaleCluster } from './cluster.ts';
import { measureColdStart } from './cold-start.ts';
import { measureFilters } from './filters.ts';
import { flags, parseChoice, type ScaleOptions } from './flags.ts';
import { measureGap } from './gap.ts';
import { measureIds } from './ids.ts';
import { measureKills } from './kills.ts';
import { format, timeSeconds } from './load.ts';
import { measureOperations } from './operations.ts';
import { measureImports, measurePaired } from './paired.ts';
import { measureReads } from './reads.ts';
import { measureRebuild } from './rebuild.ts';

const PARTS = [
  'ids',
  'start',
  'paired',
  'imports',
  'reads',
  'operations',
  'kills',
  'rebuild',
  'gap',
  'filters',
] as const;
type Part = (typeof PARTS)[number];

export const scaleBench: Bench = {
  name: 'scale',
  summary:
    'throughput with any ids, cold starts, reads and maintenance on large ledgers (Linux only)',
  flags,
  run: async (words) => {
    const options = readFlags(flags, words);
    const parts = new Set(
      options.parts.split(',').map((name) => parseChoice('parts', name, PARTS)),
    );
    const against = options.against && resolve(options.against);
    if (against !== '' && !existsSync(join(against, 'packages/client/dist/index.js'))) {
      throw new UsageError(`${against} is not a built checkout. Run "npm run build" there first.`);
    }
    for (const part of ['paired', 'imports'] as const) {
      if (against === '' && parts.delete(part)) say(`Skipping "${part}": it needs --against.`);
    }
    await runParts(parts, { ...options, against });
  },
};

async function runParts(parts: ReadonlySet<Part>, options: ScaleOptions): Promise<void> {
  const folder = makeFolder(options.folder);
  for (const line of describeMachine(folder.path)) say(line);
  say(`Three orderers, ${options.size}-byte payloads`);
  const data = join(folder.path, 'data');
  const run = async (part: Part, measure: () => Promise<void>) => {
    if (parts.has(part)) say(`"${part}" took ${format(await timeSeconds(measure))} s.`);
  };
  const clear = () => rmSync(data, { recursive: true, force: true });
  try {
    if (parts.has('ids') || parts.has('start')) {
      // The two parts share a cluster, so that "start" reuses the ledger that "ids" has written.
      await ScaleCluster.run({ folder: data }, async (cluster) => {
        await run('ids', () => measureIds(cluster, options));
        await run('start', () => measureColdStart(cluster, options));
      });
      clear();
    }
    await run('paired', () => measurePaired(data, options));
    clear();
    await run('imports', () => measureImports(data, options));
    clear();
    await run('reads', () => measureReads(data, options));
    clear();
    await run('operations', () => measureOperations(data, options));
    await run('kills', () => measureKills(data, options));
    await run('rebuild', () => measureRebuild(data, options));
    clear();
    await run('gap', () => measureGap(data, options));
    clear();
    await run('filters', () => measureFilters(data, options));
  } finally {
    await folder.remove();
  }
}
