/**
 * Formats events as a text diagram, with one column per node and time running downward.
 *
 * Events on different nodes in the same millisecond appear side by side. They are concurrent,
 * because every message takes a millisecond. Times are in seconds, rounded to hundredths.
 */
import { piecesOf } from '../simulation/trace/diagram.ts';

const WIDTH = 125;
/** The width of the time column, including its padding. */
const TIME = 10;
const GAP = '  ';
const COLUMN_MAX = 30;

export interface RecordedEvent {
  readonly atMs: number;
  /** Null for an event that spans all columns. */
  readonly node: string | null;
  readonly text: string;
}

export function diagramOf(events: readonly RecordedEvent[], nodes: readonly string[]): string[] {
  if (events.length === 0) return [];
  const width = Math.min(
    COLUMN_MAX,
    Math.floor((WIDTH - TIME + GAP.length) / nodes.length) - GAP.length,
  );
  const head = events.some(({ node }) => node !== null) ? [row('', nodes, width)] : [];
  let before = '';
  const rows = instantsOf(events).flatMap((instant) => {
    const time = `${(instant[0]!.atMs / 1_000).toFixed(2)} s`;
    const said = time === before ? '' : time;
    before = time;
    return rowsOf(said, instant, nodes, width);
  });
  return [...head, ...rows];
}

/** Groups events by millisecond. An event that spans all columns is a group of its own. */
function instantsOf(events: readonly RecordedEvent[]): RecordedEvent[][] {
  const instants: RecordedEvent[][] = [];
  for (const each of events) {
    const last = instants.at(-1)?.[0];
    const isNew = last === undefined || last.atMs !== each.atMs;
    if (isNew || last.node === null || each.node === null) instants.push([each]);
    else instants.at(-1)!.push(each);
  }
  return instants;
}

function rowsOf(
  time: string,
  instant: readonly RecordedEvent[],
  nodes: readonly string[],
  width: number,
): string[] {
  const [first] = instant;
  if (first!.node === null) return [`${timeCell(time)}${first!.text}`];
  const columns = nodes.map((name) =>
    instant.filter(({ node }) => node === name).flatMap(({ text }) => piecesOf(text, width)),
  );
  const height = Math.max(...columns.map(({ length }) => length));
  return Array.from({ length: height }, (_, at) =>
    row(
      at === 0 ? time : '',
      columns.map((pieces) => pieces[at] ?? ''),
      width,
    ),
  );
}

function row(time: string, cells: readonly string[], width: number): string {
  const padded = cells.map((cell) => cell.padEnd(width));
  return `${timeCell(time)}${padded.join(GAP)}`.trimEnd();
}

const timeCell = (time: string): string => time.padStart(TIME - GAP.length) + GAP;

/** Formats rows as a table with aligned columns. */
export function tableOf(rows: readonly (readonly string[])[]): string[] {
  const count = Math.max(...rows.map(({ length }) => length));
  const widths = Array.from({ length: count }, (_, at) =>
    Math.max(...rows.map((cells) => cells[at]?.length ?? 0)),
  );
  return rows.map((cells) =>
    (GAP + cells.map((cell, at) => cell.padEnd(widths[at]!)).join(GAP)).trimEnd(),
  );
}
