/**
 * Confirms that every NATS server has a route to every other. A server forwards a message over only
 * one route, and reports itself as healthy without any.
 */
import { channelStatus } from '@cairn/client/administration';
import { exitCodes } from '@cairn/platform';
import { CommandError, unavailable, until } from '@cairn/toolkit';
import { parseJson } from '@cairn/transport';
import { z } from 'zod';
import { readOrganizationFiles } from '../directory/organizations.ts';
import { organizationOf } from '../directory/own-organization.ts';
import { surveyAllChannels } from '../lifecycle/survey.ts';
import { CERTIFICATE_PATH, TLS_KEY_PATH } from './certificates.ts';
import { sharedVariables, variablesIn } from './environment.ts';
import { httpGetCommand, NATS_MONITOR_URL } from './inspect.ts';
import { AUTHORITY_PATH, SHARED_ENVIRONMENT } from './layout.ts';
import type { MachinePlan } from './plan.ts';
import type { DeployContext } from './quorum.ts';
import type { MachineContext } from './services.ts';
import { type Host, labelOf, lastLinesOf, quote, runScript } from './ssh.ts';

/** A NATS server retries its routes every second. */
const ROUTE_WAIT_MS = 30_000;
const POLL_MS = 500;
const ROUTE_PORT = 6222;
const ROUTE_AUTHORITIES_PATH = '/etc/cairn/nats/route-ca.pem';

const routesSchema = z.object({
  server_id: z.string(),
  routes: z.array(z.object({ remote_id: z.string() })).nullish(),
});

export interface RouteTable {
  readonly server: Host;
  /** Null if the server does not respond. A server gets a new id whenever it starts. */
  readonly id: string | null;
  /** The ids of the connected servers. NATS 2.10 and later keep several routes to each. */
  readonly peers: ReadonlySet<string>;
  /** The server's latest complaint about a route, or ''. */
  readonly complaint: string;
}

async function readRoutes(server: Host, { observer }: MachineContext): Promise<RouteTable> {
  const script = `${httpGetCommand(`${NATS_MONITOR_URL}/routez`)} | sed 1d | report routes
journalctl --no-pager --quiet -o cat -n 200 -u nats-server --since -60s |
  sed -n 's/.*\\[ERR\\] \\(.*[Rr]oute.*\\)/\\1/p' | tail -n 1 | cut -c 1-300 | report complaint`;
  const reported = await runScript(server, script, observer);
  const table = routesSchema.safeParse(parseJson(reported('routes'))).data;
  const peers = new Set(table?.routes?.map(({ remote_id }) => remote_id));
  const complaint = lastLinesOf(reported('complaint'));
  return { server, id: table?.server_id ?? null, peers, complaint };
}

const readAllRoutes = (servers: readonly Host[], context: MachineContext) =>
  Promise.all(servers.map((server) => readRoutes(server, context)));

const quoteLog = ({ complaint }: RouteTable): string =>
  complaint === '' ? '' : ` Its log reports: ${complaint}`;

/** Returns a sentence that names the servers to which `table` has no route, or null. */
export function describeMissingRoutes(
  table: RouteTable,
  all: readonly RouteTable[],
): string | null {
  const subject = `The NATS server on ${labelOf(table.server)}`;
  if (table.id === null) return `${subject} does not respond at ${NATS_MONITOR_URL}.`;
  const missing = all.filter(({ id }) => id !== table.id && (id === null || !table.peers.has(id)));
  if (missing.length === 0) return null;
  // A server that does not report its id may well have a route.
  if (missing.every(({ id }) => id === null)) return describeMissingRoutes(missing[0]!, all);
  const hosts = missing.map(({ server }) => server.host).join(', ');
  return `${subject} has no route to ${hosts}.${quoteLog(table)}`;
}

