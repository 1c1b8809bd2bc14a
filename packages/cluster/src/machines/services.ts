/** Starts and restarts the services of a machine, and waits until they work. */
import { setTimeout as sleep } from 'node:timers/promises';
import { unavailable } from '@cairn/toolkit';
import { parseJson } from '@cairn/transport';
import type { ClusterDirectory } from '../directory/paths.ts';
import { firstProblem, parseReadiness, type Readiness } from '../lifecycle/readiness.ts';
import type { Observer } from '../observer.ts';
import { variablesOf } from './environment.ts';
import { httpGetCommand, markerOf, NATS_MONITOR_URL } from './inspect.ts';
import { findFailureReason, journalCommand } from './journal.ts';
import { type Service, unitOf } from './layout.ts';
import { type Host, labelOf, lastLinesOf, quote, type Reports, runScript } from './ssh.ts';

export interface MachineContext {
  readonly clusterDir: ClusterDirectory;
  readonly observer: Observer;
}

/** A server that starts reads all its files, so it no longer owes a reload. */
function restartCommands(machine: Host, service: Service): string {
  const unit = unitOf(machine, service);
  return `systemctl restart ${quote(unit)} || { ${reportFailureCommands(unit)}; exit; }
${service === 'nats' ? `rm -f ${markerOf('reload')}` : ''}`;
}

const reportFailureCommands = (unit: string): string =>
  `echo yes | report failed; ${journalCommand(unit)} | report journal`;

function throwIfFailed(machine: Host, service: Service, reported: Reports): void {
  if (reported('failed') === '') return;
  const reason = findFailureReason(reported('journal'));
  const message = `${unitOf(machine, service)} has stopped on ${labelOf(machine)}: ${reason}`;
  throw unavailable('START_FAILED', message);
}

/** Returns true if the service was already running, and so has not applied any new files. */
export async function startService(machine: Host, service: Service, { observer }: MachineContext) {
  const unit = quote(unitOf(machine, service));
  const script = `systemctl enable --quiet ${unit}
if systemctl is-active --quiet ${unit}; then echo yes | report running; exit; fi
rm -f ${markerOf(service)}
${restartCommands(machine, service)}
`;
  const reported = await runScript(machine, script, observer);
  throwIfFailed(machine, service, reported);
  return reported('running') !== '';
}

/** The marker stays until `confirm` returns, so a repeated command begins with this machine. */
export async function restartService(
  machine: Host,
  service: Service,
  confirm: () => Promise<void>,
  { observer }: MachineContext,
): Promise<void> {
  const marker = markerOf(service);
  const restart = `touch ${marker}; ${restartCommands(machine, service)}`;
  throwIfFailed(machine, service, await runScript(machine, restart, observer));
  await confirm();
  await runScript(machine, `rm -f ${marker}`, observer);
}

/**
 * A `started` orderer has opened its data and reached NATS, and a `ready` one also votes. For a NATS
 * server, both mean that it accepts clients.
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

/** Returns the `HOST:PORT` at which a listener is reached from its own machine. */
export function localAuthorityOf(host: string, port: number | string): string {
  const address = ['', '0.0.0.0', '::'].includes(host) ? '127.0.0.1' : host;
  return `${address.includes(':') ? `[${address}]` : address}:${port}`;
}

function readinessUrlOf(clusterDir: ClusterDirectory, name: string): string {
  const { CAIRN_OPERATIONS_HOST: host = '', CAIRN_OPERATIONS_PORT: port } = variablesOf(
    clusterDir,
    name,
  );
  return `http://${localAuthorityOf(host, port ?? 9100)}/readyz`;
}

const POLL_MS = 250;
/** How long a service may report the same problem. A slow start reports its progress. */
const STALL_MS = 90_000;
const NOTE_EVERY_MS = 5_000;

export async function waitForService(
  machine: Host,
  service: Service,
  goal: Goal,
  { clusterDir, observer }: MachineContext,
): Promise<void> {
  const { signal, waitLimitMs = Number.POSITIVE_INFINITY } = observer;
  const unit = unitOf(machine, service);
  const url =
    service === 'nats' ? `${NATS_MONITOR_URL}/healthz` : readinessUrlOf(clusterDir, machine.name);
  const script = `${httpGetCommand(url)} | report probe
systemctl is-active --quiet ${quote(unit)} || { ${reportFailureCommands(unit)}; }
`;
  const startMs = performance.now();
  let [last, changedAtMs, notedAtMs] = ['', startMs, startMs];
  for (;;) {
    const reported = await runScript(machine, script, observer);
    throwIfFailed(machine, service, reported);
    const [, status, body = ''] = /^(\d+)\n(.*)/s.exec(reported('probe')) ?? [];
    const readiness =
      status === undefined ? null : parseReadiness(status === '200', parseJson(body));
    if (readiness !== null && (service === 'nats' ? readiness.ready : hasReached(goal, readiness)))
      return;
    const problem = lastLinesOf(
      (readiness && firstProblem(readiness)) ?? 'It does not respond yet.',
    );
    const isWorking =
      readiness !== null && codesIn(readiness).some((it) => WORKING.includes(`${it}`));
    const nowMs = performance.now();
    if (problem !== last || isWorking) [last, changedAtMs] = [problem, nowMs];
    if (nowMs - changedAtMs > STALL_MS || nowMs - startMs > waitLimitMs) {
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
