/**
 * Computes the text and colors that Grafana shows for a panel. The preview draws this result, and
 * the tests assert on it.
 *
 * Grafana's own `@grafana/data` applies transformations, overrides, mappings, thresholds and units.
 * Grafana's panel plugins have a different license, so this file reproduces the little of their
 * logic that is needed.
 */
import { createRequire } from 'node:module';
import type * as Grafana from '@grafana/data';
import { queryFrames, type Target, type View } from './frames.ts';

// Node.js cannot load the package's ES modules, which are meant for bundlers.
const grafana: typeof Grafana = createRequire(import.meta.url)('@grafana/data');

export interface Panel {
  readonly type: string;
  readonly targets: readonly Target[];
  readonly fieldConfig: Grafana.FieldConfigSource;
  readonly transformations?: readonly Grafana.DataTransformerConfig[];
  readonly options: {
    readonly textMode?: string;
    readonly reduceOptions: Grafana.ReduceDataOptions;
    readonly mergeValues?: boolean;
    readonly colorMode?: string;
    readonly content?: string;
  };
}

export interface Text {
  readonly text: string;
  readonly color: string | undefined;
}

export type Content =
  | { readonly kind: 'message'; readonly text: string }
  | { readonly kind: 'html'; readonly html: string }
  | ReturnType<typeof renderStat | typeof renderTable | typeof renderTimeline | typeof renderGraph>;

const theme = grafana.createTheme();
const replaceVariables = (text: string): string => text;

/**
 * Grafana applies only registered field options. The Grafana application registers the standard
 * options, but `@grafana/data` does not, so they are registered here.
 */
const fieldConfigRegistry = new grafana.FieldConfigOptionsRegistry(() =>
  [
    'unit',
    'decimals',
    'noValue',
    'mappings',
    'thresholds',
    'color',
    'links',
    'custom.width',
    'custom.cellOptions',
    'custom.lineInterpolation',
  ].map((id) => ({
    ...{ id, name: id, path: id, editor: () => null, override: () => null },
    ...{ process: grafana.identityOverrideProcessor, shouldApply: () => true },
  })),
);

export async function renderPanel(panel: Panel, view: View): Promise<Content> {
  const { type, targets, fieldConfig, transformations = [] } = panel;
  if (type === 'text') {
    // The text is part of this repository, and Grafana's sanitizer needs a browser.
    return {
      kind: 'html',
      html: grafana.renderMarkdown(panel.options.content, { noSanitize: true }),
    };
  }
  const queried = (await queryFrames(targets, view)).map((fields) =>
    grafana.createDataFrame({ fields }),
  );
  const steps = transformations.map(({ id, options }): Grafana.CustomTransformOperator => {
    const transformer = Object.values(grafana.standardTransformers).find((each) => each.id === id)!;
    return (context) =>
      transformer.operator({ ...transformer.defaultOptions, ...options }, context);
  });
  const data = (await grafana.transformDataFrame(steps, queried).toPromise()) ?? [];
  const frames = grafana.applyFieldOverrides({
    data,
    fieldConfig,
    fieldConfigRegistry,
    replaceVariables,
    theme,
  });
  if (type === 'stat') return renderStat(panel, frames);
  if (frames.every(({ length }) => length === 0)) {
    return { kind: 'message', text: fieldConfig.defaults.noValue ?? 'No data' };
  }
  if (type === 'table') return renderTable(frames[0]!);
  const series = frames.map(({ fields }) => fields[1]!);
  if (type === 'timeseries') return renderGraph(frames[0]!.fields[0]!.values, series);
  if (type === 'state-timeline') return renderTimeline(panel, series);
  throw new Error(`The preview does not support panels of type ${type}.`);
}

const textOf = (value: Grafana.DisplayValue): Text => ({
  text: grafana.formattedValueToString(value),
  color: value.color?.toUpperCase(),
});

function renderStat({ fieldConfig, options }: Panel, data: Grafana.DataFrame[]) {
  const { reduceOptions, textMode } = options;
  const values = grafana.getFieldDisplayValues({
    data,
    fieldConfig,
    reduceOptions,
    replaceVariables,
    theme,
  });
  const tiles = values.map(({ display, display: { title = '' } }) => ({
    ...textOf(display),
    // The `name` mode shows the series name. If the query returns no series, the panel is blank.
    ...(textMode === 'name' && { text: title }),
    title: textMode === 'value_and_name' ? title : '',
  }));
  return { kind: 'stat', tiles, isFilled: options.colorMode === 'background_solid' } as const;
}

function renderTable(frame: Grafana.DataFrame) {
  const columns = frame.fields.map((field) => grafana.getFieldDisplayName(field, frame));
  const widths = frame.fields.map(({ config }): number | null => config.custom?.width ?? null);
  const rows = Array.from({ length: frame.length }, (_, at) =>
    frame.fields.map(({ display, values, config }) => {
      const { text, color } = textOf(display!(values[at]));
      const link = config.links?.[0]?.url.replace(/\$\{__value\.\w+\}/, values[at]);
      const isColored = config.custom?.cellOptions?.type === 'color-text';
      return { text, color: isColored ? color : undefined, link };
    }),
  );
  return { kind: 'table', columns, widths, rows } as const;
}

function renderTimeline({ options }: Panel, fields: readonly Grafana.Field[]) {
  const series = fields.map(({ config, values, display }) => {
    // With merged values and threshold colors, Grafana shows the threshold and ignores the
    // mappings.
    const isByThreshold = options.mergeValues === true && config.color?.mode === 'thresholds';
    const stateOf = (value: number): Text => {
      if (!isByThreshold) return textOf(display!(value));
      const step = grafana.getActiveThreshold(value, config.thresholds?.steps);
      return { text: `${step.value ?? '-∞'}+`, color: step.color };
    };
    return {
      name: config.displayNameFromDS,
      states: values.map((value) => (value === null ? null : stateOf(value))),
    };
  });
  return { kind: 'timeline', series } as const;
}

function renderGraph(timesMs: readonly number[], fields: readonly Grafana.Field<number | null>[]) {
  const series = fields.map(({ config, values }) => ({
    name: config.displayNameFromDS ?? '',
    color: config.color?.fixedColor,
    values,
  }));
  const { config, display } = fields[0]!;
  const max = series
    .flatMap(({ values }) => values)
    .filter(Number.isFinite)
    .reduce<number>((most, value) => Math.max(most, value!), 0);
  // If all values are zero, Grafana draws the axis from 0 to 100.
  const least = Math.max((max || 100) / 4, config.decimals === 0 ? 1 : 0);
  const [base, factors] = config.unit === 'bytes' ? [2, [1, 2]] : [10, [1, 2, 5, 10]];
  const power = base ** Math.floor(Math.log(least) / Math.log(base));
  const step = power * (factors.find((factor) => power * factor >= least) ?? base);
  const ticks = Array.from({ length: (max || 99) / step + 2 }, (_, at) => ({
    value: at * step,
    text: textOf(display!(at * step, 2)).text,
  }));
  return {
    kind: 'graph',
    times: timesMs.map((time) => time / 1000),
    series,
    ticks,
    isStepped: config.custom?.lineInterpolation === 'stepAfter',
  } as const;
}
