/**
 * Withdraws an organization's consent to a channel. Its orderers stop serving the channel, and keep
 * their blocks and votes, so `joinChannel` can undo it. This needs neither a leader nor the other
 * organizations, and relies only on what the organization's own orderers report.
 */
import { existsSync } from 'node:fs';
import { askOrderer, channelStatus, surveyChannel } from '@cairn/client/administration';
import { hasVote } from '@cairn/client/internal';
import { fromBase64 } from '@cairn/ledger';
import { movePath, writeFile } from '@cairn/platform/files';
import { notFound } from '@cairn/toolkit';
import { CairnError, cairnError, type JoinReply } from '@cairn/transport';
import { type Administration, noReplyError, requestFrom } from '../channels/administration.ts';
import { waitForElections } from '../channels/elections.ts';
import type { Connection } from '../connection.ts';
import { requireClusterFile, setChannelsListed } from '../directory/cluster-file.ts';
import { forgetConsent } from '../directory/consent.ts';
import { requireOrganization } from './organizations.ts';

export interface WithdrawalPlan {
  readonly channel: string;
  readonly channelId: string;
  /** The replies of all of the organization's orderers. */
  readonly replies: readonly JoinReply[];
  /** The orderers that keep a copy. */
  readonly holders: readonly string[];
  /** Describes the effect on the other members. */
  readonly effect: string;
}

export async function planWithdrawal(
  channel: string,
  connection: Connection,
): Promise<WithdrawalPlan> {
  const { clusterDir, patient } = connection;
  requireOrganization(clusterDir);
  const own = requireClusterFile(clusterDir).orderers.map(({ name }) => name);
  const query = async (name: string) => {
    const reply = await askOrderer(name, channel, patient);
    // An orderer that is down would serve the channel again after its next start.
    if (reply === null) throw noReplyError(name);
    return reply;
  };
  const replies = await Promise.all(own.map(query));
  const channelId =
    connection.channelIdOf(channel) ?? replies.find((it) => it.channelId !== null)?.channelId;
  if (channelId == null) throw notFound(`None of your orderers has joined ${channel}.`);
  const holders = replies
    .filter((reply) => reply.state === 'active' && reply.channelId === channelId)
    .map(({ orderer }) => orderer);
  const survey = await surveyChannel({ ...connection, channelIdOf: () => channelId }, channel, own);
  const { leader, up, voters, quorum } = channelStatus(survey);
  const remaining = up - own.filter((name) => hasVote(survey, name)).length;
  const outcome = remaining < quorum ? 'stops ordering' : 'continues';
  const effect =
    leader === null
      ? `No leader of ${channel} responded, so this is only the view of ${own.join(', ')}. The other members may need your votes.`
      : `${channel} ${outcome}: ${remaining} of ${voters} voters remain, and ${quorum} are needed.`;
  return { channel, channelId, replies, holders, effect };
}

/** Returns the file with which to join again. Repeating an interrupted withdrawal completes it. */
export async function applyWithdrawal(
  { channel, channelId, replies }: WithdrawalPlan,
  context: Administration,
): Promise<string> {
  const { clusterDir, patient } = context;
  const done: string[] = [];
  for (const { orderer } of replies) {
    await requestFrom(orderer, 'join', { step: 'withdraw', channel, channelId }, patient).catch(
      (error: unknown) => {
        if (!(error instanceof CairnError)) throw error;
        const { code, message } = error;
        const why = code === 'MALFORMED_REQUEST' ? 'Upgrade it to release 0.9 or later.' : message;
        const progress = done.length === 0 ? '' : ` ${done.join(', ')} already withdrew.`;
        const failure = `${orderer} did not confirm its withdrawal from ${channel}.${progress} ${why}`;
        throw cairnError(code, { channel, message: failure });
      },
    );
    forgetConsent(clusterDir, channel, [orderer]);
    done.push(orderer);
  }
  const [saved, kept] = [clusterDir.genesis(channel), clusterDir.withdrawnGenesis(channel)];
  const reported = replies.find((reply) => reply.channelId === channelId)?.genesis;
  await setChannelsListed(clusterDir, [channel], false);
  if (existsSync(saved)) movePath(saved, kept);
  else if (reported != null && !existsSync(kept)) writeFile(kept, fromBase64(reported));
  // The withdrawal stands even if the other organizations elect no leader.
  await waitForElections([{ channel, channelId }], context, context.observer.signal);
  return kept;
}
