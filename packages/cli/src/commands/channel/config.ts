/** `cairn channel config`, `freeze` and `unfreeze`: change the settings of a running channel. */

import { existsSync } from 'node:fs';
import type { ChannelClient, Configuration } from '@cairn/client';
import {
  announceTo,
  type ChangeFile,
  type ChangeInput,
  changeFileOf,
  configureIfChanged,
  differencesOf,
  findOutdatedApprovals,
  formatChangeFile,
  howToSign,
  isForeignOrderer,
  keyOf,
  loadApprovers,
  loadSigners,
  mergeApprovals,
  organizationOf,
  parseChange,
  readChangeFile,
  type SentChange,
  sendChange,
  signApprovals,
  waitForMembership,
  withNumericSettings,
} from '@cairn/cluster';
import { type CommandSession, observerOf, type Result } from '@cairn/command';
import {
  addedMembers,
  describeForeignJoins,
  dryRunNotes,
  savedChangeResult,
  savedFileResult,
} from '@cairn/command/change-command';
import { confirm } from '@cairn/command/confirm';
import type { ConnectedSession } from '@cairn/command/connection';
import { type ConnectionInput, withAdministration } from '@cairn/command/connection';
import { tick } from '@cairn/command/present';
import { indented, type Review, reviewChange } from '@cairn/command/review';
import { showChannelState } from '@cairn/command/show-state';
import {
  type Approval,
  approversOf,
  type ChannelSettings,
  type Signer,
  sameSettings,
} from '@cairn/ledger';
import { writeFile, writeOutput } from '@cairn/platform/files';
import { describeFailure, formatCount, refused, usageError } from '@cairn/toolkit';
import { CairnError, cairnError } from '@cairn/transport';
import { editUntilAccepted } from '../../editor.ts';

