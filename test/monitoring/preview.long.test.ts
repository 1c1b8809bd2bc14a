/** The preview server serves the page and the rendered dashboards, and no other files. */
import { preparePreview, startPreview } from '@cairn/grafana';
import { afterAll, beforeAll, expect, test } from 'vitest';

// The first installation can take longer than a hook may.
await preparePreview();

let preview: Awaited<ReturnType<typeof startPreview>>;

beforeAll(async () => {
  // Nothing listens on loopback port 9, which simulates a Prometheus that is down.
  preview = await startPreview('http://127.0.0.1:9', 0);
});
afterAll(() => preview.close());

const statusOf = async (path: string): Promise<number> =>
  (await fetch(`${preview.url}${path}`)).status;

test.each(['/', '/page/main.js', '/page/graph.js', '/uPlot.esm.js'])('serves %s', async (path) => {
  expect(await statusOf(path)).toBe(200);
});

test.each([
  ...['/package.json', '/page/../../package.json', '/page/..%2f..%2fpackage.json'],
  ...['/dashboards/.hidden', '/etc/passwd', '/dashboards/', '/page/nothing.js'],
])('does not serve %s', async (path) => {
  expect(await statusOf(path)).toBe(404);
});

test('reports an error instead of exiting if Prometheus is down', async () => {
  const response = await fetch(`${preview.url}/rendered?dashboard=channel`);
  expect(response.status).toBe(502);
  expect(await response.text()).toContain('fetch failed');
});

test('renders no file outside the dashboards directory', async () => {
  const response = await fetch(`${preview.url}/rendered?dashboard=../package`);
  expect(await response.text()).toMatch(/ENOENT.*dashboards.package\.json/);
});
