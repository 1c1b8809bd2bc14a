/**
 * Opens a channel by rebuilding its in-memory state from disk, before the channel may campaign.
 *
 * Invariant: after opening, `TransactionIds` holds exactly the ids of the blocks that the id index
 * does not cover. Otherwise, a transaction could be ordered twice.
 */

import {
  type Block,
  type ChannelConfig,
  type ConfigAt,
  type Crypto,
  configAfter,
  configOf,
  type Hash,
  LedgerError,
  orThrow,
  parseConfigBlock,
  resumeChain,
} from '@cairn/ledger';
import { type Index, type MemberId, RaftCore, type RaftOptions, toIndex } from '@cairn/raft';
import { type ChannelStore, damagedRecord, ID_INDEX } from '@cairn/store';
import { BlockFetcher } from '../blocks/archive/block-fetcher.ts';
import { AuthorSignatures } from '../blocks/author-signatures.ts';
import { ChainLog } from '../blocks/chain-log.ts';
import { ChannelBlocks } from '../blocks/channel-blocks.ts';
import { decodeStored } from '../blocks/damage.ts';
import { SEED_LIMIT } from '../blocks/id-table.ts';
import { IndexBacklog } from '../blocks/index-backlog.ts';
import { KeyVersions } from '../blocks/key-versions.ts';
import { KnownDamage } from '../blocks/known-damage.ts';
import { KnownNodes } from '../blocks/known-nodes.ts';
import { LogReader } from '../blocks/log-reader.ts';
import { ProvedBlocks } from '../blocks/proved-blocks.ts';
import { TransactionIds } from '../blocks/transaction-ids.ts';
import { TransactionLookup } from '../blocks/transaction-lookup.ts';
import { VisibleBlocks } from '../blocks/visible.ts';
import { StartError } from '../errors.ts';
import { ownNodeOf } from '../membership/own-membership.ts';
import type { ChannelRecord } from '../state/channel-record.ts';
import { LeaderStatus } from '../state/leader-status.ts';
import type { ChannelLink } from '../state/orderer-services.ts';
import { PeerActivity } from '../state/peer-activity.ts';
import { Quiescence } from '../state/quiescence.ts';
import { QuorumChecks } from '../state/quorum-checks.ts';
import { confChangeReader, confStateOf } from '../state/raft-configuration.ts';
import { ChannelTime } from '../state/time.ts';
import { newChannelCounters } from '../telemetry.ts';
import { Channel } from './channel.ts';

/** The parts of a channel's record that its orderer supplies. */
export type ChannelContext = Pick<
  ChannelRecord,
  'store' | 'orderer' | 'host' | 'link' | 'clock' | 'random'
>;

/**
 * Opens a channel. Throws `DATA_DAMAGED` if the Raft state cannot be read, and `BAD_CONFIGURATION`
 * if a configuration lists this data directory under a different name or key.
 */
export function openChannel(context: ChannelContext): Channel {
  const { store, orderer, host, link, clock, random } = context;
  const { crypto, slices, prefetcher } = host;
  const idSeed = random.below(SEED_LIMIT);
  const channelId = store.channelId as Hash;
  const authors = new AuthorSignatures(crypto, channelId, host.verifySignatures);
  const { log, ids, backlog, configs, raftInit } = recover(context, authors, idSeed);
  const damage = new KnownDamage(
    (message) => host.logger.error({ code: 'DATA_DAMAGED' }, message),
    (record) => prefetcher.uninterrupted(() => channel.repair.found(record)),
  );
  const fetcher = new BlockFetcher({
    store,
    clock,
    cache: host.cache,
    archives: host.archives,
    runOrFail: host.runOrFail,
    fetchFromMember: link.fetchBlock,
    isBlock: (number, bytes) => channel.blocks.isBlock(number, bytes),
    members: () =>
      log.config.members.map(({ name }) => name).filter((name) => name !== orderer.ordererName),
  });
  const nodes = new KnownNodes(log, configs);
  const chain = { channelId, crypto, store, log, nodes, ids, backlog, damage, fetcher, configs };
  const quiescence = new Quiescence();
  const { id } = ownNodeOf(orderer, configs);
  const reader = new LogReader({
    log,
    store,
    fetcher,
    slices,
    prefetcher,
    unreadable: (error) => channel.leadership.noteDamage(error),
    missing: (number) => channel.fetchForMember(number),
    readable: () => host.runOrFail(() => channel.resumeReplication()),
  });
  const raft = new RaftCore(raftOptions(id, log.config, link), raftInit, {
    reader,
    random,
    confChangeOf: confChangeReader(crypto),
    idleHeartbeatIn: (ticksMax) => quiescence.ticksToBeat(ticksMax),
  });
  const blocks = new ChannelBlocks(chain, new ProvedBlocks(host.cache, clock));
  const group = { ...context, raft, log, nodes, blocks };
  const peers = new PeerActivity(group);
  const transactions = new TransactionLookup(chain, blocks);
  const channel: Channel = new Channel({
    ...chain,
    ...group,
    authors,
    quiescence,
    idSeed,
    peers,
    transactions,
    keys: new KeyVersions(chain, blocks, transactions),
    leader: new LeaderStatus(group, () => channel.state),
    time: new ChannelTime(group, peers),
    visible: new VisibleBlocks(group),
    quorumChecks: new QuorumChecks(raft),
    recoveries: recoveriesIn(store, crypto, configs),
    counters: newChannelCounters(),
    state: 'active',
    problem: null,
  });
  // The Merkle tree is usually complete. Any missing hashes are computed while the channel runs.
  channel.certification.complete((blocksRead) => blocksRead > 0);
  if (store.index.needsRebuild) damage.note(damagedRecord(store, ID_INDEX, null, 'incomplete'));
  return channel;
}

