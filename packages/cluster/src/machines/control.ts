/** Stops and starts one orderer on its machine. */
import { requireMachine } from '../directory/machines-file.ts';
import { checkCopy } from './claim.ts';
import { unitOf } from './layout.ts';
import { type DeployContext, requireQuorumWithout, waitForVotes } from './quorum.ts';
import { startService } from './services.ts';
import { quote, runScript } from './ssh.ts';

/** Returns false if the orderer was not running. It stays enabled, so a reboot starts it again. */
export async function stopOnMachine(name: string, force: boolean, context: DeployContext) {
  const machine = requireMachine(context.clusterDir, name);
  await checkCopy(machine, context);
  const unit = quote(unitOf(machine, 'orderer'));
  const state = await runScript(
    machine,
    `systemctl is-active ${unit} | report state`,
    context.observer,
  );
  const isRunning = state('state').trim() === 'active';
  if (isRunning && !force) await requireQuorumWithout(name, ', or add --force', context);
  await runScript(machine, `systemctl stop ${unit}`, context.observer);
  return isRunning;
}

/** Waits until the orderer votes. Returns true if it was already running. */
export async function startOnMachine(name: string, context: DeployContext): Promise<boolean> {
  const machine = requireMachine(context.clusterDir, name);
  await checkCopy(machine, context);
  const wasRunning = await startService(machine, 'orderer', context);
  await waitForVotes(machine, context);
  return wasRunning;
}
