/**
 * Finds services that still run on a machine that the cluster directory no longer lists. Such a
 * NATS server keeps its old users, and a second copy of an orderer can fork a channel.
 */
import { connect } from 'node:net';
import { discoverOrderers } from '@cairn/client/administration';
import { exitCodes } from '@cairn/platform';
import { CommandError, nullOnCairnError, rejected } from '@cairn/toolkit';
import { findMachine, readMachines } from '../directory/machines-file.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { sharedVariables } from './environment.ts';
import type { MachinePlan } from './plan.ts';
import type { DeployContext } from './quorum.ts';

const NATS_PORT = 4222;
const PROBE_TIMEOUT_MS = 2_000;

export function runsNats(host: string, port = NATS_PORT): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port });
    const finish = (isOpen: boolean): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(isOpen);
    };
    const timer = setTimeout(finish, PROBE_TIMEOUT_MS, false);
    socket.once('connect', () => finish(true)).once('error', () => finish(false));
  });
}

export const SHUTDOWN_ADVICE =
  'Shut that machine down for good, or run "systemctl disable --now nats-server" there';

/** Throws if a service that these machines are about to start runs elsewhere. */
export async function requireFormerHostsDown(
  plans: readonly MachinePlan[],
  { clusterDir, asAdministrator }: DeployContext,
): Promise<void> {
  const names = plans
    .filter(({ target, facts }) => target.hasOrderer && !facts.units.orderer.isRunning)
    .map(({ target }) => target.name);
  const discover = () =>
    asAdministrator((connection) => discoverOrderers(connection, names)).catch((error: unknown) =>
      // An orderer that moves with its files may have left behind the only NATS server.
      plans.every(({ facts }) => facts.hasSeed) ? nullOnCairnError()(error) : Promise.reject(error),
    );
  const running = names.length === 0 ? [] : await discover();
  const alive = names.find((name) => running?.includes(name));
  if (alive !== undefined) {
    throw rejected(
      `${alive} is still running on another machine, so nothing was changed. Shut that machine down first, or check the host.`,
    );
  }
  for (const { target, facts } of plans) {
    const former = findMachine(clusterDir, target.name);
    // If NATS runs on the new host already, both names may lead to the same machine.
    if (!former?.runsNats || former.host === target.host || facts.units.nats.isRunning) continue;
    if (!(await runsNats(former.host))) continue;
    throw rejected(
      `Nothing was changed, because ${former.host} still runs a NATS server, which would keep admitting users after you remove them. ${SHUTDOWN_ADVICE}.`,
    );
  }
}

interface ServerAddress {
  readonly host: string;
  readonly port: number;
}

/** A server, and the client addresses that it advertises for itself and its routes. */
interface AdvertisingServer {
  readonly host: string;
  readonly advertised: readonly ServerAddress[];
}

/** Returns the NATS servers that have joined without being in the routes, as a lost machine may. */
export async function findUnlistedAddresses(
  servers: readonly AdvertisingServer[],
  clusterDir: ClusterDirectory,
): Promise<ServerAddress[]> {
  const { NATS_ROUTES: routes } = sharedVariables(clusterDir);
  const isListed = (host: string) => routes === undefined || routes.includes(`//${host}:`);
  // A retired machine can stay in the list after its server has moved.
  const machines = (readMachines(clusterDir) ?? []).flatMap((it) => (it.runsNats ? it.host : []));
  const candidates = servers
    // With a custom configuration, the servers may advertise other addresses than their routes.
    .filter(({ host, advertised }) => advertised.some((each) => each.host === host))
    .filter(({ host }) => machines.includes(host))
    .flatMap(({ advertised }) => advertised)
    .filter(({ host }) => !isListed(host) && !machines.includes(host));
  const unlisted = [...new Map(candidates.map((each) => [each.host, each])).values()];
  // A server that was lost stays advertised until its route times out.
  const isUp = await Promise.all(unlisted.map(({ host, port }) => runsNats(host, port)));
  return unlisted.filter((_, at) => isUp[at]);
}

/** Returns an error if an unlisted NATS server has joined the deployed servers. */
export async function findUnlistedServers(
  plans: readonly MachinePlan[],
  clusterDir: ClusterDirectory,
): Promise<CommandError | null> {
  const servers = plans.map(({ target, facts }) => ({
    host: target.host,
    advertised: facts.advertisedHosts.map((host) => ({ host, port: NATS_PORT })),
  }));
  const steps = (await findUnlistedAddresses(servers, clusterDir)).map(
    ({ host }) => `${host} runs a NATS server that has joined the cluster. ${SHUTDOWN_ADVICE}.`,
  );
  if (steps.length === 0) return null;
  const message =
    'The deployment is incomplete, because a NATS server that it does not manage may admit users that you have removed.';
  return new CommandError('INCOMPLETE', exitCodes.unavailable, message, steps);
}
