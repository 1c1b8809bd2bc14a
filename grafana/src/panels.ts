/**
 * Builders for the panel types that the dashboards use. Every panel has a description, a unit and a
 * legend.
 *
 * Each function converts a plain description to Grafana's model. `layout.ts` computes the
 * positions.
 */
import type { Builder } from '@grafana/grafana-foundation-sdk/cog';
import {
  BigValueColorMode,
  BigValueGraphMode,
  BigValueTextMode,
  FieldTextAlignment,
  LegendDisplayMode,
  LegendPlacement,
  LineInterpolation,
  ReduceDataOptionsBuilder,
  TooltipDisplayMode,
  VisibilityMode,
  VizLegendOptionsBuilder,
  VizTooltipOptionsBuilder,
} from '@grafana/grafana-foundation-sdk/common';
import {
  type DynamicConfigValue,
  FieldColorBuilder,
  FieldColorModeId,
  type Panel,
  ThresholdsConfigBuilder,
  ThresholdsMode,
  type ValueMapping,
} from '@grafana/grafana-foundation-sdk/dashboard';
import { DataqueryBuilder, PromQueryFormat } from '@grafana/grafana-foundation-sdk/prometheus';
import { PanelBuilder as StatBuilder } from '@grafana/grafana-foundation-sdk/stat';
import { PanelBuilder as TimelineBuilder } from '@grafana/grafana-foundation-sdk/statetimeline';
import { PanelBuilder as TableBuilder } from '@grafana/grafana-foundation-sdk/table';
import { PanelBuilder as GraphBuilder } from '@grafana/grafana-foundation-sdk/timeseries';
import { always, missingAs, quiet, type Threshold } from './colors.ts';
import { type QueryKind, withCurrentSamples } from './current.ts';
import { clusterLabels, STATE_RESOLUTION } from './selectors.ts';

/** The data source that the dashboard's variable selects. */
export const datasource = { type: 'prometheus', uid: `\${datasource}` } as const;

/** Returns the URL of a dashboard for the same cluster. Other variables get their defaults. */
export const urlOf = (uid: string): string =>
  `/d/${uid}?${['datasource', ...clusterLabels, 'filters'].map((name) => `\${${name}:queryparam}`).join('&')}`;

/** A PromQL expression and its legend. */
export type Query = readonly [expression: string, legend: string];

interface Common {
  /** Unique within the dashboard, and permanent, because saved links use it. */
  readonly id: number;
  readonly title: string;
  /** Explains what the panel shows and how to read it. */
  readonly description: string;
  /** The width in grid columns, out of 24. */
  readonly width: number;
  /** One of Grafana's unit ids. */
  readonly unit: string;
  readonly queries: readonly Query[];
  readonly decimals?: number;
  readonly mappings?: ValueMapping[];
  /** Fixed colors by series name, so that a line of failures is never green. */
  readonly colors?: Readonly<Record<string, string>>;
}

export interface PlacedPanel extends Pick<Common, 'id' | 'title' | 'width'> {
  build(place: { readonly x: number; readonly y: number; readonly h: number }): Panel;
}

interface AnyBuilder<T> extends Builder<Panel> {
  id(id: number): T;
  title(title: string): T;
  description(description: string): T;
  datasource(source: typeof datasource): T;
  gridPos(place: { x: number; y: number; w: number; h: number }): T;
  unit(unit: string): T;
  decimals(decimals: number): T;
  mappings(mappings: ValueMapping[]): T;
  overrideByName(name: string, properties: DynamicConfigValue[]): T;
  withTarget(query: DataqueryBuilder): T;
}

/**
 * Grafana makes `$__rate_interval` at least four times a query's minimum step. This step gives 80 s,
 * which holds two samples at a scrape interval of 30 s, whatever the data source declares.
 */
const RATE_STEP_MIN = '20s';

