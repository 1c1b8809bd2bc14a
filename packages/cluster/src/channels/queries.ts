/**
 * The requests that reading and planning may send. A planner receives `ClusterQueries` instead of a
 * `Connection`, so it has no bus, client or operator key with which to change an orderer.
 */

import { askOrderer } from '@cairn/client/administration';
import {
  type ChannelSettings,
  HASH_BYTES,
  orThrow,
  parseConfig,
  sameSettings,
  settingsOf,
} from '@cairn/ledger';
import { nullOnCairnError } from '@cairn/toolkit';
import type { JoinReply } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { queryOrderers, requestFrom } from './administration.ts';
import { type ConfirmedState, clientOf, readConfirmedState } from './state.ts';

export interface ClusterQueries {
  readonly clusterDir: ClusterDirectory;
  readState(channel: string, channelId: string): Promise<ConfirmedState>;
  /** Returns the settings that the latest change replaced, or null if none can be read. */
  readPreviousSettings(state: ConfirmedState): Promise<ChannelSettings | null>;
  /** Omits the orderers that do not respond. */
  readSites(names: readonly string[], channel: string): Promise<Map<string, string | undefined>>;
  /** Returns null if the orderer does not respond. */
  queryOrderer(name: string, channel: string): Promise<JoinReply | null>;
  /** Throws `NOT_AN_OPERATOR` if the orderer would reject this administrator's requests. */
  requireOperator(name: string, channel: string): Promise<void>;
}

/** No genesis block has this hash, so a request to start that channel has no effect. */
export const UNUSED_CHANNEL_ID = '00'.repeat(HASH_BYTES);

export const createQueries = (connection: Connection): ClusterQueries => ({
  clusterDir: connection.clusterDir,
  readState: (channel, channelId) => readConfirmedState(channel, connection, { channelId }),
  readPreviousSettings: (state) =>
    readPreviousSettings(state, connection).catch(nullOnCairnError()),
  async readSites(names, channel) {
    // A login that may not read the sites can still write or review a change.
    const replies = await queryOrderers(names, channel, connection).catch(nullOnCairnError());
    return new Map(replies?.map(({ orderer, site }) => [orderer, site]));
  },
  queryOrderer: (name, channel) => askOrderer(name, channel, connection.patient),
  async requireOperator(name, channel) {
    const step = { step: 'begin', channel, channelId: UNUSED_CHANNEL_ID };
    await requestFrom(name, 'join', step, connection.patient);
  },
});

/** Walks back over the config blocks that changed only the Raft nodes. */
async function readPreviousSettings(state: ConfirmedState, connection: Connection) {
  const channel = clientOf(state, connection);
  for (let number = state.block; number > 0;) {
    const previous = await channel.block(number - 1);
    const block =
      previous.kind === 'config' ? previous : await channel.block(previous.configNumber);
    const { config } = orThrow(parseConfig(block.transactions[0]!.payload));
    if (!sameSettings(config, state.config)) return settingsOf(config);
    number = block.number;
  }
  return null;
}
