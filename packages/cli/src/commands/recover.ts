/**
 * `cairn recover`: restarts a channel that has lost its majority, from the orderer with the most
 * complete log. It addresses orderers individually, because after a restore the channel's shared
 * endpoints may have no responder.
 */

import {
  administer,
  askOrderer,
  channelStatus,
  discoverChannels,
  surveyChannel,
} from '@cairn/client';
import {
  type Connection,
  findChannelCopies,
  formatRecoveryFile,
  howToSign,
  isForeignOrderer,
  loadSigners,
  mergeApprovals,
  ordererNames,
  organizationOf,
  readClusterFile,
  readOwnCopy,
} from '@cairn/cluster';
import { defineCommand, type Result, type Session } from '@cairn/command';
import { changeOptions, outOption, savedFileResult } from '@cairn/command/change-command';
import { confirm } from '@cairn/command/confirm';
import type { ConnectedSession } from '@cairn/command/connection';
import { withAdministration } from '@cairn/command/connection';
import {
  connectionOptions,
  optionalChannelOption,
  optionalOrdererArgument,
  toggle,
} from '@cairn/command/options';
import { columns, tick } from '@cairn/command/present';
import {
  type Approval,
  approveRecovery,
  asHash,
  checkRecoveryApprovals,
  fromHex,
  type RecoveryPlace,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { writeOutput } from '@cairn/platform/files';
import {
  CommandError,
  notFound,
  nullOnCairnError,
  refused,
  retryOnCode,
  until,
  usageError,
} from '@cairn/toolkit';
import { CairnError, cairnError, jsonIn, type RecoverReply } from '@cairn/transport';
import { z } from 'zod';
import { type Recovery, reviewRecovery } from './recovery-review.ts';

const schema = z.object({
  orderer: optionalOrdererArgument(
    'Orderer to recover from; default: the one with the most blocks',
  ),
  channel: optionalChannelOption,
  all: toggle('Recover every channel that has lost its majority'),
  yes: toggle('Skip the confirmation prompt'),
  force: toggle('Allow an orderer that has fewer blocks, or a channel that was removed'),
  signWith: changeOptions.signWith,
  out: outOption,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;
type RecoveryInput = Pick<Input, 'orderer' | 'channel' | 'all' | 'force'>;

/** Returns the orderers that have data for the channel, most complete log first. */
async function survivorsOf(channel: string, connection: Connection): Promise<RecoverReply[]> {
  const asked = (await ordererNames(connection)).map(async (name) => {
    const request = administer(name, 'recover', { channel, hash: null }, connection);
    const message = await request.catch(nullOnCairnError('NOT_FOUNDED'));
    return message && (jsonIn(message) as RecoverReply);
  });
  const replies = (await Promise.all(asked)).filter((reply) => reply !== null);
  return replies.sort(
    (one, other) => other.lastTerm - one.lastTerm || other.lastIndex - one.lastIndex,
  );
}

async function abandonedBy(
  { channel, channelId, blocks: kept }: RecoverReply,
  survivors: readonly RecoverReply[],
  connection: Connection,
): Promise<Recovery['abandoned']> {
  const counts = (await ordererNames(connection)).map(async (orderer) => {
    let height = survivors.find((each) => each.orderer === orderer)?.blocks ?? 0;
    const copy = await askOrderer(orderer, channel, connection);
    if ((copy?.channelId ?? channelId) === channelId)
      height = Math.max(height, copy?.storedHeight ?? 0);
    return { orderer, blocks: height - kept };
  });
  return (await Promise.all(counts)).filter(({ blocks }) => blocks > 0);
}

async function planRecovery(
  channel: string,
  { orderer, force }: RecoveryInput,
  connection: Connection,
): Promise<Recovery> {
  const survivors = await survivorsOf(channel, connection);
  const [best] = survivors;
  if (best === undefined) {
    throw cairnError('NO_ANSWER', { message: `No running orderer has blocks of ${channel}.` });
  }
  const chosen = survivors.find((each) => each.orderer === (orderer ?? best.orderer));
  if (chosen === undefined) {
    throw notFound(`${orderer} did not respond or has no blocks of ${channel}.`);
  }
  const abandoned = await abandonedBy(chosen, survivors, connection);
  const names = await ordererNames(connection);
  const isAlone =
    names.length === 1 &&
    channelStatus(await surveyChannel(connection, channel, names)).members.length === 1;
  const recovery = { channel, survivors, chosen, abandoned, isAlone };
  if (force) return recovery;
  if (chosen.lastTerm !== best.lastTerm || chosen.lastIndex !== best.lastIndex) {
    throw refused(
      `${best.orderer} has a longer log than ${chosen.orderer}, and the extra entries would be lost. Add --force to proceed anyway.`,
    );
  }
  const { stale } = await findChannelCopies(channel, connection, [chosen.orderer]);
  if (stale.length === 0) return recovery;
  throw refused(
    `${channel} was removed after the copy on ${chosen.orderer} was made. Delete that copy with "cairn channel remove -c ${channel}", or add --force to bring the channel back.`,
  );
}

/** Plans the recoveries. With `--all`, a channel that cannot be recovered is skipped. */
export async function planRecoveries(
  input: RecoveryInput,
  session: ConnectedSession,
): Promise<Recovery[]> {
  const orderers = await ordererNames(session);
  const { channel: only } = input;
  const known = readClusterFile(session.clusterDir)?.channels ?? [];
  const channels =
    input.all || only === undefined
      ? new Set([...known, ...(await discoverChannels(session))].sort())
      : [only];
  const recoveries: Recovery[] = [];
  for (const channel of channels) {
    const asked = await surveyChannel(session, channel, orderers);
    const { leader, up, quorum } = channelStatus(asked);
    if (input.all && (leader !== null || asked.answers.length === 0)) continue;
    // Reject only the obvious case here. The orderer that performs the recovery checks the other
    // preconditions.
    if (leader !== null && up >= quorum) {
      const message = `${leader} leads ${channel} and a majority of the voters is up, so it needs no recovery.`;
      throw cairnError('MAJORITY_ANSWERS', { message });
    }
    try {
      recoveries.push(await planRecovery(channel, input, session));
    } catch (error) {
      const isKnown = error instanceof CommandError || error instanceof CairnError;
      if (!input.all || !isKnown) throw error;
      session.terminal.note(`Skipping ${channel}: ${error.message}`);
    }
  }
  return recoveries;
}

export const placeOf = ({ channelId, hash, orderer }: RecoverReply): RecoveryPlace => ({
  channelId: asHash(fromHex(channelId)),
  previousHash: asHash(fromHex(hash)),
  orderer,
});

/** Adds the local signatures to `given`, and keeps those of the channel's administrators. */
async function collectApprovals(
  chosen: RecoverReply,
  session: ConnectedSession,
  given: readonly Approval[],
) {
  const { config } = await readOwnCopy(chosen, session);
  const signers = loadSigners(session.input, session.clusterDir);
  const own = signers.map((signer) => approveRecovery(signer, placeOf(chosen)));
  const keys = config.policies.admins?.keys ?? [];
  return { config, approvals: mergeApprovals(given, own).filter(({ key }) => keys.includes(key)) };
}

/** Returns the approvals to send, or throws if this directory cannot perform the recovery. */
export async function requireApprovals(
  { channel, chosen }: Recovery,
  session: ConnectedSession,
  given?: readonly Approval[],
): Promise<Approval[]> {
  const { config, approvals } = await collectApprovals(chosen, session, given ?? []);
  const lacking = checkRecoveryApprovals(nodeCrypto, config, placeOf(chosen), approvals);
  const viaFile =
    given === undefined ? `run "cairn recover -c ${channel} --out change.yaml", and ` : '';
  if (lacking !== null) {
    throw refused(
      `Nothing was recovered, because ${channel} lacks approval: ${lacking.message}. ${howToSign}, or ${viaFile}have the others run "cairn channel config sign".`,
    );
  }
  if (!isForeignOrderer(session.clusterDir, chosen.orderer)) return approvals;
  throw refused(
    `Nothing was recovered, because ${chosen.orderer} belongs to another organization. To proceed, ${viaFile}send the file to that organization, which applies it.`,
  );
}

async function saveRecovery(
  file: string,
  plan: Recovery,
  session: ConnectedSession,
): Promise<Result> {
  const { channelId, channel, orderer, blocks, hash } = plan.chosen;
  const { approvals } = await collectApprovals(plan.chosen, session, []);
  const review = await reviewRecovery(plan, approvals, session);
  const recovery = { channel, orderer, blocks, hash };
  writeOutput(file, formatRecoveryFile({ channelId, approvals, recovery }));
  return savedFileResult(session, file, review);
}

/** An orderer that has just stopped still counts as active for two election timeouts. */
const RECENTLY_STOPPED_MS = 5_000;

/** Recovers one channel, and waits until the chosen orderer is visible as its leader. */
export async function recoverChannel(
  { channel, chosen }: Recovery,
  approvals: readonly Approval[],
  session: ConnectedSession,
  detach = false,
): Promise<void> {
  const { patient, signal } = session;
  const body = { channel, hash: chosen.hash, approvals };
  const request = () => administer(chosen.orderer, 'recover', body, patient);
  await retryOnCode('MAJORITY_ANSWERS', RECENTLY_STOPPED_MS, request, { signal });
  if (detach) return;
  const leads = async (): Promise<true | null> => {
    const { info } = await readOwnCopy(chosen, session);
    if (info.leader !== chosen.orderer) return null;
    const { leader } = channelStatus(await surveyChannel(session, channel, []));
    return leader === chosen.orderer ? true : null;
  };
  if (await until(patient.timeoutMs, leads, { signal })) return;
  throw cairnError('NO_LEADER', { channel });
}

export async function confirmRecovery(
  recoveries: readonly Recovery[],
  { yes, all }: Pick<Input, 'yes' | 'all'>,
  session: Session,
): Promise<void> {
  const rows = recoveries.flatMap(({ channel, survivors }) =>
    survivors.map(({ orderer, blocks, lastTerm }) => [
      ...(all ? [`  ${channel}`, orderer] : [`  ${orderer}`]),
      `${blocks} blocks`,
      `term ${lastTerm}`,
    ]),
  );
  session.terminal.note(columns(rows));
  for (const { channel, chosen, abandoned } of recoveries) {
    for (const { orderer, blocks } of abandoned) {
      const range = `${chosen.blocks} to ${chosen.blocks + blocks - 1}`;
      session.terminal.note(
        `This abandons ${blocks} of the blocks of ${channel} on ${orderer} (${range}). They stay in its data directory.`,
      );
    }
  }
  const describe = ({ channel, chosen }: Recovery): string =>
    `${chosen.orderer} will continue as the only voter in ${channel}.`;
  const what = recoveries.map(describe).join(' ');
  await confirm(session, {
    loss: recoveries.every(({ isAlone }) => isAlone)
      ? `${what} Compare the number of blocks with your latest receipt: any later blocks will be lost permanently.`
      : `${what} Blocks that exist only on other orderers, including any that did not respond, will be lost permanently from the channel, and those orderers must never be restarted with their old data.`,
    word: all ? 'all' : recoveries[0]!.channel,
    yes,
  });
}

export function describeNextStep(
  recoveries: readonly Recovery[],
  { clusterDir }: Connection,
): string {
  if (recoveries.every(({ isAlone }) => isAlone))
    return '  Run "cairn verify -c CHANNEL" to find blocks that are missing or damaged.';
  const join =
    organizationOf(clusterDir) === null ? '' : ' Each owner must then run "cairn channel join".';
  return `  Rename the data directories of the other members, and start them.${join} They will catch up and then vote.`;
}

async function recover(session: ConnectedSession<Input>): Promise<Result> {
  const { input, terminal } = session;
  const { json, all, out } = input;
  const recoveries = await planRecoveries(input, session);
  if (recoveries.length === 0) return { text: 'No channels need recovery.' };
  if (out !== undefined) return await saveRecovery(out, recoveries[0]!, session);
  // Collect the approvals for all channels before changing any of them.
  const approvals = await Promise.all(recoveries.map((each) => requireApprovals(each, session)));
  await confirmRecovery(recoveries, input, session);
  let failure: CairnError | null = null;
  for (const [at, recovery] of recoveries.entries()) {
    const { channel, chosen, abandoned } = recovery;
    try {
      await recoverChannel(recovery, approvals[at]!, session);
      const text = `${tick} ${chosen.orderer} leads ${channel}.`;
      terminal.print(json ? JSON.stringify({ ...chosen, recovered: true, abandoned }) : text);
    } catch (error) {
      if (!all || !(error instanceof CairnError)) throw error;
      terminal.note(`${channel}: ${error.message}`);
      failure = error;
    }
  }
  if (failure !== null) throw failure;
  return { text: describeNextStep(recoveries, session) };
}

export const recoverCommand = defineCommand({
  name: 'recover',
  summary: 'Recover a channel that has permanently lost its majority',
  examples: {
    'cairn recover -c mychannel':
      'recover from the orderer with the most blocks, after confirmation',
    'cairn recover orderer4 -c mychannel --yes': 'recover from orderer4 without confirmation',
    'cairn recover orderer4 -c mychannel --out change.yaml':
      'write the recovery to a file for other administrators to sign',
    'cairn recover --all': 'recover every channel that has lost its majority',
    'cairn orderer restore PATH orderer4': 'restore first if only a backup remains',
  },
  schema,
  modes: { '--all': [], '--channel': ['out'] },
  run: (input, session) => {
    if (input.all || input.channel !== undefined)
      return withAdministration(input, session, recover);
    throw usageError('--channel or --all is missing. See "cairn recover --help".');
  },
});
