/** Compares the histories of a forked channel, so that administrators can choose between them. */
import type { ChannelStatus, MemberStatus } from '@cairn/client/administration';
import { longestOf, recoverCommand } from '@cairn/client/internal';
import { getOrCreate } from '@cairn/platform';
import { formatCount } from '@cairn/toolkit';
import type { InfoRecovery } from '@cairn/transport';
import { columns } from './terminal/present.ts';

const timeText = (timestampMs: number): string =>
  new Date(timestampMs).toISOString().replace(/\.\d+Z$/, 'Z');

const recoveryText = ({ orderer, block, timestampMs }: InfoRecovery): string =>
  `recovered on ${orderer} at block ${block}, ${timeText(timestampMs)}`;

/** Returns no lines unless a copy has forked. `undo` is empty unless a recovery can be undone. */
export function historiesView(status: ChannelStatus): { table: string[]; undo: string[] } {
  const { channel, members, leader, height, newestTimestampMs } = status;
  const forked = members.filter(({ fence }) => fence?.forkedAt != null);
  if (forked.length === 0) return { table: [], undo: [] };
  // A copy reports the recovery that it lacks, so only the other side knows its own recovery.
  const recoveries = forked.flatMap(({ fence }) => fence?.recovery ?? []);
  const sides = new Map<string, MemberStatus[]>();
  for (const member of forked) {
    const key = JSON.stringify([member.fence?.forkedAt, member.fence?.recovery]);
    getOrCreate(sides, key, () => []).push(member);
  }
  const current = recoveries.find(({ orderer }) => forked.every(({ name }) => name !== orderer));
  const rows = Array.from(sides.values(), (side) => {
    const longest = longestOf(side)!;
    const own = recoveries.find(({ orderer }) => side.some(({ name }) => name === orderer));
    return [
      `    ${side.map(({ name }) => name).join(', ')}`,
      formatCount(longest.height ?? 0, 'block'),
      `newest ${timeText(longest.newestTimestampMs ?? 0)}`,
      own === undefined ? `differs from block ${longest.fence?.forkedAt} on` : recoveryText(own),
    ];
  });
  if (newestTimestampMs !== undefined || current !== undefined) {
    const facts =
      newestTimestampMs === undefined
        ? ['unreachable', '']
        : [formatCount(height, 'block'), `newest ${timeText(newestTimestampMs)}`];
    const name = current?.isTied ? current.orderer : 'current';
    rows.unshift([`    ${name}`, ...facts, current === undefined ? '' : recoveryText(current)]);
  }
  const table = ['  Histories:', columns(rows)];
  const source = longestOf(forked.filter(({ fence }) => fence?.recovery && fence.abandonedBlocks));
  if (leader === null || source === undefined) return { table, undo: [] };
  const lost = formatCount(height - source.fence!.forkedAt!, 'block');
  const undo = `  If the recovery was a mistake, run ${recoverCommand(source.name, channel)} instead. That abandons ${lost} of the current history.`;
  return { table, undo: [undo] };
}
