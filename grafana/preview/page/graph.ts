/** Draws time series with uPlot, and marks leader changes with vertical lines. */
import uPlot from 'uplot';
import type { ContentOf, Dashboard, Place } from './model.ts';

type Graph = ContentOf<'graph'>;

/** Grafana's series colors, in order. */
const palette = [
  ...['#73BF69', '#F2CC0C', '#8AB8FF', '#FF780A', '#F2495C', '#5794F2', '#B877D9', '#705DA0'],
  ...['#37872D', '#FADE2A', '#447EBC', '#C15C17', '#890F02', '#0A437C', '#6D1F62', '#584477'],
];

const colorAt = (at: number): string => palette[at % palette.length] ?? '#ccccdc';

const axis = { stroke: '#9a9ba3', grid: { stroke: '#2c2e33', width: 1 }, ticks: { show: false } };

const TICK_SECONDS = [1, 2, 5, 10, 30, 60, 180, 720, 1440, 10_080].map((minutes) => minutes * 60);

const timeOf = (seconds: number): string => new Date(seconds * 1e3).toISOString().slice(11, 16);

/** Returns a uPlot hook that draws a vertical line at each annotation. */
function drawMarks(marks: Dashboard['marks']) {
  return (plot: uPlot): void => {
    const { ctx, bbox } = plot;
    ctx.save();
    ctx.setLineDash([4, 4]);
    for (const { time, color } of marks) {
      const x = plot.valToPos(time, 'x', true);
      if (x < bbox.left || x > bbox.left + bbox.width) continue;
      ctx.strokeStyle = color;
      ctx.beginPath();
      ctx.moveTo(x, bbox.top);
      ctx.lineTo(x, bbox.top + bbox.height);
      ctx.stroke();
    }
    ctx.restore();
  };
}

function seriesOptions({ series, isStepped }: Graph): uPlot.Series[] {
  const paths = isStepped ? uPlot.paths.stepped?.({ align: 1 }) : undefined;
  return series.map(({ color }, at) => ({
    stroke: color ?? colorAt(at),
    width: isStepped ? 2 : 1,
    points: { show: false },
    ...(paths && { paths }),
  }));
}

export function drawGraph(data: Graph, place: Place, { marks }: Dashboard): void {
  const { element, width, from, to } = place;
  const names = legendOf(data.series);
  const legendHeight = 20 * Math.min(3, Math.ceil(textWidth(data.series) / width));
  const shown = document.createElement('div');
  element.append(shown, names);
  names.style.height = `${legendHeight}px`;
  new uPlot(
    {
      width,
      height: place.height - legendHeight,
      legend: { show: false },
      cursor: { show: false },
      padding: [8, 16, 0, 0],
      tzDate: (seconds) => uPlot.tzDate(new Date(seconds * 1e3), 'Etc/UTC'),
      scales: {
        x: { range: [from, to] },
        y: { range: [0, data.ticks.at(-1)!.value] },
      },
      axes: [
        {
          ...axis,
          space: 48,
          incrs: TICK_SECONDS,
          size: 28,
          values: (_, ticks) => ticks.map(timeOf),
        },
        {
          ...axis,
          size: 16 + 7 * Math.max(...data.ticks.map(({ text }) => text.length)),
          splits: data.ticks.map(({ value }) => value),
          values: () => data.ticks.map(({ text }) => text),
        },
      ],
      series: [{}, ...seriesOptions(data)],
      hooks: { draw: [drawMarks(marks)] },
    },
    [data.times, ...data.series.map(({ values }) => [...values])],
    shown,
  );
}

const PIXELS_PER_CHARACTER = 6.6;
const PIXELS_PER_NAME = 30;

/** Estimates the width of the legend in pixels. */
const textWidth = (series: Graph['series']): number =>
  series.reduce((sum, { name }) => sum + name.length * PIXELS_PER_CHARACTER + PIXELS_PER_NAME, 0);

function legendOf(series: Graph['series']): HTMLElement {
  const legend = document.createElement('div');
  legend.className = 'legend';
  for (const [at, { name, color }] of series.entries()) {
    const entry = document.createElement('span');
    entry.style.setProperty('--color', color ?? colorAt(at));
    entry.textContent = name;
    legend.append(entry);
  }
  return legend;
}
