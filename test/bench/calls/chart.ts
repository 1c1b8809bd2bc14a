/**
 * Draws the write throughput as an SVG bar chart. It has its own background, because an embedded
 * image cannot know the color of the page around it.
 */
import { format, type Series } from '../support/report.ts';
import { spreadOf } from '../support/statistics.ts';
import type { System } from './flags.ts';
import { SYSTEM_NAMES } from './targets.ts';
import { CALL_RATE } from './throughput.ts';

/** The form in which `--json` saves the results. */
export interface Results {
  readonly sizeBytes: number;
  readonly series: readonly Series[];
}

const WIDTH = 720;
const MARGIN = 20;
const HEADER_HEIGHT = 62;
const GROUP_TITLE_HEIGHT = 34;
const ROW_HEIGHT = 24;
const BAR_HEIGHT = 17;
const BAR_LEFT = 200;
const BAR_WIDTH_MAX = 440;
const LABEL_GAP = 8;
const LABELS: readonly (readonly [System, string])[] = [
  ['library', 'Cairn submit'],
  ['rest', 'Cairn REST'],
  ['etcd', 'etcd'],
  ['jetstream', 'JetStream (synced)'],
];

const STYLE = `
    svg { font: 14px system-ui, sans-serif; fill: #1f2328 }
    .background { fill: #ffffff } .note { fill: #59636e; font-size: 13px } .heading { font-weight: 600 }
    .library { fill: #0550ae } .rest { fill: #218bff } .etcd, .jetstream { fill: #818b98 }
    @media (prefers-color-scheme: dark) {
      svg { fill: #f0f6fc } .background { fill: #0d1117 } .note { fill: #9198a1 }
      .library { fill: #79c0ff } .rest { fill: #388bfd }
    }`;

interface Bar {
  readonly system: System;
  readonly label: string;
  readonly rate: number;
}

interface Group {
  readonly title: string;
  readonly bars: readonly Bar[];
}

export function drawChart({ series, sizeBytes }: Results): string {
  const groups = groupByCallers(series);
  if (groups.length === 0) throw new Error('--chart needs writes to one channel from one process.');
  const title = 'Transactions per second, with one call per transaction';
  const note = `Three members, ${sizeBytes}-byte payloads, random ids, one client process. Each group has its own scale.`;
  const description = groups.map(
    (group) =>
      `${group.title}: ${group.bars.map(({ label, rate }) => `${label} ${format(rate)}`).join('; ')}.`,
  );
  let top = HEADER_HEIGHT;
  const shapes = groups.flatMap((group) => {
    const drawn = drawGroup(group, top);
    top += GROUP_TITLE_HEIGHT + group.bars.length * ROW_HEIGHT;
    return drawn;
  });
  const height = top + MARGIN;
  const elements = [
    `<title id="title">${title}</title>`,
    `<desc id="description">${description.join(' ')}</desc>`,
    `<style>${STYLE}\n  </style>`,
    `<rect class="background" width="${WIDTH}" height="${height}" rx="6"/>`,
    `<text class="heading" x="${MARGIN}" y="32" font-size="16">${title}</text>`,
    `<text class="note" x="${MARGIN}" y="53">${note}</text>`,
    ...shapes,
  ];
  const size = `width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}"`;
  const roles = 'role="img" aria-labelledby="title" aria-describedby="description"';
  return `<svg xmlns="http://www.w3.org/2000/svg" ${size} ${roles}>\n  ${elements.join('\n  ')}\n</svg>\n`;
}

/** Shows the median of each system, for the loads that specify only a number of callers. */
function groupByCallers(all: readonly Series[]): Group[] {
  const counts = all.flatMap(({ load }) => /^callers=(\d+)$/.exec(load)?.[1] ?? []).map(Number);
  return [...new Set(counts)]
    .sort((left, right) => left - right)
    .map((callers) => ({
      title: callers === 1 ? '1 caller' : `${callers} callers`,
      bars: LABELS.flatMap(([system, label]) => {
        const series = all.find(
          (each) => each.load === `callers=${callers}` && each.system === SYSTEM_NAMES[system],
        );
        const rates = series?.rounds.map((figures) => figures[CALL_RATE]!);
        return rates === undefined ? [] : [{ system, label, rate: spreadOf(rates).median }];
      }),
    }));
}

function drawGroup({ title, bars }: Group, top: number): string[] {
  const rateMax = Math.max(...bars.map(({ rate }) => rate));
  const rows = bars.flatMap(({ system, label, rate }, at) => {
    const y = top + GROUP_TITLE_HEIGHT + at * ROW_HEIGHT;
    const baseline = y + BAR_HEIGHT - 4;
    const width = Math.max(1, Math.round((rate / rateMax) * BAR_WIDTH_MAX));
    return [
      `<text x="${BAR_LEFT - LABEL_GAP}" y="${baseline}" text-anchor="end">${label}</text>`,
      `<rect class="${system}" x="${BAR_LEFT}" y="${y}" width="${width}" height="${BAR_HEIGHT}"/>`,
      `<text x="${BAR_LEFT + width + LABEL_GAP}" y="${baseline}">${format(rate)}</text>`,
    ];
  });
  const baseline = top + GROUP_TITLE_HEIGHT - LABEL_GAP;
  return [`<text class="heading" x="${MARGIN}" y="${baseline}">${title}</text>`, ...rows];
}
