/** `scale`: measures how throughput and maintenance depend on a ledger's ids and its bytes. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Bench, say } from '../bench.ts';
import { parseChoice, readFlags } from '../options.ts';
import { CairnCluster } from '../support/cairn-cluster.ts';
import { timeSeconds } from '../support/load.ts';
import { format } from '../support/report.ts';
import { withWorkspace } from '../support/workspace.ts';
import { measureFilters } from './filters.ts';
import { flags, PARTS, type ScaleOptions } from './flags.ts';
import { measureIds } from './ids.ts';
import { measureOperations } from './operations.ts';
import { measureTurnover } from './turnover.ts';

type Measure = (folder: string, options: ScaleOptions) => Promise<void>;

const MEASURES: Readonly<Record<(typeof PARTS)[number], Measure>> = {
  ids: (folder, options) => CairnCluster.run({ folder }, (cluster) => measureIds(cluster, options)),
  operations: measureOperations,
  filters: measureFilters,
  turnover: measureTurnover,
};

export const scaleBench: Bench = {
  name: 'scale',
  summary: 'throughput, memory and maintenance with many ids or many gigabytes',
  flags,
  async run(words) {
    const options = readFlags(flags, words);
    const parts = options.parts.split(',').map((name) => parseChoice('parts', name, PARTS));
    await withWorkspace(options.folder, async ({ folder }) => {
      const data = join(folder, 'data');
      for (const part of parts) {
        say(`"${part}" took ${format(await timeSeconds(() => MEASURES[part](data, options)))} s.`);
        rmSync(data, { recursive: true, force: true });
      }
    });
  },
};
