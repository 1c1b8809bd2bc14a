/** Options and output shared by the commands that change a channel. */

import { type ChangeInput, changeChannel, remainingVoters, type SentChange } from '@cairn/cluster';
import type { ChannelSettings, Policies } from '@cairn/ledger';
import { formatCount } from '@cairn/toolkit';
import { z } from 'zod';
import type { CommandSession, Result, Session } from '../../../framework/command.ts';
import { type ConnectionInput, withAdministration } from '../../../framework/connection.ts';
import {
  argument,
  connectionOptions,
  optionalText,
  setting,
  text,
  toggle,
} from '../../../framework/options.ts';
import { typedCommand } from '../../../framework/typed-commands.ts';
import { showChannelState } from '../../../show-state.ts';
import { tick } from '../../../terminal/present.ts';
import { paint, warningLine } from '../../../terminal/terminal.ts';
import { indentLines, type Review, reviewChange, reviewDryRun } from './review.ts';

export const changeOptions = {
  signWith: setting(
    optionalText,
    'Comma-separated signing seed files of administrators, for a channel with an admin policy; default: the seed in --dir',
    { valueName: 'FILES' },
  ),
  dryRun: toggle('Show what would happen without changing anything'),
  force: toggle('Proceed even if too few voters are up; ordering may stop until they return'),
  detach: toggle('Do not wait for members to catch up and become voters'),
};

/** Only for commands that make a single change to a single channel. */
export const outOption = text(
  'Write the change to this file for other administrators to sign, instead of applying it',
  { excludes: 'dryRun', valueName: 'FILE' },
);

export const policyAction = argument(
  z.enum(['add', 'remove', 'list']),
  'Action: add, remove or list',
);

export const policyOptions = {
  signWith: changeOptions.signWith,
  dryRun: changeOptions.dryRun,
  out: outOption,
  ...connectionOptions,
};

export function describeSavedChange({ terminal }: Session, file: string, review: Review): Result {
  const next = `  to sign it    ${typedCommand(terminal, `cairn channel config sign -f ${file}`)}
  to apply it   ${typedCommand(terminal, `cairn channel config apply -f ${file}`)}`;
  return {
    json: { file, ...review.json },
    text: [...indentLines(review.effects), `${tick} Wrote the change to ${file}.`, next],
    notes: review.notes,
  };
}

/** Returns null if the change was sent instead of written to a file. */
export function savedChangeResult(session: CommandSession, sent: SentChange): Result | null {
  const { before, settings, saved, unwritten } = sent;
  if (unwritten !== undefined) session.terminal.note(warningLine(`${unwritten} was not written.`));
  if (saved === undefined) return null;
  const review = reviewChange(session.clusterDir, before.config, settings, saved.approvals);
  return describeSavedChange(session, saved.file, review);
}

/** Lists what remains to be done after a change, or what a dry run did not check. */
export function changeNotes(sent: SentChange): string[] {
  const { isUnsigned, isPreview, settings, awaitingConsent } = sent;
  if (isUnsigned)
    return ['The dry run sent no signatures, so the leader checked neither them nor the quorum.'];
  if (isPreview) return [];
  // Another owner runs this command. In quotation marks, it would get the reader's path and --dir.
  const command = `cairn channel join -f ${settings.channel}.genesis`;
  return [
    ...awaitingConsent.map((name) => `${name} joins once its owner runs: ${command}`),
    ...remainingVoters(sent).map((name) => `${name} still votes until then.`),
  ];
}

interface PolicyInput extends ConnectionInput, ChangeInput {
  readonly action: 'add' | 'remove' | 'list';
  readonly channel: string;
}

export const withPolicies = (
  input: PolicyInput,
  session: Session,
  next: (policies: Policies) => Policies,
  resultOf: (policies: Policies) => Result,
): Promise<Result> =>
  withAdministration(input, session, async (connected) => {
    if (input.action === 'list') {
      return await showChannelState(input.channel, connected, ({ config }) =>
        resultOf(config.policies),
      );
    }
    const change = (before: ChannelSettings) => ({ ...before, policies: next(before.policies) });
    const sent = await changeChannel(input.channel, change, input, connected);
    const saved = savedChangeResult(connected, sent);
    if (saved !== null) return saved;
    const notes = [...reviewDryRun(connected.clusterDir, sent), ...changeNotes(sent)];
    return { ...resultOf(sent.settings.policies), notes };
  });

export function describeFaultTolerance({ members }: ChannelSettings): string {
  const voters = members.filter(({ role }) => role === 'voter').length;
  const spare = Math.floor((voters - 1) / 2);
  const count = formatCount(voters, 'voter');
  return spare === 0
    ? warningLine(`${count}: any failure stops ordering; 3 voters tolerate one failure`)
    : paint('dim', `${count}: ordering continues with up to ${spare} down`);
}
