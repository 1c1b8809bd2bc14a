/** The form that the clusters of other systems share. */
import type { ProcessGroups } from './cpu-time.ts';

export interface PeerCluster {
  /** The address of the leader, so that no request needs an extra hop. */
  readonly url: string;
  readonly roles: ProcessGroups;
}

export function rolesOf(members: readonly { pid: number }[], leader: number): ProcessGroups {
  return { leader: [members[leader]!], followers: members.toSpliced(leader, 1) };
}