/** Waits until each of `subjects` has a route to all `servers`. Returns the others' errors, by name. */
export async function waitForRoutes(
  subjects: readonly Host[],
  servers: readonly Host[],
  context: MachineContext,
): Promise<Map<string, Error>> {
  const failures = new Map<string, Error>();
  if (servers.length < 2) return failures;
  const setting =
    organizationOf(context.clusterDir) === null
      ? 'NATS_ROUTES in cairn.env'
      : 'the routes of "cairn organization export"';
  const advice = `Check ${setting}, and that port ${ROUTE_PORT} is open between these machines. Then run "cairn deploy".`;
  const areConnected = async () => {
    const tables = await readAllRoutes(servers, context);
    failures.clear();
    for (const table of tables.filter(({ server }) => subjects.includes(server))) {
      const problem = describeMissingRoutes(table, tables);
      if (problem !== null)
        failures.set(table.server.name, unavailable('INCOMPLETE', `${problem} ${advice}`));
    }
    return failures.size === 0 || null;
  };
  await until(ROUTE_WAIT_MS, areConnected, { everyMs: POLL_MS, signal: context.observer.signal });
  return failures;
}

export async function requireRoutes(
  server: Host,
  servers: readonly Host[],
  context: MachineContext,
) {
  const [error] = (await waitForRoutes([server], servers, context)).values();
  if (error !== undefined) throw error;
}

/**
 * Connects to each address as a NATS server would, and prints how far it got. With TLS 1.3, a peer
 * rejects a certificate only after the handshake, so the program waits for the peer's greeting.
 */
const PROBE_ROUTES = `const { addresses, files } = JSON.parse(process.argv[1]);
const read = ([name, path]) => [name, require('node:fs').readFileSync(path)];
const tls = files && Object.fromEntries(Object.entries(files).map(read));
const probe = (address) => new Promise((resolve) => {
  const [, host, port] = /^\\[?(.*?)\\]?:(\\d+)$/.exec(address);
  const socket = require(tls ? 'node:tls' : 'node:net').connect({ host, port: Number(port), ...tls });
  let isListening = false;
  const finish = (error) => { socket.destroy(); resolve({ address, isListening, error }); };
  socket.on('connect', () => { isListening = true; }).on('data', () => finish(null));
  socket.on('error', (error) => finish(error.reason ?? (error.message || error.code)));
  socket.on('close', () => finish('the connection was closed'));
  socket.setTimeout(5000, () => finish('the connection timed out'));
});
Promise.all(addresses.map(probe)).then((results) => console.log(JSON.stringify(results)));`;

const probesSchema = z.array(
  z.object({ address: z.string(), isListening: z.boolean(), error: z.string().nullable() }),
);

type Probe = z.output<typeof probesSchema>[number];

/** `authorities` is the path of the trusted certificates, or null if the routes do not use TLS. */
async function probeRoutes(
  server: Host,
  addresses: readonly string[],
  authorities: string | null,
  { observer }: MachineContext,
): Promise<Probe[]> {
  const files = authorities && { ca: authorities, cert: CERTIFICATE_PATH, key: TLS_KEY_PATH };
  const input = quote(JSON.stringify({ addresses, files }));
  const script = `probes=$(node -e ${quote(PROBE_ROUTES)} ${input}); printf %s "$probes" | report probes`;
  return probesSchema.parse(parseJson((await runScript(server, script, observer))('probes')));
}

/** Returns `HOST:PORT` for each URL in the value of `NATS_ROUTES`, without any password. */
export const routeAddressesIn = (routes = ''): string[] =>
  [...routes.matchAll(/\/\/(?:[^\s,@]*@)?(\[[\da-f:]+\]|[\w.-]+)(?::(\d+))?/gi)].map(
    ([, host, port]) => `${host}:${port ?? ROUTE_PORT}`,
  );

const clusterSchema = z.object({ cluster: z.object({ tls_required: z.boolean().optional() }) });

/**
 * Throws if a route that the server is about to receive does not work. A restart would not show that,
 * because the servers that still have the old setting open routes to the restarted one. `unsettled`
 * lists the hosts whose server is down, or has yet to receive its certificate. `override` completes
 * the advice.
 */
