/** `cairn member`: changes the members of a channel without interrupting ordering. */

import {
  type ChannelState,
  changeMembers,
  changeMembersEverywhere,
  channelsOfOrderer,
  deleteCopies,
  describeGaps,
  findUnknownOrderers,
  hasMachines,
  type MemberChange,
  pendingMembershipSteps,
  planLeave,
  type ReplacedFork,
  readClusterFile,
  readConfirmedState,
  type SentChange,
  takeInventory,
  transferLeadership,
  withProcessLock,
} from '@cairn/cluster';
import { formatRange, usageError } from '@cairn/toolkit';
import { z } from 'zod';
import {
  type CommandSession,
  defineCommand,
  printResult,
  quoteForShell,
  type Result,
} from '../../framework/command.ts';
import { confirm } from '../../framework/confirm.ts';
import type { ConnectedSession } from '../../framework/connection.ts';
import { withAdministration } from '../../framework/connection.ts';
import {
  argument,
  connectionOptions,
  names,
  optionalChannelOption,
  toggle,
} from '../../framework/options.ts';
import { quotedCommand, typedCommand } from '../../framework/typed-commands.ts';
import { tick } from '../../terminal/present.ts';
import { warningLine } from '../../terminal/terminal.ts';
import {
  changeNotes,
  changeOptions,
  describeFaultTolerance,
  outOption,
  savedChangeResult,
} from './channel/change.ts';
import { reviewDryRun } from './channel/review.ts';

