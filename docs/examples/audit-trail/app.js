/** Stands in for your service. It uses the cluster in `.cairn`, and the database in the PG variables. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { CairnError, connect } from '@cairn/client';
import pg from 'pg';
import { record } from './events.js';
import { readPage } from './page.js';
import { projectTenants } from './projection.js';
import { openTrail, signUp } from './tenants.js';

const USAGE = `Usage: node app.js signup TENANT
       node app.js record TENANT ID TIME ACTOR ACTION
       node app.js project
       node app.js page TENANT [ACTOR [TIME ID]]`;

const db = new pg.Pool({ allowExitOnIdle: true });
// A failover can lose rows, so exit and read the saved positions again at the next start.
db.on('error', (error) => {
  console.error(`Lost the connection to PostgreSQL: ${error.message}. Restart the program.`);
  process.exit(1);
});

const readText = (path) => readFileSync(path, 'utf8').trim();

async function withService(login, run) {
  const client = await connect({
    servers: JSON.parse(readText('.cairn/cluster.json')).nats,
    credentials: `.cairn/keys/${login}.nk`,
  });
  // These two files have no secrets, so you can commit them with your code.
  const definition = {
    members: ['orderer1', 'orderer2', 'orderer3'],
    policies: {
      // The default would omit the spare administrator's key.
      admins: { keys: readText('.cairn/keys/administrators.pub').split(/\s+/), required: 1 },
      writers: { keys: [JSON.parse(readText('service.json')).signingKey] },
    },
  };
  try {
    await run({ client, db, definition, author: '.cairn/keys/service.signing.nk' });
  } finally {
    await client.close();
  }
}

/** Runs until Ctrl-C. The health route lists the tenants whose projection is waiting or has stopped. */
async function runProjection(service) {
  const stop = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => stop.abort());
  const problems = new Map();
  const health = createServer((request, response) => {
    if (request.url !== '/health') return response.writeHead(404).end();
    response.writeHead(problems.size === 0 ? 200 : 503, { 'Content-Type': 'application/json' });
    response.end(JSON.stringify(Object.fromEntries(problems)));
  });
  const { HEALTH_PORT: port = 8090 } = process.env;
  try {
    await once(health.unref().listen(Number(port), '127.0.0.1'), 'listening');
  } catch (error) {
    console.error(
      `Cannot serve the health route: ${error.message}. Set HEALTH_PORT to a free port.`,
    );
    process.exitCode = 1;
    return;
  }
  console.log(`http://127.0.0.1:${health.address().port}/health`);
  function report(tenant, error) {
    if (error) {
      problems.set(tenant, error.code);
      console.error(`${tenant}: ${error.code}: ${error.message}`);
    } else if (problems.delete(tenant)) console.error(`${tenant}: resumed`);
  }
  await projectTenants(service, report, stop.signal);
}

const [command, tenant, ...rest] = process.argv.slice(2);
try {
  if (command === 'signup' && tenant) {
    await withService('admin', (service) => signUp(service, tenant));
    console.log(`${tenant} is ready`);
  } else if (command === 'record' && rest.length === 4) {
    const [id, time, actor, action] = rest;
    await withService('service', async (service) => {
      const { block } = await record(await openTrail(service, tenant), { id, time, actor, action });
      console.log(`${id} is in block ${block}`);
    });
  } else if (command === 'project') {
    await withService('service', runProjection);
  } else if (command === 'page' && tenant) {
    const [actor, time, id] = rest;
    console.table(await readPage(db, tenant, { actor, time, id }));
  } else {
    console.error(USAGE);
    process.exitCode = 2;
  }
} catch (error) {
  if (!(error instanceof CairnError)) throw error;
  const cause = error.cause instanceof CairnError ? ` (${error.cause.code})` : '';
  console.error(`${error.code}${cause}: ${error.message}`);
  process.exitCode = 1;
}
