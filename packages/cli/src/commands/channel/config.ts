/** `cairn channel config`, `freeze` and `unfreeze`: change the settings of a running channel. */

import { existsSync } from 'node:fs';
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
import { type CommandSession, observerOf, type Result } from '@cairn/command';
import { savedChangeResult } from '@cairn/command/change-command';
import { type ConnectionInput, withAdministration } from '@cairn/command/connection';
import { showConfiguration } from '@cairn/command/current-configuration';
import { differencesOf } from '@cairn/command/differences';
import { tick } from '@cairn/command/present';
import { type Approval, approversOf, type ChannelSettings } from '@cairn/ledger';
import { writeFile, writeOutput } from '@cairn/platform/files';
import { describeFailure, formatCount, refused, usageError } from '@cairn/toolkit';
import { CairnError, cairnError } from '@cairn/transport';
import { editUntilAccepted } from '../../channel-changes/editor.ts';
import { withNumericSettings } from '../../channel-changes/set.ts';

export interface ChannelInput extends ConnectionInput, ChangeInput {
  readonly file?: string | undefined;
  readonly channel?: string | undefined;
  /** The assignments for `config set`. */
  readonly numbers?: string | undefined;
  readonly detach: boolean;
}

export function channelIn({ channel }: Pick<ChannelInput, 'channel'>): string {
  if (channel !== undefined) return channel;
  throw usageError('--channel is missing. See "cairn channel --help".');
}

function requireFile({ file }: ChannelInput): string {
  if (file !== undefined) return file;
  throw usageError(
    '--file is missing. Use "cairn channel config show" to print a file that you can edit.',
  );
}

const onChannel = <T>(
  input: ChannelInput,
  name: string,
  session: CommandSession,
  work: (channel: ChannelClient) => Promise<T>,
): Promise<T> => withAdministration(input, session, ({ client }) => work(client.channel(name)));

function formatSettings(
  input: ChannelInput,
  session: CommandSession,
  channel: ChannelClient,
  configuration: Configuration,
): string {
  // Show the administrator's own key, which is needed to write a policy.
  const [ownKey] = loadSigners(input, session.clusterDir).map(keyOf);
  return formatChangeFile(changeFileOf(configuration, channel.channelId!), ownKey);
}

export const showConfig = (input: ChannelInput, session: CommandSession): Promise<Result> =>
  onChannel(input, channelIn(input), session, (channel) =>
    showConfiguration(channel, (json) => ({
      json,
      text: formatSettings(input, session, channel, json).trimEnd(),
    })),
  );

function changeResult(
  { dryRun }: ChannelInput,
  before: ChannelSettings,
  after: ChannelSettings,
  { receipt, isUnchanged }: Pick<SentChange, 'receipt' | 'isUnchanged'>,
): Result {
  const differences = isUnchanged ? [] : differencesOf(before, after);
  const done = receipt === null ? 'would be accepted' : `took effect in block ${receipt.block}`;
  const text = isUnchanged
    ? `${tick} ${after.channel} already has these settings, so nothing was changed.`
    : [
        ...differences.map((line) => `  ${line}`),
        `${tick} The change to ${after.channel} ${done}.`,
      ];
  return { json: { ...receipt, dryRun, differences }, text };
}

/** Collects the approvals for a change. Throws if the change was edited after someone signed it. */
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
      `The change was edited after ${outdated.key} signed it. Have it signed again with "cairn channel config sign".`,
    );
  }
  // A channel without an admin policy needs no signatures and rejects any that are sent.
  if (approversOf(before.config, settings).length === 0) return [];
  const signers = loadApprovers(input, session.clusterDir, before, settings);
  return merged(signApprovals(signers, change, settings), approvals);
}

/** Applies a change. Fails if the settings have changed since the file was written. */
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
  const change = readChangeFile(requireFile(input));
  return await onChannel(input, change.settings.channel, session, async (channel) => {
    try {
      return await apply(change, channel, input, session);
    } catch (error) {
      if (!isNotApproved(error)) throw error;
      const sign = `"cairn channel config sign -f ${input.file}"`;
      const message = `${error.message} ${howToSign}, or have each administrator run ${sign} first.`;
      throw cairnError('NOT_APPROVED', { channel: channel.name, message });
    }
  });
}

