/**
 * `cloud`: measures a ledger that is not in memory, with each member on an emulated network volume.
 * The clusters of both checkouts stay up throughout. They prepare each row together, on unthrottled
 * volumes, and then take turns.
 */
import { resolve } from 'node:path';
import { type Bench, say } from '../bench.ts';
import { type Figures, format, formatFigure, report, type Series } from '../support/report.ts';
import { alternate } from '../support/rounds.ts';
import { compileVolumeTools, requireVolumeSupport } from '../support/volume/tools.ts';
import { type Workspace, withWorkspace } from '../support/workspace.ts';
import { type CloudOptions, flags, parseOptions } from './flags.ts';
import { imageOf } from './image.ts';
import { WRITER_P50 } from './observe.ts';
import { emptyCache, measureReads, prepareCache, warmUp } from './read-rows.ts';
import {
  measureBackup,
  measureCatchUp,
  measureStart,
  prepareCatchUp,
  prepareStart,
  START_SECONDS,
} from './recovery-rows.ts';
import { baselineOf, groupIntoPhases, type Row } from './rows.ts';
import { setThrottled, startTarget, type Target } from './target.ts';

export const cloudBench: Bench = {
  name: 'cloud',
  summary:
    'cold reads, starts, backups and catch-up on emulated network volumes (needs root, gcc and libfuse3-dev)',
  flags,
  async run(words) {
    const options = parseOptions(words);
    requireVolumeSupport();
    await withWorkspace(options.folder, (workspace) => compare(workspace, options));
  },
};

interface Procedure {
  prepare(target: Target, row: Row): Promise<void>;
  measure(target: Target, row: Row): Promise<Figures>;
}

function procedureOf({ kind }: Row): Procedure {
  switch (kind) {
    case 'start':
    case 'crash':
    case 'power-cut':
      return { prepare: prepareStart, measure: measureStart };
    case 'backup':
      return { prepare: emptyCache, measure: measureBackup };
    case 'catch-up':
      return { prepare: prepareCatchUp, measure: measureCatchUp };
    default:
      return { prepare: prepareCache, measure: measureReads };
  }
}

function compareWithBaseline(figures: Figures, baseline: Figures | undefined): Figures {
  if (baseline === undefined) return {};
  return START_SECONDS in baseline
    ? { 'seconds over a clean start': figures[START_SECONDS]! - baseline[START_SECONDS]! }
    : { 'writer p50 / alone': figures[WRITER_P50]! / baseline[WRITER_P50]! };
}

/** Only the checkouts alternate. The rows keep their order, so that a crash follows a clean start. */
async function runPhase(
  targets: readonly Target[],
  rows: readonly Row[],
  count: number,
): Promise<Series[]> {
  const series = rows.flatMap(({ name }) =>
    targets.map(({ system }) => ({ system, load: name, rounds: [] as Figures[] })),
  );
  const roundsOf = ({ system }: Target, load: string) =>
    series.find((each) => each.system === system && each.load === load)?.rounds;
  for (let round = 1; round <= count; round++) {
    for (const row of rows) {
      const { prepare, measure } = procedureOf(row);
      await Promise.all(targets.map((target) => prepare(target, row)));
      for (const target of targets) setThrottled(target, true);
      for (const target of alternate(targets, round)) {
        const measured = await measure(target, row);
        const baseline = roundsOf(target, baselineOf(row))?.[round - 1];
        const figures = { ...compareWithBaseline(measured, baseline), ...measured };
        roundsOf(target, row.name)!.push(figures);
        const shown = Object.entries(figures).map(
          ([title, value]) => `${title} ${formatFigure(value)}`,
        );
        say(`round ${round}/${count}, ${row.name}, ${target.system}: ${shown.join('; ')}`);
      }
      for (const target of targets) setThrottled(target, false);
    }
  }
  return series;
}

async function compare(workspace: Workspace, options: CloudOptions): Promise<void> {
  await compileVolumeTools(workspace.folder);
  const image = await imageOf(resolve(options.ledgers || workspace.folder), options);
  const ledger = `${format(options.blocks)} blocks (${format(image.ledgerBytes / 1e9, 2)} GB)`;
  const title = `${ledger}, ${options.disk} profile, read-ahead ${format(options['read-ahead'])} KB`;
  say(title);
  const targets: Target[] = [];
  for (const checkout of options.checkouts)
    targets.push(await startTarget(workspace, checkout, image, options));
  await Promise.all(targets.map(warmUp));
  for (const rows of groupIntoPhases(options.rows)) {
    report(title, await runPhase(targets, rows, options.rounds));
    say('');
  }
}
