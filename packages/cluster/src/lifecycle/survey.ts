/** What the orderers of a local cluster say of its channels; the client library judges it. */
import {
  type ChannelAnswers,
  channelStatus,
  discoverChannels,
  hasVote,
  isNeeded,
  surveyChannel,
} from '@cairn/client';
import { BEHIND_MAX } from '@cairn/transport';
import { type Connection, withClusterUser } from '../connection.ts';
import { type ClusterDirectory, clientName } from '../directory/paths.ts';

export async function askOrderers(connection: Connection): Promise<ChannelAnswers[]> {
  const { channels = [], orderers = [] } = connection.cluster ?? {};
  const names = orderers.map(({ name }) => name);
  const all = new Set([...channels, ...(await discoverChannels(connection))]);
  return Promise.all([...all].sort().map((name) => surveyChannel(connection, name, names)));
}

/**
 * Null if the orderer can be spared. One whose data directory was replaced has no vote at first: if
 * another one is stopped too early, the channel loses its majority.
 */
export async function describeQuorumRisk(
  clusterDir: ClusterDirectory,
  orderer: string,
): Promise<string | null> {
  const answers = await withClusterUser(clusterDir, clientName, askOrderers);
  const needing = answers.filter((asked) => isNeeded(asked, orderer));
  if (needing.length === 0) return null;
  const channels = needing.map(({ channel }) => channel).join(', ');
  const { up, voters, quorum } = channelStatus(needing[0]!);
  return `Without ${orderer} ordering stops in ${channels}: ${up} of ${voters} voters are up, and ${quorum} are needed.`;
}

/** What the orderer has in its channels, and what is lacking. Null: no channel names it. */
export function shareOf(channels: readonly ChannelAnswers[], orderer: string) {
  const shares = channels.flatMap((asked) => {
    const { channel, height, members } = channelStatus(asked);
    const member = members.find(({ name }) => name === orderer);
    if (member === undefined) return [];
    const { role, state, lag } = member;
    const votes = hasVote(asked, orderer);
    // For a member that does not answer, `height` is the last one that the leader knows.
    const here = state === 'down' || state === 'lost' ? 0 : (member.height ?? 0);
    const vote = role === 'voter' && !votes ? ', no vote yet' : '';
    const isWell = vote === '' && lag !== null && lag <= BEHIND_MAX;
    const lacking = isWell ? [] : [`${channel}: ${here} of ${height} blocks${vote}`];
    return [{ held: here + (votes ? 1 : 0), lacking }];
  });
  if (shares.length === 0) return null;
  const held = shares.reduce((sum, share) => sum + share.held, 0);
  return { held, lacking: shares.flatMap(({ lacking }) => lacking) };
}
