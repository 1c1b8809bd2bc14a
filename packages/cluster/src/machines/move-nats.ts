/**
 * Moves the NATS server of a retired orderer's machine to the machine of another orderer.
 *
 *   Step                                                   Skipped if
 *   -----------------------------------------------------  ----------------------------
 *   1. Start the new server next to the old one            the old server is not running
 *   2. Stop the old server, and destroy its TLS key        its machine is unreachable
 *   3. Remove the old address, and restart the services    nothing differs
 *   4. Forget the old machine
 *
 * The old machine keeps its NATS role until step 2 is complete, so that after an interruption,
 * `cairn deploy` still gives its server the current users.
 */
import { existsSync } from 'node:fs';
import { describeFailure, readTextOrFail, rejected } from '@cairn/toolkit';
import { withFileLock } from '../directory/lock.ts';
import {
  type Machine,
  requireMachines,
  saveMachine,
  writeMachines,
} from '../directory/machines-file.ts';
import { certificatesIn } from '../directory/organization-file.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { CERTIFICATE_PATH, TLS_KEY_PATH } from './certificates.ts';
import { runsNats, SHUTDOWN_ADVICE } from './former-hosts.ts';
import { parseResidents } from './inspect.ts';
import { AUTHORITY_PATH } from './layout.ts';
import { addNatsAddress, moveNatsAddress } from './nats-addresses.ts';
import type { PlanOptions } from './plan.ts';
import type { DeployContext } from './quorum.ts';
import { Rollout, targetsOf } from './rollout.ts';
import { requireRoutes } from './routes.ts';
import { NATS_SERVERS } from './setup.ts';
import { runScript } from './ssh.ts';

/** Returns an error if other machines do not match the cluster directory afterward. */
export async function moveNatsServer(
  former: Machine,
  machine: Machine,
  { overwrite }: PlanOptions,
  context: DeployContext,
): Promise<Error | null> {
  const { clusterDir, observer } = context;
  const successor = { ...machine, runsNats: true };
  const options = { overwrite, without: former.name };
  if (former.runsNats) {
    requireEnoughServers(clusterDir, former, machine);
    const preview = await Rollout.plan({ ...options, candidate: successor }, context);
    preview.require(successor.name);
    const state = await inspectFormerServer(former, context);
    // If another copy of the directory is faster, this one must stay unchanged.
    await preview.claim();
    if (state === 'running') {
      await withFileLock(clusterDir, () => {
        addNatsAddress(clusterDir, former.host, successor.host);
        saveMachine(clusterDir, successor);
      });
      const rollout = await Rollout.plan(options, context);
      await rollout.prepare();
      await rollout.start();
      const { target } = rollout.require(successor.name);
      const { servers } = rollout;
      await requireRoutes(target, servers.length > 1 ? servers : [target, former], context);
    }
    if (state !== 'absent') {
      observer.onProgress(`${former.name}: stopping nats-server on ${former.host}`);
      await runScript(former, STOP_SERVER, observer);
    }
    await withFileLock(clusterDir, () => {
      moveNatsAddress(clusterDir, former.host, successor.host);
      saveMachine(clusterDir, successor);
      saveMachine(clusterDir, { ...former, runsNats: false });
    });
  }
  const rollout = await Rollout.plan(options, context);
  await rollout.prepare();
  await rollout.start();
  await rollout.restart();
  await rollout.confirm();
  // Until then, the command can be repeated with the same name.
  if (rollout.failure !== null) return rollout.failure;
  await withFileLock(clusterDir, () => {
    const remaining = requireMachines(clusterDir).filter(({ name }) => name !== former.name);
    writeMachines(clusterDir, remaining);
  });
  return null;
}

/** A cluster loses a server only if every remaining machine already has one. */
function requireEnoughServers(clusterDir: ClusterDirectory, former: Machine, machine: Machine) {
  const others = targetsOf(clusterDir).filter(({ name }) => name !== former.name);
  const count = others.filter((it) => it.runsNats).length;
  const free = others.find((it) => !it.runsNats);
  if (!machine.runsNats || count >= NATS_SERVERS || free === undefined) return;
  throw rejected(
    `${machine.host} already runs a NATS server, so the cluster would have one server fewer. Run "cairn orderer replace ${former.name} --machine ${free.host}".`,
  );
}

/** Destroys the TLS key, because it authenticates routes, and a route bypasses all permissions. */
const STOP_SERVER = `systemctl disable --quiet --now nats-server || ! systemctl cat nats-server >/dev/null 2>&1
! systemctl is-active --quiet nats-server || fail 'nats-server is still running.'
[ ! -e ${TLS_KEY_PATH} ] || shred -u ${TLS_KEY_PATH}
rm -f ${CERTIFICATE_PATH} /etc/cairn/nats/users.conf; sync
`;

const INSPECT_SERVER = `exec 2>/dev/null
cat ${AUTHORITY_PATH} | report authorities
ls -d /etc/cairn/keys/*.signing.nk | report residents
systemctl is-active nats-server | report state
`;

/** Returns `absent` if there is no server to stop. Throws if a server runs but cannot be stopped. */
async function inspectFormerServer(
  former: Machine,
  { clusterDir, observer }: DeployContext,
): Promise<'running' | 'stopped' | 'absent'> {
  const { name, host } = former;
  observer.onProgress(`${name}: checking ${host}`);
  const reported = await runScript(former, INSPECT_SERVER, observer).catch(async (error) => {
    const { code, message } = describeFailure(error);
    if (code !== 'UNREACHABLE' && code !== 'DEPLOY_FAILED') throw error;
    if (await runsNats(host)) {
      throw rejected(
        `Nothing was changed, because ${host} still runs a NATS server, which this command cannot stop. ${message} ${SHUTDOWN_ADVICE}.`,
      );
    }
    observer.onWarning(
      `${host} is unreachable, so it keeps its NATS server, which would admit users that you remove later. Erase that machine before it returns to the network.`,
    );
    return null;
  });
  if (reported === null) return 'absent';
  // The host name may now lead to another machine, whose server must keep running.
  const own = existsSync(clusterDir.authority) ? readTextOrFail(clusterDir.authority) : '';
  const fingerprints = certificatesIn(own).map(({ fingerprint256 }) => fingerprint256);
  const isOurs = certificatesIn(reported('authorities')).some(({ fingerprint256 }) =>
    fingerprints.includes(fingerprint256),
  );
  if (isOurs && parseResidents(reported('residents'), '').every((each) => each === name))
    return reported('state').trim() === 'active' ? 'running' : 'stopped';
  observer.onWarning(
    `${host} is no longer the machine of ${name}, so nothing was stopped there. If the former machine still exists, erase it, because its NATS server would admit users that you remove later.`,
  );
  return 'absent';
}
