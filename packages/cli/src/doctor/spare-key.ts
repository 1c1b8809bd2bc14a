/** Finds channels that lack the directory's spare administrator key, which `createChannel` omits by default. */
import { existsSync } from 'node:fs';
import type { ClusterStatus } from '@cairn/client/administration';
import {
  CHANNELS_IN_FLIGHT,
  type Connection,
  mapConcurrently,
  readChannelState,
  readKeyFile,
} from '@cairn/cluster';
import { CommandError, nullOnCairnError } from '@cairn/toolkit';
import { type Finding, finding } from './finding.ts';

export async function checkSpareKey(
  { channels }: ClusterStatus,
  connection: Connection,
): Promise<Finding[]> {
  const path = connection.clusterDir.spareAdministrator;
  // With another server, the directory may belong to an unrelated cluster.
  if (connection.cluster === null || !existsSync(path)) return [];
  let spareKey: string;
  try {
    spareKey = readKeyFile(path, 'Restore it from a backup.');
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    return [finding('keys', 'spare key', 'warning', error.message)];
  }
  const message =
    'The spare key is not an administrator of this channel, so it cannot replace a lost key.';
  const remedy =
    'Unless that is intended, see "Add the spare key to a channel" in docs/operations/maintain.md.';
  const withLeader = channels.filter(({ leader }) => leader !== null);
  const findings = await mapConcurrently(withLeader, CHANNELS_IN_FLIGHT, async ({ channel }) => {
    const state = await readChannelState(channel, connection, { waitMs: 0 }).catch(
      nullOnCairnError(),
    );
    const admins = state?.kind === 'confirmed' ? state.config.policies.admins : undefined;
    // Without a policy, a change needs no key. If a change needs several keys, the spare would give
    // one owner two approvals. The warning therefore applies only if exactly one key is required.
    if (admins?.required !== 1 || admins.keys.includes(spareKey)) return [];
    return [finding('keys', channel, 'warning', message, remedy)];
  });
  return findings.flat();
}
