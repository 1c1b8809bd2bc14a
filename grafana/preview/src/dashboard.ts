/** Renders a whole dashboard with data from a real Prometheus, for the preview page. */
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { query, type Variable, withDefaults } from './frames.ts';
import { type Content, type Panel, renderPanel } from './render.ts';

const dashboards = fileURLToPath(new URL('../../dashboards', import.meta.url));

interface PlacedPanel extends Panel {
  readonly id: number;
  readonly title: string;
  readonly collapsed?: boolean;
  readonly panels?: readonly PlacedPanel[];
  readonly gridPos: Record<'x' | 'y' | 'w' | 'h', number>;
}

interface Dashboard {
  readonly title: string;
  readonly panels: readonly PlacedPanel[];
  readonly templating: { readonly list?: readonly Variable[] };
  readonly annotations: { readonly list?: readonly { expr: string; iconColor: string }[] };
}

/** Returns one panel, or a collapsed row with its panels, at the top. By default, returns all. */
function select(panels: readonly PlacedPanel[], id: string | undefined): readonly PlacedPanel[] {
  const chosen = panels.find((panel) => `${panel.id}` === id);
  if (chosen === undefined) return panels;
  return [{ ...chosen, collapsed: false }, ...(chosen.panels ?? [])].map((panel) => ({
    ...panel,
    gridPos: { ...panel.gridPos, y: panel.gridPos.y - chosen.gridPos.y },
  }));
}

/** `parameters` are the dashboard's name, a time range in Unix seconds, a panel, and any variables. */
export async function renderDashboard(prometheus: string, parameters: Record<string, string>) {
  const {
    dashboard: name = 'overview',
    from: start,
    to: end,
    viewPanel,
    ...variables
  } = parameters;
  const file = join(dashboards, `${basename(name)}.json`);
  const { title, panels, templating, annotations }: Dashboard = JSON.parse(
    readFileSync(file, 'utf8'),
  );
  const to = Math.floor(Number(end ?? Date.now() / 1000));
  const from = Math.floor(Number(start ?? to - 900));
  const view = await withDefaults({ prometheus, from, to, variables }, templating.list ?? []);
  const marks = (annotations.list ?? []).map(async ({ expr, iconColor: color }) => {
    const timesMs = (await query({ expr }, view)).flatMap(({ points }) => [...points.values()]);
    return [...new Set(timesMs)].map((timeMs) => ({ time: timeMs / 1000, color }));
  });
  const rendered = select(panels, viewPanel).map(async (panel) => {
    const content: Content | null = panel.type === 'row' ? null : await renderPanel(panel, view);
    const { id, title, collapsed, gridPos } = panel;
    return { id, title, collapsed, gridPos, content };
  });
  const [allPanels, allMarks] = await Promise.all([Promise.all(rendered), Promise.all(marks)]);
  return { title, view, panels: allPanels, marks: allMarks.flat() };
}
