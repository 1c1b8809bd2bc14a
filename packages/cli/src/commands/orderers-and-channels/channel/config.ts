/** `cairn channel config`, `freeze` and `unfreeze`: change the settings of a running channel. */

import { existsSync } from 'node:fs';
import {
  allApprovals,
  applyFileChange,
  type ChangeFile,
  type ChangeInput,
  changeChannel,
  createQueries,
  differencesOf,
  ELECTION_WAIT_MS,
  formatChangeFile,
  type KnownState,
  keyOf,
  loadSigners,
  mergeApprovals,
  organizationOf,
  parseChange,
  planFileChange,
  readBaseSettings,
  readChangeFile,
  readConfirmedState,
  requireEnoughApprovals,
  type SentChange,
  signApprovals,
  signingAdvice,
  validApprovals,
  warnAboutChange,
  withNumericSettings,
} from '@cairn/cluster';
import { type Approval, type ChannelSettings, type Signer, settingsOf } from '@cairn/ledger';
import { writeFile, writeOutput } from '@cairn/platform/files';
import { describeFailure, formatCount, rejected, usageError } from '@cairn/toolkit';
import { CairnError, cairnError } from '@cairn/transport';
import { editUntilAccepted } from '../../../editor.ts';
import type { CommandSession, Result } from '../../../framework/command.ts';
import { confirm } from '../../../framework/confirm.ts';
import type { ConnectedSession } from '../../../framework/connection.ts';
import { type ConnectionInput, withAdministration } from '../../../framework/connection.ts';
import { showChannelState } from '../../../show-state.ts';
import { tick } from '../../../terminal/present.ts';
import { warningLine } from '../../../terminal/terminal.ts';
import { changeNotes, describeSavedChange, savedChangeResult } from './change.ts';
import { KeyOwners } from './key-owners.ts';
import { indentLines, type Review, reviewChange } from './review.ts';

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
  throw usageError('--channel is missing. Specify the channel with -c NAME.');
}

function requireFile({ file }: ChannelInput): string {
  if (file !== undefined) return file;
  throw usageError(
    '--file is missing. Use "cairn channel config show" to print a file that you can edit.',
  );
}

type ChannelSession = ConnectedSession<ChannelInput>;

function formatSettings(
  { channelId, settledBy, config }: KnownState,
  session: ChannelSession,
): string {
  // Show the administrator's own key, which is needed to write a policy.
  const [ownKey] = loadSigners(session.input, session.clusterDir).map(keyOf);
  const text = formatChangeFile(
    { channelId, settledBy, approvals: [], settings: settingsOf(config) },
    ownKey,
  );
  const owners = KeyOwners.readable(session.clusterDir);
  if (owners.organizations.length === 0) return text;
  return text.replace(/(?<=^ *(?:- |key: ))U[A-Z2-7]{55}$/gm, (key) =>
    owners.describe(key).replace(' ', ' # '),
  );
}

export function showConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const channel = channelIn(input);
  return withAdministration(input, session, (open) =>
    showChannelState(channel, open, (state) => {
      const { block, settledBy, config, kind } = state;
      const json = { block, settledBy, config, confirmed: kind === 'confirmed' };
      return { json, text: formatSettings(state, open).trimEnd() };
    }),
  );
}

function changeResult({ dryRun }: ChannelInput, sent: SentChange, owners: KeyOwners): Result {
  const { before, settings: after, receipt, isUnchanged, isUnsigned, warnings } = sent;
  const differences = isUnchanged ? [] : differencesOf(before.config, after);
  const conclusion = isUnsigned ? 'is valid' : 'would be accepted';
  const took = receipt?.duplicate ? 'already took' : 'took';
  const done = receipt === null ? conclusion : `${took} effect in block ${receipt.block}`;
  const text = isUnchanged
    ? `${tick} ${after.channel} already has these settings, so nothing was changed.`
    : [
        ...indentLines(owners.annotate(differences)),
        `${tick} The change to ${after.channel} ${done}.`,
      ];
  return { json: { ...receipt, dryRun, differences, warnings }, text, notes: changeNotes(sent) };
}

/** Adds the warnings about writers to a dry run for which no review was shown. */
function unreviewedResult(input: ChannelInput, sent: SentChange, owners: KeyOwners): Result {
  const result = changeResult(input, sent, owners);
  if (!sent.isPreview) return result;
  const warnings = owners.writerWarnings(sent.before.config, sent.settings).map(warningLine);
  return { ...result, notes: [...warnings, ...(result.notes ?? [])] };
}

