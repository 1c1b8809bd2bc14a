/**
 * Imitates `grafana server` for the tests of `npm run watch`. It reads Grafana's variables and
 * provisioning files, and forwards queries to the provisioned data source. STAND_IN_VERSION sets
 * its version, and STAND_IN_FAULT selects a failure. It does not show that real Grafana works.
 */
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { parse } from 'yaml';

const { env, argv } = process;

function readProvisioning(path: string) {
  const content = readFileSync(join(env.GF_PATHS_PROVISIONING!, path), 'utf8');
  return parse(content.replace(/\$\$|\$\{(\w+)\}/g, (_, name) => (name ? `${env[name]}` : '$')));
}

async function query(request: IncomingMessage): Promise<[number, unknown]> {
  if (env.STAND_IN_FAULT === 'plugin') return [404, { message: 'Plugin not registered' }];
  const [{ refId, datasource, expr }] = JSON.parse(await text(request)).queries;
  const [{ uid, url }] = readProvisioning('datasources/prometheus.yaml').datasources;
  if (uid !== datasource.uid) return [404, { message: 'Data source not found' }];
  const { data } = JSON.parse(await (await fetch(`${url}/api/v1/query?query=${expr}`)).text());
  return [200, { results: { [refId]: { frames: [{ data: { values: data.result } }] } } }];
}

function serve(): void {
  const plugin = spawn('sleep', ['600']);
  const respond = async (request: IncomingMessage): Promise<[number, unknown]> => {
    if (request.url === '/api/health') return [env.STAND_IN_FAULT === 'slow' ? 503 : 200, {}];
    if (request.url === '/api/ds/query') return await query(request);
    const { path } = readProvisioning('dashboards/cairn.yaml').providers[0].options;
    const { uid } = JSON.parse(readFileSync(join(path, 'channel.json'), 'utf8'));
    if (!request.url?.startsWith(`/d/${uid}?`)) return [404, {}];
    const settings = Object.fromEntries(Object.entries(env).filter(([name]) => /^GF_/.test(name)));
    return [200, { settings, words: argv.slice(2), pids: [process.pid, plugin.pid] }];
  };
  createServer(async (request, response) => {
    const [status, body] = await respond(request);
    response.writeHead(status).end(JSON.stringify(body));
  }).listen(Number(env.GF_SERVER_HTTP_PORT), env.GF_SERVER_HTTP_ADDR);
}

if (argv[2] === '--version') process.stdout.write(`grafana version ${env.STAND_IN_VERSION}\n`);
else if (env.STAND_IN_FAULT === 'exit') process.stderr.write('Error: database is locked\n');
else serve();
