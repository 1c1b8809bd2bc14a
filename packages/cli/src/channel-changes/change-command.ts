/** The options and the output that are shared by the commands that change a channel. */

import { type ChangeInput, sendChange } from '@cairn/cluster';
import type { ChannelSettings, Policies } from '@cairn/ledger';
import { formatCount } from '@cairn/toolkit';
import type { Result, Session } from '../command.ts';
import { type ConnectionInput, withAdministration } from '../connection.ts';
import { optionalText, setting, text, toggle } from '../options.ts';
import { tick } from '../present.ts';
import { paint } from '../terminal.ts';
import { typedCommand } from '../typed-commands.ts';

export const changeOptions = {
  signWith: setting(
    optionalText,
    "Administrators' signing seeds, separated by commas, for a channel with a policy; default: the one in --dir",
  ),
  dryRun: toggle('Only say what would happen'),
  force: toggle('Also if too few voters are up: ordering may stop until they are'),
  detach: toggle('Do not wait until the members have their votes'),
};

/** Only for commands that make one change of one channel. */
export const outOption = text(
  'Write the change to this file instead, for other administrators to sign',
);

export function keptResult({ terminal }: Session, file: string): Result {
  const next = `  others sign it   ${typedCommand(terminal, `cairn channel config sign -f ${file}`)}
  one applies it   ${typedCommand(terminal, `cairn channel config apply -f ${file}`)}`;
  return {
    json: { file },
    text: [`${tick} ${file} contains the change.`, next],
  };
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
  withAdministration(input, session, async ({ client, clusterDir }) => {
    const channel = client.channel(input.channel);
    if (input.action === 'list') {
      const { config } = await channel.configuration();
      return resultOf(config.policies);
    }
    const { keptIn, settings } = await sendChange(
      channel,
      (before) => ({ ...before, policies: next(before.policies) }),
      input,
      clusterDir,
    );
    return keptIn === undefined ? resultOf(settings.policies) : keptResult(session, keptIn);
  });

export function toleranceOf({ members }: ChannelSettings): string {
  const voters = members.filter(({ role }) => role === 'voter').length;
  const spare = Math.floor((voters - 1) / 2);
  return spare === 0
    ? paint(
        'yellow',
        `! ${formatCount(voters, 'voter')}: the next failure stops ordering; 3 tolerate one`,
      )
    : paint(
        'dim',
        `${formatCount(voters, 'voter')}: ordering goes on while up to ${spare} are down`,
      );
}
