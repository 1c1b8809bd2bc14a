/**
 * Stands in for Grafana's Prometheus data source, which has no Apache-licensed package: it resolves
 * a dashboard's variables, runs a panel's queries, and returns data frames of the same shape.
 */
import { queryRange, type Series } from '@cairn/grafana';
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
  readonly allValue?: string;
}

export interface Target {
  readonly refId: string;
  readonly expr: string;
  readonly legendFormat?: string;
  /** The minimum step, such as `20s`. */
  readonly interval?: string;
  readonly instant?: boolean;
  readonly format?: string;
}

/** The scrape interval that the provisioned data source declares. */
const DEFAULT_INTERVAL = '5s';
const STEPS_MAX = 240;

/** Follows `calculateRateInterval` in Grafana's pkg/promlib/models/query.go. */
function intervalsOf({ from, to }: View, interval = DEFAULT_INTERVAL) {
  const least = Number.parseInt(interval, 10);
  const step = Math.max(least, Math.ceil((to - from) / STEPS_MAX));
  return { step, rate: Math.max(4 * least, step + least) };
}

function timesOf({ instant, interval }: Omit<Target, 'refId'>, view: View): number[] {
  const { step } = intervalsOf(view, interval);
  const length = instant === true ? 1 : Math.floor((view.to - view.from) / step) + 1;
  return Array.from({ length }, (_, at) => view.to - (length - 1 - at) * step);
}

function interpolate(expression: string, view: View, interval?: string): string {
  const { step, rate } = intervalsOf(view, interval);
  const values = {
    ...view.variables,
    __interval: `${step}s`,
    __rate_interval: `${rate}s`,
    __range: `${view.to - view.from}s`,
  };
  return expression.replace(/\$(\w+)/g, (text, name) => Object(values)[name] ?? text);
}

/** Gives each unset variable its default: "All" if it is multi-valued, or else its first option. */
export async function withDefaults(view: View, list: readonly Variable[]): Promise<View> {
  const variables = { ...view.variables };
  for (const { name, definition = '', multi, allValue } of list) {
    const [, expr] = /^query_result\((.+)\)$/.exec(definition) ?? [];
    if (expr === undefined || name in variables) continue;
    const series = await query({ expr, instant: true }, { ...view, variables });
    const options = series.flatMap(({ labels }) => labels[name] ?? []).sort();
    variables[name] = multi === true ? (allValue ?? options.join('|')) : (options[0] ?? '');
  }
  return { ...view, variables };
}

export function query(target: Omit<Target, 'refId'>, view: View): Promise<Series[]> {
  const { step } = intervalsOf(view, target.interval);
  const range = { start: timesOf(target, view)[0]!, end: view.to, step };
  return queryRange(view.prometheus, interpolate(target.expr, view, target.interval), range);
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
  const times = timesOf(target, view);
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
