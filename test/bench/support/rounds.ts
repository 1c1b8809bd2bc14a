/**
 * Paired rounds. Machine speed drifts, so the systems that are compared take turns, and a ratio
 * always divides two figures of the same round.
 */
import { say } from '../bench.ts';
import { type Figures, formatFigure, type Series } from './report.ts';

/** One load on one system. List the systems of a load together, so that they run back to back. */
export interface Trial {
  readonly system: string;
  readonly load: string;
  measure(): Promise<Figures>;
}

const PROGRESS_FIGURES = 3;

/** Reverses the order in every other round, so that drift does not favor one candidate. */
export function alternate<Item>(items: readonly Item[], round: number): readonly Item[] {
  return round % 2 === 1 ? items : items.toReversed();
}

/** Measures each trial once per round, and prints the progress. */
export async function runRounds(trials: readonly Trial[], count: number): Promise<Series[]> {
  const turns = trials.map((trial) => ({ trial, rounds: [] as Figures[] }));
  for (let round = 1; round <= count; round++) {
    for (const { trial, rounds } of alternate(turns, round)) {
      const figures = await trial.measure();
      rounds.push(figures);
      const shown = Object.entries(figures)
        .slice(0, PROGRESS_FIGURES)
        .map(([title, value]) => `${title} ${formatFigure(value)}`);
      say(`round ${round}/${count}, ${trial.load}, ${trial.system}: ${shown.join('; ')}`);
    }
  }
  return turns.map(({ trial: { system, load }, rounds }) => ({ system, load, rounds }));
}
