/** `cairn channel config`, `freeze` and `unfreeze`: the settings of a channel that runs. */

import type { ChannelClient, Configuration } from '@cairn/client';
import {
  byKey,
  type ChangeFile,
  type ChangeInput,
  changeFileOf,
  configureIfChanged,
  findOutdatedApprovals,
  formatChangeFile,
  howToSign,
  keyOf,
  loadApprovers,
  loadSigners,
  parseChange,
  readChangeFile,
  type SentChange,
  sendChange,
  signApprovals,
  waitForMembership,
} from '@cairn/cluster';
import { type Approval, approversOf, type ChannelSettings } from '@cairn/ledger';
import { formatCount, refused, usageError, writeFileAtomically } from '@cairn/toolkit';
import { CairnError, cairnError } from '@cairn/transport';
import { keptResult } from '../../channel-changes/change-command.ts';
import { differencesOf } from '../../channel-changes/differences.ts';
import { editUntilAccepted } from '../../channel-changes/editor.ts';
import { withNumbers } from '../../channel-changes/set.ts';
import { type CommandSession, observerOf, type Result } from '../../command.ts';
import { type ConnectionInput, withAdministration } from '../../connection.ts';
import { tick } from '../../present.ts';

export interface ChannelInput extends ConnectionInput, ChangeInput {
  readonly file?: string | undefined;
  readonly channel?: string | undefined;
  /** What `config set` changes. */
  readonly numbers?: string | undefined;
  readonly detach: boolean;
}

export function channelIn({ channel }: Pick<ChannelInput, 'channel'>): string {
  if (channel !== undefined) return channel;
  throw usageError('--channel is missing. See "cairn channel --help".');
}

function fileIn({ file }: ChannelInput): string {
  if (file !== undefined) return file;
  throw usageError('--file is missing: "cairn channel config show" prints one to begin with.');
}

const onChannel = <T>(
  input: ChannelInput,
  name: string,
  session: CommandSession,
  work: (channel: ChannelClient) => Promise<T>,
): Promise<T> => withAdministration(input, session, ({ client }) => work(client.channel(name)));

const read = (input: ChannelInput, session: CommandSession) =>
  onChannel(input, channelIn(input), session, async (channel) => {
    const configuration = await channel.configuration();
    // A policy needs the key of the administrator who writes it.
    const [ownKey] = loadSigners(input, session.clusterDir).map(keyOf);
    const text = formatChangeFile(changeFileOf(configuration, channel.channelId!), ownKey);
    return { configuration, text };
  });

export async function showConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const { configuration, text } = await read(input, session);
  return { json: configuration, text: text.trimEnd() };
}

function changeResult(
  { dryRun }: ChannelInput,
  before: ChannelSettings,
  after: ChannelSettings,
  { receipt, isUnchanged }: Pick<SentChange, 'receipt' | 'isUnchanged'>,
): Result {
  const differences = isUnchanged ? [] : differencesOf(before, after);
  const done = receipt === null ? 'would be accepted' : `is in force since block ${receipt.block}`;
  const text = isUnchanged
    ? `${tick} The settings of ${after.channel} are so already: nothing was changed.`
    : [
        ...differences.map((line) => `  ${line}`),
        `${tick} The change of ${after.channel} ${done}.`,
      ];
  return { json: { ...receipt, dryRun, differences }, text };
}

/** Refuses a change that was edited after a signature, which holds only for its content. */
function allApprovals(
  change: ChangeFile,
  before: Configuration,
  input: ChannelInput,
  session: CommandSession,
): readonly Approval[] {
  const { approvals, settings } = change;
  const [outdated] = findOutdatedApprovals(approvals, change, settings);
  if (outdated !== undefined) {
    throw refused(
      `The change was edited after ${outdated.key} signed it. Let it be signed again with "cairn channel config sign".`,
    );
  }
  // A channel without a policy refuses every signature, and its change needs none.
  if (approversOf(before.config, settings).length === 0) return [];
  const signers = loadApprovers(input, session.clusterDir, before, settings);
  return merged(signApprovals(signers, change, settings), approvals);
}

/** Refused if the settings it was based on are no longer in force. */
async function apply(
  change: ChangeFile,
  channel: ChannelClient,
  input: ChannelInput,
  session: CommandSession,
): Promise<Result> {
  const { dryRun, force } = input;
  const before = await channel.configuration();
  const { settledBy, settings } = change;
  const approvals = allApprovals(change, before, input, session);
  const options = { settledBy, approvals, dryRun, force };
  const sent = await configureIfChanged(channel, settings, options);
  if (sent.receipt !== null && !input.detach) {
    await waitForMembership(channel, observerOf(session), sent.receipt.block);
  }
  return changeResult(input, before.config, settings, sent);
}

function merged(given: readonly Approval[], added: readonly Approval[]): readonly Approval[] {
  const keys = added.map(({ key }) => key);
  return [...given.filter(({ key }) => !keys.includes(key)), ...added].sort(byKey);
}

