/** Recognizes the cluster directories of earlier releases, and makes up for their differences. */
import { existsSync } from 'node:fs';
import { type ChannelConfig, type ChannelSettings, defaultBatch } from '@cairn/ledger';
import { readFileOrFail } from '@cairn/toolkit';
import { type Document, stringify } from 'yaml';
import type { ClusterFile } from '../directory/cluster-file.ts';
import type { ClusterDirectory } from '../directory/paths.ts';

/**
 * Only release 0.1 wrote cluster files without a console. It also had no administrator and no list
 * of REST API users, so their absence from such a directory is not a loss to warn about.
 */
export const isFromFirstRelease = (cluster: ClusterFile | null): boolean =>
  cluster?.console === null;

export const UPGRADE_NOTICE =
  'upgrading the data, NATS users and orderer files of this cluster from an earlier release; blocks, keys and your settings are preserved';

/** Release 0.1 generated this list. In any later orderer file, it holds the operator's own pins. */
export function removeGeneratedChannels(ordererFile: Document): void {
  ordererFile.delete('channels');
}

/** Release 0.1 kept only a channel's genesis block. Returns the YAML of a matching definition. */
export const reconstructDefinition = ({ channel, members, batch, raft }: ChannelConfig): string =>
  stringify({ channel, members, batch, raft });

/** The default of `batch.maxTransactions` in release 0.1. */
const FORMER_MAX_TRANSACTIONS = 500;

/** Returns the settings that release 0.1 would have derived from the same definition. */
export const withFormerDefaults = (settings: ChannelSettings): ChannelSettings =>
  settings.batch.maxTransactions === defaultBatch.maxTransactions
    ? { ...settings, batch: { ...settings.batch, maxTransactions: FORMER_MAX_TRANSACTIONS } }
    : settings;

/** Releases before 0.6 had no route password, and began the NATS configuration with these words. */
export const predatesRoutePassword = ({ natsConfiguration: path }: ClusterDirectory): boolean =>
  existsSync(path) && readFileOrFail(path).indexOf('# Written by ') === 0;
