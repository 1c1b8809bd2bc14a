/**
 * Lets one orderer continue a channel alone after its quorum is permanently lost. An administrator
 * starts this with `cairn recover`.
 *
 * No election or membership change is possible without a quorum, so the orderer directly appends
 * the entries that an election and a membership change would have produced:
 *
 * 1. A no-op in a term that no other copy has used (`rankOf`).
 * 2. If a membership change was in progress, the config block that completes it.
 * 3. A config block, marked as a recovery, that makes this orderer's new node the only voter.
 * 4. The config block that completes this membership change, as a leader would propose it.
 *
 * These entries commit the entire local log, because any part of it may have been acknowledged.
 * Administrators should therefore choose the orderer with the longest log.
 *
 * Invariants: This orderer's earlier votes and acknowledgements belong to its previous node, which
 * loses its vote. No follower checks these blocks before they commit, so the orderer verifies them
 * as a reader would before it changes anything.
 */

import {
  type Approval,
  advanceChain,
  attempt,
  type Block,
  type ChainState,
  type ChannelConfig,
  checkRecoveryApprovals,
  configBlockPart,
  encodeKey,
  LedgerError,
  type Node,
  nextNodes,
  type OrdererName,
  proposersOf,
  recoveredConfig,
  stepOver,
  toHex,
  votersOf,
} from '@cairn/ledger';
import { type MemberId, type Term, toIndex } from '@cairn/raft';
import type { ChannelUpdate, EntryToWrite } from '@cairn/store';
import { RECOVERY_TERM_INCREMENT, type RecoverReply } from '@cairn/transport';
import type { LogPoint } from '../blocks/chain-log.ts';
import { toStored } from '../blocks/damage.ts';
import { nextBlock, type Origin } from '../blocks/next-block.ts';
import type { Channel } from '../channel/channel.ts';
import { assert } from '../errors.ts';
import { sentenceOf } from '../order/submissions/reply-writer.ts';
import { noDataMessage, type StepRejection } from './bootstrap.ts';
import type { JoiningOrderer } from './joining-orderer.ts';

/** An administrator's recovery request. It needs `approvals` if the channel has administrators. */
export interface RecoveryRequest {
  readonly channel: string;
  /**
   * Hash of the latest block that the administrator saw on this orderer. If null, the request only
   * queries the state of the log.
   */
  readonly hash: string | null;
  readonly approvals: readonly Approval[];
}

/** The state that a recovery builds on. */
interface Continuation {
  /** The end of the local log. */
  readonly newest: LogPoint;
  /** The term of the appended entries. */
  readonly term: Term;
  /** The block that completes a pending membership change, if there is one. */
  readonly blocks: readonly Block[];
  /** The chain state after `blocks`. */
  readonly state: ChainState;
}

/** Stands in for the new directory number during the checks, because renumbering cannot be undone. */
const TRIAL_DIRECTORY = Number.MAX_SAFE_INTEGER;

type Done = (outcome: RecoverReply | StepRejection) => void;

/** The orderer that continues alone. */
type Survivor = Pick<
  JoiningOrderer,
  'ordererName' | 'crypto' | 'signer' | 'ports' | 'bootstrap' | 'channel'
>;

/**
 * Recovers a channel on this orderer alone, or only describes its log if the request has no hash.
 */
export function recover(survivor: Survivor, request: RecoveryRequest, done: Done): void {
  survivor.bootstrap.step(request.channel, done, (end) => {
    const channel = survivor.channel(request.channel);
    if (channel !== undefined) return recoverOpen(survivor, channel, request, end);
    end({ code: 'NOT_FOUNDED', message: noDataMessage(survivor.ordererName, request.channel) });
  });
}

function recoverOpen(
  survivor: Survivor,
  channel: Channel,
  request: RecoveryRequest,
  done: Done,
): void {
  const continuation = continuationOf(survivor, channel);
  const logSummary = describeLog(survivor, channel, continuation);
  if (request.hash === null) return done(logSummary);
  const rejection = checkRecovery(survivor, channel, continuation, request);
  if (rejection !== null) return done(rejection);
  survivor.bootstrap.renumber(
    channel.name,
    channel.channelId,
    (store) => {
      // This copy's history is now the valid one. Its new node cannot act until the update is written.
      if (channel.fence.isFenced) store.clearFork(() => {});
      return recoveryUpdate(survivor, continuation, store.directory, request.approvals);
    },
    (damage) => done(damage ?? { ...logSummary, recovered: true }),
  );
}

/** Describes this orderer's log. Administrators compare these descriptions to choose an orderer. */
function describeLog(
  { ordererName: orderer }: Survivor,
  { identity, fence }: Channel,
  { newest, state }: Continuation,
): RecoverReply {
  const { policies } = newest.state.config.config;
  return {
    status: 200,
    orderer,
    ...identity,
    lastTerm: newest.term,
    lastIndex: newest.index,
    blocks: newest.state.number + 1,
    hash: toHex(state.hash),
    administrators: policies.admins?.keys ?? [],
    recovered: false,
    obeysRecoveries: true,
    ...(fence.info !== null && { fence: fence.info }),
  };
}

/**
 * Builds the blocks that recover the channel. `directory` is the new number that will identify
 * this orderer's data. No configuration lists it yet. Throws `CONFIG_CHANGE` if this orderer cannot
 * continue alone.
 */