function placed<T extends AnyBuilder<T>>(
  builder: T,
  panel: Common,
  kind: QueryKind,
  format?: PromQueryFormat,
): PlacedPanel {
  const { id, title, description, width, unit, queries, decimals, mappings } = panel;
  builder.title(title).description(description).datasource(datasource).unit(unit);
  if (decimals !== undefined) builder.decimals(decimals);
  if (mappings !== undefined) builder.mappings(mappings);
  for (const [name, fixedColor] of Object.entries(panel.colors ?? {})) {
    builder.overrideByName(name, [{ id: 'color', value: { mode: 'fixed', fixedColor } }]);
  }
  for (const [at, [expression, legend]] of queries.entries()) {
    const query = new DataqueryBuilder().refId(String.fromCharCode(65 + at)).datasource(datasource);
    if (expression.includes('$__rate_interval')) query.interval(RATE_STEP_MIN);
    if (expression.includes('$__interval')) query.interval(STATE_RESOLUTION);
    query.expr(withCurrentSamples(expression, kind)).legendFormat(legend)[kind]();
    builder.withTarget(format === undefined ? query : query.format(format));
  }
  return {
    id,
    title,
    width,
    build: ({ x, y, h }) => builder.id(id).gridPos({ x, y, w: width, h }).build(),
  };
}

const thresholds = (steps: readonly Threshold[]): ThresholdsConfigBuilder =>
  new ThresholdsConfigBuilder()
    .mode(ThresholdsMode.Absolute)
    .steps(steps.map(({ from, color }) => ({ value: from, color })));

const legend = (): VizLegendOptionsBuilder =>
  new VizLegendOptionsBuilder()
    .displayMode(LegendDisplayMode.List)
    .placement(LegendPlacement.Bottom)
    .showLegend(true)
    .calcs([]);

export interface Graph extends Common {
  /** Draws steps instead of slopes, for discrete values such as a member count. */
  readonly steps?: boolean;
  /** Explains an empty graph, if the graph can be empty on a healthy cluster. */
  readonly noData?: string;
}

/** Creates a time series panel whose axis starts at 0. */
export function graph(panel: Graph): PlacedPanel {
  const builder = new GraphBuilder()
    .min(0)
    .lineWidth(panel.steps ? 2 : 1)
    .fillOpacity(0)
    // An error that occurs in only one step has no line, so it needs a point.
    .showPoints(VisibilityMode.Auto)
    .lineInterpolation(panel.steps ? LineInterpolation.StepAfter : LineInterpolation.Linear)
    .legend(legend())
    .tooltip(new VizTooltipOptionsBuilder().mode(TooltipDisplayMode.Multi));
  if (panel.noData !== undefined) builder.noValue(panel.noData);
  return placed(builder, panel, 'range');
}

export interface Stat extends Common {
  readonly thresholds: readonly Threshold[];
  /** Whether to show the value, the series name, or both. `name` is blank if there is no series. */
  readonly shows?: 'value' | 'name' | 'both';
  /** Colors the background instead of the text. */
  readonly isFilled?: boolean;
  /** The text to show when there is no data. */
  readonly noData?: string;
}

const textModes = {
  value: BigValueTextMode.Value,
  name: BigValueTextMode.Name,
  both: BigValueTextMode.ValueAndName,
} as const;

/** Creates a stat panel that shows the current value. */
export function stat(panel: Stat): PlacedPanel {
  const builder = new StatBuilder()
    .graphMode(BigValueGraphMode.None)
    .colorMode(panel.isFilled ? BigValueColorMode.BackgroundSolid : BigValueColorMode.Value)
    .textMode(textModes[panel.shows ?? 'value'])
    .thresholds(thresholds(panel.thresholds))
    .colorScheme(new FieldColorBuilder().mode(FieldColorModeId.Thresholds))
    .reduceOptions(new ReduceDataOptionsBuilder().calcs(['lastNotNull']).values(false).fields(''));
  const mappings = [...(panel.mappings ?? []), ...missingAs(panel.noData ?? 'No data')];
  return placed(builder, { ...panel, mappings }, 'instant');
}

/** Creates a state timeline, with one bar per series that is colored by value. */
export function timeline(panel: Common): PlacedPanel {
  const builder = new TimelineBuilder()
    .mergeValues(true)
    .showValue(VisibilityMode.Auto)
    .rowHeight(0.85)
    .fillOpacity(85)
    .lineWidth(0)
    .legend(legend().showLegend(false))
    .tooltip(new VizTooltipOptionsBuilder().mode(TooltipDisplayMode.Single))
    // In the thresholds color mode, Grafana would ignore the value mappings.
    .colorScheme(new FieldColorBuilder().mode(FieldColorModeId.Fixed).fixedColor(quiet));
  return placed(builder, panel, 'range');
}

