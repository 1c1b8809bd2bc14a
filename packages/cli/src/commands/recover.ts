/**
 * `cairn recover`: a channel whose majority is lost goes on with the orderer that has most of it.
 * Endpoints that members share are not used: after a restore, no orderer may serve them.
 */
import { administer, channelStatus, discoverChannels, surveyChannel } from '@cairn/client';
import {
  byKey,
  type Connection,
  findChannelCopies,
  howToSign,
  keyOf,
  loadSigners,
  ordererNames,
  readClusterFile,
  readOwnCopy,
} from '@cairn/cluster';
import {
  type Approval,
  approveRecovery,
  asHash,
  checkRecoveryApprovals,
  fromHex,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { CommandError, notFound, refused, retryOnCode, until, usageError } from '@cairn/toolkit';
import { CairnError, cairnError, jsonIn, type RecoverReply } from '@cairn/transport';
import { z } from 'zod';
import { changeOptions } from '../channel-changes/change-command.ts';
import { defineCommand, type Result, type Session } from '../command.ts';
import { confirm } from '../confirm.ts';
import { withAdministration } from '../connection.ts';
import { connectionOptions, option, optionalChannelOption, toggle } from '../options.ts';
import { columns, tick } from '../present.ts';

const schema = z.object({
  orderer: option(z.string().optional(), 'The one to go on with; default: that with most blocks', {
    words: 'orderers',
    positional: true,
  }),
  channel: optionalChannelOption,
  all: toggle('Every channel that has lost its majority'),
  yes: toggle('Do not ask'),
  force: toggle('Also with an orderer that has fewer blocks, or a channel that was removed'),
  signWith: changeOptions.signWith,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

interface Recovery {
  readonly channel: string;
  readonly survivors: readonly RecoverReply[];
  readonly chosen: RecoverReply;
}

/** The orderers that have data of the channel, the most complete log first. */
async function survivorsOf(channel: string, connection: Connection): Promise<RecoverReply[]> {
  const asked = (await ordererNames(connection)).map(async (name) => {
    try {
      const message = await administer(name, 'recover', { channel, hash: null }, connection);
      return message && (jsonIn(message) as RecoverReply);
    } catch (error) {
      if (error instanceof CairnError && error.code === 'NOT_FOUNDED') return null;
      throw error;
    }
  });
  const replies = (await Promise.all(asked)).filter((reply) => reply !== null);
  return replies.sort(
    (one, other) => other.lastTerm - one.lastTerm || other.lastIndex - one.lastIndex,
  );
}

async function recoveryOf(
  channel: string,
  { orderer, force }: Input,
  connection: Connection,
): Promise<Recovery> {
  const survivors = await survivorsOf(channel, connection);
  const [best] = survivors;
  if (best === undefined) {
    throw cairnError('NO_ANSWER', { message: `No orderer that runs has blocks of ${channel}.` });
  }
  const chosen = survivors.find((each) => each.orderer === (orderer ?? best.orderer));
  if (chosen === undefined) {
    const message = `${orderer} does not answer, or has no blocks of ${channel}.`;
    throw notFound(message);
  }
  if (force) return { channel, survivors, chosen };
  if (chosen.lastTerm !== best.lastTerm || chosen.lastIndex !== best.lastIndex) {
    throw refused(
      `${best.orderer} has a longer log than ${chosen.orderer}: what only it has would be lost. Add --force to accept that.`,
    );
  }
  const { stale } = await findChannelCopies(channel, connection, [chosen.orderer]);
  if (stale.length === 0) return { channel, survivors, chosen };
  throw refused(
    `${channel} was removed after the copy on ${chosen.orderer} was made: "cairn channel remove -c ${channel}" deletes that, too. Add --force to bring the channel back.`,
  );
}

/** With `--all`, a channel that cannot be recovered does not keep the others from it. */
async function recoveriesOf(
  input: Input,
  connection: Connection,
  { terminal }: Session,
): Promise<Recovery[]> {
  const orderers = await ordererNames(connection);
  const { channel: only } = input;
  const known = readClusterFile(connection.clusterDir)?.channels ?? [];
  const channels =
    input.all || only === undefined
      ? new Set([...known, ...(await discoverChannels(connection))].sort())
      : [only];
  const recoveries: Recovery[] = [];
  for (const channel of channels) {
    const asked = await surveyChannel(connection, channel, orderers);
    const { leader, up, quorum } = channelStatus(asked);
    try {
      if (!input.all) {
        // The orderer decides about all other cases.
        if (leader !== null && up >= quorum) {
          const message = `${leader} leads ${channel}, and a majority of its voters is up: it needs no recovery.`;
          throw cairnError('MAJORITY_ANSWERS', { message });
        }
      } else if (leader !== null || asked.answers.length === 0) continue;
      recoveries.push(await recoveryOf(channel, input, connection));
    } catch (error) {
      const isKnown = error instanceof CommandError || error instanceof CairnError;
      if (!input.all || !isKnown) throw error;
      terminal.note(`${channel} is left as it is: ${error.message}`);
    }
  }
  return recoveries;
}

async function approvalsFor(
  input: Input,
  { chosen }: Recovery,
  connection: Connection,
): Promise<Approval[]> {
  const { channelId, hash, orderer, channel } = chosen;
  const { config } = await readOwnCopy(chosen, connection);
  const place = {
    channelId: asHash(fromHex(channelId)),
    previousHash: asHash(fromHex(hash)),
    orderer,
  };
  const approvals = loadSigners(input, connection.clusterDir)
    .filter((signer) => config.policies.admins?.keys.includes(keyOf(signer)))
    .map((signer) => approveRecovery(signer, place))
    .sort(byKey);
  const lacking = checkRecoveryApprovals(nodeCrypto, config, place, approvals);
  if (lacking === null) return approvals;
  throw refused(`Nothing was recovered, because of ${channel}: ${lacking.message}. ${howToSign}.`);
}

/** An orderer that has just stopped counts as answering until two election timeouts have passed. */
const JUST_ENDED_MS = 5_000;

/** Returns once the chosen orderer leads the channel and says so to all. */
async function carryOut(
  { channel, chosen }: Recovery,
  approvals: readonly Approval[],
  connection: Connection,
  { signal }: Session,
): Promise<void> {
  const body = { channel, hash: chosen.hash, approvals };
  const request = () => administer(chosen.orderer, 'recover', body, connection.patient);
  await retryOnCode('MAJORITY_ANSWERS', JUST_ENDED_MS, request, { signal });
  const led = await until(
    connection.patient.timeoutMs,
    async () => {
      const { info } = await readOwnCopy(chosen, connection);
      if (info.leader !== chosen.orderer) return null;
      const { leader } = channelStatus(await surveyChannel(connection, channel, []));
      return leader === chosen.orderer ? leader : null;
    },
    { signal },
  );
  if (led === null) throw cairnError('NO_LEADER', { channel });
}

async function askFirst(
  recoveries: readonly Recovery[],
  { yes, all }: Input,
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
  const what = recoveries
    .map(({ channel, chosen }) => `${chosen.orderer} will go on alone in ${channel}.`)
    .join(' ');
  await confirm(session, {
    loss: `${what} Blocks that only other orderers have are lost for good, and those orderers must never start again on their old data.`,
    word: all ? 'all' : recoveries[0]!.channel,
    yes,
  });
}

async function run(input: Input, session: Session): Promise<Result> {
  const { terminal } = session;
  const { json, all } = input;
  if (input.channel === undefined && !all) {
    throw usageError('--channel or --all is missing. See "cairn recover --help".');
  }
  return await withAdministration(input, session, async (connection) => {
    const recoveries = await recoveriesOf(input, connection, session);
    if (recoveries.length === 0) return { text: 'No channel needs a recovery.' };
    // All of them, before the first channel is changed.
    const approvals = await Promise.all(
      recoveries.map((recovery) => approvalsFor(input, recovery, connection)),
    );
    await askFirst(recoveries, input, session);
    let failure: CairnError | null = null;
    for (const [at, recovery] of recoveries.entries()) {
      const { channel, chosen } = recovery;
      try {
        await carryOut(recovery, approvals[at]!, connection, session);
        const text = `${tick} ${chosen.orderer} leads ${channel}.`;
        terminal.print(json ? JSON.stringify({ ...chosen, recovered: true }) : text);
      } catch (error) {
        if (!all || !(error instanceof CairnError)) throw error;
        terminal.note(`${channel}: ${error.message}`);
        failure = error;
      }
    }
    if (failure !== null) throw failure;
    return {
      text: '  Start the other members on empty data directories: they follow it, then vote.',
    };
  });
}

export const recoverCommand = defineCommand({
  name: 'recover',
  summary: 'Let a channel go on after the loss of most of its data',
  examples: [
    ['cairn recover -c mychannel', 'with the orderer that has most of it; asks first'],
    ['cairn recover orderer4 -c mychannel --yes', 'with this one, without a question'],
    ['cairn recover --all', 'every channel that has lost its majority'],
    ['cairn orderer restore PATH orderer4', 'before, if only a backup is left of it'],
  ],
  schema,
  run,
});
