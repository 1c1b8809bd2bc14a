/** Renders a whole dashboard with data from a real Prometheus, for the preview page. */
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { query, timesOf, type Variable, withDefaults } from './frames.ts';
import { type Content, type Panel, renderPanel } from './render.ts';

const dashboards = fileURLToPath(new URL('../../dashboards', import.meta.url));

interface Dashboard {
  readonly title: string;
  readonly panels: readonly (Panel & {
    title: string;
    collapsed?: boolean;
    gridPos: Record<'x' | 'y' | 'w' | 'h', number>;
  })[];
  readonly templating: { readonly list: readonly Variable[] };
  readonly annotations: { readonly list?: readonly { expr: string; iconColor: string }[] };
}

/** `parameters` are the dashboard's name, a time range in Unix seconds, and any variables. */
export async function renderDashboard(prometheus: string, parameters: Record<string, string>) {
  const { dashboard: name = 'overview', from: start, to: end, ...variables } = parameters;
  const file = join(dashboards, `${basename(name)}.json`);
  const { title, panels, templating, annotations }: Dashboard = JSON.parse(
    readFileSync(file, 'utf8'),
  );
  const to = Math.floor(Number(end ?? Date.now() / 1000));
  const from = Math.floor(Number(start ?? to - 900));
  const view = await withDefaults({ prometheus, from, to, variables }, templating.list);
  const marks = (annotations.list ?? []).map(async ({ expr, iconColor: color }) => {
    const timesMs = (await query({ expr }, view)).flatMap(({ points }) => [...points.values()]);
    return [...new Set(timesMs)].map((timeMs) => ({ time: timeMs / 1000, color }));
  });
  const rendered = panels.map(async (panel) => {
    const content: Content | null = panel.type === 'row' ? null : await renderPanel(panel, view);
    const title = panel.collapsed ? `${panel.title} (collapsed)` : panel.title;
    return { title, gridPos: panel.gridPos, content };
  });
  const [allPanels, allMarks] = await Promise.all([Promise.all(rendered), Promise.all(marks)]);
  return { title, view, times: timesOf(view), panels: allPanels, marks: allMarks.flat() };
}