export async function diffConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const { settings } = readChangeFile(requireFile(input));
  return await onChannel(input, settings.channel, session, (channel) =>
    showConfiguration(channel, ({ config }) => {
      const differences = differencesOf(config, settings);
      const text = differences.length === 0 ? 'No differences.' : differences;
      return { json: { differences }, text };
    }),
  );
}

/** The timeout is short because signing also works offline. */
const DIFF_TIMEOUT_MS = 2_000;

async function signedDifferences(
  { settings, settledBy }: ChangeFile,
  input: ChannelInput,
  session: CommandSession,
): Promise<string[] | null> {
  const timeoutMs = Math.min(input.timeoutMs, DIFF_TIMEOUT_MS);
  try {
    return await onChannel({ ...input, timeoutMs }, settings.channel, session, async (channel) => {
      const before = await channel.configuration();
      if (before.settledBy === settledBy) return differencesOf(before.config, settings);
      // Without a leader, the orderer may be the one that is out of date.
      if (!before.confirmed) return null;
      throw cairnError('CONFIG_STALE', { channel: settings.channel });
    });
  } catch (error) {
    if (error instanceof CairnError && error.code === 'CONFIG_STALE') throw error;
    session.terminal.note(`cairn: ${describeFailure(error).message}`);
    return null;
  }
}

/** Adds the local signatures to the file, and drops any that predate the last edit. */
export async function signConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const file = requireFile(input);
  const change = readChangeFile(file);
  const signers = loadSigners(input, session.clusterDir);
  if (signers.length === 0)
    throw usageError('--sign-with is missing: specify the seed file of an administrator.');
  const differences = await signedDifferences(change, input, session);
  const outdated = findOutdatedApprovals(change.approvals, change, change.settings);
  const given = change.approvals.filter((approval) => !outdated.includes(approval));
  const approvals = merged(given, signApprovals(signers, change, change.settings));
  writeOutput(file, formatChangeFile({ ...change, approvals }));
  const dropped = outdated.filter((old) => !approvals.some(({ key }) => key === old.key));
  const unknown = `The current settings are unavailable, so the differences cannot be shown. Review ${file} yourself.`;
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
        ({ key }) => `The change was edited after ${key} signed it, so that signature was dropped.`,
      ),
    ],
  };
}

export async function editConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const name = channelIn(input);
  // Editing can take a long time, so no connection is kept open.
  const { before, text } = await onChannel(input, name, session, async (channel) => {
    const before = await channel.configuration();
    return { before, text: formatSettings(input, session, channel, before) };
  });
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
        // An earlier change may still be collecting signatures.
        let kept = `${name}.change.yaml`;
        for (let count = 2; existsSync(kept); count++) kept = `${name}.change-${count}.yaml`;
        const approvals = allApprovals(change, before, input, session);
        writeFile(kept, formatChangeFile({ ...change, approvals }));
        const message = `${error.message} The change is saved in ${kept}. Have the others sign it with "cairn channel config sign", then apply it.`;
        // Return the error instead of throwing it, because there is nothing to fix in the editor.
        return { failure: refused(message) };
      }
    }),
  );
}

export const setFrozen = (input: ChannelInput, session: CommandSession, frozen: boolean) =>
  changeSettings(input, session, (settings) => ({ ...settings, frozen }));

export async function setNumbers(input: ChannelInput, session: CommandSession): Promise<Result> {
  const { numbers } = input;
  if (numbers !== undefined) {
    return await changeSettings(input, session, (settings) =>
      withNumericSettings(settings, numbers),
    );
  }
  throw usageError(
    'Specify a setting to change, for example "cairn channel config set batch.maxTransactions=500".',
  );
}

async function changeSettings(
  input: ChannelInput,
  session: CommandSession,
  change: (settings: ChannelSettings) => ChannelSettings,
): Promise<Result> {
  return await onChannel(input, channelIn(input), session, async (channel) => {
    const sent = await sendChange(channel, change, input, session.clusterDir);
    if (sent.keptIn !== undefined) return savedChangeResult(session, sent.keptIn);
    return changeResult(input, sent.before.config, sent.settings, sent);
  });
}
