/**
 * Restarts a channel that has lost its majority, from the orderer with the most complete log. There
 * is no confirmed state to plan from, so the plan lists whose copies it compared and who was silent.
 */

import { administer, askOrderer, channelStatus, surveyChannel } from '@cairn/client/administration';
import {
  type Approval,
  approveRecovery,
  asHash,
  checkRecoveryApprovals,
  fromHex,
  type RecoveryTarget,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { movePath, removeFile } from '@cairn/platform/files';
import {
  CommandError,
  notFound,
  nullOnCairnError,
  rejected,
  retryOnCode,
  until,
} from '@cairn/toolkit';
import { CairnError, cairnError, jsonIn, type RecoverReply } from '@cairn/transport';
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
import { readAllChannelStates } from './inventory.ts';
import { isForeignOrderer } from './member-keys.ts';
import { participantsOf } from './plan.ts';
import { isForeignOutage, isRemovedLedger } from './roles.ts';
import { readOwnCopy } from './stale-copies.ts';
import { readChannelState, type StaleState, type UnknownState } from './state.ts';

export interface Recovery {
  readonly channel: string;
  readonly survivors: readonly RecoverReply[];
  readonly chosen: RecoverReply;
  /** The members that did not respond, and may have later blocks. */
  readonly silent: readonly string[];
  /** The responding orderers that have blocks beyond those of `chosen`, even in a damaged copy. */
  readonly abandoned: readonly { readonly orderer: string; readonly blocks: number }[];
  /** The members other than `chosen`. */
  readonly others: readonly string[];
  /** The other members that may be unable to rejoin, because they may have abandoned blocks. */
  readonly outdated: readonly string[];
  /** Whether no other orderer is known to the channel or to the cluster. */
  readonly isAlone: boolean;
}

interface RecoveryInput {
  readonly orderer?: string | undefined;
  readonly force: boolean;
}

interface RecoveryContext extends Administration {
  readonly input: SignerInput;
}

/** Returns the orderers that have data for the channel, most complete log first. */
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
    .sort((one, other) => other.lastTerm - one.lastTerm || other.lastIndex - one.lastIndex);
}

async function abandonedBy(
  { channel, channelId, blocks: kept }: RecoverReply,
  survivors: readonly RecoverReply[],
  names: readonly string[],
  connection: Connection,
): Promise<Recovery['abandoned']> {
  const counts = names.map(async (orderer) => {
    let height = survivors.find((each) => each.orderer === orderer)?.blocks ?? 0;
    const copy = await askOrderer(orderer, channel, connection);
    if ((copy?.channelId ?? channelId) === channelId)
      height = Math.max(height, copy?.storedHeight ?? 0);
    return { orderer, blocks: height - kept };
  });
  return (await Promise.all(counts)).filter(({ blocks }) => blocks > 0);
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
async function requireListedKey(chosen: RecoverReply, connection: Connection): Promise<void> {
  const { orderer, channel } = chosen;
  const reply = await askOrderer(orderer, channel, connection.patient);
  if (reply === null) throw noReplyError(orderer);
  const { config } = await readOwnCopy(chosen, connection);
  const listed = config.nodes.find(({ name }) => name === orderer)?.key ?? reply.key;
  if (listed === reply.key) return;
  throw rejected(
    `Nothing was recovered, because ${orderer} signs with ${reply.key}, but its copy of ${channel} lists the key ${listed}. Start it with the seed of that key, or restore the data on a member whose listed seed you have, and recover there.`,
  );
}

async function planFromCopies(
  state: StaleState | UnknownState,
  names: readonly string[],
  { orderer, force }: RecoveryInput,
  connection: Connection,
): Promise<Recovery> {
  const { channel, silent } = state;
  const survivors = await survivorsOf(channel, names, connection);
  const [best] = survivors;
  if (best === undefined) {
    throw cairnError('NO_ANSWER', { message: await explainNoSurvivor(channel, names, connection) });
  }
  const chosen = survivors.find((each) => each.orderer === (orderer ?? best.orderer));
  if (chosen === undefined) {
    throw notFound(`${orderer} did not respond or has no blocks of ${channel}.`);
  }
  await requireListedKey(chosen, connection);
  const abandoned = await abandonedBy(chosen, survivors, names, connection);
  const isAlone = names.length === 1 && state.kind === 'stale' && state.config.members.length === 1;
  const holders = [...survivors.map((each) => each.orderer), ...silent];
  const members = state.kind === 'stale' ? participantsOf(state.config) : holders;
  const others = [...new Set(members)].filter((name) => name !== chosen.orderer);
  // A survivor without later blocks rejoins within seconds, and the quorum then needs its data.
  // Otherwise, only an orderer's own reply rules out a copy. A withdrawn or damaged copy counts.
  const replies = await queryOrderers(others, channel, connection);
  const outdated = others.filter((name) => {
    const isOwn = (each: { readonly orderer: string }) => each.orderer === name;
    if (survivors.some(isOwn)) return abandoned.some(isOwn);
    const reply = replies.find(isOwn);
    return reply === undefined || reply.channelId === chosen.channelId;
  });
  const recovery = { channel, survivors, chosen, silent, abandoned, others, outdated, isAlone };
  if (force) return recovery;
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
  if (state.kind !== 'confirmed')
    return await planFromCopies(state, await ordererNames(connection), input, connection);
  const message = `${state.orderer} leads ${channel} and a majority of the voters is up, so it needs no recovery.`;
  throw cairnError('MAJORITY_ANSWERS', { message });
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

/** Returns the approvals to send, or throws if this directory cannot perform the recovery. */
export async function requireApprovals(
  { channel, chosen }: Recovery,
  context: RecoveryContext,
  given?: readonly Approval[],
): Promise<Approval[]> {
  const { config, approvals } = await collectApprovals(chosen, context, given ?? []);
  const lacking = checkRecoveryApprovals(nodeCrypto, config, recoveryTargetOf(chosen), approvals);
  const viaFile =
    given === undefined ? `run "cairn recover -c ${channel} --out change.yaml", and ` : '';
  if (lacking !== null) {
    throw rejected(
      `Nothing was recovered, because ${channel} lacks approval: ${lacking.message}. ${signingAdvice}, or ${viaFile}have the others run "cairn channel config sign".`,
    );
  }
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