export interface ChannelInput extends ConnectionInput, ChangeInput {
  readonly file?: string | undefined;
  readonly channel?: string | undefined;
  /** The assignments for `config set`. */
  readonly numbers?: string | undefined;
  readonly detach: boolean;
  readonly yes: boolean;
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

interface ChannelSession extends ConnectedSession<ChannelInput> {
  readonly channel: ChannelClient;
}

const onChannel = <T>(
  input: ChannelInput,
  name: string,
  session: CommandSession,
  work: (session: ChannelSession) => Promise<T>,
): Promise<T> =>
  withAdministration(input, session, (open) =>
    work({ ...open, channel: open.client.channel(name) }),
  );

function formatSettings(configuration: Configuration, session: ChannelSession): string {
  // Show the administrator's own key, which is needed to write a policy.
  const [ownKey] = loadSigners(session.input, session.clusterDir).map(keyOf);
  return formatChangeFile(changeFileOf(configuration, session.channel.channelId!), ownKey);
}

export const showConfig = (input: ChannelInput, session: CommandSession): Promise<Result> =>
  onChannel(input, channelIn(input), session, (open) =>
    showChannelState(open.channel.name, open, ({ block, settledBy, config, kind }) => {
      const json = { block, settledBy, config, confirmed: kind === 'confirmed' };
      return { json, text: formatSettings(json, open).trimEnd() };
    }),
  );

function changeResult(
  { dryRun }: ChannelInput,
  before: ChannelSettings,
  after: ChannelSettings,
  sent: Pick<SentChange, 'receipt' | 'isUnchanged' | 'isUnsigned'>,
): Result {
  const { receipt, isUnchanged, isUnsigned } = sent;
  const differences = isUnchanged ? [] : differencesOf(before, after);
  const verdict = isUnsigned ? 'is valid' : 'would be accepted';
  const took = receipt?.duplicate ? 'already took' : 'took';
  const done = receipt === null ? verdict : `${took} effect in block ${receipt.block}`;
  const text = isUnchanged
    ? `${tick} ${after.channel} already has these settings, so nothing was changed.`
    : [...indented(differences), `${tick} The change to ${after.channel} ${done}.`];
  return { json: { ...receipt, dryRun, differences }, text, notes: dryRunNotes(sent) };
}

/** Returns the approvals that count. Throws if the change was edited after someone signed it. */
function approvalsIn(change: ChangeFile, { config }: Configuration): Approval[] {
  const { approvals, settings } = change;
  const [outdated] = findOutdatedApprovals(change);
  if (outdated !== undefined) {
    throw refused(
      `The change was edited after ${outdated.key} signed it. Have it signed again with "cairn channel config sign".`,
    );
  }
  // The channel rejects a change that carries any other signature.
  const approvers = approversOf(config, settings);
  return approvals.filter(({ key }) => approvers.includes(key));
}

/** Returns the file's approvals together with the local ones. */
function allApprovals(
  change: ChangeFile,
  before: Configuration,
  session: ChannelSession,
): Approval[] {
  const signers = loadApprovers(session.input, session.clusterDir, before, change.settings);
  const given = approvalsIn(change, before);
  return mergeApprovals(given, signApprovals(signers, change, change.settings));
}

/**
 * Returns the approvals to send. In an organization, the file may come from someone else, so the
 * local signature is added only if it completes the approvals, and only after confirmation. A
 * single owner is not prompted, because scripts rely on that.
 */
async function approvalsToSend(
  change: ChangeFile,
  before: Configuration,
  session: ChannelSession,
): Promise<Approval[]> {
  const { clusterDir, terminal, input } = session;
  const { settings } = change;
  const all = allApprovals(change, before, session);
  if (organizationOf(clusterDir) === null) return all;
  const given = mergeApprovals(approvalsIn(change, before), []);
  // The leader reports a stale file, or repeats the receipt if the file was already applied.
  if (before.settledBy !== change.settledBy) return given;
  const reviewWith = (approvals: Approval[]) =>
    reviewChange(clusterDir, before.config, settings, approvals);
  const { effects, notes, json } = reviewWith(given);
  if (effects.length === 0 && !input.force) return given;
  terminal.note([...indented(effects), ...notes].join('\n'));
  if (json.missing === 0) return given;
  const { missing } = reviewWith(all).json;
  if (missing > 0) {
    const message = `The change needs ${formatCount(missing, 'more signature')} from other administrators.`;
    throw cairnError('NOT_APPROVED', { channel: settings.channel, message });
  }
  const loss = 'Applying this change adds your signature to it.';
  await confirm(session, { loss, word: settings.channel, yes: input.yes || input.dryRun === true });
  return all;
}

/** Applies a change. Fails if the settings have changed since the file was written. */
async function apply(change: ChangeFile, session: ChannelSession): Promise<Result> {
  const { channel, clusterDir, input, terminal } = session;
  const { dryRun, force } = input;
  const { settledBy, settings } = change;
  const before = await channel.configuration();
  const approvals = await approvalsToSend(change, before, session);
  const options = { settledBy, approvals, dryRun, force };
  const sent = await configureIfChanged(channel, settings, options, clusterDir);
  // The leader repeats the receipt of a change, even after later changes have undone it.
  const { receipt } = sent;
  const isRepeated = receipt?.duplicate === true && receipt.block <= before.block;
  if (isRepeated && !sameSettings(before.config, settings)) {
    const message = `This change took effect in block ${receipt.block}, but the settings of ${channel.name} have changed again since. Nothing was changed now. Write a new change.`;
    throw cairnError('CONFIG_STALE', { channel: channel.name, message });
  }
  const result = changeResult(input, before.config, settings, sent);
  if (receipt === null) return result;
  // Another organization may have written the file, or the orderer may have restarted since.
  const joining = organizationOf(clusterDir) === null ? [] : addedMembers(before.config, settings);
  for (const name of joining) {
    if (isForeignOrderer(clusterDir, name)) continue;
    await announceTo(name, channel, session).catch((error: unknown) =>
      terminal.note(`cairn: ${describeFailure(error).message} Then run "cairn channel join".`),
    );
  }
  const joins = describeForeignJoins(clusterDir, before.config, settings);
  if (!input.detach && joins.length === 0) {
    await waitForMembership(channel, observerOf(session), receipt.block);
  }
  const added = approvals.filter(({ key }) => !change.approvals.some((each) => each.key === key));
  const notes = [...added.map(({ key }) => `Signed as ${key}.`), ...joins];
  const deletion = `To delete your copies of the blocks, run "cairn channel remove -c ${channel.name}".`;
  return { ...result, notes: settings.removed ? [...notes, deletion] : notes };
}

const isNotApproved = (error: unknown): error is CairnError =>
  error instanceof CairnError && error.code === 'NOT_APPROVED';

export async function applyConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const change = readChangeFile(requireFile(input));
  const { channel } = change.settings;
  return await onChannel(input, channel, session, (open) =>
    apply(change, open).catch((error: unknown) => {
      if (!isNotApproved(error)) throw error;
      const sign = `"cairn channel config sign -f ${input.file}"`;
      // Organizations do not share their seeds.
      const how = organizationOf(session.clusterDir) === null ? `${howToSign}, or have` : 'Have';
      const message = `${error.message} ${how} each administrator run ${sign} first.`;
      throw cairnError('NOT_APPROVED', { channel, message });
    }),
  );
}

