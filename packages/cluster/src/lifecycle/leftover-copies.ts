/** Reports copies that a verified removal has made obsolete, such as those in a restored backup. */
import type { ChannelStatus, ClusterStatus, ProblemCode } from '@cairn/client/administration';
import { describeProblem, hasReported, withProblems } from '@cairn/client/internal';
import { nullOnCairnError } from '@cairn/toolkit';
import { findChannelCopies } from '../channels/stale-copies.ts';
import { type AsAdministrator, withClusterUser } from '../connection.ts';
import { removedId } from '../directory/genesis.ts';
import { existingLoginSeed } from '../directory/keys.ts';
import { builtInLogin } from '../directory/own-organization.ts';
import { administratorName, type ClusterDirectory } from '../directory/paths.ts';

export const describeStaleCopy = (orderer: string, channel: string): string =>
  `${orderer} holds a stale copy of the blocks of ${channel}. Delete them with "cairn member leave ${orderer} -c ${channel}".`;

/** Returns none without the administrator's login, because clients may not request the evidence. */
export async function findStaleCopies(
  clusterDir: ClusterDirectory,
  channels: readonly string[],
  orderers: readonly string[],
) {
  if (existingLoginSeed(clusterDir, builtInLogin(clusterDir, administratorName)) === null)
    return [];
  return await withClusterUser(clusterDir, administratorName, async (connection) => {
    const judged = channels.map((channel) => findChannelCopies(channel, connection, orderers));
    return (await Promise.all(judged)).flatMap(({ stale }) => stale);
  });
}

/** To a leftover copy, the members that deleted the channel appear to have lost their data. */
const leftoverCopySymptoms: ReadonlySet<ProblemCode> = new Set<ProblemCode>([
  'MAJORITY_LOST',
  'DATA_LOST',
  'NO_VOTE',
]);

/** Replaces the symptoms of a lost majority with their cause, if the channel was removed. */
export async function explainRemovedChannels(
  status: ClusterStatus,
  clusterDir: ClusterDirectory,
  asAdministrator: AsAdministrator,
): Promise<ClusterStatus> {
  const explain = async (each: ChannelStatus): Promise<ChannelStatus> => {
    const { channel, channelId, members, problems } = each;
    const isLost = problems.some(({ code }) => code === 'MAJORITY_LOST');
    if (!isLost || channelId !== removedId(clusterDir, channel)) return each;
    const holders = members.filter(hasReported).map(({ name }) => name);
    const copies = await asAdministrator((connection) =>
      findChannelCopies(channel, connection, holders),
    ).catch(nullOnCairnError());
    if (!copies?.stale.length) return each;
    const causes = copies.stale.map(({ orderer }) => {
      const message = `${channel} was removed, but ${describeStaleCopy(orderer, channel)}`;
      return describeProblem('CHANNEL_REMOVED', message, [orderer]);
    });
    const others = problems.filter(({ code }) => !leftoverCopySymptoms.has(code));
    return withProblems(each, [...causes, ...others]);
  };
  return { ...status, channels: await Promise.all(status.channels.map(explain)) };
}
