/** `cairn member`: changes the members of a channel. Ordering goes on meanwhile. */

import { leaveChannel } from '@cairn/client';
import {
  type Connection,
  deleteCopy,
  describeAllChannels,
  describeKeyMismatches,
  findChannelCopies,
  forEachConcurrently,
  noAnswerError,
  pendingMembershipSteps,
  readClusterFile,
  resolveMember,
  sendChange,
  sortedMembers,
  transferLeadership,
  waitForMembership,
  withProcessLock,
} from '@cairn/cluster';
import { type ChannelSettings, type Member, sameSettings } from '@cairn/ledger';
import {
  CommandError,
  notFound,
  refused,
  retryOnCode,
  unavailable,
  usageError,
} from '@cairn/toolkit';
import { CairnError, cairnError, type InfoReply } from '@cairn/transport';
import { z } from 'zod';
import {
  changeOptions,
  keptResult,
  outOption,
  toleranceOf,
} from '../channel-changes/change-command.ts';
import {
  type CommandSession,
  defineCommand,
  observerOf,
  type Result,
  type Session,
  show,
} from '../command.ts';
import { withAdministration } from '../connection.ts';
import { connectionOptions, names, option, optionalChannelOption, toggle } from '../options.ts';
import { tick } from '../present.ts';
import { paint } from '../terminal.ts';
import { withTypedCommands } from '../typed-commands.ts';

const ordererNames = { words: 'orderers', positional: true } as const;

