/**
 * Reads the committed dashboards and rules for tests: their panels, expressions and metrics.
 *
 * It models only the parts of Grafana's schema that the tests need, and never regenerates the
 * files.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { checkout } from '../docs/checkout.ts';

export interface Target {
  readonly refId: string;
  readonly expr: string;
  readonly instant?: boolean;
  readonly interval?: string;
  readonly legendFormat?: string;
}

export interface Panel {
  readonly id: number;
  readonly type: string;
  readonly title: string;
  readonly description?: string;
  /** The panels of a collapsed row. */
  readonly panels?: readonly Panel[];
  readonly gridPos: {
    readonly x: number;
    readonly y: number;
    readonly w: number;
    readonly h: number;
  };
  readonly datasource?: { readonly uid: string };
  readonly targets?: readonly Target[];
  readonly fieldConfig?: {
    readonly defaults: {
      readonly unit?: string;
      readonly noValue?: string;
      readonly color?: { readonly mode: string };
    };
  };
  readonly options?: { readonly content?: string; readonly textMode?: string };
  readonly transformations?: readonly { readonly id: string; readonly options: object }[];
}

export interface Variable {
  readonly name: string;
  readonly type: string;
  readonly definition?: string;
  readonly regex?: string;
  readonly multi?: boolean;
  readonly includeAll?: boolean;
}

export interface Dashboard {
  readonly uid: string;
  readonly title: string;
  readonly tags: readonly string[];
  readonly timezone: string;
  readonly graphTooltip: number;
  readonly links: readonly {
    readonly type: string;
    readonly url?: string;
    readonly includeVars: boolean;
  }[];
  readonly panels: readonly Panel[];
  readonly templating: { readonly list: readonly Variable[] };
  readonly annotations: { readonly list?: readonly { readonly expr: string }[] };
}

export const dashboardsFolder = join(checkout, 'grafana', 'dashboards');
export const prometheusFolder = join(checkout, 'deploy', 'prometheus');
export const ruleTestsFolder = join(checkout, 'test', 'monitoring', 'rule-tests');

/** The dashboards that have queries. */
export const dashboards: readonly Dashboard[] = readdirSync(dashboardsFolder)
  .filter((name) => name !== 'runbooks.json')
  .sort()
  .map((name) => JSON.parse(readFileSync(join(dashboardsFolder, name), 'utf8')) as Dashboard);

/** Excludes section headings, and includes the panels of collapsed rows. */
export const panelsOf = ({ panels }: Dashboard): readonly Panel[] =>
  panels.flatMap((panel) => (panel.type === 'row' ? (panel.panels ?? []) : [panel]));

/** Substitutes variables as Grafana does. The defaults select `mychannel` in the job `cairn`. */
export function fillVariables(expression: string, chosen: Readonly<Record<string, string>> = {}) {
  const values: Record<string, string> = {
    ...{ job: 'cairn', cluster: '', namespace: '', channel: 'mychannel', instance: '.*' },
    ...{ __interval: '5s', __rate_interval: '80s', __range: '15m' },
    ...chosen,
  };
  return expression.replace(/\$(\w+)/g, (text, name) => values[name] ?? text);
}

/** Adds an ad hoc filter to every selector, as Grafana does. The variables must be filled in. */
export const withFilter = (expression: string, filter: string): string =>
  expression.replace(/([\w:])\{/g, `$1{${filter},`);

/** The queries of all panels, annotations and variables. */
export const allQueries: readonly { readonly title: string; readonly expr: string }[] =
  dashboards.flatMap((dashboard) =>
    [
      ...panelsOf(dashboard).flatMap(({ title, targets = [] }) =>
        targets.map(({ refId, expr }) => ({ title: `${title} (${refId})`, expr })),
      ),
      ...(dashboard.annotations.list ?? []).map(({ expr }) => ({ title: 'annotation', expr })),
      ...dashboard.templating.list.flatMap(({ name, definition = '' }) => {
        const [, expr] = /^query_result\((.+)\)$/.exec(definition) ?? [];
        return expr === undefined ? [] : [{ title: `variable ${name}`, expr }];
      }),
    ].map(({ title, expr }) => ({ title: `${dashboard.title}: ${title}`, expr })),
  );

export interface Rule {
  readonly record?: string;
  readonly alert?: string;
  readonly expr: string;
  readonly for?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
}

export const ruleFiles = readdirSync(prometheusFolder).filter((name) =>
  name.endsWith('.rules.yml'),
);

export const rules: readonly Rule[] = ruleFiles
  .flatMap(
    (name): { rules: Rule[] }[] => parse(readFileSync(join(prometheusFolder, name), 'utf8')).groups,
  )
  .flatMap((group) => group.rules);

export const withoutComments = (expression: string): string => expression.replace(/^ *#.*\n/gm, '');

const wordsOfPromQl =
  /^(NaN|sum|count|max|min|avg|stddev|group|quantile|topk|bottomk|by|without|on|and|or|unless|le|bool|ignoring|group_left|group_right)$/;

/**
 * Returns the metrics in an expression: the unquoted words that are not keywords, functions or labels.
 */
export function metricsIn(expression: string): string[] {
  const bare = withoutComments(expression)
    .replace(/"(?:[^"\\]|\\.)*"/g, '')
    .replace(/\{[^}]*\}/g, '')
    .replace(/\[[^\]]*\]|\boffset \w+/g, '')
    .replace(/\b(by|without|on|ignoring|group_left)\s*\([^)]*\)/g, '')
    .replace(/\w+\(/g, '(');
  const names = bare.match(/[a-zA-Z_:][\w:]*/g) ?? [];
  return [...new Set(names.filter((name) => !wordsOfPromQl.test(name)))];
}
