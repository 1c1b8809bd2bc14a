/**
 * Stands in for Grafana's Prometheus data source, which has no Apache-licensed package: it resolves
 * a dashboard's variables, runs a panel's queries, and returns data frames of the same shape.
 */
import { labelValues, queryRange, type Series } from '@cairn/grafana';
import type { FieldDTO, FieldType } from '@grafana/data';

/** The data to show. Times are in seconds. */
export interface View {
  readonly prometheus: string;
  readonly from: number;
  readonly to: number;
  readonly variables: Readonly<Record<string, string>>;
}

export interface Variable {
  readonly name: string;
  readonly definition?: string;
  readonly multi?: boolean;
}

export interface Target {
  readonly refId: string;
  readonly expr: string;
  readonly legendFormat?: string;
  readonly instant?: boolean;
  readonly format?: string;
}

const SCRAPE_INTERVAL_SECONDS = 2;
const STEPS_MAX = 240;

const stepOf = ({ from, to }: View): number =>
  Math.max(SCRAPE_INTERVAL_SECONDS, Math.ceil((to - from) / STEPS_MAX));

export const timesOf = (view: View): number[] =>
  Array.from(
    { length: (view.to - view.from) / stepOf(view) + 1 },
    (_, at) => view.from + at * stepOf(view),
  );

function interpolate(expression: string, view: View): string {
  const rate = Math.max(4 * SCRAPE_INTERVAL_SECONDS, stepOf(view) + SCRAPE_INTERVAL_SECONDS);
  const values = {
    ...view.variables,
    __rate_interval: `${rate}s`,
    __range: `${view.to - view.from}s`,
  };
  return expression.replace(/\$(\w+)/g, (text, name) => Object(values)[name] ?? text);
}

/** Gives each unset variable its default: "All" if it is multi-valued, or else its first option. */
export async function withDefaults(view: View, list: readonly Variable[]): Promise<View> {
  const variables = { ...view.variables };
  for (const { name, definition = '', multi } of list) {
    const [, selector, label = ''] = /^label_values\((.+), (\w+)\)$/.exec(definition) ?? [];
    if (selector === undefined || name in variables) continue;
    const match = interpolate(selector, { ...view, variables });
    const options = await labelValues(view.prometheus, match, label);
    variables[name] = multi === true ? options.join('|') : (options[0] ?? '');
  }
  return { ...view, variables };
}

export function query({ expr, instant }: Omit<Target, 'refId'>, view: View): Promise<Series[]> {
  const range = { start: instant === true ? view.to : view.from, end: view.to, step: stepOf(view) };
  return queryRange(view.prometheus, interpolate(expr, view), range);
}

/** Returns the fields of each frame: one frame per series or, in the table format, per query. */
export async function queryFrames(targets: readonly Target[], view: View): Promise<FieldDTO[][]> {
  const frames = targets.map(async (target) => {
    const series = await query(target, view);
    if (target.format !== 'table') return series.map((one) => seriesFields(target, one, view));
    return [tableFields(targets.length > 1 ? `Value #${target.refId}` : 'Value', series, view)];
  });
  return (await Promise.all(frames)).flat();
}

function seriesFields(target: Target, { labels, points }: Series, view: View): FieldDTO[] {
  const times = target.instant === true ? [view.to] : timesOf(view);
  const name = (target.legendFormat ?? '').replace(/\{\{(\w+)\}\}/g, (_, key) => labels[key] ?? '');
  const values = times.map((time) => points.get(time) ?? null);
  return [
    timeField(times),
    { name: 'Value', config: { displayNameFromDS: name }, ...numbers(values) },
  ];
}

/** Every label becomes a column. The cell is empty if a series does not have that label. */
function tableFields(valueName: string, series: readonly Series[], { to }: View): FieldDTO[] {
  const names = [...new Set(series.flatMap(({ labels }) => Object.keys(labels)))];
  return [
    timeField(series.map(() => to)),
    ...names.map((name) => ({
      name,
      type: 'string' as FieldType,
      values: series.map(({ labels }) => labels[name] ?? ''),
    })),
    { name: valueName, ...numbers(series.map(({ points }) => points.get(to))) },
  ];
}

const numbers = (values: unknown[]) => ({ type: 'number' as FieldType, values });

const timeField = (seconds: readonly number[]): FieldDTO => ({
  name: 'Time',
  type: 'time' as FieldType,
  values: seconds.map((time) => time * 1000),
});
