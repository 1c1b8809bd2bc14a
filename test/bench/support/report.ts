/** Formats numbers, and the results of paired rounds as Markdown tables. */
import { say } from '../bench.ts';
import { formatSpread, spreadOf } from './statistics.ts';

/** The results of one measurement, by title. A title includes its unit. */
export type Figures = Readonly<Record<string, number>>;

/** All rounds of one load on one system. The name of each Cairn system starts with "Cairn". */
export interface Series {
  readonly system: string;
  readonly load: string;
  readonly rounds: readonly Figures[];
}

/** Marks the name of a system if it runs the checkout that `--against` specifies. */
export const systemOf = (name: string, { isOther }: { readonly isOther: boolean }): string =>
  isOther ? `${name} (other)` : name;

export function format(value: number, digits = 0): string {
  const options = { minimumFractionDigits: digits, maximumFractionDigits: digits };
  return Number.isFinite(value) ? value.toLocaleString('en-US', options) : 'n/a';
}

function digitsFor(value: number): number {
  if (value >= 100 || value === 0) return 0;
  return value >= 10 ? 1 : 2;
}

export const formatFigure = (value: number): string => format(value, digitsFor(value));

/** Prints the figures of all systems, and the paired ratios of this checkout to the others. */
export function report(title: string, all: readonly Series[]): void {
  for (const line of [...describeFigures(title, all), ...describeRatios(title, all)]) say(line);
}

/** Returns a figure of each round, or NaN where it was not measured. */
function valuesOf(all: readonly Series[], system: string, load: string, figure: string): number[] {
  const series = all.find((each) => each.system === system && each.load === load);
  return series?.rounds.map((figures) => figures[figure] ?? Number.NaN) ?? [];
}

const unique = (names: readonly string[]): string[] => [...new Set(names)];

function describeFigures(title: string, all: readonly Series[]): string[] {
  const columns = unique(all.map(({ system }) => system)).map((system) => ({
    title: system,
    read: (load: string, figure: string) => valuesOf(all, system, load, figure),
  }));
  return describeColumns(`${title}: median (min..max)`, all, columns, digitsFor);
}

export function describeRatios(title: string, all: readonly Series[]): string[] {
  const systems = unique(all.map(({ system }) => system));
  const peers = systems.filter((system) => !system.startsWith('Cairn'));
  const subjects = systems.filter((name) => name.startsWith('Cairn') && !name.endsWith('(other)'));
  const columns = subjects.flatMap((subject) =>
    [systemOf(subject, { isOther: true }), ...peers].map((baseline) => ({
      title: `${subject} / ${peers.includes(baseline) ? baseline : 'other'}`,
      read(load: string, figure: string) {
        const divisors = valuesOf(all, baseline, load, figure);
        return valuesOf(all, subject, load, figure).map((value, round) => value / divisors[round]!);
      },
    })),
  );
  return describeColumns(`${title}: paired ratios, median (min..max)`, all, columns, () => 2);
}

/** Prints the paired ratios of one figure to the same system's figure under another load. */
export function reportLoadRatios(
  title: string,
  all: readonly Series[],
  figure: string,
  baselineOf: (load: string) => string,
): void {
  const columns = unique(all.map(({ system }) => system)).map((system) => ({
    title: system,
    read(load: string, each: string) {
      if (each !== figure || baselineOf(load) === load) return [];
      const divisors = valuesOf(all, system, baselineOf(load), figure);
      return valuesOf(all, system, load, figure).map((value, round) => value / divisors[round]!);
    },
  }));
  for (const line of describeColumns(title, all, columns, () => 2)) say(line);
}

interface Column {
  readonly title: string;
  read(load: string, figure: string): number[];
}

/** Has a row for each figure of each load. Empty rows and columns are omitted. */
function describeColumns(
  title: string,
  all: readonly Series[],
  columns: readonly Column[],
  digitsOf: (median: number) => number,
): string[] {
  const cellOf = (values: readonly number[]): string => {
    const spread = spreadOf(values.filter(Number.isFinite));
    return Number.isNaN(spread.median) ? '' : formatSpread(spread, digitsOf(spread.median));
  };
  const rows = unique(all.map(({ load }) => load)).flatMap((load) => {
    const rounds = all.filter((series) => series.load === load).flatMap((each) => each.rounds);
    return unique(rounds.flatMap(Object.keys))
      .map((figure) => [load, figure, ...columns.map(({ read }) => cellOf(read(load, figure)))])
      .filter((row) => row.slice(2).some((cell) => cell !== ''));
  });
  if (rows.length === 0) return [];
  const header = ['Load', 'Figure', ...columns.map((column) => column.title)];
  const table = [header, ...rows].map((row) =>
    row.filter((_, at) => rows.some((each) => each[at] !== '')),
  );
  const widths = table[0]!.map((_, at) => Math.max(...table.map((row) => row[at]!.length)));
  return ['', title, ''].concat(
    table
      .toSpliced(
        1,
        0,
        widths.map((width) => '-'.repeat(width)),
      )
      .map((row) => `| ${row.map((cell, at) => cell.padEnd(widths[at]!)).join(' | ')} |`),
  );
}