export async function requireWorkingRoutes(
  { target, facts }: MachinePlan,
  unsettled: readonly string[],
  override: string,
  context: MachineContext,
): Promise<void> {
  const { NATS_ROUTES: before } = variablesIn(facts.files.get(SHARED_ENVIRONMENT)?.text ?? null);
  const { NATS_ROUTES: after } = sharedVariables(context.clusterDir);
  if (after === before) return;
  const refuse = (fault: string) =>
    unavailable(
      'INCOMPLETE',
      `The NATS server on ${labelOf(target)} was not restarted, because ${fault}. Correct NATS_ROUTES in cairn.env, and run "cairn deploy". If all servers must change together, ${override}.`,
    );
  const [known, wanted] = [routeAddressesIn(before), routeAddressesIn(after)];
  if (wanted.length === 0 && known.length > 0) throw refuse('it would have no routes');
  const added = wanted.filter(
    (it) => !known.includes(it) && !unsettled.some((host) => it === `${host}:${ROUTE_PORT}`),
  );
  if (added.length === 0) return;
  const script = `${httpGetCommand(`${NATS_MONITOR_URL}/varz`)} | sed 1d | report variables`;
  const variables = parseJson((await runScript(target, script, context.observer))('variables'));
  const hasTls = clusterSchema.safeParse(variables).data?.cluster.tls_required === true;
  const probes = await probeRoutes(target, added, hasTls ? AUTHORITY_PATH : null, context);
  const failed = probes.filter(({ error }) => error !== null);
  if (failed.length > 0)
    throw refuse(`it cannot open a route to ${failed.map(describeProbe).join(', ')}`);
}

const describeProbe = ({ address, error }: Probe): string =>
  error === null ? address : `${address} (${lastLinesOf(error).replace(/\.$/, '')})`;

/**
 * Returns an error if a server lacks a route to another organization. One organization has to deploy
 * first, so a partner that does not listen yet only causes a warning, until it is in a channel.
 */
export async function findMissingPartnerRoutes(
  servers: readonly Host[],
  context: DeployContext,
): Promise<CommandError | null> {
  const { clusterDir, observer, asAdministrator } = context;
  const own = organizationOf(clusterDir);
  const partners = own === null ? [] : readOrganizationFiles(clusterDir, own);
  const addresses = [...new Set(partners.flatMap(({ routes }) => routes))];
  if (addresses.length === 0) return null;
  const ownerOf = ({ address }: Probe) => partners.find(({ routes }) => routes.includes(address))!;
  let members: Promise<string[]> | undefined;
  const readMembers = async () =>
    (await asAdministrator(surveyAllChannels)).flatMap((survey) =>
      channelStatus(survey).members.map(({ name }) => `${name}`),
    );
  let [problems, awaited] = [[] as string[], new Set<string>()];
  const areConnected = async () => {
    [problems, awaited] = [[], new Set()];
    const tables = await readAllRoutes(servers, context);
    for (const table of tables) {
      // A route does not show which address it serves, so the connected servers are counted.
      const count = [...table.peers].filter((id) => !tables.some((it) => it.id === id)).length;
      if (count >= addresses.length) continue;
      const probes = await probeRoutes(table.server, addresses, ROUTE_AUTHORITIES_PATH, context);
      members ??= readMembers();
      const names = await members;
      const isAwaited = (probe: Probe) =>
        !probe.isListening && !names.some((name) => name in ownerOf(probe).orderers);
      for (const probe of probes.filter(isAwaited)) awaited.add(ownerOf(probe).name);
      const needed = probes.filter((probe) => !isAwaited(probe));
      if (count >= needed.length) continue;
      const failed = needed.filter(({ error }) => error !== null);
      const list = (failed.length > 0 ? failed : needed)
        .map((probe) => `${ownerOf(probe).name} at ${describeProbe(probe)}`)
        .join(failed.length > 0 ? ', ' : ' or ');
      // After a failed probe, the log has only the same cause.
      const log = failed.length > 0 ? '' : quoteLog(table);
      problems.push(`The NATS server on ${labelOf(table.server)} has no route to ${list}.${log}`);
    }
    return problems.length === 0 || null;
  };
  await until(ROUTE_WAIT_MS, areConnected, { everyMs: POLL_MS, signal: observer.signal });
  for (const name of awaited) {
    observer.onWarning(
      `There is no route to ${name} yet, because its NATS server accepts no connection. Once ${name} has deployed, run "cairn deploy" to confirm the route.`,
    );
  }
  if (problems.length === 0) return null;
  const message =
    'Your machines have all changes, but are not connected to every other organization.';
  const advice =
    'Ask that organization whether its servers are running and reachable, and whether you both have added and deployed each other\'s current file. Then run "cairn deploy" again.';
  return new CommandError('INCOMPLETE', exitCodes.unavailable, message, [...problems, advice]);
}