function recoveryBlocks(
  { crypto, signer, ordererName: name, ports }: Survivor,
  { term, blocks: ended, state }: Continuation,
  directory: number,
  approvals: readonly Approval[],
): Block[] {
  const before = state.config.config;
  const recovered = recoveredConfig(before, { name: name as OrdererName, directory });
  const own = recovered.nextNodeId - 1;
  const origin = { crypto, signer, term, wallMs: ports.clock.wallMs() };
  const proposer = formerNodeOf(before, name);
  const recovery = nextBlock({ ...origin, proposer }, state, (number) =>
    configBlockPart(number, recovered, approvals, true),
  );
  const end = completingBlock({ ...origin, proposer: own }, stepOver(state, recovery));
  return [...ended, recovery, end];
}

/** Returns why a reader would reject one of the blocks, or null if all of them are valid. */
function findChainFault(
  { crypto }: Survivor,
  { newest }: Continuation,
  blocks: readonly Block[],
): string | null {
  let { state } = newest;
  for (const block of blocks) {
    const result = advanceChain(crypto, state, block);
    if (!result.ok) return `block ${result.number} would not verify, because ${result.message}`;
    state = result.state;
  }
  return null;
}

function recoveryUpdate(
  survivor: Survivor,
  continuation: Continuation,
  directory: number,
  approvals: readonly Approval[],
): ChannelUpdate {
  const { newest, term, state } = continuation;
  const blocks = recoveryBlocks(survivor, continuation, directory, approvals);
  assert(findChainFault(survivor, continuation, blocks) === null, 'the recovery blocks verify');
  const entries = [null, ...blocks].map((block, offset): EntryToWrite => {
    const kind = block === null ? 'noop' : 'config';
    const index = toIndex(newest.index + 1 + offset);
    return { index, term, kind, block: block && toStored(block) };
  });
  const own = state.config.config.nextNodeId;
  const hard = { term, vote: own as MemberId, commit: entries.at(-1)!.index };
  return { hard, truncateFrom: toIndex(0), entries, index: null };
}

/**
 * Returns the state that a recovery builds on. If a membership change is in progress, this includes
 * a new block that completes the change. That block's timestamp and term must be known before it is
 * written, because administrators sign its hash.
 */
function continuationOf(survivor: Survivor, channel: Channel): Continuation {
  const { crypto, signer, ordererName } = survivor;
  const { newest } = channel.log;
  const { state } = newest;
  const term = (channel.term + RECOVERY_TERM_INCREMENT) as Term;
  const { config } = state.config;
  if (config.outgoing.length === 0) return { newest, term, blocks: [], state };
  const proposer = formerNodeOf(config, ordererName);
  const end = completingBlock({ crypto, signer, term, wallMs: 0, proposer }, state);
  return { newest, term, blocks: [end], state: stepOver(state, end) };
}

/**
 * Returns the id of this orderer's existing node, which signs blocks until the recovery creates a
 * new node. If the orderer has several nodes, a voting one is preferred.
 */
function formerNodeOf(config: ChannelConfig, name: string): number {
  const isOwn = (node: Node): boolean => node.name === name;
  return (proposersOf(config).find(isOwn) ?? config.nodes.find(isOwn))?.id ?? 0;
}

function checkRecovery(
  survivor: Survivor,
  { name, channelId, quorum, problem }: Channel,
  continuation: Continuation,
  { hash, approvals }: RecoveryRequest,
): StepRejection | null {
  const { crypto, signer, ordererName: orderer } = survivor;
  const { state } = continuation;
  // A forked copy has stopped even if it is the only voter of its history.
  if (quorum.isResponding && problem?.code !== 'CHANNEL_FORKED') {
    const message = `A majority of the voters of ${name} is responding, so the channel needs no recovery.`;
    return { code: 'MAJORITY_ANSWERS', message };
  }
  const { config } = state.config;
  const previousHash = state.hash;
  if (hash !== toHex(previousHash)) {
    const message = `The newest block of ${name} on ${orderer} has changed. Run the command again.`;
    return { code: 'CONFIG_STALE', message };
  }
  const target = { channelId, previousHash, orderer };
  const unapproved = checkRecoveryApprovals(crypto, config, target, approvals);
  if (unapproved !== null) return { code: 'NOT_APPROVED', message: sentenceOf(unapproved.message) };
  const blocks = attempt(() => recoveryBlocks(survivor, continuation, TRIAL_DIRECTORY, approvals));
  const fault =
    blocks instanceof LedgerError ? blocks.message : findChainFault(survivor, continuation, blocks);
  if (fault === null) return null;
  const listed = config.nodes.find(({ id }) => id === formerNodeOf(config, orderer))?.key;
  const names = [...new Set(votersOf(config).map((each) => each.name))].join(', ');
  const remedy =
    listed === undefined || listed === encodeKey(signer.publicKey)
      ? `Restore this data on one of ${names}, and recover the channel there.`
      : `Start ${orderer} with the seed of ${listed}, which its data lists, and try again.`;
  const message = `${orderer} cannot continue alone in ${name}: ${fault}. ${remedy}`;
  return { code: 'NOT_ALLOWED', message };
}

/** Builds the block that completes the membership change in progress. */
function completingBlock(origin: Origin, state: ChainState): Block {
  const config = nextNodes(state.config.config, () => false)!;
  return nextBlock(origin, state, (number) => configBlockPart(number, config));
}
