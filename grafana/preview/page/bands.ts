/** Draws state timelines. */
import type { Text } from '../src/render.js';
import type { ContentOf, Place } from './model.ts';

const LABEL_WIDTH_MIN = 60;
const CHARACTER_WIDTH = 7.5;
const AXIS_HEIGHT = 20;

function box(parent: HTMLElement, style: Partial<CSSStyleDeclaration>, text = ''): HTMLElement {
  const element = document.createElement('div');
  Object.assign(element.style, { position: 'absolute', ...style });
  element.textContent = text;
  parent.append(element);
  return element;
}

const px = (pixels: number): string => `${pixels}px`;

/** Draws the time axis in UTC. */
function drawTimes({ element, width, height, from, to }: Place, left: number): void {
  const count = Math.max(2, Math.floor((width - left) / 130));
  for (let at = 0; at < count; at++) {
    const time = from + ((to - from) * (at + 0.5)) / count;
    const text = new Date(time * 1e3).toISOString().slice(11, 19);
    const x = left + ((width - left) * (at + 0.5)) / count - 26;
    box(element, { left: px(x), top: px(height - AXIS_HEIGHT + 4) }, text).className = 'axis';
  }
}

interface Run {
  readonly value: Text;
  readonly first: number;
  /** The index after the last step. */
  end: number;
}

/** Merges adjacent points that have the same value. */
function runsOf(values: readonly (Text | null)[]): Run[] {
  const runs: Run[] = [];
  for (const [at, value] of values.entries()) {
    const last = runs.at(-1);
    if (value === null) continue;
    if (last?.value.text === value.text && last.end === at) last.end = at + 1;
    else runs.push({ value, first: at, end: at + 1 });
  }
  return runs;
}

export function drawTimeline({ series }: ContentOf<'timeline'>, place: Place): void {
  const { element, width, height } = place;
  const rowHeight = (height - AXIS_HEIGHT) / Math.max(1, series.length);
  const labelWidths = series.map(({ name = '' }) => name.length * CHARACTER_WIDTH);
  const labelWidth = Math.min(width / 2, Math.max(LABEL_WIDTH_MIN, ...labelWidths));
  const stepWidth = (width - labelWidth) / (series[0]?.states.length ?? 1);
  for (const [row, { name, states }] of series.entries()) {
    const top = row * rowHeight;
    const label = { left: '0', top: px(top), width: px(labelWidth - 8), height: px(rowHeight) };
    box(element, { ...label, lineHeight: px(rowHeight) }, name).className = 'row-label';
    for (const { value, first, end } of runsOf(states)) {
      const runWidth = (end - first) * stepWidth;
      const { text, color = '' } = value;
      const style = {
        left: px(labelWidth + first * stepWidth),
        top: px(top + rowHeight * 0.08),
        width: px(runWidth),
        height: px(rowHeight * 0.84),
        lineHeight: px(rowHeight * 0.84),
        background: color,
      };
      box(element, style, text.length * CHARACTER_WIDTH < runWidth ? text : '').className = 'state';
    }
  }
  drawTimes(place, labelWidth);
}
