/**
 * Asks the former machine of a moved orderer whether it still has a copy. A copy that is cut off from
 * NATS, or that waits for the next boot, does not show in the cluster's status.
 */
import { describeFailure, rejected } from '@cairn/toolkit';
import { signingKeyOf } from '../directory/keys.ts';
import { findMachine } from '../directory/machines-file.ts';
import { INSTANCE_COMMAND } from './inspect.ts';
import { unitOf } from './layout.ts';
import type { MachinePlan } from './plan.ts';
import type { MachineContext } from './services.ts';
import { parseReportedKey, reportKeyCommands } from './signing-seed.ts';
import { quote, runScript } from './ssh.ts';

export async function requireOldOrdererDown(
  { target, facts }: MachinePlan,
  { clusterDir, observer }: MachineContext,
): Promise<void> {
  const former = findMachine(clusterDir, target.name);
  const key = signingKeyOf(clusterDir, target.name);
  if (!target.hasOrderer || key === null || former === undefined || former.host === target.host)
    return;
  const unit = unitOf(former, 'orderer');
  const script = `${INSTANCE_COMMAND} | report instance
${reportKeyCommands(former.name)}systemctl show -p ActiveState -p UnitFileState ${quote(unit)} | report state`;
  const reported = await runScript(former, script, observer).catch((error: unknown) => {
    // A lost machine must not prevent its replacement.
    if (!['UNREACHABLE', 'DEPLOY_FAILED'].includes(describeFailure(error).code)) throw error;
    return null;
  });
  // Both names may lead to one machine, or the old name to a machine of another cluster.
  if (reported === null || reported('instance') === facts.instance) return;
  if (parseReportedKey(reported('signing-key')) !== key) return;
  const isRunning = !/^ActiveState=(?:inactive|failed)$/m.test(reported('state'));
  // A replacement revokes the old keys, unless they have moved to the new machine.
  const willStart = facts.hasSeed && /^UnitFileState=enabled$/m.test(reported('state'));
  if (!isRunning && !willStart) return;
  const state = isRunning ? 'is still running' : 'would start again at the next boot';
  throw rejected(
    `Nothing was changed, because ${former.name} ${state} on ${former.host}. Run "systemctl disable --now ${unit}" there, and repeat this command.`,
  );
}