/**
 * Loads the state that must be in memory: the log's tail and the blocks that are not indexed yet.
 */
function recover(context: ChannelContext, authors: AuthorSignatures, idSeed: number) {
  const { store, host, clock } = context;
  const { crypto } = host;
  const nowMs = clock.monotonicMs();
  const { hard, configBlocks, indexMark, terms, first, last } = store.load();
  const { commit } = hard;
  const newest = store.numberAtIndex(commit) ?? 0;
  const committed = configBlocks.map(({ number }) => number).filter((number) => number <= newest);
  const configs = readConfigs(store, crypto, committed);
  const base = readBlock(store, crypto, newest);
  const state = resumeChain(store.channelId as Hash, base, configs.at(-1)!);
  // A log index has the term of the last run that begins at or below that index.
  const run = terms.findLast((each) => each.first <= commit);
  if (run === undefined) throw damaged(`no term is known for log index ${commit}`);
  const committedAt = { index: commit, term: run.term, state };
  const log = new ChainLog(crypto, authors.isAuthentic, committedAt, authors.isSignedBy);
  const ids = new TransactionIds(idSeed);
  const backlog = new IndexBacklog();
  for (let number = indexMark + 1; number <= newest; number++) {
    const block = readBlock(store, crypto, number);
    ids.add(block);
    backlog.add(block, nowMs);
  }
  readTail(log, store, crypto, last, ids);
  const conf = confStateOf(log.config);
  const raftInit = { hard, conf, terms, first, last, applied: commit };
  return { log, ids, backlog, configs, raftInit };
}

function readConfigs(store: ChannelStore, crypto: Crypto, numbers: readonly number[]): ConfigAt[] {
  const configs: ConfigAt[] = [];
  for (const number of numbers) {
    const block = readBlock(store, crypto, number);
    const config = configOf(block);
    if (config instanceof LedgerError) throw damaged(`config block ${number}: ${config.message}`);
    configs.push(configAfter(configs.at(-1) ?? null, block, config));
  }
  return configs;
}

/** Returns the blocks that recovered the channel after a loss of quorum. */
function recoveriesIn(store: ChannelStore, crypto: Crypto, configs: readonly ConfigAt[]): Block[] {
  return configs
    .filter(({ config }) => config.outgoing.length > 0)
    .map(({ number }) => readBlock(store, crypto, number))
    .filter((block) => orThrow(parseConfigBlock(block)).recovered);
}

/** Appends the uncommitted entries up to `last` to the log. */
function readTail(
  log: ChainLog,
  store: ChannelStore,
  crypto: Crypto,
  last: Index,
  ids: TransactionIds,
): void {
  for (let next = log.base.index + 1; next <= last; next++) {
    const [entry] = store.entries(toIndex(next), toIndex(next + 1), 0);
    if (entry === undefined) throw damaged(`log entry ${next} is missing`);
    const block =
      entry.block === null ? null : decodeStored(crypto, store, entry.number!, entry.block);
    if (block !== null) ids.add(block);
    log.append(log.entryAfter(log.newest, entry, block));
  }
}

function readBlock(store: ChannelStore, crypto: Crypto, number: number): Block {
  const bytes = store.block(number);
  if (bytes === null) throw damaged(`block ${number} is missing`);
  return decodeStored(crypto, store, number, bytes);
}

function damaged(what: string): StartError {
  return new StartError('DATA_DAMAGED', `The data directory is damaged: ${what}.`);
}

/** Timing comes from the channel's configuration. Options that protect data are always enabled. */
function raftOptions(id: MemberId, { raft }: ChannelConfig, link: ChannelLink): RaftOptions {
  const { electionTicks, heartbeatTicks } = raft;
  return {
    id,
    electionTicks,
    heartbeatTicks,
    preVote: true,
    checkQuorum: true,
    stepDownOnRemoval: true,
    validateConfChange: true,
    appendBytesMax: 512 * 1024,
    appendEntriesMax: 256,
    inflightAppendsMax: 64,
    // This keeps the signature threads of a member that catches up busy. A larger window of small
    // blocks would hold its event loop.
    inflightEntriesMax: 4096,
    inflightBytesMax: 16 * 1024 * 1024,
    applyBytesMax: 64 * 1024 * 1024,
    catchUpBytesMax: link.catchUpBytesMax,
  };
}