const isNotApproved = (error: unknown): error is CairnError =>
  error instanceof CairnError && error.code === 'NOT_APPROVED';

export async function applyConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const change = readChangeFile(fileIn(input));
  return await onChannel(input, change.settings.channel, session, async (channel) => {
    try {
      return await apply(change, channel, input, session);
    } catch (error) {
      if (!isNotApproved(error)) throw error;
      const sign = `"cairn channel config sign -f ${input.file}"`;
      const message = `${error.message} ${howToSign}, or let each of them run ${sign} first.`;
      throw cairnError('NOT_APPROVED', { channel: channel.name, message });
    }
  });
}

export async function diffConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const { settings } = readChangeFile(fileIn(input));
  return await onChannel(input, settings.channel, session, async (channel) => {
    const { config } = await channel.configuration();
    const differences = differencesOf(config, settings);
    return {
      json: { differences },
      text: differences.length === 0 ? 'No difference.' : differences,
    };
  });
}

/** Short, because signing works without a cluster. */
const LOOK_TIMEOUT_MS = 2_000;

async function signedDifferences(
  { settings, settledBy }: ChangeFile,
  input: ChannelInput,
  session: CommandSession,
): Promise<string[] | null> {
  const timeoutMs = Math.min(input.timeoutMs, LOOK_TIMEOUT_MS);
  try {
    return await onChannel({ ...input, timeoutMs }, settings.channel, session, async (channel) => {
      const before = await channel.configuration();
      if (before.settledBy === settledBy) return differencesOf(before.config, settings);
      throw cairnError('CONFIG_STALE', { channel: settings.channel });
    });
  } catch (error) {
    if (error instanceof CairnError && error.code === 'CONFIG_STALE') throw error;
    return null;
  }
}

/** Adds our signatures to the file, and drops those made before it was edited. */
export async function signConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const file = fileIn(input);
  const change = readChangeFile(file);
  const signers = loadSigners(input, session.clusterDir);
  if (signers.length === 0)
    throw usageError('--sign-with is missing: the seed of an administrator.');
  const differences = await signedDifferences(change, input, session);
  const outdated = findOutdatedApprovals(change.approvals, change, change.settings);
  const given = change.approvals.filter((approval) => !outdated.includes(approval));
  const approvals = merged(given, signApprovals(signers, change, change.settings));
  writeFileAtomically(file, formatChangeFile({ ...change, approvals }));
  const dropped = outdated.filter((old) => !approvals.some(({ key }) => key === old.key));
  const unknown = `No orderer answers, so the differences are not known: read ${file}.`;
  const keys = signers.map(keyOf).join(', ');
  return {
    json: { file, approvals, differences },
    text: [
      ...(differences ?? []).map((line) => `  ${line}`),
      `${tick} Signed as ${keys}: ${file} has ${formatCount(approvals.length, 'signature')}.`,
    ],
    notes: [
      ...(differences === null ? [unknown] : []),
      ...dropped.map(
        ({ key }) => `The change was edited after ${key} signed it: this signature is dropped.`,
      ),
    ],
  };
}

export async function editConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const name = channelIn(input);
  // No connection stays open while the person edits, which may take long.
  const { configuration: before, text } = await read(input, session);
  const file = {
    name: `${name}.yaml`,
    text,
    whatToDo: (path: string) => `apply it with "cairn channel config apply -f ${path}"`,
  };
  return await editUntilAccepted(session, file, (path, edited) =>
    onChannel(input, name, session, async (channel) => {
      const change = parseChange(path, edited);
      try {
        return await apply(change, channel, input, session);
      } catch (error) {
        if (!isNotApproved(error)) throw error;
        const kept = `${name}.change.yaml`;
        const approvals = allApprovals(change, before, input, session);
        writeFileAtomically(kept, formatChangeFile({ ...change, approvals }));
        const message = `${error.message} The change is kept in ${kept}: let others sign it with "cairn channel config sign", then apply it.`;
        // A result, because the person has nothing to correct.
        return { failure: refused(message) };
      }
    }),
  );
}

export const setFrozen = (input: ChannelInput, session: CommandSession, frozen: boolean) =>
  changeAtOnce(input, session, (settings) => ({ ...settings, frozen }));

export async function setNumbers(input: ChannelInput, session: CommandSession): Promise<Result> {
  const { numbers } = input;
  if (numbers !== undefined) {
    return await changeAtOnce(input, session, (settings) => withNumbers(settings, numbers));
  }
  throw usageError('The change is missing: "cairn channel config set batch.maxTransactions=500".');
}

async function changeAtOnce(
  input: ChannelInput,
  session: CommandSession,
  change: (settings: ChannelSettings) => ChannelSettings,
): Promise<Result> {
  return await onChannel(input, channelIn(input), session, async (channel) => {
    const sent = await sendChange(channel, change, input, session.clusterDir);
    if (sent.keptIn !== undefined) return keptResult(session, sent.keptIn);
    return changeResult(input, sent.before.config, sent.settings, sent);
  });
}
