/** Compatibility with cluster directories created by release 0.1. */
import { type ChannelSettings, defaultBatch } from '@cairn/ledger';
import { stringify } from 'yaml';

const FORMER_MAX_TRANSACTIONS = 500;

export const withFormerDefaults = (settings: ChannelSettings): ChannelSettings =>
  settings.batch.maxTransactions === defaultBatch.maxTransactions
    ? { ...settings, batch: { ...settings.batch, maxTransactions: FORMER_MAX_TRANSACTIONS } }
    : settings;

/**
 * Reconstructs a channel definition from its genesis settings. Release 0.1 did not keep
 * definitions.
 */
export function definitionText({ channel, members, batch, raft }: ChannelSettings): string {
  return stringify({ channel, members, batch, raft });
}
