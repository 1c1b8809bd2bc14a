/** Starts and restarts the services of a machine, and waits until they work. */
import { setTimeout as sleep } from 'node:timers/promises';
import { unavailable } from '@cairn/toolkit';
import { parseJson } from '@cairn/transport';
import { z } from 'zod';
import type { ClusterDirectory } from '../directory/paths.ts';
import { firstProblem, parseReadiness, type Readiness } from '../lifecycle/readiness.ts';
import type { Observer } from '../observer.ts';
import { variablesOf } from './environment.ts';
import { httpGetCommand, markerOf, NATS_MONITOR_URL } from './inspect.ts';
import { type Service, unitOf } from './layout.ts';
import { type Host, labelOf, lastLinesOf, quote, runScript } from './ssh.ts';

export interface MachineContext {
  readonly clusterDir: ClusterDirectory;
  readonly observer: Observer;
}

/** Returns true if the service was already running, and so has not applied any new files. */
export async function startService(machine: Host, service: Service, { observer }: MachineContext) {
  const unit = quote(unitOf(machine, service));
  const script = `systemctl enable --quiet ${unit}
if systemctl is-active --quiet ${unit}; then echo yes | report running; exit; fi
rm -f ${markerOf(service)}
systemctl restart ${unit} || fail "$(${logOf(unit)})"
`;
  return (await runScript(machine, script, observer))('running') !== '';
}

const logOf = (unit: string): string => `journalctl --no-pager -o cat -n 4 -u ${unit}`;

/** The marker stays until the service works, so a repeated command begins with this machine. */
export async function restartService(
  machine: Host,
  service: Service,
  goal: Goal,
  context: MachineContext,
): Promise<void> {
  const [unit, marker] = [quote(unitOf(machine, service)), markerOf(service)];
  const restart = `touch ${marker}; systemctl restart ${unit} || fail "$(${logOf(unit)})"`;
  await runScript(machine, restart, context.observer);
  await waitForService(machine, service, goal, context);
  await runScript(machine, `rm -f ${marker}`, context.observer);
}

/**
 * A `started` orderer has opened its data and reached NATS, and a `ready` one also votes. A `started`
 * NATS server accepts clients, and a `ready` one also has a route to another server.
 */
export type Goal = 'started' | 'ready';

const NOT_STARTED = ['NOT_OPEN', 'DISCONNECTED', 'STOPPING'];
/** These states end by themselves, but can last for hours. */
const WORKING = ['CATCHING_UP', 'DATA_UNVERIFIED'];

const codesIn = ({ code, channels }: Readiness) => [code, ...channels.map((each) => each.code)];

export function hasReached(goal: Goal, readiness: Readiness): boolean {
  const hasNoChannel = readiness.code === 'NOT_FOUNDED';
  if (readiness.ready || hasNoChannel) return true;
  return goal === 'started' && !codesIn(readiness).some((code) => NOT_STARTED.includes(`${code}`));
}

const routesSchema = z.object({ num_routes: z.number().positive() });

/** A server without routes reports itself as healthy, although its clients reach no other machine. */
const parseRoutes = (isOk: boolean, body: unknown): Readiness => ({
  ready: isOk && routesSchema.safeParse(body).success,
  problem: 'It has no route to another NATS server. Check NATS_ROUTES in cairn.env, and port 6222.',
  channels: [],
});

function readinessUrlOf(clusterDir: ClusterDirectory, name: string): string {
  const { CAIRN_OPERATIONS_HOST: host = '', CAIRN_OPERATIONS_PORT: port } = variablesOf(
    clusterDir,
    name,
  );
  const address = ['', '0.0.0.0', '::'].includes(host) ? '127.0.0.1' : host;
  return `http://${address.includes(':') ? `[${address}]` : address}:${port ?? 9100}/readyz`;
}

const POLL_MS = 250;
/** How long a service may report the same problem. A slow start reports its progress. */
const STALL_MS = 90_000;
/** A NATS server retries its routes every second. */
const ROUTE_STALL_MS = 30_000;
const NOTE_EVERY_MS = 5_000;

export async function waitForService(
  machine: Host,
  service: Service,
  goal: Goal,
  { clusterDir, observer }: MachineContext,
): Promise<void> {
  const { signal, waitLimitMs = Number.POSITIVE_INFINITY } = observer;
  const unit = unitOf(machine, service);
  const needsRoute = service === 'nats' && goal === 'ready';
  const url =
    service === 'nats'
      ? `${NATS_MONITOR_URL}/${needsRoute ? 'routez' : 'healthz'}`
      : readinessUrlOf(clusterDir, machine.name);
  const parse = needsRoute ? parseRoutes : parseReadiness;
  const stallMs = needsRoute ? ROUTE_STALL_MS : STALL_MS;
  const script = `${httpGetCommand(url)} | report probe
systemctl is-active --quiet ${quote(unit)} || { echo Its log ends with:; ${logOf(quote(unit))}; } | report failure
`;
  const startMs = performance.now();
  let [last, changedAtMs, notedAtMs] = ['', startMs, startMs];
  for (;;) {
    const reported = await runScript(machine, script, observer);
    if (reported('failure') !== '') {
      const message = `${unit} has stopped on ${labelOf(machine)}. ${lastLinesOf(reported('failure'))}`;
      throw unavailable('START_FAILED', message);
    }
    const [, status, body = ''] = /^(\d+)\n(.*)/s.exec(reported('probe')) ?? [];
    const readiness = status === undefined ? null : parse(status === '200', parseJson(body));
    if (readiness !== null && (service === 'nats' ? readiness.ready : hasReached(goal, readiness)))
      return;
    const problem = lastLinesOf(
      (readiness && firstProblem(readiness)) ?? 'It does not respond yet.',
    );
    const isWorking =
      readiness !== null && codesIn(readiness).some((it) => WORKING.includes(`${it}`));
    const nowMs = performance.now();
    if (problem !== last || isWorking) [last, changedAtMs] = [problem, nowMs];
    if (nowMs - changedAtMs > stallMs || nowMs - startMs > waitLimitMs) {
      const message = `${unit} on ${labelOf(machine)} is not ready. ${problem} Run "journalctl -u ${unit}" there for details, and then repeat this command.`;
      throw unavailable('INCOMPLETE', message);
    }
    if (nowMs - notedAtMs > NOTE_EVERY_MS) {
      observer.onProgress(`${machine.name}: waiting for ${unit}. ${problem}`);
      notedAtMs = nowMs;
    }
    await sleep(POLL_MS, undefined, { signal });
  }
}
