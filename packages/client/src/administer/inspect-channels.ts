/** Implements one attempt of `Client.listChannels` and of `Client.channelStatus`. */
import { cairnError } from '@cairn/transport';
import type { Deadline } from '../request/deadline.ts';
import { joinDiscovery } from '../request/discovery.ts';
import { type ChannelStatus, channelStatus } from './cluster-status.ts';
import { requireDiscovery, type SurveyPorts, surveyChannel } from './survey.ts';

/** A survey can wait for a silent member in several rounds, and must still end before the deadline. */
const WAITS_PER_SURVEY = 4;

/** Rejects if no orderer replies, because an empty list would claim that there is no channel. */
export async function readChannelNames(ports: SurveyPorts): Promise<string[]> {
  const names = await new Promise<string[] | null>((resolve) =>
    joinDiscovery(ports, [], ({ services, isComplete }) =>
      resolve(
        isComplete && services.length > 0 ? services.flatMap(({ channel }) => channel ?? []) : null,
      ),
    ),
  );
  if (names !== null) return [...new Set(names)].sort();
  await requireDiscovery(ports);
  throw cairnError('NO_ANSWER');
}

export async function readChannelStatus(
  ports: SurveyPorts,
  channel: string,
  deadline: Deadline,
): Promise<ChannelStatus> {
  const patienceMs = deadline.remainingMs() / WAITS_PER_SURVEY;
  const patient = { ...ports, timeoutMs: Math.min(ports.timeoutMs, patienceMs), patienceMs };
  return channelStatus(await surveyChannel(patient, channel, []));
}
