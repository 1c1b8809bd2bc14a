/** Queries Prometheus through its HTTP API. */

export interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

interface Vector {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [number, string];
}

type QueryResponse<T> =
  | { readonly status: 'success'; readonly data: T }
  | { readonly status: 'error'; readonly error: string };

/** Long enough for any of these queries, even on an overloaded machine. */
const RESPONSE_TIMEOUT_MS = 30_000;

/** Returns the data of a response, or throws the error that Prometheus reports. */
async function fetchData<T>(
  url: URL,
  form?: URLSearchParams,
  timeoutMs = RESPONSE_TIMEOUT_MS,
): Promise<T> {
  const response = await fetch(url, {
    ...(form && { method: 'POST', body: form }),
    signal: AbortSignal.timeout(timeoutMs),
  });
  const body = (await response.json()) as QueryResponse<T>;
  if (body.status === 'success') return body.data;
  throw new Error(body.error);
}

/** Parses a number in Prometheus's format. */
export const parseSampleValue = (text: string): number => Number(text.replace('Inf', 'Infinity'));

/** Evaluates an expression at the current time. */
export async function queryInstant(prometheus: string, expression: string): Promise<Sample[]> {
  const url = new URL('/api/v1/query', prometheus);
  url.searchParams.set('query', expression);
  const { result } = await fetchData<{ readonly result: readonly Vector[] }>(url);
  return result.map(({ metric, value }) => ({ labels: metric, value: parseSampleValue(value[1]) }));
}

export interface Series {
  readonly labels: Sample['labels'];
  /** The values, keyed by their timestamp in seconds. */
  readonly points: ReadonlyMap<number, number>;
}

/** Evaluates an expression at every step of a time range, in seconds. */
export async function queryRange(
  prometheus: string,
  query: string,
  { start, end, step }: Readonly<Record<'start' | 'end' | 'step', number>>,
  timeoutMs?: number,
): Promise<Series[]> {
  const search = new URLSearchParams({ query, start: `${start}`, end: `${end}`, step: `${step}` });
  const { result } = await fetchData<{
    readonly result: readonly { metric: Vector['metric']; values: Vector['value'][] }[];
  }>(new URL('/api/v1/query_range', prometheus), search, timeoutMs);
  return result.map(({ metric, values }) => ({
    labels: metric,
    points: new Map(values.map(([time, text]) => [time, parseSampleValue(text)])),
  }));
}

/** Returns the same values as Grafana's `label_values(selector, label)`. */
export async function labelValues(
  prometheus: string,
  selector: string,
  label: string,
): Promise<string[]> {
  const url = new URL(`/api/v1/label/${label}/values`, prometheus);
  url.searchParams.set('match[]', selector);
  return await fetchData<string[]>(url);
}
