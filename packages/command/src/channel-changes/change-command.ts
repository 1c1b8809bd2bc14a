/** Options and output shared by the commands that change a channel. */

import { type ChangeInput, sendChange } from '@cairn/cluster';
import type { ChannelSettings, Policies } from '@cairn/ledger';
import { formatCount } from '@cairn/toolkit';
import { z } from 'zod';
import type { Result, Session } from '../command.ts';
import { type ConnectionInput, withAdministration } from '../connection.ts';
import { argument, connectionOptions, optionalText, setting, text, toggle } from '../options.ts';
import { tick } from '../present.ts';
import { paint, warningLine } from '../terminal.ts';
import { typedCommand } from '../typed-commands.ts';
import { showConfiguration } from './current-configuration.ts';

export const changeOptions = {
  signWith: setting(
    optionalText,
    'Comma-separated signing seed files of administrators, for a channel with an admin policy; default: the seed in --dir',
  ),
  dryRun: toggle('Show what would happen without changing anything'),
  force: toggle('Proceed even if too few voters are up; ordering may stop until they return'),
  detach: toggle('Do not wait for members to catch up and become voters'),
};

/** Only for commands that make a single change to a single channel. */
export const outOption = text(
  'Write the change to this file for other administrators to sign, instead of applying it',
  { excludes: 'dryRun' },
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

export function savedChangeResult({ terminal }: Session, file: string): Result {
  const next = `  to sign it    ${typedCommand(terminal, `cairn channel config sign -f ${file}`)}
  to apply it   ${typedCommand(terminal, `cairn channel config apply -f ${file}`)}`;
  return {
    json: { file },
    text: [`${tick} Wrote the change to ${file}.`, next],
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
      return await showConfiguration(channel, ({ config }) => resultOf(config.policies));
    }
    const { keptIn, settings } = await sendChange(
      channel,
      (before) => ({ ...before, policies: next(before.policies) }),
      input,
      clusterDir,
    );
    return keptIn === undefined ? resultOf(settings.policies) : savedChangeResult(session, keptIn);
  });

export function describeFaultTolerance({ members }: ChannelSettings): string {
  const voters = members.filter(({ role }) => role === 'voter').length;
  const spare = Math.floor((voters - 1) / 2);
  const count = formatCount(voters, 'voter');
  return spare === 0
    ? warningLine(`${count}: any failure stops ordering; 3 voters tolerate one failure`)
    : paint('dim', `${count}: ordering continues with up to ${spare} down`);
}