const schema = z.object({
  action: argument(
    z.enum(['add', 'remove', 'replace', 'transfer-leader', 'leave']),
    'Action: add, remove, replace, transfer-leader or leave',
  ),
  orderers: argument(names.optional(), 'Comma-separated orderer names', {
    words: 'orderers',
    descriptionByAction: {
      'transfer-leader': 'Name of the new leader; default: the best follower',
    },
  }),
  by: argument(names.optional(), 'Replacement orderers', { words: 'orderers' }),
  channel: optionalChannelOption,
  all: toggle('Apply to every channel that has these orderers as members', {
    descriptionByAction: {
      add: 'Apply to every channel that does not have these orderers as members, or where they have forked',
    },
  }),
  learner: toggle('Add as a learner, which replicates blocks but does not vote', {
    descriptionByAction: {
      replace:
        'Add the replacements as learners, which do not vote. A learner is always replaced by a learner',
    },
  }),
  ...changeOptions,
  force: toggle('Proceed even if too few voters are up; ordering may stop until they return', {
    descriptionByAction: {
      leave: 'Delete the copy even if the channel has no leader, or the copy has forked',
    },
  }),
  yes: toggle('With --force: skip the confirmation prompt'),
  out: outOption,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;
type MemberSession = ConnectedSession<Input>;

function parseChange({ action, orderers = [], by = [] }: Input): MemberChange {
  if (action === 'add') return { leaving: [], joining: orderers };
  if (action !== 'replace') return { leaving: orderers, joining: [] };
  if (by.length === orderers.length) return { leaving: orderers, joining: by };
  throw usageError('replace requires the same number of old and new orderers.');
}

function describeReplacedFork(
  { orderer, forkedAt, abandonedBlocks, evidence }: ReplacedFork,
  { isPreview, settings: { channel } }: SentChange,
  { input, terminal, clusterDir }: MemberSession,
): string[] {
  const isDone = !isPreview && !input.detach;
  const outcome = isPreview ? 'would rejoin' : isDone ? 'has rejoined' : 'is rejoining';
  const heading = `${tick} ${orderer} ${outcome} ${channel} with a new copy.`;
  if (abandonedBlocks === 0) return [heading, '  Its old copy has no abandoned blocks.'];
  const what =
    forkedAt === null || abandonedBlocks === null
      ? 'any abandoned blocks'
      : `the abandoned ${formatRange('block', forkedAt, forkedAt + abandonedBlocks - 1)}`;
  const verb = isPreview ? 'would save' : isDone ? 'has saved' : 'is saving';
  const where = evidence ?? 'evidence/ in its data directory';
  const saved = `  It ${verb} ${what} under ${where}.`;
  if (isPreview) return [heading, saved];
  const path = evidence === null ? 'DATA_DIRECTORY/evidence' : quoteForShell(evidence);
  const command = typedCommand(terminal, `cairn fetch --abandoned ${path} -c ${channel}`);
  const usual = hasMachines(clusterDir)
    ? `, where DATA_DIRECTORY is usually /var/lib/cairn/${orderer}`
    : '';
  const how = `  To read their transactions, run this command${evidence === null ? ` on its machine${usual}` : ''}:`;
  return [heading, saved, how, `    ${command}`];
}

function changeResult(sent: SentChange, session: MemberSession): Result {
  const saved = savedChangeResult(session, sent);
  if (saved !== null) return saved;
  const { before, settings, receipt, isUnchanged, affected, awaitingConsent, warnings } = sent;
  const { channel, config } = before;
  const hasWaited = !sent.isPreview && !session.input.detach;
  const pending = isUnchanged && !hasWaited ? pendingMembershipSteps(config, affected) : [];
  for (const step of pending) session.observer.onProgress(step);
  const members = settings.members.map(({ name, role }) => ({ name, role }));
  const { replaced = [] } = sent;
  // A rejoin changes no setting, but "already" would suggest that the command did nothing.
  const unchanged = replaced.length === 0 ? 'are already' : 'are';
  const verb = isUnchanged ? unchanged : receipt === null ? 'would be' : 'are';
  const done = `${tick} The members of ${channel} ${verb} ${members.map(({ name }) => name).join(', ')}.`;
  const { dryRun } = session.input;
  const json = {
    channel,
    ...receipt,
    dryRun,
    members,
    awaitingConsent,
    warnings,
    ...(replaced.length > 0 && { replaced }),
  };
  const forks = replaced.flatMap((fork) => describeReplacedFork(fork, sent, session));
  return {
    json,
    text: [...forks, done, `  ${describeFaultTolerance(settings)}`],
    notes: [...reviewDryRun(session.clusterDir, sent), ...changeNotes(sent)],
  };
}

async function changeOne(channel: string, request: MemberChange, session: MemberSession) {
  const state = await readConfirmedState(channel, session);
  const result = changeResult(await changeMembers(state, request, session.input, session), session);
  return await reportLeaving(result, request, [state], session);
}

async function changeAll(request: MemberChange, session: MemberSession): Promise<Result> {
  const { input, terminal } = session;
  const print = (sent: SentChange) =>
    printResult(terminal, changeResult(sent, session), input.json);
  const { states, gaps } = await takeInventory(session);
  if (gaps.length > 0) {
    session.observer.onWarning(
      `Channels whose members are all down may be missed: ${gaps.join('; ')}.`,
    );
  }
  const count = await changeMembersEverywhere(states, request, input, session, print);
  const result = count === 0 ? { text: 'No channels need to be changed.' } : {};
  return await reportLeaving(result, request, states, session);
}

/** An unknown name is only a warning, because a repeated removal looks the same as a typo. */
async function reportLeaving(
  result: Result,
  { leaving }: MemberChange,
  before: readonly ChannelState[],
  session: MemberSession,
): Promise<Result> {
  const { dryRun, out, json } = session.input;
  const { unknown, known } = await findUnknownOrderers(leaving, before, session);
  for (const name of unknown) {
    session.observer.onWarning(
      `No orderer named ${name} was found. Unless it was already removed, check the spelling. The known orderers are ${known.join(', ')}.`,
    );
  }
  const removed = leaving.filter((name) => !unknown.includes(name));
  if (removed.length === 0 || dryRun || out !== undefined || json) return result;
  return { ...result, text: [result.text ?? [], await keyNotes(removed, session)].flat() };
}

async function leave(
  channel: string,
  names: readonly string[],
  session: MemberSession,
): Promise<Result> {
  const { input } = session;
  const { dryRun, yes } = input;
  const { deletions, loss } = await planLeave(channel, names, input, session);
  if (dryRun) {
    const text = names.map((name) => `${tick} ${name} would delete ${channel}.`);
    return {
      json: { channel, dryRun, left: [] },
      text,
      notes: loss === null ? [] : [warningLine(loss)],
    };
  }
  if (loss !== null) await confirm(session, { loss, word: channel, yes });
  await deleteCopies(deletions, input, session);
  const text = names.map((name) => `${tick} ${name} has deleted ${channel}.`);
  return { json: { channel, dryRun, left: names }, text };
}

/** Reports whether each removed member still needs its key for other channels. */
async function keyNotes(names: readonly string[], session: MemberSession) {
  const { states, gaps } = await takeInventory(session, { waitMs: 0 });
  return names.map((name) => {
    const { serving, unconfirmed } = channelsOfOrderer(name, states, session.clusterDir);
    const list = (some: readonly ChannelState[]) => some.map(({ channel }) => channel).join(', ');
    if (serving.length > 0)
      return `  ${name} keeps its signing key, because it serves ${list(serving)}.`;
    if (unconfirmed.length > 0)
      return `  ${name} keeps its signing key, because no leader confirmed the members of ${list(unconfirmed)}.`;
    if (gaps.length > 0) return `  ${name} keeps its signing key, because ${describeGaps(gaps)}.`;
    return `  ${name} is no longer in any channel. Earlier backups may need its signing key, so create a new backup. Then, to destroy the key, run ${quotedCommand(session.terminal, `cairn orderer remove ${name}`)}.`;
  });
}

function validateOptions({ action, orderers, all, channel }: Input): void {
  const isTransfer = action === 'transfer-leader';
  if (orderers === undefined && !isTransfer) {
    throw usageError(`${action} requires an orderer name. See "cairn member ${action} --help".`);
  }
  if (isTransfer && (orderers?.length ?? 0) > 1) {
    throw usageError('transfer-leader takes one orderer name, because a channel has one leader.');
  }
  if (!all && channel === undefined) {
    throw usageError(`--channel or --all is missing. See "cairn member ${action} --help".`);
  }
}

async function run(input: Input, session: CommandSession): Promise<Result> {
  validateOptions(input);
  const { action, channel = '', all, dryRun, out } = input;
  const request = parseChange(input);
  const act = (): Promise<Result> =>
    withAdministration(input, session, async (connection) => {
      if (action === 'leave') return await leave(channel, request.leaving, connection);
      if (action === 'transfer-leader') {
        const leader = await transferLeadership(channel, request.leaving[0] ?? null, connection);
        return { json: { channel, leader }, text: `${tick} ${leader} leads ${channel}.` };
      }
      return await (all ? changeAll(request, connection) : changeOne(channel, request, connection));
    });
  const { clusterDir } = session;
  // Removing a voter takes the cluster lock. Otherwise, another command could stop a second orderer
  // at the same time, and the channel could lose its quorum.
  const takesVotes = ['remove', 'replace'].includes(action) && !dryRun && out === undefined;
  if (!takesVotes || readClusterFile(clusterDir) === null) return await act();
  return await withProcessLock(clusterDir, act, { patienceMs: LOCK_TIMEOUT_MS });
}

const LOCK_TIMEOUT_MS = 60_000;

const changeOptionNames = ['signWith', 'dryRun', 'force', 'detach'] as const;

export const memberCommand = defineCommand({
  name: 'member',
  summary: 'Change the members or the leader of a channel',
  actions: {
    'add <orderers>': 'Add orderers to a channel, or let forked members rejoin',
    'remove <orderers>': 'Remove orderers from a channel',
    'replace <orderers> <by>': 'Replace members of a channel in one change',
    'transfer-leader [orderers]': 'Transfer the leadership of a channel',
    'leave <orderers>': "Delete a removed member's copy of a channel",
  },
  examples: {
    'cairn member add orderer6 -c mychannel': 'add a member, which votes once it has caught up',
    'cairn member replace orderer2,orderer3 orderer6,orderer7 -c mychannel':
      'replace two members in one change',
    'cairn member replace orderer1 orderer6 --all': 'replace orderer1 in all of its channels',
    'cairn member remove orderer6 -c mychannel --dry-run': 'show what would happen',
    'cairn member add orderer6 -c mychannel --out change.yaml':
      'write the change for signing, then use "cairn channel config apply -f"',
    'cairn member leave orderer6 -c mychannel': 'delete the blocks that a removed member still has',
    'cairn member transfer-leader orderer2 -c mychannel':
      'make orderer2 the leader; omit the name to pick the best follower',
  },
  schema,
  modes: {
    'add --all': [...changeOptionNames, 'learner'],
    add: [...changeOptionNames, 'channel', 'out', 'learner'],
    'remove --all': changeOptionNames,
    remove: [...changeOptionNames, 'channel', 'out'],
    'replace --all': [...changeOptionNames, 'by', 'learner'],
    replace: [...changeOptionNames, 'channel', 'out', 'by', 'learner'],
    'transfer-leader': ['channel'],
    leave: ['channel', 'signWith', 'dryRun', 'force', 'yes'],
  },
  run,
});
