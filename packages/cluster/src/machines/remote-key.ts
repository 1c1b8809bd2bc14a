/** Performs the steps of a key rotation that belong on the orderer's machine. */
import { setTimeout as sleep } from 'node:timers/promises';
import { clusterMismatch } from '@cairn/toolkit';
import type { Machine } from '../directory/machines-file.ts';
import type { RemoteKey } from '../lifecycle/rotate-key.ts';
import { configPathOf, unitOf } from './layout.ts';
import { REMOTE_CLI } from './package.ts';
import { type DeployContext, requireQuorumWithout } from './quorum.ts';
import { startService, waitForService } from './services.ts';
import { parseReportedKey, reportKeyCommands, seedPathOf } from './signing-seed.ts';
import { labelOf, lastLinesOf, quote, runScript } from './ssh.ts';

/** An orderer can learn of its removal a moment after the leader has committed it. */
const ATTEMPTS_MAX = 3;
const RETRY_DELAY_MS = 2_000;

export function remoteKeyOf(machine: Machine, context: DeployContext): RemoteKey {
  const { name } = machine;
  const { observer } = context;
  const [seed, unit] = [quote(seedPathOf(name)), quote(unitOf(machine, 'orderer'))];
  const leftover = `${seed}.cairn-replaced`;

  async function inspect() {
    const script = `${reportKeyCommands(name)}[ ! -e ${leftover} ] || echo yes | report unfinished`;
    const reported = await runScript(machine, script, observer);
    const key = parseReportedKey(reported('signing-key'));
    if (key !== null) return { key, isUnfinished: reported('unfinished') !== '' };
    throw clusterMismatch(
      `${labelOf(machine)} has no signing key. Run "cairn deploy" for details.`,
    );
  }

  /** Returns the reason for a refusal, or ''. The orderer is started again in either case. */
  async function rotate(keepAt: string | null): Promise<string> {
    const script = `${keepAt === null ? '' : `[ -e ${quote(keepAt)} ] || { cp -p ${seed} ${quote(keepAt)}; sync; }`}
trap ${quote(`systemctl start ${unit}`)} EXIT
systemctl stop ${unit}
output=$(${REMOTE_CLI} orderer rotate-key --config ${quote(configPathOf(name))} 2>&1) || echo "$output" | report refusal
`;
    const refusal = (await runScript(machine, script, observer))('refusal');
    await waitForService(machine, 'orderer', 'started', context);
    return lastLinesOf(refusal);
  }

  return {
    read: async () => (await inspect()).key,
    async replace(oldKey, whyNeeded) {
      const { key, isUnfinished } = await inspect();
      if (key !== oldKey && !isUnfinished) {
        await startService(machine, 'orderer', context);
        return await waitForService(machine, 'orderer', 'started', context);
      }
      // The orderer may have joined another channel since the rotation began.
      await requireQuorumWithout(name, ', and repeat this command', context);
      const why = key === oldKey ? await whyNeeded() : null;
      const keepAt = why === null ? null : `/etc/cairn/keys/${oldKey}.removed.nk`;
      observer.onProgress(`${name}: generating a new key on ${machine.host}`);
      for (let attempt = 1; ; attempt++) {
        const refusal = await rotate(keepAt);
        if (refusal === '') break;
        if (attempt === ATTEMPTS_MAX) throw clusterMismatch(`${labelOf(machine)}: ${refusal}`);
        await sleep(RETRY_DELAY_MS, undefined, observer);
      }
      if (why === null) return;
      observer.onWarning(
        `${keepAt} was kept on ${machine.host} because ${why}. Once "cairn status" lists every channel without problems, destroy it there with "shred -u".`,
      );
    },
  };
}
