/** Loads the channels that the console can show, or explains why there are none. */
import { ApiError, type ChannelSummary, channelStatuses, listChannels } from './api.ts';

const NO_CHANNEL_MESSAGE =
  'No channels are available yet. Wait for the orderers to start, or create one with "cairn channel create".';

/** Rejects if there is no channel, so that the caller retries: the orderers may still be starting. */
export async function loadAvailableChannels(): Promise<readonly ChannelSummary[]> {
  const channels = await listChannels();
  if (channels.length > 0) return channels;
  throw new ApiError('CHANNEL_NOT_FOUND', (await explainUnservedChannel()) ?? NO_CHANNEL_MESSAGE);
}

/** The list omits a channel that no current member serves, as in a removed organization. */
async function explainUnservedChannel(): Promise<string | null> {
  // A user with restricted access cannot read the status.
  const [status] = await channelStatuses().catch(() => []);
  const problem = status?.problems.find(({ code }) => code === status.cause);
  return problem === undefined ? null : `${problem.message} ${problem.nextStep}`;
}
