/**
 * Runs an installed Grafana for a local cluster, on loopback, for anonymous viewers.
 *
 * Invariant: Grafana uses neither the configuration nor the state of its installation, so a Grafana
 * that already runs on this machine is unaffected.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { GrafanaInstallation } from './programs.ts';
import { type RunningServer, startServer } from './server-process.ts';

export interface GrafanaOptions {
  readonly installation: GrafanaInstallation;
  /** The absolute path of the directory for the database, plugins, provisioning and log. */
  readonly directory: string;
  readonly port: number;
  /** The URL of Prometheus. */
  readonly prometheus: string;
  readonly signal: AbortSignal;
}

const dashboardsFolder = fileURLToPath(new URL('../../dashboards', import.meta.url));
const provisioningFolder = fileURLToPath(new URL('../../provisioning', import.meta.url));

/** As in `provisioning/datasources`. */
const DATA_SOURCE = { type: 'prometheus', uid: 'cairn-prometheus' };
/** The first start migrates a new database, and may download a plugin. */
const READY_TIMEOUT_MS = 180_000;
const RESPONSE_TIMEOUT_MS = 30_000;
/** Grafana can report that it is healthy before it has loaded its data sources. */
const QUERY_RETRY_FOR_MS = 10_000;
const QUERY_PAUSE_MS = 250;

/** Resolves once a query through Grafana has reached Prometheus. */
export async function startGrafana(options: GrafanaOptions): Promise<RunningServer> {
  const { installation, directory, port, signal } = options;
  writeProvisioning(directory);
  const grafana = await startServer({
    name: 'Grafana',
    command: [installation.program, 'server', '--homepath', installation.home],
    environment: environmentOf(options),
    log: join(directory, 'grafana.log'),
    port,
    readyPath: '/api/health',
    readyTimeoutMs: READY_TIMEOUT_MS,
    signal,
  });
  const deadlineMs = performance.now() + QUERY_RETRY_FOR_MS;
  for (;;) {
    const failure = await findQueryFailure(grafana.url, signal).catch(
      ({ message }: Error) => message,
    );
    if (failure === null) return grafana;
    if (signal.aborted || performance.now() > deadlineMs) {
      await grafana.stop();
      throw new Error(`Grafana cannot query Prometheus: ${failure} (${grafana.log})`);
    }
    await sleep(QUERY_PAUSE_MS);
  }
}

function writeProvisioning(directory: string): void {
  const target = join(directory, 'provisioning');
  // Grafana logs an error for each directory that is missing.
  for (const name of ['plugins', 'provisioning/plugins', 'provisioning/alerting']) {
    mkdirSync(join(directory, name), { recursive: true });
  }
  cpSync(provisioningFolder, target, { recursive: true });
  const provider = join(target, 'dashboards', 'cairn.yaml');
  // Grafana expands environment variables in these files, and reads "$$" as a dollar sign.
  const path = JSON.stringify(dashboardsFolder.split('$').join('$$'));
  writeFileSync(
    provider,
    readFileSync(provider, 'utf8').replace(/(?<=^ +path: ).*/m, () => path),
  );
}

function environmentOf(options: GrafanaOptions): NodeJS.ProcessEnv {
  const { directory, port, prometheus } = options;
  // A variable such as GF_DATABASE_URL belongs to the user's own Grafana.
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('GF_'));
  return {
    ...Object.fromEntries(inherited),
    PROMETHEUS_URL: prometheus,
    GF_PATHS_DATA: join(directory, 'data'),
    GF_PATHS_LOGS: directory,
    GF_PATHS_PLUGINS: join(directory, 'plugins'),
    GF_PATHS_PROVISIONING: join(directory, 'provisioning'),
    GF_LOG_MODE: 'console',
    GF_SERVER_HTTP_ADDR: '127.0.0.1',
    GF_SERVER_HTTP_PORT: `${port}`,
    GF_SERVER_DOMAIN: '127.0.0.1',
    GF_AUTH_ANONYMOUS_ENABLED: 'true',
    GF_AUTH_ANONYMOUS_ORG_ROLE: 'Viewer',
    // Disabling the form alone would leave the default admin password usable through the API.
    GF_AUTH_DISABLE_LOGIN_FORM: 'true',
    GF_AUTH_BASIC_ENABLED: 'false',
    GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: join(dashboardsFolder, 'overview.json'),
    GF_ANALYTICS_REPORTING_ENABLED: 'false',
    GF_ANALYTICS_CHECK_FOR_UPDATES: 'false',
    GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: 'false',
    ...pluginSettings(options),
  };
}

/**
 * Since Grafana 13.2, the Prometheus data source is a plugin, which Grafana's own packages bundle
 * and other installations must download once. Downloads are otherwise disabled, because Grafana
 * unloads a bundled plugin if it fails to update the plugin.
 */
function pluginSettings({ installation, directory }: GrafanaOptions): NodeJS.ProcessEnv {
  const offline = { GF_PLUGINS_PREINSTALL_DISABLED: 'true' };
  const hasPlugin = (folder: string) => existsSync(join(folder, 'prometheus', 'plugin.json'));
  const bundled = installation.pluginFolders.find(hasPlugin);
  if (bundled !== undefined) return { ...offline, GF_PATHS_BUNDLED_PLUGINS: bundled };
  if (hasPlugin(join(directory, 'plugins')) || hasBuiltInPrometheus(installation)) return offline;
  return { GF_PLUGINS_PREINSTALL_SYNC: 'prometheus' };
}

function hasBuiltInPrometheus({ program }: GrafanaInstallation): boolean {
  const { stdout } = spawnSync(program, ['--version'], { timeout: RESPONSE_TIMEOUT_MS });
  const version = /\d+\.\d+/.exec(`${stdout}`)?.[0];
  return version !== undefined && version.localeCompare('13.2', 'en', { numeric: true }) < 0;
}

interface QueryResponse {
  readonly message?: string;
  readonly results?: {
    readonly A?: { readonly error?: string; readonly frames?: readonly object[] };
  };
}

/** Sends a query as a panel does. Returns null if the query succeeds. */
async function findQueryFailure(grafana: string, signal: AbortSignal): Promise<string | null> {
  const query = { refId: 'A', datasource: DATA_SOURCE, expr: 'vector(1)', instant: true };
  const response = await fetch(`${grafana}/api/ds/query`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ from: 'now-1m', to: 'now', queries: [query] }),
    signal: AbortSignal.any([signal, AbortSignal.timeout(RESPONSE_TIMEOUT_MS)]),
  });
  const { message, results } = (await response.json()) as QueryResponse;
  const { error, frames = [] } = results?.A ?? {};
  if (response.ok && !error && frames.length > 0) return null;
  return error ?? message ?? `status ${response.status} without data`;
}
