/** Finds the channels of other organizations that depend on this directory's orderers. */
import { realClock } from '@cairn/client';
import { type ChannelAnswers, channelStatus } from '@cairn/client/administration';
import { hasVote } from '@cairn/client/internal';
import { describeFailure } from '@cairn/toolkit';
import { withClusterUser } from '../connection.ts';
import { requireClusterFile } from '../directory/cluster-file.ts';
import { organizationOf } from '../directory/own-organization.ts';
import { type ClusterDirectory, clientName, natsServerName } from '../directory/paths.ts';
import { runningNames } from '../directory/processes.ts';
import { surveyAllChannels } from './survey.ts';

/** Enough to outwait a partner that hangs. A cluster that hangs itself must still stop promptly. */
const CHECK_TIMEOUT_MS = 8_000;

/** Returns a warning for each shared channel that would stop with this cluster. Never throws. */
export function describeSharedOutages(clusterDir: ClusterDirectory): Promise<string[]> {
  return new Promise((resolve) => {
    const giveUp = (why: string) =>
      resolve([`Could not check whether this stops ordering in a shared channel. ${why}`]);
    const timer = realClock.after(CHECK_TIMEOUT_MS, () => giveUp('The orderers did not respond.'));
    findOutages(clusterDir)
      .then(resolve, (error: unknown) => giveUp(describeFailure(error).message))
      .finally(() => timer.cancel());
  });
}

async function findOutages(clusterDir: ClusterDirectory): Promise<string[]> {
  const running = runningNames(clusterDir);
  if (running.length === 0 || organizationOf(clusterDir) === null) return [];
  const own = requireClusterFile(clusterDir).orderers.map(({ name }) => name);
  // An orderer that was started manually keeps running, but loses its NATS server.
  const stopping = own.filter((name) => running.includes(name) || running.includes(natsServerName));
  const surveys = await withClusterUser(clusterDir, clientName, surveyAllChannels);
  return surveys.flatMap((survey) => describeOutage(survey, own, stopping) ?? []);
}

function describeOutage(
  survey: ChannelAnswers,
  own: readonly string[],
  stopping: readonly string[],
) {
  const { channel, members, up, voters, quorum } = channelStatus(survey);
  const remaining = up - stopping.filter((name) => hasVote(survey, name)).length;
  const isShared = members.some(({ name }) => !own.includes(name));
  if (!isShared || remaining === up || remaining >= quorum) return null;
  return `The shared channel ${channel} cannot order transactions without your orderers: ${remaining} of ${voters} voters stay up, and the quorum is ${quorum}. Tell the other organizations, or run "cairn up" soon.`;
}
