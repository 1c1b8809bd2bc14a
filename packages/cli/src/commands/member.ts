/** `cairn member`: changes the members of a channel without interrupting ordering. */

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
  sortedByName,
  transferLeadership,
  waitForMembership,
  withProcessLock,
} from '@cairn/cluster';
import { type CommandSession, defineCommand, observerOf, type Result, show } from '@cairn/command';
import {
  changeOptions,
  describeFaultTolerance,
  describeForeignJoins,
  dryRunNotes,
  outOption,
  savedChangeResult,
} from '@cairn/command/change-command';
import type { ConnectedSession } from '@cairn/command/connection';
import { withAdministration } from '@cairn/command/connection';
import {
  argument,
  connectionOptions,
  names,
  optionalChannelOption,
  toggle,
} from '@cairn/command/options';
import { tick } from '@cairn/command/present';
import { warningLine } from '@cairn/command/terminal';
import { quotedCommand } from '@cairn/command/typed-commands';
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

const schema = z.object({
  action: argument(
    z.enum(['add', 'remove', 'replace', 'transfer-leader', 'leave']),
    'Action: add, remove, replace, transfer-leader or leave',
  ),
  orderers: argument(names.optional(), 'Comma-separated orderer names', { words: 'orderers' }),
  by: argument(names.optional(), 'For replace: the replacement orderers', { words: 'orderers' }),
  channel: optionalChannelOption,
  all: toggle(
    'Apply to every channel that has these orderers as members; for add, to every channel that does not',
  ),
  learner: toggle(
    'Add as a learner, which replicates blocks but does not vote. A learner is always replaced by a learner',
  ),
  ...changeOptions,
  out: outOption,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;
type MemberSession = ConnectedSession<Input>;

interface MemberChange {
  readonly channel: string;
  /** The members to remove, or the orderers named in `leave` and `transfer-leader`. */
  readonly leaving: readonly string[];
  readonly joining: readonly string[];
}

function parseChange({ action, orderers = [], by = [] }: Input, channel: string): MemberChange {
  if (action === 'add') return { channel, leaving: [], joining: orderers };
  if (action !== 'replace') return { channel, leaving: orderers, joining: [] };
  if (by.length === orderers.length) return { channel, leaving: orderers, joining: by };
  throw usageError('replace requires the same number of old and new orderers.');
}

/** Narrows a request to the part that applies to one channel. Returns null if nothing applies. */
function narrowToChannel(
  { channel, members }: InfoReply,
  { leaving, joining }: MemberChange,
): MemberChange | null {
  const isMember = (name: string): boolean => members.some((member) => member.name === name);
  const applies = (name: string, at: number) =>
    leaving.length === 0 ? !isMember(name) : isMember(leaving[at]!);
  const request = { channel, leaving: leaving.filter(isMember), joining: joining.filter(applies) };
  return request.leaving.length + request.joining.length === 0 ? null : request;
}

/** Returns the members after the change. A repeated command leaves them unchanged. */
function nextMembers(
  { channel, members }: ChannelSettings,
  { action, force }: Input,
  { leaving, joining }: MemberChange,
  added: readonly Member[],
): readonly Member[] {
  const isMember = (name: string) => members.some((member) => member.name === name);
  const isGone = !leaving.some(isMember);
  if (action === 'replace') {
    if (isGone && joining.every(isMember)) return members;
    const present = joining.find(isMember);
    if (present !== undefined) {
      throw refused(
        `${present} is already a member of ${channel}, so it cannot replace another member. Choose a different orderer, or run "cairn member remove ${leaving.join(',')} -c ${channel}".`,
      );
    }
  }
  // Accept members that are already removed from the settings: the user is repeating the command
  // with --force because the membership change is stuck.
  if (action === 'remove' && force && isGone) return members;
  const missing = leaving.find((name) => !isMember(name));
  if (missing !== undefined) {
    const known = members.map(({ name }) => name).join(', ');
    throw notFound(`${missing} is not a member of ${channel}; its members are ${known}.`);
  }
  const kept = members.filter(({ name }) => ![...leaving, ...joining].includes(name));
  if (kept.length + added.length === 0)
    throw usageError('A channel must have at least one member.');
  // Replacing a learner with a voter would change the quorum.
  const learners = members.filter(({ role }) => role === 'learner').map(({ name }) => name);
  const joined = added.map(
    (member, at): Member =>
      learners.some((name) => name === leaving[at]) ? { ...member, role: 'learner' } : member,
  );
  return sortedByName([...kept, ...joined]);
}

const WITHOUT_HANDOVER =
  'The membership change is no longer waiting for its handover proof. If it completes without one, newer transactions cannot be verified from the genesis block alone. Give auditors a trusted state from "cairn channel info --state".';

async function change(request: MemberChange, session: MemberSession): Promise<Result> {
  const { clusterDir, client, input, terminal } = session;
  const channel = client.channel(request.channel);
  const role = input.learner ? 'learner' : 'voter';
  const added = await Promise.all(
    request.joining.map((name) => resolveMember(name, role, channel, session)),
  );
  const sent = await sendChange(
    channel,
    (settings) => ({ ...settings, members: nextMembers(settings, input, request, added) }),
    input,
    clusterDir,
  );
  const { config } = sent.before;
  const isNew = ({ name }: Member) => !config.members.some((member) => member.name === name);
  for (const warning of describeKeyMismatches(clusterDir, sent.settings.members.filter(isNew))) {
    terminal.note(warningLine(warning));
  }
  const saved = savedChangeResult(session, sent);
  if (saved !== null) return saved;
  const joins =
    sent.receipt === null ? [] : describeForeignJoins(clusterDir, config, sent.settings);
  const names = [...request.leaving, ...request.joining];
  if (sent.receipt !== null) {
    if (sameSettings(config, sent.settings)) terminal.note(warningLine(WITHOUT_HANDOVER));
    if (!input.detach && joins.length === 0) {
      await waitForMembership(channel, observerOf(session), sent.receipt.block, names);
    }
  } else if (sent.isUnchanged) {
    for (const pending of pendingMembershipSteps(config, names)) terminal.note(`  ${pending}`);
  }
  const members = sent.settings.members.map(({ name, role }) => ({ name, role }));
  const verb = sent.isUnchanged ? 'are already' : sent.receipt === null ? 'would be' : 'are';
  const shown = members.map(({ name }) => name).join(', ');
  const json = { channel: channel.name, ...sent.receipt, dryRun: input.dryRun, members };
  const done = `${tick} The members of ${channel.name} ${verb} ${shown}.`;
  const text = [done, `  ${describeFaultTolerance(sent.settings)}`];
  return { json, text, notes: [...joins, ...dryRunNotes(sent)] };
}

/** Deletes the channel on a removed orderer, which may take a moment to learn of its removal. */
async function deleteOn(name: string, channel: string, { patient }: Connection): Promise<void> {
  const request = () => leaveChannel(name, channel, patient);
  const answer = await retryOnCode('STILL_A_MEMBER', patient.timeoutMs, request);
  if (answer === null) throw noAnswerError(name);
  if (answer.left.length === 0) throw notFound(`${name} has no blocks of channel ${channel}.`);
}

/**
 * Confirms with the channel's members that the orderer was removed, because an orderer can wrongly
 * believe that it was.
 */
async function leave({ channel, leaving }: MemberChange, session: MemberSession): Promise<Result> {
  const { dryRun } = session.input;
  const { stale } = await findChannelCopies(channel, session, leaving);
  const isStale = (name: string) => stale.some(({ orderer }) => orderer === name);
  if (!leaving.every(isStale)) {
    const { config } = await session.client.channel(channel).configuration();
    const member = config.members.find(({ name }) => leaving.includes(name) && !isStale(name));
    if (member !== undefined && !config.removed) {
      throw cairnError('STILL_A_MEMBER', {
        message: `${member.name} is a member of ${channel}: remove it from the channel first, or remove the channel.`,
      });
    }
  }
  for (const name of dryRun ? [] : leaving) {
    const copy = stale.find(({ orderer }) => orderer === name);
    if (copy === undefined) await deleteOn(name, channel, session);
    else await deleteCopy(copy, session.input, session);
  }
  const what = dryRun ? 'would delete' : 'has deleted';
  return {
    json: { channel, dryRun, left: dryRun ? [] : leaving },
    text: leaving.map((name) => `${tick} ${name} ${what} ${channel}.`),
  };
}

/** Applies the change to every channel. A failure in one channel does not stop the others. */
async function changeAll(session: MemberSession): Promise<Result> {
  const { input, terminal } = session;
  const failures: unknown[] = [];
  const infos = await describeAllChannels(session, (sentence) => {
    terminal.note(sentence);
    failures.push(unavailable('NO_LEADER', sentence));
  });
  const requests = infos.flatMap((info) => narrowToChannel(info, parseChange(input, '')) ?? []);
  const failed = await forEachConcurrently(requests, async (request) => {
    try {
      show(terminal, await change(request, session), input.json);
    } catch (error) {
      if (error instanceof CairnError || error instanceof CommandError) {
        terminal.note(`${request.channel}: ${error.message}`);
      }
      throw error;
    }
  });
  const [failure] = [...failed, ...failures];
  if (failure !== undefined) throw failure;
  return requests.length === 0 ? { text: 'No channels need to be changed.' } : {};
}

/** Reports whether each removed member still needs its key for other channels. */
async function keyNotes(names: readonly string[], session: MemberSession) {
  const infos = await describeAllChannels(session, () => {});
  return names.map((name) => {
    const serving = infos.filter(({ members }) => members.some((member) => member.name === name));
    const channels = serving.map(({ channel }) => channel).join(', ');
    return channels === ''
      ? `  ${name} is no longer in any channel. To destroy its signing key, run ${quotedCommand(session.terminal, `cairn orderer remove ${name}`)}.`
      : `  ${name} keeps its signing key, because it serves ${channels}.`;
  });
}

function validateOptions({ action, orderers, all, channel }: Input): void {
  const isTransfer = action === 'transfer-leader';
  if (orderers === undefined && !isTransfer) {
    throw usageError(`${action} requires an orderer name. See "cairn member --help".`);
  }
  if (isTransfer && (orderers?.length ?? 0) > 1) {
    throw usageError('transfer-leader takes one orderer name, because a channel has one leader.');
  }
  if (!all && channel === undefined) {
    throw usageError('--channel or --all is missing. See "cairn member --help".');
  }
}

async function run(input: Input, session: CommandSession): Promise<Result> {
  validateOptions(input);
  const { action, channel = '', all, dryRun, out } = input;
  const request = parseChange(input, channel);
  const act = (): Promise<Result> =>
    withAdministration(input, session, async (connection) => {
      if (action === 'leave') return await leave(request, connection);
      if (action === 'transfer-leader') {
        const leader = await transferLeadership(channel, request.leaving[0] ?? null, connection);
        return { json: { channel, leader }, text: `${tick} ${leader} leads ${channel}.` };
      }
      const result = await (all ? changeAll(connection) : change(request, connection));
      if (request.leaving.length === 0 || dryRun || out !== undefined || input.json) return result;
      const keys = await keyNotes(request.leaving, connection);
      return { ...result, text: [result.text ?? [], keys].flat() };
    });
  const { clusterDir } = session;
  // Removing a voter takes the cluster lock. Otherwise, another command could stop a second orderer
  // at the same time, and the channel could lose its quorum.
  const takesVotes = ['remove', 'replace'].includes(action) && !dryRun && out === undefined;
  if (!takesVotes || readClusterFile(clusterDir) === null) return await act();
  return await withProcessLock(clusterDir, act, { patienceMs: LOCK_TIMEOUT_MS });
}

const LOCK_TIMEOUT_MS = 60_000;

const changes = ['signWith', 'dryRun', 'force', 'detach'] as const;

export const memberCommand = defineCommand({
  name: 'member',
  summary: 'Change the members or the leader of a channel',
  examples: {
    'cairn member add orderer6 -c mychannel': 'add a member, which votes once it has caught up',
    'cairn member replace orderer2,orderer3 orderer6,orderer7 -c mychannel':
      'replace two members in one change',
    'cairn member replace orderer1 orderer6 --all': 'replace orderer1 in all of its channels',
    'cairn member remove orderer6 -c mychannel --dry-run': 'show what would happen',
    'cairn member add orderer6 -c mychannel --out change.yaml':
      'write the change for other administrators to sign; apply it with "cairn channel config apply -f"',
    'cairn member leave orderer6 -c mychannel': 'delete the blocks that a removed member still has',
    'cairn member transfer-leader orderer2 -c mychannel':
      'make orderer2 the leader; omit the name to pick the best follower',
  },
  schema,
  modes: {
    'add --all': [...changes, 'learner'],
    add: [...changes, 'channel', 'out', 'learner'],
    'remove --all': changes,
    remove: [...changes, 'channel', 'out'],
    'replace --all': [...changes, 'by', 'learner'],
    replace: [...changes, 'channel', 'out', 'by', 'learner'],
    'transfer-leader': ['channel'],
    leave: ['channel', 'signWith', 'dryRun'],
  },
  run,
});
