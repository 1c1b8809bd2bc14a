/** Parses and formats the lines of an orderer's log (pino JSON). */

import { parseJson } from '@cairn/transport';
import { paint, type Style } from '../terminal/terminal.ts';

const levels: ReadonlyMap<unknown, readonly [name: string, style: Style]> = new Map([
  [10, ['trace', 'dim']],
  [20, ['debug', 'dim']],
  [30, ['info', 'green']],
  [40, ['warn', 'yellow']],
  [50, ['error', 'red']],
  [60, ['fatal', 'red']],
]);

/**
 * Returns a record's Unix time in milliseconds, or null for any other line, such as a stack trace
 * or another program's output.
 */
export function timeOf(line: string): number | null {
  const digits = /"time":(\d{1,15})[,}]/.exec(line)?.[1];
  return digits === undefined ? null : Number(digits);
}

/**
 * Formats a record as time, level, orderer, channel, message and remaining fields. Other lines are
 * returned unchanged.
 */
export function prettyLine(line: string): string {
  const record = line.startsWith('{') ? parseJson(line) : undefined;
  const timeMs = timeOf(line);
  if (record === undefined || timeMs === null) return line;
  const { level, time: _, node, channel, msg, ...others } = record as Record<string, unknown>;
  const [name, style] = levels.get(level) ?? [String(level), 'dim'];
  const fields = Object.entries(others).map(([key, value]) => `${key}=${textOf(value)}`);
  const parts = [
    paint('dim', new Date(timeMs).toISOString()),
    paint(style, name.padEnd(5)),
    paint('bold', String(node ?? '-')),
    paint('cyan', String(channel ?? '-')),
    String(msg ?? ''),
  ];
  if (fields.length > 0) parts.push(paint('dim', fields.join(' ')));
  return parts.join(' ');
}

function textOf(value: unknown): string {
  return typeof value === 'string' && /^[^\s"=]+$/.test(value) ? value : JSON.stringify(value);
}

/** Merges logs by time. A line without a timestamp stays with the line before it. */
export function mergeLogs(logs: readonly (readonly string[])[]): string[] {
  const lines = logs.flatMap((log) => {
    let timeMs = 0;
    return log.map((line) => {
      timeMs = timeOf(line) ?? timeMs;
      return { timeMs, line };
    });
  });
  return lines.sort((one, other) => one.timeMs - other.timeMs).map(({ line }) => line);
}
