/**
 * Restarts a channel that has lost its majority, from the orderer with the most complete log. There
 * is no confirmed state to plan from, so the plan lists whose copies it compared and who was silent.
 *
 * A recovery from a fenced copy undoes the recovery that fenced it. The choice between two histories
 * is always the administrator's, who must name the orderer, and add --force for a fenced copy.
 */

import { administer, askOrderer, channelStatus, surveyChannel } from '@cairn/client/administration';
import {
  type Approval,
  approveRecovery,
  asHash,
  type ChannelConfig,
  checkRecoveryApprovals,
  fromHex,
  type RecoveryTarget,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { movePath, removeFile } from '@cairn/platform/files';
import {
  CommandError,
  formatCount,
  notFound,
  nullOnCairnError,
  rejected,
  retryOnCode,
  until,
} from '@cairn/toolkit';
import {
  CairnError,
  cairnError,
  type InfoReply,
  isForked,
  jsonIn,
  type RecoverReply,
  rankOf,
} from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { isRemovedHere, isWithdrawnHere, removedId } from '../directory/genesis.ts';
import {
  type Administration,
  noReplyError,
  ordererNames,
  queryOrderers,
} from './administration.ts';
import { loadSigners, mergeApprovals, type SignerInput, signingAdvice } from './approvals.ts';
import type { RecoveryFile } from './change-file.ts';
import { type CopyView, findFork, haveDiverged, viewCopy } from './histories.ts';
import { readAllChannelStates } from './inventory.ts';
import { isForeignOrderer } from './member-keys.ts';
import { isForeignOutage, isRemovedLedger } from './roles.ts';
import { readOwnCopy } from './stale-copies.ts';
import { type ChannelState, type ConfirmedState, readChannelState } from './state.ts';

export interface Recovery {
  readonly channel: string;
  /** The most complete log comes first, and forked copies come last. */
  readonly survivors: readonly RecoverReply[];
  readonly chosen: RecoverReply;
  /** The members that did not respond, and may have later blocks. */
  readonly silent: readonly string[];
  /**
   * The blocks that the responding orderers have and `chosen` lacks, even in a damaged copy. Omits
   * the blocks that an earlier recovery has abandoned, unless this one undoes it.
   */
  readonly abandoned: readonly AbandonedBlocks[];
  /** The settings and the state of `chosen`, which are not verified. */
  readonly config: ChannelConfig;
  readonly info: InfoReply;
  /** The leader of the history that this recovery stops, or null if the channel has none. */
  readonly deposed: string | null;
  /** Whether no other orderer is known to the channel or to the cluster. */
  readonly isAlone: boolean;
}

interface AbandonedBlocks {
  readonly orderer: string;
  /** The number of the first block. */
  readonly from: number;
  readonly blocks: number;
}

interface RecoveryInput {
  readonly orderer?: string | undefined;
  readonly force: boolean;
}

interface RecoveryContext extends Administration {
  readonly input: SignerInput;
}

const hasStopped = ({ fence }: RecoverReply): boolean => typeof fence?.forkedAt === 'number';

/** Returns the orderers that have data for the channel, in the order of `Recovery.survivors`. */
async function survivorsOf(
  channel: string,
  names: readonly string[],
  connection: Connection,
): Promise<RecoverReply[]> {
  const requests = names.map(async (name) => {
    const request = administer(name, 'recover', { channel, hash: null }, connection);
    const message = await request.catch(nullOnCairnError('NOT_FOUNDED'));
    return message && (jsonIn(message) as RecoverReply);
  });
  const replies = (await Promise.all(requests)).filter((reply) => reply !== null);
  const channelId = connection.channelIdOf(channel);
  return replies
    .filter((reply) => reply.channelId === (channelId ?? reply.channelId))
    .sort(
      (one, other) =>
        Number(hasStopped(one)) - Number(hasStopped(other)) ||
        other.lastTerm - one.lastTerm ||
        other.lastIndex - one.lastIndex,
    );
}

/** Returns the first block of `other` that a recovery from `chosen` would not keep. */
async function findFirstLost(
  [chosen, other]: readonly [RecoverReply, RecoverReply],
  copies: readonly CopyView[],
  connection: Connection,
): Promise<number> {
  const [own, theirs] = [chosen, other].map((it) =>
    copies.find(({ orderer }) => orderer === it.orderer),
  );
  const fork = own && theirs ? await findFork(own, theirs, connection) : null;
  if (fork !== null) return Math.min(fork, chosen.blocks);
  // Uncommitted blocks cannot be compared, but those of an earlier history are not in a later one.
  const isLater = rankOf(other.lastTerm) > rankOf(chosen.lastTerm);
  return isLater && own !== undefined ? own.info.height : chosen.blocks;
}

async function abandonedBy(
  chosen: RecoverReply,
  survivors: readonly RecoverReply[],
  copies: readonly CopyView[],
  names: readonly string[],
  connection: Connection,
): Promise<AbandonedBlocks[]> {
  const { channel, channelId } = chosen;
  const counts = names.map(async (orderer) => {
    const other = survivors.find((each) => each.orderer === orderer);
    const reply = await askOrderer(orderer, channel, connection);
    // The stored height would include the blocks of a replaced fork.
    const isStored = (reply?.channelId ?? channelId) === channelId && reply?.fork !== 'saving';
    const height = Math.max(other?.blocks ?? 0, isStored ? (reply?.storedHeight ?? 0) : 0);
    const end = chosen.fence === undefined ? (other?.fence?.forkedAt ?? height) : height;
    const from =
      other === undefined || other === chosen
        ? chosen.blocks
        : await findFirstLost([chosen, other], copies, connection);
    return { orderer, from, blocks: end - from };
  });
  return (await Promise.all(counts)).filter(({ blocks }) => blocks > 0);
}

/** Describes which history a copy belongs to, or returns null if it represents the channel. */
export function describeFence({ fence }: RecoverReply): string | null {
  if (fence === undefined) return null;
  const { forkedAt, abandonedBlocks, recovery } = fence;
  const cause = recovery === null ? 'a recovery' : `the recovery from ${recovery.orderer}`;
  if (forkedAt === null) return `lacks ${cause}`;
  if (recovery?.isTied) return `forked at block ${forkedAt}, tied with ${cause}`;
  return `forked at block ${forkedAt}, with ${formatCount(abandonedBlocks, 'abandoned block')}`;
}

/** Throws if taking the most complete log would decide between two histories. */
async function requireOneHistory(
  survivors: readonly RecoverReply[],
  copies: readonly CopyView[],
  connection: Connection,
): Promise<void> {
  const best = survivors[0]!;
  const own = copies.find(({ orderer }) => orderer === best.orderer);
  // A copy that has not reached the other side, or runs release 0.13, does not report its fork.
  const differences = copies.map((copy) => own && haveDiverged(own, copy, connection));
  const hasTwo =
    best.fence !== undefined ||
    survivors.some(({ fence }) => (fence?.abandonedBlocks ?? 0) > 0) ||
    (await Promise.all(differences)).includes(true);
  if (!hasTwo) return;
  const sides = survivors.map((each) => {
    const fence = describeFence(each);
    return `${each.orderer} has ${formatCount(each.blocks, 'block')}${fence === null ? '' : ` (${fence})`}`;
  });
  throw rejected(
    `Nothing was recovered, because ${best.channel} has more than one history: ${sides.join(', ')}. Compare them with "cairn status -c ${best.channel}". Then name the orderer whose history should continue, as in "cairn recover ORDERER -c ${best.channel}".`,
  );
}

async function explainNoSurvivor(
  channel: string,
  names: readonly string[],
  connection: Connection,
): Promise<string> {
  const { clusterDir } = connection;
  const holders = (await queryOrderers(names, channel, connection))
    .filter(({ withdrawn }) => withdrawn)
    .map(({ orderer }) => orderer);
  if (holders.length === 0) return `No running orderer has blocks of ${channel}.`;
  const remedy = isWithdrawnHere(clusterDir, channel)
    ? `Run "cairn channel join -f ${clusterDir.withdrawnGenesis(channel)}" first.`
    : 'An owner must run "cairn channel join" first.';
  return `The blocks of ${channel} are kept on ${holders.join(', ')}, but a withdrawn copy cannot be recovered. ${remedy}`;
}

/**
 * A restored orderer starts with any seed. Up to release 0.10, it would also sign a recovery with
 * that seed, and the chain would never verify again.
 */
async function requireListedKey(
  chosen: RecoverReply,
  config: ChannelConfig,
  connection: Connection,
): Promise<void> {
  const { orderer, channel } = chosen;
  const reply = await askOrderer(orderer, channel, connection.patient);
  if (reply === null) throw noReplyError(orderer);
  const listed = config.nodes.find(({ name }) => name === orderer)?.key ?? reply.key;
  if (listed === reply.key) return;
  throw rejected(
    `Nothing was recovered, because ${orderer} signs with ${reply.key}, but its copy of ${channel} lists the key ${listed}. Start it with the seed of that key, or restore the data on a member whose listed seed you have, and recover there.`,
  );
}

/** An orderer of release 0.13 would keep ordering on its own history, and issue void receipts. */
function requireStoppableRivals(
  survivors: readonly RecoverReply[],
  abandoned: readonly AbandonedBlocks[],
  copies: readonly CopyView[],
): void {
  const rivals = survivors
    .filter(({ obeysRecoveries }) => obeysRecoveries !== true)
    .map(({ orderer }) => orderer)
    .filter((name) => abandoned.some(({ orderer }) => orderer === name))
    .filter((name) => !copies.some(({ orderer, info }) => orderer === name && isForked(info)))
    .join(', ');
  if (rivals === '') return;
  throw rejected(
    `Nothing was recovered, because the other history of ${survivors[0]!.channel} would keep running on ${rivals}. Release 0.13 and earlier do not obey a recovery. Upgrade ${rivals}, and repeat the command.`,
  );
}

function noRecoveryError({ channel, orderer }: ConfirmedState): CairnError {
  const message = `${orderer} leads ${channel} and a majority of the voters is up, so it needs no recovery.`;
  return cairnError('MAJORITY_ANSWERS', { message });
}

function unforcedUndoError(chosen: RecoverReply, { kind }: ChannelState): Error {
  const { orderer, channel, fence } = chosen;
  const alternative =
    kind === 'confirmed'
      ? `To let ${orderer} rejoin the running channel, run "cairn member add ${orderer} -c ${channel}".`
      : fence?.recovery?.isTied
        ? `Compare the two histories with "cairn status -c ${channel}".`
        : 'To keep the other history, start its orderers.';
  const message = `Nothing was recovered, because the copy of ${channel} on ${orderer} is fenced (${describeFence(chosen)}). ${alternative} To continue from ${orderer} and abandon the other history, add --force.`;
  return kind === 'confirmed' ? cairnError('MAJORITY_ANSWERS', { message }) : rejected(message);
}

async function planFromCopies(
  state: ChannelState,
  names: readonly string[],
  { orderer, force }: RecoveryInput,
  connection: Connection,
): Promise<Recovery> {
  const { channel } = state;
  const survivors = await survivorsOf(channel, names, connection);
  const [best] = survivors;
  const chosen = survivors.find((each) => each.orderer === (orderer ?? best?.orderer));
  if (state.kind === 'confirmed' && (chosen === undefined || !hasStopped(chosen)))
    throw noRecoveryError(state);
  if (best === undefined) {
    throw cairnError('NO_ANSWER', { message: await explainNoSurvivor(channel, names, connection) });
  }
  if (chosen === undefined) {
    throw notFound(`${orderer} did not respond or has no blocks of ${channel}.`);
  }
  const views = await Promise.all(survivors.map((it) => viewCopy(it.orderer, it, connection)));
  const copies = views.filter((view) => view !== null);
  if (orderer === undefined) await requireOneHistory(survivors, copies, connection);
  const { info, config } = await readOwnCopy(chosen, connection);
  if (isForked(info) && info.fence === undefined) {
    throw rejected(
      `Nothing was recovered, because the copy of ${channel} on ${chosen.orderer} has forked, and only release 0.14 or later can continue from such a copy. Upgrade ${chosen.orderer} first.`,
    );
  }
  await requireListedKey(chosen, config, connection);
  const abandoned = await abandonedBy(chosen, survivors, copies, names, connection);
  if (chosen.fence !== undefined) requireStoppableRivals(survivors, abandoned, copies);
  const isAlone = names.length === 1 && state.kind === 'stale' && state.config.members.length === 1;
  // A leader also counts forked members as silent.
  const silent = state.silent.filter((name) => !survivors.some((each) => each.orderer === name));
  const deposed = state.kind === 'confirmed' ? state.orderer : null;
  const recovery = {
    channel,
    survivors,
    chosen,
    silent,
    abandoned,
    config,
    info,
    deposed,
    isAlone,
  };
  if (force) return recovery;
  if (chosen.fence !== undefined) throw unforcedUndoError(chosen, state);
  if (chosen.lastTerm !== best.lastTerm || chosen.lastIndex !== best.lastIndex) {
    throw rejected(
      `${best.orderer} has a longer log than ${chosen.orderer}, and the extra entries would be lost. Add --force to proceed anyway.`,
    );
  }
  if (removedId(connection.clusterDir, channel) !== chosen.channelId) return recovery;
  throw rejected(
    `According to ${connection.clusterDir.removedGenesis(channel)}, ${channel} was removed after the copy on ${chosen.orderer} was made. Add --force to bring the channel back, or delete that copy with "cairn member leave ${chosen.orderer} -c ${channel}".`,
  );
}

/** Rejects only the obvious cases. The orderer that recovers checks the other preconditions. */
export async function planRecovery(
  channel: string,
  input: RecoveryInput,
  connection: Connection,
): Promise<Recovery> {
  const state = await readChannelState(channel, connection, { waitMs: 0 });
  if (state.kind === 'confirmed' && input.orderer === undefined) throw noRecoveryError(state);
  return await planFromCopies(state, await ordererNames(connection), input, connection);
}

/** Plans a recovery for each channel without a leader. `skipped` lists those that stay without one. */
export async function planAllRecoveries(input: RecoveryInput, context: Administration) {
  const { clusterDir, observer } = context;
  const names = await ordererNames(context);
  const recoveries: Recovery[] = [];
  const skipped: string[] = [];
  for (const state of await readAllChannelStates(context, { waitMs: 0 })) {
    if (state.kind === 'confirmed' || isForeignOutage(state, clusterDir)) continue;
    try {
      recoveries.push(await planFromCopies(state, names, input, context));
    } catch (error) {
      if (!(error instanceof CommandError || error instanceof CairnError)) throw error;
      observer.onWarning(`Skipping ${state.channel}: ${error.message}`);
      if (!isRemovedLedger(state, clusterDir)) skipped.push(state.channel);
    }
  }
  return { recoveries, skipped };
}

export const recoveryTargetOf = ({ channelId, hash, orderer }: RecoverReply): RecoveryTarget => ({
  channelId: asHash(fromHex(channelId)),
  previousHash: asHash(fromHex(hash)),
  orderer,
});

/** Adds the local signatures to `given`, and keeps those of the channel's administrators. */
export async function collectApprovals(
  chosen: RecoverReply,
  context: RecoveryContext,
  given: readonly Approval[],
) {
  const { config } = await readOwnCopy(chosen, context);
  const signers = loadSigners(context.input, context.clusterDir);
  const own = signers.map((signer) => approveRecovery(signer, recoveryTargetOf(chosen)));
  const keys = config.policies.admins?.keys ?? [];
  return { config, approvals: mergeApprovals(given, own).filter(({ key }) => keys.includes(key)) };
}

/** The other history stops only if its own administrators have approved. Otherwise, both would run. */
async function requireRivalApproval(
  { channel, chosen, survivors, abandoned }: Recovery,
  approvals: readonly Approval[],
  connection: Connection,
): Promise<void> {
  const rivals = survivors.filter(
    (each) => !hasStopped(each) && abandoned.some(({ orderer }) => orderer === each.orderer),
  );
  for (const rival of rivals) {
    const { config } = await readOwnCopy(rival, connection);
    const accepted = approvals.filter(({ key }) => config.policies.admins?.keys.includes(key));
    const lacking = checkRecoveryApprovals(nodeCrypto, config, recoveryTargetOf(chosen), accepted);
    if (lacking === null) continue;
    throw rejected(
      `Nothing was recovered, because ${channel} has other administrators on ${rival.orderer}, which would not stop: ${lacking.message}. Only keys that are administrators in both histories count. Sign with such keys, or first restore the earlier policy with "cairn admin".`,
    );
  }
}

/** Returns the approvals to send, or throws if this directory cannot perform the recovery. */
export async function requireApprovals(
  plan: Recovery,
  context: RecoveryContext,
  given?: readonly Approval[],
): Promise<Approval[]> {
  const { channel, chosen } = plan;
  const { config, approvals } = await collectApprovals(chosen, context, given ?? []);
  const lacking = checkRecoveryApprovals(nodeCrypto, config, recoveryTargetOf(chosen), approvals);
  const viaFile =
    given === undefined ? `run "cairn recover -c ${channel} --out change.yaml", and ` : '';
  if (lacking !== null) {
    throw rejected(
      `Nothing was recovered, because ${channel} lacks approval: ${lacking.message}. ${signingAdvice}, or ${viaFile}have the others run "cairn channel config sign".`,
    );
  }
  if (chosen.fence !== undefined) await requireRivalApproval(plan, approvals, context);
  if (!isForeignOrderer(context.clusterDir, chosen.orderer)) return approvals;
  throw rejected(
    `Nothing was recovered, because ${chosen.orderer} belongs to another organization. To proceed, ${viaFile}send the file to that organization, which applies it.`,
  );
}

/** An orderer that has just stopped still counts as reachable for three election timeouts. */
const RECENTLY_STOPPED_MS = 5_000;

/** Recovers one channel, and waits until the chosen orderer is visible as its leader. */
export async function recoverChannel(
  { channel, chosen }: Recovery,
  approvals: readonly Approval[],
  context: RecoveryContext,
  detach = false,
): Promise<void> {
  const {
    patient,
    clusterDir,
    observer: { signal },
  } = context;
  const { orderer, channelId, hash } = chosen;
  const request = () => administer(orderer, 'recover', { channel, hash, approvals }, patient);
  const reply = await retryOnCode('MAJORITY_ANSWERS', RECENTLY_STOPPED_MS, request, { signal });
  // The record of an earlier removal must not justify deleting the revived ledger.
  if (removedId(clusterDir, channel) === channelId) {
    if (isRemovedHere(clusterDir, channel))
      movePath(clusterDir.removedGenesis(channel), clusterDir.genesis(channel));
    else removeFile(clusterDir.removedGenesis(channel));
  }
  if (detach && reply !== null) return;
  const leads = async (): Promise<true | null> => {
    const { info } = await readOwnCopy(chosen, context);
    if (info.leader !== orderer) return null;
    const { leader } = channelStatus(await surveyChannel(context, channel, []));
    return leader === orderer ? true : null;
  };
  if (await until(patient.timeoutMs, leads, { signal })) return;
  const outcome = reply === null ? 'did not confirm' : 'accepted';
  const message = `${orderer} ${outcome} the recovery of ${channel}, and does not lead it yet. See "cairn status -c ${channel}".`;
  throw cairnError('NO_LEADER', { channel, message });
}

/** Plans the recovery again. Throws if the file no longer matches the survivor, or was edited. */
export async function planRecoveryFromFile(
  path: string,
  { channelId, approvals, recovery: { channel, orderer, blocks, hash } }: RecoveryFile,
  force: boolean,
  context: RecoveryContext,
): Promise<Recovery> {
  const plan = await planRecovery(channel, { orderer, force }, context);
  const { chosen } = plan;
  if (chosen.channelId !== channelId || chosen.hash !== hash || chosen.blocks !== blocks) {
    const message = `${path} is stale: it does not match the latest block of ${channel} on ${orderer}. Run "cairn recover ${orderer} -c ${channel} --out FILE" again, and collect new signatures.`;
    throw cairnError('CONFIG_STALE', { channel, message });
  }
  const policies = { admins: { keys: approvals.map(({ key }) => key), required: 0 } };
  const invalid = checkRecoveryApprovals(
    nodeCrypto,
    { policies },
    recoveryTargetOf(chosen),
    approvals,
  );
  if (invalid === null) return plan;
  throw rejected(`${path} was edited after it was signed: ${invalid.message}. Ask for a new file.`);
}
