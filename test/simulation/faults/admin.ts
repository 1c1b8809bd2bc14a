/**
 * Administrative actions during a run: membership changes, settings changes and leadership
 * transfers.
 */
import { type ChannelConfig, changeSettings, type Member, settingsOf, toHex } from '@cairn/ledger';
import type { Channel } from '../world/node.ts';

const VOTERS_MIN = 3;

export function transfer(channel: Channel, name: string): boolean {
  const member = channel.membership.nodeNamed(name);
  if (member === null) return false;
  channel.leadership.transferTo(member);
  return true;
}

export type MemberChange = 'demote' | 'promote' | 'remove' | 'add';

/** Returns null if the change does not apply now. `key` is used when a member is added. */
export function changedMembers(
  config: ChannelConfig,
  { name, key }: Pick<Member, 'name' | 'key'>,
  change: MemberChange,
): ChannelConfig | null {
  const own = config.members.find((member) => member.name === name);
  if ((own === undefined) !== (change === 'add') || config.outgoing.length > 0) return null;
  const voters = config.members.filter(({ role }) => role === 'voter').length;
  if (own?.role === 'voter' && voters <= VOTERS_MIN) return null;
  if (change === 'promote' && own?.role === 'voter') return null;
  if (change === 'demote' && own?.role === 'learner') return null;
  const members = config.members.filter((member) => member !== own);
  if (change !== 'remove')
    members.push({ name, key, role: change === 'demote' ? 'learner' : 'voter' });
  return changeSettings(config, { members: sortedByName(members) });
}

export const sortedByName = (members: readonly Member[]): Member[] =>
  [...members].sort((left, right) => (left.name < right.name ? -1 : 1));

export function changedBatch(
  config: ChannelConfig,
  maxTransactions: number,
  timeoutMs: number,
): ChannelConfig | null {
  const { batch } = config;
  if (config.outgoing.length > 0) return null;
  if (batch.maxTransactions === maxTransactions && batch.timeoutMs === timeoutMs) return null;
  return changeSettings(config, { batch: { ...batch, maxTransactions, timeoutMs } });
}

/** Returns false if the leader rejects the change, for example because another is in progress. */
export function propose(channel: Channel, config: ChannelConfig): boolean {
  let isRejected = false;
  const change = {
    settings: settingsOf(config),
    approvals: [],
    settledBy: toHex(channel.configAt.settledBy),
    dryRun: false,
    // Skip the safety checks, as an operator in a hurry might.
    force: true,
  };
  channel.configure(change, (outcome) => {
    isRejected = typeof outcome === 'object' && 'code' in outcome;
  });
  return !isRejected;
}
