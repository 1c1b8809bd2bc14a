/** `cairn channel join`: consents to a channel for the orderers of this cluster directory. */
import { joinChannel, knownOrganizations } from '@cairn/cluster';
import type { CommandSession, Result } from '@cairn/command';
import { confirm } from '@cairn/command/confirm';
import { type ConnectionInput, withAdministration } from '@cairn/command/connection';
import { describeProposal } from '@cairn/command/create-channels';
import { readGenesis } from '@cairn/command/given-file';
import { tick } from '@cairn/command/present';
import { decodeGenesis, orThrow } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { cairnError } from '@cairn/transport';

export async function join(
  input: ConnectionInput & { readonly file: string; readonly yes: boolean },
  session: CommandSession,
): Promise<Result> {
  const { bytes, channel, channelId } = readGenesis(input.file);
  const genesis = orThrow(decodeGenesis(nodeCrypto, bytes));
  const organizations = knownOrganizations(session.clusterDir);
  const report = await withAdministration(input, session, (connection) =>
    joinChannel(genesis, connection, (config, orderers) => {
      session.terminal.note(describeProposal(organizations, channelId, config));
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
