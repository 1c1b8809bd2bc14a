/**
 * Serves the preview page, and the dashboards that it draws with data from a real Prometheus. It is
 * for development and screenshots, and listens only on loopback.
 */
import { readFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { basename, dirname, extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Content, Panel, Variable } from './render.ts';

const workspace = fileURLToPath(new URL('..', import.meta.url));
const uplot = dirname(createRequire(import.meta.url).resolve('uplot'));

const types: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
};

/**
 * Maps a URL path to a file in one of three directories. Only plain file names are accepted, which
 * prevents path traversal.
 */
function fileOf(path: string): string | null {
  const parts = /^\/(?:(page)\/)?([\w.-]*)$/.exec(path);
  const [, folder = '', name = ''] = parts ?? [];
  if (parts === null || name.startsWith('.')) return null;
  if (folder === 'page') return join(workspace, 'dist', 'page', name);
  if (name === '') return join(workspace, 'preview', 'index.html');
  return name.startsWith('uPlot') ? join(uplot, name) : null;
}

function sendFile(path: string, response: ServerResponse): void {
  try {
    const file = fileOf(path);
    if (file === null) throw new Error('no such file');
    const bytes = readFileSync(file);
    response.writeHead(200, { 'content-type': types[extname(file)] ?? 'text/plain' }).end(bytes);
  } catch {
    response.writeHead(404).end();
  }
}

interface Dashboard {
  readonly title: string;
  readonly panels: readonly (Panel & {
    title: string;
    gridPos: Record<'x' | 'y' | 'w' | 'h', number>;
  })[];
  readonly templating: { readonly list: readonly Variable[] };
  readonly annotations: { readonly list?: readonly { expr: string; iconColor: string }[] };
}

/** `parameters` are the dashboard's name, a time range in Unix seconds, and any variables. */
export async function renderDashboard(prometheus: string, parameters: Record<string, string>) {
  // Grafana's package takes a second to load, so it is not imported until the first request.
  const { query, renderPanel, timesOf, withDefaults } = await import('./render.ts');
  const { dashboard: name = 'overview', from: start, to: end, ...variables } = parameters;
  const file = join(workspace, 'dashboards', `${basename(name)}.json`);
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
    return { title: panel.title, gridPos: panel.gridPos, content };
  });
  const [allPanels, allMarks] = await Promise.all([Promise.all(rendered), Promise.all(marks)]);
  return { title, view, times: timesOf(view), panels: allPanels, marks: allMarks.flat() };
}

export interface Preview {
  readonly url: string;
  close(): void;
}

/** Starts the server. Port 0 selects any free port. */
export async function startPreview(prometheus: string, port: number): Promise<Preview> {
  const server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '/', 'http://preview');
    if (pathname !== '/rendered') return sendFile(pathname, response);
    renderDashboard(prometheus, Object.fromEntries(searchParams)).then(
      (rendered) =>
        response
          .writeHead(200, { 'content-type': 'application/json' })
          .end(JSON.stringify(rendered)),
      (error) => response.writeHead(502, { 'content-type': 'text/plain' }).end(`${error}`),
    );
  });
  await new Promise<void>((listening, failed) => {
    server.once('error', failed);
    server.listen(port, '127.0.0.1', listening);
  });
  const { port: bound } = server.address() as AddressInfo;
  return {
    url: `http://127.0.0.1:${bound}`,
    close: () => {
      server.close();
      server.closeAllConnections();
    },
  };
}
