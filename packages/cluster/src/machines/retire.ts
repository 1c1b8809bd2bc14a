/** Performs the steps of an orderer's removal that belong on its machine. */
import { describeFailure } from '@cairn/toolkit';
import { signingKeyOf } from '../directory/keys.ts';
import type { Machine } from '../directory/machines-file.ts';
import type { RetireRemote } from '../lifecycle/orderers.ts';
import { claimCluster } from './claim.ts';
import { configPathOf, dataPathOf, loginPathOf, unitOf } from './layout.ts';
import { REMOTE_CLI } from './package.ts';
import type { MachineContext } from './services.ts';
import { parseReportedKey, reportKeyCommands, seedPathOf } from './signing-seed.ts';
import { quote, runScript } from './ssh.ts';

/** The data moves into a subdirectory, because its directory may be a mount point. */
export const retireOn =
  (machine: Machine, { clusterDir, observer }: MachineContext): RetireRemote =>
  async (whyNeeded) => {
    const { name, host } = machine;
    await claimCluster({ clusterDir, observer });
    const reported = await runScript(machine, reportKeyCommands(name), observer).catch((error) => {
      // A lost machine must not prevent the removal.
      if (describeFailure(error).code !== 'UNREACHABLE') throw error;
      observer.onWarning(describeFailure(error).message);
      return null;
    });
    const key = reported && parseReportedKey(reported('signing-key'));
    // Another key belongs to an orderer that this directory knows nothing about.
    if (key === null || key !== signingKeyOf(clusterDir, name)) return null;
    const why = await whyNeeded(key);
    const [seed, data] = [quote(seedPathOf(name)), quote(dataPathOf(clusterDir, name))];
    // A rotation destroys the key only if the stopped orderer's own data lists it in no channel.
    const rotate = `${REMOTE_CLI} orderer rotate-key --config ${quote(configPathOf(name))} >/dev/null 2>&1`;
    const script = `systemctl disable --quiet --now ${quote(unitOf(machine, 'orderer'))}
if ${why === null ? rotate : 'false'}; then shred -u ${seed}; fi
mkdir -p ${data}; cd ${data}
kept=$(mktemp -d "$PWD/removed-XXXXXX")
find . -mindepth 1 -maxdepth 1 ! -name lost+found ! -name 'removed-*' -exec mv -t "$kept" {} +
if [ -e ${seed} ]; then mv ${seed} "$kept"; echo yes | report key-kept; fi
rm -f ${quote(loginPathOf(name))} ${quote(configPathOf(name))}; sync
printf %s "$kept" | report kept
`;
    const result = await runScript(machine, script, observer);
    const kept = `${host}:${result('kept').replace(/\p{Cc}/gu, '')}`;
    if (result('key-kept') === '') return kept;
    observer.onWarning(
      `The signing key was kept in ${kept}, because ${why ?? "the orderer's data does not show that it has left every channel"}. Once "cairn status" lists every channel without problems, destroy it there with "shred -u".`,
    );
    return kept;
  };