const schema = z.object({
  action: option(
    z.enum(['add', 'remove', 'replace', 'transfer-leader', 'leave']),
    'add, remove, replace, transfer-leader or leave',
    { positional: true },
  ),
  orderers: option(names.optional(), 'Names of orderers, separated by commas', ordererNames),
  by: option(names.optional(), 'For replace: who takes their places', ordererNames),
  channel: optionalChannelOption,
  all: toggle(
    'In every channel in which these orderers are members; for add, in which they are none yet',
  ),
  learner: toggle('For add: receives the blocks and has no vote'),
  ...changeOptions,
  out: outOption,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

interface Wish {
  readonly channel: string;
  /** Members that leave it, or for `leave` and `transfer-leader` the named orderers. */
  readonly leaving: readonly string[];
  readonly coming: readonly string[];
}

function wishOf({ action, orderers = [], by = [] }: Input, channel: string): Wish {
  if (action === 'add') return { channel, leaving: [], coming: orderers };
  if (action !== 'replace') return { channel, leaving: orderers, coming: [] };
  if (by.length === orderers.length) return { channel, leaving: orderers, coming: by };
  throw usageError('replace needs as many new orderers as old ones.');
}

/** The part of the wish that concerns a channel; null if none does. */
function wishIn({ channel, members }: InfoReply, { leaving, coming }: Wish): Wish | null {
  const isMember = (name: string): boolean => members.some((member) => member.name === name);
  const wish =
    leaving.length === 0
      ? { channel, leaving, coming: coming.filter((name) => !isMember(name)) }
      : {
          channel,
          leaving: leaving.filter(isMember),
          coming: coming.filter((_, at) => isMember(leaving[at]!)),
        };
  return wish.leaving.length + wish.coming.length === 0 ? null : wish;
}

/** The members after the change. A command that is repeated finds them as wanted. */
function nextMembers(
  { channel, members }: ChannelSettings,
  { action, force }: Input,
  { leaving, coming }: Wish,
  added: readonly Member[],
): readonly Member[] {
  const isMember = (name: string) => members.some((member) => member.name === name);
  const isGone = !leaving.some(isMember);
  if (action === 'replace') {
    if (isGone && coming.every(isMember)) return members;
    const present = coming.find(isMember);
    if (present !== undefined) {
      throw refused(
        `${present} is a member of ${channel} already and cannot take another place: name another orderer, or use "cairn member remove ${leaving.join(',')} -c ${channel}".`,
      );
    }
  }
  // The command is repeated, because its exchange of voters hangs.
  if (action === 'remove' && force && isGone) return members;
  const missing = leaving.find((name) => !isMember(name));
  if (missing !== undefined) {
    const known = members.map(({ name }) => name).join(', ');
    const message = `${missing} is not a member of ${channel}; its members are ${known}.`;
    throw notFound(message);
  }
  const kept = members.filter(({ name }) => ![...leaving, ...coming].includes(name));
  if (kept.length + added.length === 0) throw usageError('A channel needs a member.');
  return sortedMembers([...kept, ...added]);
}

const WITHOUT_HANDOVER =
  '! The exchange of voters no longer waits for its proof. If it ends without one, block 0 is not enough to verify newer transactions: give auditors a state with "cairn channel info --state FILE".';

async function change(
  input: Input,
  wish: Wish,
  connection: Connection,
  session: Session,
): Promise<Result> {
  const { dryRun } = input;
  const { clusterDir, client } = connection;
  const { terminal } = session;
  const channel = client.channel(wish.channel);
  const role = input.learner ? 'learner' : 'voter';
  const added = await Promise.all(
    wish.coming.map((name) => resolveMember(name, role, channel, connection)),
  );
  const sent = await sendChange(
    channel,
    (settings) => ({ ...settings, members: nextMembers(settings, input, wish, added) }),
    input,
    clusterDir,
  );
  const { config } = sent.before;
  const isNew = ({ name }: Member) => !config.members.some((member) => member.name === name);
  for (const doubt of describeKeyMismatches(clusterDir, sent.settings.members.filter(isNew))) {
    terminal.note(paint('yellow', `! ${doubt}`));
  }
  if (sent.keptIn !== undefined) return keptResult(session, sent.keptIn);
  const names = [...wish.leaving, ...wish.coming];
  if (sent.receipt !== null) {
    if (sameSettings(config, sent.settings)) terminal.note(paint('yellow', WITHOUT_HANDOVER));
    if (!input.detach) {
      await waitForMembership(channel, observerOf(session), sent.receipt.block, names);
    }
  } else if (sent.isUnchanged) {
    for (const lack of pendingMembershipSteps(config, names)) terminal.note(`  ${lack}`);
  }
  const members = sent.settings.members.map(({ name, role }) => ({ name, role }));
  const verb = sent.isUnchanged ? 'are already' : sent.receipt === null ? 'would be' : 'are';
  const shown = members.map(({ name }) => name).join(', ');
  return {
    json: { channel: channel.name, ...sent.receipt, dryRun, members },
    text: [
      `${tick} The members of ${channel.name} ${verb} ${shown}.`,
      `  ${toleranceOf(sent.settings)}`,
    ],
  };
}

/** Deletes the channel on a removed orderer, which may need a second to learn of its removal. */
async function deleteOn(name: string, channel: string, connection: Connection): Promise<void> {
  const { timeoutMs } = connection.patient;
  const answer = await retryOnCode('STILL_A_MEMBER', timeoutMs, () =>
    leaveChannel(name, channel, connection.patient),
  );
  if (answer === null) throw noAnswerError(name);
  if (answer.left.length > 0) return;
  const message = `${name} has no blocks of a channel ${channel}.`;
  throw notFound(message);
}

/** Members are asked, because a single orderer can wrongly believe that it was removed. */
async function leave(
  input: Input,
  { channel, leaving }: Wish,
  connection: Connection,
): Promise<Result> {
  const { dryRun } = input;
  const { stale } = await findChannelCopies(channel, connection, leaving);
  const isStale = (name: string) => stale.some(({ orderer }) => orderer === name);
  if (!leaving.every(isStale)) {
    const { config } = await connection.client.channel(channel).configuration();
    const member = config.members.find(({ name }) => leaving.includes(name) && !isStale(name));
    if (member !== undefined && !config.removed) {
      throw cairnError('STILL_A_MEMBER', {
        message: `${member.name} is a member of ${channel}: remove it from the channel first, or remove the channel.`,
      });
    }
  }
  for (const name of dryRun ? [] : leaving) {
    const copy = stale.find(({ orderer }) => orderer === name);
    if (copy === undefined) await deleteOn(name, channel, connection);
    else await deleteCopy(copy, input, connection);
  }
  const what = dryRun ? 'would delete' : 'has deleted';
  return {
    json: { channel, dryRun, left: dryRun ? [] : leaving },
    text: leaving.map((name) => `${tick} ${name} ${what} ${channel}.`),
  };
}

async function transfer({ channel: name, leaving }: Wish, connection: Connection): Promise<Result> {
  const leader = await transferLeadership(name, leaving[0] ?? null, connection);
  return { json: { channel: name, leader }, text: `${tick} ${leader} leads ${name}.` };
}

/** A channel in which the change fails does not keep the others from it. */
async function changeAll(input: Input, connection: Connection, session: Session): Promise<Result> {
  const { terminal } = session;
  const failures: unknown[] = [];
  const infos = await describeAllChannels(connection, (sentence) => {
    terminal.note(sentence);
    failures.push(unavailable('NO_LEADER', sentence));
  });
  const wishes = infos.flatMap((info) => wishIn(info, wishOf(input, '')) ?? []);
  const failed = await forEachConcurrently(wishes, async (wish) => {
    try {
      show(terminal, await change(input, wish, connection, session), input.json);
    } catch (error) {
      if (error instanceof CairnError || error instanceof CommandError) {
        terminal.note(`${wish.channel}: ${error.message}`);
      }
      throw error;
    }
  });
  const [failure] = [...failed, ...failures];
  if (failure !== undefined) throw failure;
  return wishes.length === 0 ? { text: 'No channel has to be changed.' } : {};
}

/** A removed member may still need its key in other channels. */
async function keyNotes(names: readonly string[], connection: Connection) {
  const infos = await describeAllChannels(connection, () => {});
  return names.map((name) => {
    const serving = infos.filter(({ members }) => members.some((member) => member.name === name));
    const channels = serving.map(({ channel }) => channel).join(', ');
    return channels === ''
      ? `  ${name} no longer has a channel: "cairn orderer remove ${name}" destroys its signing key.`
      : `  ${name} keeps its signing key, because it serves ${channels}.`;
  });
}

function requireSense({ action, orderers, dryRun, all, channel, out }: Input): void {
  const isTransfer = action === 'transfer-leader';
  if (orderers === undefined && !isTransfer) {
    throw usageError(`${action} needs the name of an orderer. See "cairn member --help".`);
  }
  if (isTransfer && dryRun) {
    throw usageError('transfer-leader has no --dry-run: it moves the leadership at once.');
  }
  if (!all && channel === undefined) {
    throw usageError('--channel or --all is missing. See "cairn member --help".');
  }
  if (all && (isTransfer || action === 'leave')) {
    throw usageError(`${action} has no --all: name the channel with --channel.`);
  }
  if (all && out !== undefined) {
    throw usageError('--out is for one channel: name it with --channel.');
  }
}

async function run(input: Input, session: CommandSession): Promise<Result> {
  requireSense(input);
  const { action, channel = '', all, dryRun, out } = input;
  const wish = wishOf(input, channel);
  const act = (): Promise<Result> =>
    withAdministration(input, session, async (connection) => {
      if (action === 'leave') return await leave(input, wish, connection);
      if (action === 'transfer-leader') return await transfer(wish, connection);
      const result = all
        ? await changeAll(input, connection, session)
        : await change(input, wish, connection, session);
      if (wish.leaving.length === 0 || dryRun || out !== undefined || input.json) return result;
      const keys = await keyNotes(wish.leaving, connection);
      const text = [result.text ?? []].flat();
      return { ...result, text: [...text, withTypedCommands(session.terminal, keys.join('\n'))] };
    });
  const { clusterDir } = session;
  // No other command may stop an orderer while one leaves: together they could take away the majority.
  const takesVotes = ['remove', 'replace'].includes(action) && !dryRun && out === undefined;
  if (!takesVotes || readClusterFile(clusterDir) === null) return await act();
  return await withProcessLock(clusterDir, act, { patienceMs: OTHERS_CHANGE_WITHIN_MS });
}

const OTHERS_CHANGE_WITHIN_MS = 60_000;

export const memberCommand = defineCommand({
  name: 'member',
  summary: 'Add, remove or replace members of a channel; choose its leader',
  examples: [
    ['cairn member add orderer6 -c mychannel', 'it receives the blocks, then its vote'],
    ['cairn member replace orderer2,orderer3 orderer6,orderer7 -c mychannel', 'in one change'],
    ['cairn member replace orderer1 orderer6 --all', 'in every channel that has orderer1'],
    ['cairn member remove orderer6 -c mychannel --dry-run', 'only says what would happen'],
    [
      'cairn member add orderer6 -c mychannel --out change.yaml',
      'for other administrators to sign; "cairn channel config apply -f" makes the change',
    ],
    ['cairn member leave orderer6 -c mychannel', 'after its removal: deletes the blocks it kept'],
    ['cairn member transfer-leader orderer2 -c mychannel', 'without a name: to the best follower'],
  ],
  schema,
  run,
});
