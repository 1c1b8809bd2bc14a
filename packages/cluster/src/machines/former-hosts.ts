/**
 * Finds services that still run on a machine that the cluster directory no longer lists. Such a
 * NATS server keeps its old users, and a second copy of an orderer can fork a channel.
 */
import { connect } from 'node:net';
import { discoverOrderers } from '@cairn/client/administration';
import { exitCodes } from '@cairn/platform';
import { CommandError, nullOnCairnError, rejected } from '@cairn/toolkit';
import { findMachine } from '../directory/machines-file.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { sharedVariables } from './environment.ts';
import type { MachinePlan } from './plan.ts';
import type { DeployContext } from './quorum.ts';

const NATS_PORT = 4222;
const PROBE_TIMEOUT_MS = 2_000;

function runsNats(host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port: NATS_PORT });
    const finish = (isOpen: boolean): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(isOpen);
    };
    const timer = setTimeout(finish, PROBE_TIMEOUT_MS, false);
    socket.once('connect', () => finish(true)).once('error', () => finish(false));
  });
}

const SHUTDOWN_ADVICE =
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

/** Returns an error if a NATS server that is not in the routes has joined, as a lost machine may. */
export async function findUnlistedServers(
  plans: readonly MachinePlan[],
  clusterDir: ClusterDirectory,
): Promise<CommandError | null> {
  const { NATS_ROUTES: routes } = sharedVariables(clusterDir);
  const isListed = (host: string) => routes === undefined || routes.includes(`//${host}:`);
  const advertised = plans
    // With a custom configuration, the servers may advertise other addresses than their routes.
    .filter(({ target, facts }) => facts.advertisedHosts.includes(target.host))
    .flatMap(({ facts }) => facts.advertisedHosts);
  const isMachine = (host: string) => plans.some(({ target }) => target.host === host);
  const unlisted = [...new Set(advertised)].filter((host) => !isListed(host) && !isMachine(host));
  // A server that was lost stays advertised until its route times out.
  const isUp = await Promise.all(unlisted.map(runsNats));
  const steps = unlisted
    .filter((_, at) => isUp[at])
    .map((host) => `${host} runs a NATS server that has joined the cluster. ${SHUTDOWN_ADVICE}.`);
  if (steps.length === 0) return null;
  const message =
    'The deployment is incomplete, because a NATS server that it does not manage may admit users that you have removed.';
  return new CommandError('INCOMPLETE', exitCodes.unavailable, message, steps);
}
