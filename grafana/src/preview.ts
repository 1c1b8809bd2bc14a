/**
 * Serves the preview page, and the dashboards that it draws with data from a real Prometheus. It is
 * for development and screenshots, and listens only on loopback.
 */
import { readFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { extname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { preparePreview, previewDirectory } from './prepare-preview.ts';

const uplot = join(previewDirectory, 'node_modules', 'uplot', 'dist');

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
  if (folder === 'page') return join(previewDirectory, 'dist', 'page', name);
  if (name === '') return join(previewDirectory, 'page', 'index.html');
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

type Render = (prometheus: string, parameters: Record<string, string>) => Promise<unknown>;

/** Grafana's package takes a second to load, so it is not imported until the first request. */
const renderDashboard: Render = async (...parameters) => {
  const built = pathToFileURL(join(previewDirectory, 'dist', 'dashboard.js'));
  const loaded: { renderDashboard: Render } = await import(built.href);
  return await loaded.renderDashboard(...parameters);
};

export interface Preview {
  readonly url: string;
  close(): void;
}

/** Starts the server. Port 0 selects any free port. */
export async function startPreview(prometheus: string, port: number): Promise<Preview> {
  await preparePreview();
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
