/**
 * The preview page lays out one dashboard and draws its panels. All text and colors of values come
 * from `src/render.ts`. Only the layout and the drawing are the preview's own.
 *
 * The query string has the form
 * `?dashboard=channel&from=UNIX&to=UNIX&job=cairn&channel=NAME`. When drawing is
 * complete, `document.body.dataset.state` is `drawn`. Panels without data are labeled and counted
 * in `data-empty`.
 */
import { drawTimeline } from './bands.ts';
import { drawGraph } from './graph.ts';
import type { Dashboard, Panel, Place } from './model.ts';
import { drawStat, drawTable } from './values.ts';

/** Grafana's grid. */
const ROW_HEIGHT = 30;
const GAP = 8;
const COLUMNS = 24;
const HEADER_HEIGHT = 30;
const PADDING = 8;

/** Creates a panel's frame at its grid position. */
function framed(panel: Panel, grid: HTMLElement, { from, to }: Dashboard['view']): Place {
  const { x, y, w, h } = panel.gridPos;
  const column = (grid.clientWidth + GAP) / COLUMNS;
  const width = w * column - GAP;
  const height = h * (ROW_HEIGHT + GAP) - GAP;
  const frame = document.createElement('section');
  frame.className = panel.content === null ? 'row' : 'panel';
  Object.assign(frame.style, {
    left: `${x * column}px`,
    top: `${y * (ROW_HEIGHT + GAP)}px`,
    width: `${width}px`,
    height: `${height}px`,
  });
  const title = document.createElement('h2');
  if (panel.collapsed) {
    const link = {
      href: `${location.search || '?'}&viewPanel=${panel.id}`,
      text: `› ${panel.title}`,
    };
    title.append(Object.assign(document.createElement('a'), link));
  } else title.textContent = panel.title;
  const element = document.createElement('div');
  element.className = 'body';
  frame.append(title, element);
  grid.append(frame);
  const inner = { width: width - 2 * PADDING - 2, height: height - HEADER_HEIGHT - PADDING - 2 };
  return { element, ...inner, from, to };
}

function draw({ content }: Panel, place: Place, dashboard: Dashboard): void {
  if (content?.kind === 'graph') drawGraph(content, place, dashboard);
  if (content?.kind === 'timeline') drawTimeline(content, place);
  if (content?.kind === 'stat') drawStat(content, place);
  if (content?.kind === 'table') drawTable(content, place);
  if (content?.kind === 'html') place.element.innerHTML = content.html;
  if (content?.kind === 'message') {
    place.element.textContent = content.text;
    place.element.classList.add('empty');
  }
}

/** Converts a link to a Grafana dashboard into a link to its preview, for the same cluster. */
function redirect(link: HTMLAnchorElement): void {
  const search = new URLSearchParams(location.search);
  search.set('dashboard', link.pathname.replace('/d/cairn-', ''));
  search.delete('viewPanel');
  for (const [name, value] of new URLSearchParams(link.search)) {
    if (value !== '') search.set(name.replace('var-', ''), value);
  }
  link.href = `?${search}`;
}

async function main(): Promise<void> {
  const response = await fetch(`rendered${location.search}`);
  if (!response.ok) throw new Error(await response.text());
  const dashboard = (await response.json()) as Dashboard;
  const { view } = dashboard;
  const grid = document.querySelector<HTMLElement>('main');
  if (grid === null) return;
  const utc = (seconds: number): string => new Date(seconds * 1e3).toISOString().slice(0, 19);
  document.querySelector('h1')!.textContent = dashboard.title;
  document.querySelector('#window')!.textContent =
    `${view.variables.channel?.replace('.*', 'All') ?? view.variables.instance ?? ''} · ${utc(view.from)} to ${utc(view.to)} UTC`;
  const bottom = Math.max(...dashboard.panels.map(({ gridPos: { y, h } }) => y + h));
  grid.style.height = `${bottom * (ROW_HEIGHT + GAP)}px`;
  for (const panel of dashboard.panels) draw(panel, framed(panel, grid, view), dashboard);
  document.querySelectorAll<HTMLAnchorElement>('a[href^="/d/"]').forEach(redirect);
  document.body.dataset.empty = `${document.querySelectorAll('.empty').length}`;
  document.body.dataset.state = 'drawn';
}

main().catch((error) => {
  document.querySelector('main')!.textContent = `${error}`;
  document.body.dataset.state = `failed: ${error}`;
});