function validApprovals(change: ChangeFile): Approval[] {
  const outdated = findOutdatedApprovals(change);
  return change.approvals.filter((approval) => !outdated.includes(approval));
}

export async function diffConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const file = requireFile(input);
  const change = readChangeFile(file);
  const { settings } = change;
  return await onChannel(input, settings.channel, session, (open) =>
    showChannelState(settings.channel, open, ({ channel, config, settledBy }) => {
      const valid = validApprovals(change);
      const { effects, notes, json } = reviewChange(session.clusterDir, config, settings, valid);
      const isStale = settledBy !== change.settledBy;
      const stale = `${file} is stale: the settings of ${channel} have changed since it was written.`;
      return {
        json: { differences: differencesOf(config, settings), isStale, ...json },
        text: effects.length === 0 ? 'No differences.' : effects,
        notes: isStale ? [stale] : notes,
      };
    }),
  );
}

/** The timeout is short because signing also works offline. */
const DIFF_TIMEOUT_MS = 2_000;

/** Returns the settings that the change is based on, or null if they are unavailable. */
async function readBaseSettings(
  change: ChangeFile,
  input: ChannelInput,
  session: CommandSession,
): Promise<ChannelSettings | null> {
  const { channel } = change.settings;
  const timeoutMs = Math.min(input.timeoutMs, DIFF_TIMEOUT_MS);
  try {
    return await onChannel({ ...input, timeoutMs }, channel, session, async (open) => {
      const before = await open.channel.configuration();
      if (before.settledBy === change.settledBy) return before.config;
      // Without a leader, the orderer may be the one that is out of date.
      if (!before.confirmed) return null;
      throw cairnError('CONFIG_STALE', { channel });
    });
  } catch (error) {
    if (error instanceof CairnError && error.code === 'CONFIG_STALE') throw error;
    session.terminal.note(`cairn: ${describeFailure(error).message}`);
    return null;
  }
}

export function requireSigners(input: ChannelInput, { clusterDir }: CommandSession): Signer[] {
  const signers = loadSigners(input, clusterDir);
  if (signers.length > 0) return signers;
  throw usageError('--sign-with is missing: specify the seed file of an administrator.');
}

export function signedResult(
  file: string,
  signers: readonly Signer[],
  approvals: readonly Approval[],
  { effects, notes, json }: Review,
  fields: object,
): Result {
  const done = `${tick} Signed as ${signers.map(keyOf).join(', ')}: ${file} has ${formatCount(approvals.length, 'signature')}.`;
  const text = [...indented(effects), done];
  return { json: { file, approvals, ...json, ...fields }, text, notes };
}

