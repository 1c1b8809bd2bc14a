/** The form that the clusters of other systems share. */
import type { ProcessGroups } from './cpu-time.ts';

export interface PeerCluster {
  /** The address of the leader, so that no request needs an extra hop. */
  readonly url: string;
  readonly followerUrl: string;
  readonly roles: ProcessGroups;
}

export function peerClusterOf(
  members: readonly { pid: number; url: string }[],
  leaderAt: number,
): PeerCluster {
  const [leader, followers] = [members[leaderAt]!, members.toSpliced(leaderAt, 1)];
  return {
    url: leader.url,
    followerUrl: followers[0]!.url,
    roles: { leader: [leader], followers },
  };
}
