/** What a local cluster of the first release has otherwise than one of today. */
import { type ChannelSettings, defaultBatch } from '@cairn/ledger';
import { stringify } from 'yaml';

const MAX_TRANSACTIONS_THEN = 500;

export const withFormerDefaults = (settings: ChannelSettings): ChannelSettings =>
  settings.batch.maxTransactions === defaultBatch.maxTransactions
    ? { ...settings, batch: { ...settings.batch, maxTransactions: MAX_TRANSACTIONS_THEN } }
    : settings;

/** The definition of a channel whose block 0 is here without one: the first release kept none. */
export function definitionText({ channel, members, batch, raft }: ChannelSettings): string {
  return stringify({ channel, members, batch, raft });
}
