/**
 * Shows a signer what a recovery would keep and lose. The survivor's replies are unsigned, so its
 * latest block is compared with the copies on the signer's own orderers.
 */

import { formatCount, nullOnCairnError } from '@cairn/toolkit';
import type { RecoverReply } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { readClusterFile } from '../directory/cluster-file.ts';
import type { Recovery } from './recover.ts';

/** Returns whether `holder` serves the latest block of `copy`. Only committed blocks are served. */
async function servesLatestBlock(
  holder: RecoverReply,
  { channel, channelId, blocks, hash }: RecoverReply,
  { client, timeoutMs }: Connection,
): Promise<boolean> {
  // The hash covers the block's number and predecessor, so a match needs no signature check.
  const reader = client.channel(channel, { channelId, verify: false });
  const reading = reader.blockOf(holder.orderer, blocks - 1, { timeoutMs, waitMs: 0 });
  return (await reading.catch(nullOnCairnError()))?.hash === hash;
}

/** Returns how the survivor's copy relates to one of the signer's, or null if that is unknown. */
async function compareCopies(
  own: RecoverReply,
  chosen: RecoverReply,
  connection: Connection,
): Promise<string | null> {
  if (own.hash === chosen.hash) return `Your orderer ${own.orderer} has the same latest block.`;
  if (await servesLatestBlock(own, chosen, connection)) {
    return `Your orderer ${own.orderer} has that block, and later ones that will be lost.`;
  }
  const isAhead =
    own.blocks < chosen.blocks &&
    (await servesLatestBlock(chosen, own, connection)) &&
    (await servesLatestBlock(chosen, chosen, connection));
  return isAhead
    ? `${chosen.orderer} has the latest block of your orderer ${own.orderer}, and later ones.`
    : null;
}

/** Returns null unless the recovery continues a history that another recovery has ended. */
export function describeUndo({ channel, chosen, deposed }: Recovery): string | null {
  if (chosen.fence === undefined) return null;
  const { recovery } = chosen.fence;
  const what =
    recovery === null
      ? `This abandons the other history of ${channel}.`
      : `This ${recovery.isTied ? 'overrules' : 'undoes'} the recovery of ${channel} from ${recovery.orderer} at block ${recovery.block}, dated ${new Date(recovery.timestampMs).toISOString()}.`;
  const leader = deposed === null ? '' : `${deposed} leads that history now, and will stop. `;
  return `${what} ${leader}Receipts for its abandoned blocks become void.`;
}

export async function compareRecovery(plan: Recovery, connection: Connection) {
  const { channel, chosen, survivors, abandoned, config } = plan;
  const { clusterDir } = connection;
  const effects = [
    `${chosen.orderer} will continue as the only voter in ${channel}, after block ${chosen.blocks - 1} (${chosen.hash}).`,
  ];
  const warnings = abandoned.map(
    ({ orderer, from, blocks }) =>
      `This recovery loses ${formatCount(blocks, 'block')} that ${orderer} has, starting with block ${from}.`,
  );
  const undo = describeUndo(plan);
  if (undo !== null) warnings.unshift(undo);
  const names = readClusterFile(clusterDir)?.orderers.map(({ name }) => name) ?? [];
  const copies = survivors.filter(({ orderer }) => names.includes(orderer));
  for (const own of copies) {
    // The warning above already counts the blocks of the other history.
    if (undo !== null && abandoned.some(({ orderer }) => orderer === own.orderer)) continue;
    const relation = await compareCopies(own, chosen, connection);
    const risk = `Your orderer ${own.orderer} has ${formatCount(own.blocks, 'block')}, and some may be lost: the two copies differ, or end with uncommitted blocks that cannot be compared.`;
    if (relation === null) warnings.push(risk);
    else effects.push(relation);
  }
  if (copies.length === 0) {
    warnings.push(
      `None of your orderers responded with a copy of ${channel}. Compare the block number with your latest receipt: any later blocks will be lost.`,
    );
  }
  return { effects, warnings, config };
}
