/** `cairn channel join` and `withdraw`: give and withdraw consent for this directory's orderers. */
import { applyWithdrawal, joinChannel, planWithdrawal } from '@cairn/cluster';
import { decodeGenesis, orThrow } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { cairnError } from '@cairn/transport';
import type { CommandSession, Result } from '../../../framework/command.ts';
import { confirm } from '../../../framework/confirm.ts';
import { type ConnectionInput, withAdministration } from '../../../framework/connection.ts';
import { quotedCommand } from '../../../framework/typed-commands.ts';
import { readGenesis } from '../../../given-file.ts';
import { tick } from '../../../terminal/present.ts';
import { warningLine } from '../../../terminal/terminal.ts';
import { describeProposal } from './create.ts';
import { KeyOwners } from './key-owners.ts';

export async function join(
  input: ConnectionInput & { readonly file: string; readonly yes: boolean },
  session: CommandSession,
): Promise<Result> {
  const { bytes, channel, channelId } = readGenesis(input.file);
  const genesis = orThrow(decodeGenesis(nodeCrypto, bytes));
  const owners = new KeyOwners(session.clusterDir);
  const report = await withAdministration(input, session, (connection) =>
    joinChannel(genesis, connection, ({ config, caveat }, orderers) => {
      session.terminal.note(describeProposal(owners, channelId, config));
      if (caveat !== undefined) session.terminal.note(warningLine(caveat));
      const loss = `${orderers.join(', ')} will store and serve ${channel} with these settings.`;
      return confirm(session, { loss, word: 'yes', yes: input.yes });
    }),
  );
  const names = report.orderers.join(', ');
  if (report.state === 'invited') {
    const message = `The leader of ${channel} has not invited ${names} yet. Check "cairn status", and run this command again.`;
    return { json: report, failure: cairnError('NO_ANSWER', { channel, message }) };
  }
  const text =
    report.state === 'active'
      ? `${tick} ${names} joined ${channel}.`
      : `${tick} Prepared ${names}. ${report.reason} If it does not start once all have joined, repeat this command.`;
  return { json: report, text };
}

export const withdraw = (
  input: ConnectionInput & {
    readonly channel: string;
    readonly yes: boolean;
    readonly dryRun: boolean;
  },
  session: CommandSession,
): Promise<Result> =>
  withAdministration(input, session, async (connection) => {
    const { channel, yes, dryRun } = input;
    const plan = await planWithdrawal(channel, connection);
    const { channelId, holders, effect } = plan;
    const json = { channel, channelId, dryRun, keptOn: holders };
    const kept = holders.length === 0 ? '' : ` Its blocks stay on ${holders.join(', ')}.`;
    const loss = `Your orderers would stop serving ${channel}.${kept} ${effect}`;
    if (dryRun) return { json, text: loss };
    await confirm(session, { loss, word: channel, yes });
    const genesis = await applyWithdrawal(plan, connection);
    const resume = quotedCommand(session.terminal, `cairn channel join -f ${genesis}`);
    const text = `${tick} Withdrew from ${channel}.${kept} To resume, run ${resume}.`;
    return { json: { ...json, genesis }, text, notes: [effect] };
  });