/** Adds the local signatures to the file, and drops any that predate the last edit. */
export async function signConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const file = requireFile(input);
  const change = readChangeFile(file);
  const { settings } = change;
  const signers = requireSigners(input, session);
  const base = await readBaseSettings(change, input, session);
  const signed = signApprovals(signers, change, settings);
  const approvals = mergeApprovals(validApprovals(change), signed);
  const review = reviewChange(session.clusterDir, base ?? settings, settings, approvals);
  writeOutput(file, formatChangeFile({ ...change, approvals }));
  const dropped = change.approvals.filter((old) => !approvals.some(({ key }) => key === old.key));
  const unknown = `The current settings are unavailable, so the differences cannot be shown, and signatures were counted against the file's own policy. Review ${file} yourself.`;
  const notes = [...review.notes, ...(base === null ? [unknown] : [])];
  for (const { key } of dropped) {
    notes.push(`The change was edited after ${key} signed it, so that signature was dropped.`);
  }
  const differences = base && differencesOf(base, settings);
  return signedResult(file, signers, approvals, { ...review, notes }, { differences });
}

export async function editConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const name = channelIn(input);
  // Editing can take a long time, so no connection is kept open.
  const { before, text } = await onChannel(input, name, session, async (open) => {
    const before = await open.channel.configuration();
    return { before, text: formatSettings(before, open) };
  });
  const whatToDo = (path: string) => `apply it with "cairn channel config apply -f ${path}"`;
  return await editUntilAccepted(
    session,
    { name: `${name}.yaml`, text, whatToDo },
    (path, edited) =>
      // The user wrote this change, so signing it needs no confirmation.
      onChannel({ ...input, yes: true }, name, session, async (open) => {
        const change = parseChange(path, edited);
        if (typeof input.out === 'string') {
          const approvals = allApprovals(change, before, open);
          writeOutput(input.out, formatChangeFile({ ...change, approvals }));
          const review = reviewChange(
            session.clusterDir,
            before.config,
            change.settings,
            approvals,
          );
          return savedFileResult(session, input.out, review);
        }
        return await apply(change, open).catch((error: unknown) => {
          if (!isNotApproved(error)) throw error;
          // An earlier change may still be collecting signatures.
          let kept = `${name}.change.yaml`;
          for (let count = 2; existsSync(kept); count++) kept = `${name}.change-${count}.yaml`;
          const approvals = allApprovals(change, before, open);
          writeFile(kept, formatChangeFile({ ...change, approvals }));
          const message = `${error.message} The change is saved in ${kept}. Have the others sign it with "cairn channel config sign", then apply it.`;
          // Return the error instead of throwing it, because there is nothing to fix in the editor.
          return { failure: refused(message) };
        });
      }),
  );
}

export const setFrozen = (input: ChannelInput, session: CommandSession, frozen: boolean) =>
  changeSettings(input, session, (settings) => ({ ...settings, frozen }));

export async function setNumbers(input: ChannelInput, session: CommandSession): Promise<Result> {
  const { numbers } = input;
  const change = (settings: ChannelSettings) => withNumericSettings(settings, numbers!);
  if (numbers !== undefined) return await changeSettings(input, session, change);
  throw usageError(
    'Specify a setting to change, for example "cairn channel config set batch.maxTransactions=500".',
  );
}

async function changeSettings(
  input: ChannelInput,
  session: CommandSession,
  change: (settings: ChannelSettings) => ChannelSettings,
): Promise<Result> {
  const sent = await onChannel(input, channelIn(input), session, ({ channel, clusterDir }) =>
    sendChange(channel, change, input, clusterDir),
  );
  const saved = savedChangeResult(session, sent);
  return saved ?? changeResult(input, sent.before.config, sent.settings, sent);
}