async function apply(change: ChangeFile, session: ChannelSession): Promise<Result> {
  const { clusterDir, input, terminal } = session;
  const plan = await planFileChange(change, input, createQueries(session));
  const { before, settings, given, approvals } = plan;
  const added = approvals.filter(({ key }) => !given.some((each) => each.key === key));
  if (plan.needsReview) {
    const { effects, notes } = reviewChange(clusterDir, before.config, settings, given);
    terminal.note([...indentLines(effects), ...notes].join('\n'));
    requireEnoughApprovals(plan);
    const loss = 'Applying this change adds your signature to it.';
    if (added.length > 0 && !input.dryRun)
      await confirm(session, { loss, word: settings.channel, yes: input.yes });
  }
  const owners = new KeyOwners(clusterDir);
  const sent = await applyFileChange(plan, input, session);
  const result = (plan.needsReview ? changeResult : unreviewedResult)(input, sent, owners);
  if (sent.receipt === null) return result;
  const notes = [...added.map(({ key }) => `Signed as ${key}.`), ...changeNotes(sent)];
  const deletion = `To delete your copies of the blocks, run "cairn channel remove -c ${settings.channel}".`;
  return { ...result, notes: settings.removed ? [...notes, deletion] : notes };
}

const isNotApproved = (error: unknown): error is CairnError =>
  error instanceof CairnError && error.code === 'NOT_APPROVED';

export async function applyConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const change = readChangeFile(requireFile(input));
  const { channel } = change.settings;
  return await withAdministration(input, session, (open) =>
    apply(change, open).catch((error: unknown) => {
      if (!isNotApproved(error)) throw error;
      const sign = `"cairn channel config sign -f ${input.file}"`;
      // Organizations do not share their seeds.
      const how =
        organizationOf(session.clusterDir) === null ? `${signingAdvice}, or have` : 'Have';
      const message = `${error.message} ${how} each administrator run ${sign} first.`;
      throw cairnError('NOT_APPROVED', { channel, message });
    }),
  );
}

export async function diffConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const file = requireFile(input);
  const change = readChangeFile(file);
  const { settings } = change;
  return await withAdministration(input, session, (open) =>
    showChannelState(settings.channel, open, async (state) => {
      const { channel, config, settledBy } = state;
      if (state.kind === 'confirmed') await warnAboutChange(state, settings, open);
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

/** Signing also works offline, so a failure to connect is only a warning. */
async function readBaseIfOnline(
  change: ChangeFile,
  input: ChannelInput,
  session: CommandSession,
): Promise<ChannelSettings | null> {
  const timeoutMs = Math.min(input.timeoutMs, ELECTION_WAIT_MS);
  try {
    return await withAdministration({ ...input, timeoutMs }, session, (open) =>
      readBaseSettings(change, open),
    );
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
  const text = [...indentLines(effects), done];
  return { json: { file, approvals, ...json, ...fields }, text, notes };
}

/** Adds the local signatures to the file, and drops any that predate the last edit. */
export async function signConfig(input: ChannelInput, session: CommandSession): Promise<Result> {
  const file = requireFile(input);
  const change = readChangeFile(file);
  const { settings } = change;
  const signers = requireSigners(input, session);
  const base = await readBaseIfOnline(change, input, session);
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
  const { before, text } = await withAdministration(input, session, async (open) => {
    const before = await readConfirmedState(name, open);
    return { before, text: formatSettings(before, open) };
  });
  const whatToDo = (path: string) => `apply it with "cairn channel config apply -f ${path}"`;
  return await editUntilAccepted(
    session,
    { name: `${name}.yaml`, text, whatToDo },
    (path, edited) =>
      // The user wrote this change, so signing it needs no confirmation.
      withAdministration({ ...input, yes: true }, session, async (open) => {
        const change = parseChange(path, edited);
        session.effects?.advise(`To finish, take the saved edit and ${whatToDo(path)}.`);
        if (typeof input.out === 'string') {
          await warnAboutChange(before, change.settings, open);
          const approvals = allApprovals(change, before, input, open.clusterDir);
          writeOutput(input.out, formatChangeFile({ ...change, approvals }));
          const review = reviewChange(
            session.clusterDir,
            before.config,
            change.settings,
            approvals,
          );
          return describeSavedChange(session, input.out, review);
        }
        return await apply(change, open).catch((error: unknown) => {
          if (!isNotApproved(error)) throw error;
          // An earlier change may still be collecting signatures.
          let kept = `${name}.change.yaml`;
          for (let count = 2; existsSync(kept); count++) kept = `${name}.change-${count}.yaml`;
          const approvals = allApprovals(change, before, input, open.clusterDir);
          writeFile(kept, formatChangeFile({ ...change, approvals }));
          const message = `${error.message} The change is saved in ${kept}. Have the others sign it with "cairn channel config sign", then apply it.`;
          // Return the error instead of throwing it, because there is nothing to fix in the editor.
          return { failure: rejected(message) };
        });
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
  const channel = channelIn(input);
  const sent = await withAdministration(input, session, (open) =>
    changeChannel(channel, change, input, open),
  );
  const saved = savedChangeResult(session, sent);
  return saved ?? unreviewedResult(input, sent, new KeyOwners(session.clusterDir));
}
