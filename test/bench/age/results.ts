/** Collects the figures of all candidates, and prints them as one table. */
import { say } from '../bench.ts';
import { format } from '../support/report.ts';
import type { Candidate, Rate } from './old-cluster.ts';

/** These limits define "no cliffs". */
const COST_GROWTH_MAX = 1.5;
const HOLD_MS_MAX = 50;
const PER_BLOCK = 'µs of CPU time per block';
const HOLD = 'longest hold in ms';

/** How a figure was obtained, unless it covers the whole operation. */
type Extent = 'whole' | 'window' | 'lower bound';

interface Figure {
  readonly value: number;
  readonly extent: Extent;
}

function formatFigure(figure: Figure | undefined): string {
  if (figure === undefined) return '';
  const { value, extent } = figure;
  const text = format(value, value < 100 && !Number.isInteger(value) ? (value < 10 ? 2 : 1) : 0);
  return { whole: text, window: `${text}*`, 'lower bound': `>${text}` }[extent];
}

/** The figures of one candidate, by name. */
export class Figures {
  readonly candidate: Candidate;
  readonly byName = new Map<string, Figure>();

  constructor(candidate: Candidate) {
    this.candidate = candidate;
  }

  add(operation: string, unit: string, value: number, extent: Extent = 'whole'): void {
    const name = `${operation}: ${unit}`;
    this.byName.set(name, { value, extent });
    say(`  ${this.candidate.label}, ${name}: ${formatFigure({ value, extent })}`);
  }

  addCost(operation: string, cpuSeconds: number, blocks: number, extent?: Extent): void {
    this.add(operation, PER_BLOCK, (1e6 * cpuSeconds) / blocks, extent);
  }

  addHold(operation: string, holdMs: number, extent?: Extent): void {
    this.add(operation, HOLD, holdMs, extent);
  }

  addRate(operation: string, { cpuSeconds, seconds, blocks, holdMs }: Rate): void {
    this.addCost(operation, cpuSeconds, blocks, 'window');
    this.add(operation, 'blocks per second', blocks / seconds, 'window');
    this.addHold(operation, holdMs, 'window');
  }
}

export function printTable(columns: readonly Figures[]): void {
  const own = columns.filter(({ candidate }) => !candidate.isBaseline);
  const names = new Set(own.flatMap(({ byName }) => [...byName.keys()]));
  const rows = [...names].map((name) => {
    const values = own.map(({ byName }) => byName.get(name)?.value ?? Number.NaN);
    const growth = values.at(-1)! / values[0]!;
    const isOver =
      (name.endsWith(PER_BLOCK) && growth > COST_GROWTH_MAX) ||
      (name.endsWith(HOLD) && Math.max(...values) >= HOLD_MS_MAX);
    const cells = columns.map(({ byName }) => formatFigure(byName.get(name)));
    return [name, ...cells, `${format(growth, 2)}${isOver ? ' !' : ''}`];
  });
  const table = [['', ...columns.map(({ candidate }) => candidate.label), 'last/first'], ...rows];
  const widthOf = (at: number) => Math.max(...table.map((row) => row[at]!.length));
  say('');
  for (const [name, ...cells] of table) {
    const padded = cells.map((cell, at) => cell.padStart(widthOf(at + 1)));
    say([name!.padEnd(widthOf(0)), ...padded].join('  '));
  }
  say(`\n* Measured over a window of about ${own[0]!.candidate.windowSeconds} s, not to the end.`);
  say('> Stopped before it finished.');
  say(`! The cost per block grew by more than half, or a hold reached ${HOLD_MS_MAX} ms.`);
  say('A hold is the CPU time that an orderer spends without running its timers.');
}
