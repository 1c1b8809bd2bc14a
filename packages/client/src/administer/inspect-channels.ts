/** Implements one attempt of `Client.listChannels` and of `Client.channelStatus`. */
import { CairnError, cairnError } from '@cairn/transport';
import type { Deadline } from '../call/deadline.ts';
import { pinHeaders } from '../pin.ts';
import { ANY_DISTANT_ORDERER, joinDiscovery } from '../routing/discovery.ts';
import { parseRemoval } from '../routing/removal.ts';
import { requestOnce } from './requests.ts';
import { channelStatus } from './status/channel-status.ts';
import type { ChannelAnswers, ChannelStatus } from './status/types.ts';
import { requireDiscovery, type SurveyPorts, surveyChannel } from './survey.ts';

/** A survey can wait for a silent member in several rounds, and must still end before the deadline. */
const WAITS_PER_SURVEY = 4;
/** No orderer replies unless the channel was removed, so this wait delays the report of an outage. */
const REMOVAL_WAIT_MS = 750;

/** Rejects if no orderer replies, because an empty list would claim that there is no channel. */
export async function readChannelNames(ports: SurveyPorts): Promise<string[]> {
  const names = await new Promise<string[] | null>((resolve) =>
    joinDiscovery(ports, [ANY_DISTANT_ORDERER], ({ services, isComplete }) =>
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
  knownIds: readonly string[],
  deadline: Deadline,
): Promise<ChannelStatus> {
  const patienceMs = deadline.remainingMs() / WAITS_PER_SURVEY;
  const patient = { ...ports, timeoutMs: Math.min(ports.timeoutMs, patienceMs), patienceMs };
  const survey = await surveyChannel(patient, channel, []);
  await rejectIfRemoved({ ...ports, timeoutMs: deadline.remainingMs() / 2 }, survey, knownIds);
  return channelStatus(survey);
}

/**
 * Rejects with `CHANNEL_REMOVED` if the survey found no member, and the orderers confirm the removal
 * of every ledger in `knownIds`. One removal is not enough, because the name may have been reused.
 */
export async function rejectIfRemoved(
  { bus, clock, subjects, timeoutMs }: SurveyPorts,
  { channel, answers, overdue }: ChannelAnswers,
  knownIds: readonly string[],
): Promise<void> {
  if (answers.length > 0 || overdue !== undefined) return;
  const ports = { bus, clock, subjects, timeoutMs: Math.min(timeoutMs, REMOVAL_WAIT_MS) };
  const query = async (channelId: string) => {
    const headers = pinHeaders({ channelId });
    const outcome = await requestOnce(subjects.watch(channel), new Uint8Array(0), ports, headers);
    return parseRemoval(outcome, channelId);
  };
  const removals = await Promise.all(knownIds.map(query));
  if (removals[0] && !removals.includes(null)) throw new CairnError(removals[0]);
}