export interface Column {
  /** The field name after the join: either a label or a name such as `Value #A`. */
  readonly field: string;
  readonly title: string;
  readonly unit?: string;
  readonly decimals?: number;
  readonly thresholds?: readonly Threshold[];
  readonly mappings?: ValueMapping[];
  /** Colors the text by its mapping. Thresholds imply this. */
  readonly isColored?: boolean;
  /** A fixed width. The other columns share the remaining space. */
  readonly pixels?: number;
  readonly wraps?: boolean;
  /** The URL that a click opens. */
  readonly link?: string;
}

export interface Table extends Common {
  /** The label by which the rows of several queries are joined. */
  readonly rowsBy?: string;
  /** Merges rows that differ only in this column, and lists its values in one cell. */
  readonly lists?: string;
  /** The columns to show, in order. */
  readonly columns: readonly Column[];
  /** The text to show instead of an empty table. */
  readonly noData?: string;
  /** Stable sorts, of which the last takes precedence. The fields need not be shown. */
  readonly order: readonly { readonly field: string; readonly desc?: boolean }[];
}

/**
 * Creates a table of current values, with one row per series, or per label value if several queries
 * are joined.
 */
export function table(panel: Table): PlacedPanel {
  const { rowsBy, noData, order, lists } = panel;
  const columns = panel.columns.map((column) =>
    column.field === lists ? { ...column, field: listOf(lists) } : column,
  );
  // Grafana's default minimum width of 150 pixels would push columns out of view.
  const builder = new TableBuilder().showHeader(true).minWidth(70).align(FieldTextAlignment.Left);
  // Without this mapping, an empty cell would show the text for an empty table.
  builder.mappings(missingAs('-'));
  if (rowsBy !== undefined) {
    const options = { byField: rowsBy, mode: 'outer' };
    builder.withTransformation({ id: 'joinByField', options });
  }
  for (const by of order) builder.withTransformation({ id: 'sortBy', options: { sort: [by] } });
  if (lists !== undefined) mergeRows(builder, panel.columns, lists);
  builder.withTransformation({
    id: 'organize',
    options: {
      includeByName: Object.fromEntries(columns.map(({ field }) => [field, true])),
      indexByName: Object.fromEntries(columns.map(({ field }, at) => [field, at])),
      renameByName: Object.fromEntries(columns.map(({ field, title }) => [field, title])),
    },
  });
  if (noData !== undefined) builder.noValue(noData);
  for (const column of columns) builder.overrideByName(column.title, propertiesOf(column));
  return placed(builder, panel, 'instant', PromQueryFormat.Table);
}

/** The name that Grafana gives the aggregated field. */
const listOf = (field: string): string => `${field} (uniqueValues)`;

function mergeRows(builder: TableBuilder, columns: readonly Column[], listed: string): void {
  const fields = {
    ...Object.fromEntries(
      columns.map(({ field }) => [field, { operation: 'groupby', aggregations: [] }]),
    ),
    [listed]: { operation: 'aggregate', aggregations: ['uniqueValues'] },
  };
  // Without the conversion, Grafana would show the list as JSON.
  const conversions = [{ targetField: listOf(listed), destinationType: 'string', joinWith: ', ' }];
  builder.withTransformation({ id: 'groupBy', options: { fields } });
  builder.withTransformation({ id: 'convertFieldType', options: { conversions } });
}

function propertiesOf(column: Column): DynamicConfigValue[] {
  const { unit, decimals, mappings, link, isColored } = column;
  // Without thresholds, Grafana would color a value that has no mapping green.
  const steps = column.thresholds ?? (isColored ? always(quiet) : undefined);
  return Object.entries({
    unit,
    decimals,
    mappings: mappings && [...mappings, ...missingAs('-')],
    links: link && [{ title: 'Details', url: link }],
    thresholds: steps && thresholds(steps).build(),
    // Grafana 11 and 12.1 read the cell option, and later versions read `custom.wrapText`.
    'custom.cellOptions': steps
      ? { type: 'color-text' }
      : column.wraps && { type: 'auto', wrapText: true },
    'custom.width': column.pixels,
    'custom.wrapText': column.wraps,
  }).flatMap(([id, value]) => (value === undefined ? [] : { id, value }));
}
