/** Formats the results of `calls` as Markdown tables. */
import { format } from '../scale/load.ts';
import { sum } from '../scale/resources.ts';
import { formatSpread, spreadOf } from '../support/statistics.ts';
import { type Cell, type Figures, type Results, titleOf } from './results.ts';

interface Column {
  readonly title: string;
  readonly digits: number;
  read(figures: Figures): number | null | undefined;
}

const totalCpuUs = ({ serverCpuUs }: Figures): number => sum(Object.values(serverCpuUs));

/** These columns are shown with their ranges, and compared round by round. */
const MAIN_COLUMNS: readonly Column[] = [
  { title: 'Calls/s', digits: 0, read: (figures) => figures.callsPerSecond },
  { title: 'p50, ms', digits: 2, read: (figures) => figures.p50Ms },
  { title: 'p99, ms', digits: 1, read: (figures) => figures.p99Ms },
  { title: 'Server CPU, µs/call', digits: 0, read: totalCpuUs },
];

const DETAIL_COLUMNS: readonly Column[] = [
  { title: 'Orderers', digits: 0, read: (figures) => figures.serverCpuUs.orderers },
  { title: 'NATS', digits: 0, read: (figures) => figures.serverCpuUs.NATS },
  { title: 'Gateway', digits: 0, read: (figures) => figures.serverCpuUs.gateway },
  { title: 'Client', digits: 0, read: (figures) => figures.clientCpuUs },
  { title: 'Tx/block', digits: 1, read: (figures) => figures.transactionsPerBlock },
];

const CELL_TITLES = ['System', 'Callers', 'Channels', 'Processes'];
const PART_TITLES = { write: 'Writing transactions', read: 'Reading blocks by number' };

export function describeMeasurement(cell: Cell, figures: Figures): string {
  const { callsPerSecond, p50Ms, p99Ms, leaderChanges } = figures;
  return [
    `${cell.part}, ${titleOf(cell)}, ${cell.callers} in ${cell.processes} on ${cell.channels}: ${format(callsPerSecond)}/s`,
    `p50 ${format(p50Ms, 2)} ms`,
    `p99 ${format(p99Ms, 1)} ms`,
    `${format(totalCpuUs(figures))} µs CPU`,
    ...(leaderChanges === 0 ? [] : [`LEADER CHANGES: ${leaderChanges}`]),
  ].join(', ');
}

export function* describeResults({ setup, cells }: Results): Generator<string> {
  yield '';
  yield* setup;
  for (const [part, title] of Object.entries(PART_TITLES)) {
    const own = cells.filter((cell) => cell.part === part);
    const titles = [...MAIN_COLUMNS, ...DETAIL_COLUMNS].map((column) => column.title);
    const header = [...CELL_TITLES, ...titles, 'Leader changes'];
    yield* formatTable(`${title}: median (min..max)`, header, own.map(figuresRow));
    yield* formatRatios(
      'this checkout / other',
      own,
      (cell, base) => base.isOther && base.system === cell.system,
    );
    yield* formatRatios('Cairn / etcd', own, (_, base) => base.system === 'etcd');
    yield* formatRatios('Cairn / JetStream', own, (_, base) => base.system === 'jetstream');
  }
}

const labelsOf = (cell: Cell): string[] => [
  titleOf(cell),
  `${cell.callers}`,
  `${cell.channels}`,
  `${cell.processes}`,
];

const valuesOf = ({ rounds }: Cell, { read }: Column): number[] =>
  rounds.map((figures) => read(figures) ?? Number.NaN);

function figuresRow(cell: Cell): string[] {
  return [
    ...labelsOf(cell),
    ...MAIN_COLUMNS.map((column) => formatSpread(spreadOf(valuesOf(cell, column)), column.digits)),
    ...DETAIL_COLUMNS.map((column) =>
      format(spreadOf(valuesOf(cell, column)).median, column.digits),
    ),
    format(sum(cell.rounds.map((figures) => figures.leaderChanges))),
  ];
}

/** Divides each cell of this checkout by the baseline cell that has the same load. */
function formatRatios(
  title: string,
  cells: readonly Cell[],
  isBaseline: (cell: Cell, candidate: Cell) => boolean,
): string[] {
  const rows = cells
    .filter(({ system, isOther }) => !isOther && (system === 'library' || system === 'rest'))
    .flatMap((cell) => {
      const baseline = cells.find(
        (each) =>
          each.callers === cell.callers &&
          each.channels === cell.channels &&
          each.processes === cell.processes &&
          isBaseline(cell, each),
      );
      if (baseline === undefined) return [];
      const ratios = MAIN_COLUMNS.map((column) => {
        const divisors = valuesOf(baseline, column);
        return spreadOf(valuesOf(cell, column).map((value, round) => value / divisors[round]!));
      });
      return [[...labelsOf(cell), ...ratios.map((spread) => formatSpread(spread, 2))]];
    });
  const header = [...CELL_TITLES, ...MAIN_COLUMNS.map((column) => column.title)];
  return formatTable(`Paired ratios, ${title}`, header, rows);
}

export function formatTable(
  title: string,
  header: readonly string[],
  rows: readonly string[][],
): string[] {
  if (rows.length === 0) return [];
  const widths = header.map((text, at) =>
    Math.max(text.length, ...rows.map((row) => row[at]!.length)),
  );
  const pad = (text: string, at: number) =>
    at === 0 ? text.padEnd(widths[at]!) : text.padStart(widths[at]!);
  const rule = widths.map((width, at) => (at === 0 ? '-' : ':').padStart(width, '-'));
  return [
    '',
    title,
    '',
    ...[header, rule, ...rows].map((row) => `| ${row.map(pad).join(' | ')} |`),
  ];
}
