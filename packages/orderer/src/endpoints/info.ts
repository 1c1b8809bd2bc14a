/** The `info` endpoint, which reports the state of a channel. */
import { type ChannelConfig, type Member, nodeOf, toHex, votersOf } from '@cairn/ledger';
import type { MemberId, Role } from '@cairn/raft';
import {
  diskHeaders,
  HEALTH_HEADER,
  type HeaderRecord,
  headerNames,
  type InfoMember,
  type InfoProblem,
  type InfoReply,
  networkHeaders,
  type RaftState,
  type ServiceRequest,
} from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import { type EndpointContext, senderOf } from '../requests/context.ts';
import { respondJson, respondRejection } from '../requests/replies.ts';

/**
 * Replies to a request sent to any orderer with the leader's state, because followers may be behind
 * and do not know which members are active. If there is no leader, `leader` is null and the other
 * fields are local.
 */
export function handleInfo(context: EndpointContext, request: ServiceRequest): void {
  const withHealth = wantsHealth(request);
  if (allowsStale(request)) return respondInfo(context, request, withHealth);
  context.queryLeader(request, senderOf(request), (leaderState) => {
    if (leaderState === null) respondInfo(context, request, withHealth, false);
    else if (leaderState.info === null) respondInfo(context, request, withHealth);
    else if (!request.respond(leaderState.info, headersOf(context, withHealth))) {
      respondRejection(request, context.channel.identity, 'REPLY_TOO_LARGE');
    }
  });
}

/**
 * Replies with this orderer's local state. It reports itself as the leader only after a quorum
 * check.
 */
export function handleInfoHere(context: EndpointContext, request: ServiceRequest): void {
  const withHealth = wantsHealth(request);
  if (!context.channel.isLeader || allowsStale(request))
    return respondInfo(context, request, withHealth);
  context.queryLeader(request, senderOf(request), (leaderState) =>
    respondInfo(context, request, withHealth, leaderState !== null),
  );
}

/**
 * Returns whether the caller accepts a possibly stale reply, for example to get the time or a
 * leader hint.
 */
const allowsStale = (request: ServiceRequest): boolean =>
  request.header(headerNames.waitMs) === '0';

/** Call this before `queryLeader`, which releases the request's headers. */
const wantsHealth = (request: ServiceRequest): boolean => request.header(HEALTH_HEADER) === 'true';

function respondInfo(
  context: EndpointContext,
  request: ServiceRequest,
  withHealth: boolean,
  hasLeader = true,
): void {
  const { channel, pruningInfo } = context;
  const info = { ...channelInfo(channel), ...pruningInfo(), ...(!hasLeader && { leader: null }) };
  respondJson(request, channel.identity, info, headersOf(context, withHealth));
}

/**
 * Returns headers that describe this orderer, its clock, disk and network. The body describes the
 * channel.
 */
function headersOf(context: EndpointContext, withHealth: boolean): HeaderRecord {
  const { channel, clock, diskOutlook, networkView, healthOf } = context;
  // Every linearizable read on a follower sends `info` too, and should not pay for a verdict.
  const health = withHealth && healthOf(channel);
  const leaderForMs = channel.leader.knownForMs;
  return {
    [headerNames.timeMs]: String(clock.wallMs()),
    ...diskHeaders(diskOutlook()),
    ...networkHeaders(networkView(channel)),
    [headerNames.logHeight]: String(channel.log.newest.state.number + 1),
    ...(health && { [HEALTH_HEADER]: JSON.stringify(health) }),
    ...(channel.isDrained && { [headerNames.drained]: 'true' }),
    ...(leaderForMs !== null && { [headerNames.leaderForMs]: String(leaderForMs) }),
  };
}

const DISK_FULL = { code: 'DISK_FULL', message: 'The disk has no space for new blocks.' };

export const stateOf = (role: Role): RaftState =>
  role === 'preCandidate' ? 'pre-candidate' : role;

/**
 * Returns why the channel has stopped here or what is wrong with its data or disk, or null if it is
 * healthy.
 */
function problemIn({ problem, repair, isOutOfSpace }: Channel): InfoProblem | null {
  return problem ?? repair.problem ?? (isOutOfSpace ? DISK_FULL : null);
}

/** Returns the members sorted by node id. A member without a node has id 0 and comes last. */
function membersByNode(config: ChannelConfig): (Member & { readonly id: number })[] {
  const members = config.members.map((member) => ({
    ...member,
    id: nodeOf(config, member.name)?.id ?? 0,
  }));
  return members.sort((left, right) => (left.id || Infinity) - (right.id || Infinity));
}

export function channelInfo(channel: Channel): InfoReply {
  const { status, incompatibleMembers, certification } = channel;
  const uncertified = certification.delay();
  const unproved = certification.handovers.lost.map(({ number, before }) => ({
    block: number,
    voters: before.map(({ name }) => name),
  }));
  const { hash, timestampMs } = channel.log.base.state;
  const fence = channel.fence.info;
  const { ignored, ignoredBy } = channel.fence.unapproved;
  const hasStopped = !channel.takesPart;
  return {
    status: 200,
    ...channel.identity,
    height: channel.height,
    newestHash: toHex(hash),
    newestTimestampMs: timestampMs,
    certifiedHeight: certification.height,
    ...(uncertified !== null && { uncertified }),
    ...(unproved.length > 0 && { unproved }),
    timeAheadMs: channel.time.aheadMs,
    leader: hasStopped ? null : channel.leaderName,
    state: hasStopped ? 'stopped' : stateOf(status.role),
    term: status.term,
    configNumber: channel.configAt.number,
    settledBy: toHex(channel.configAt.settledBy),
    frozen: channel.config.frozen,
    removed: channel.config.removed === true,
    members: membersByNode(channel.config).map(({ id, name, role }): InfoMember => {
      const match = status.progress.find((each) => each.id === id)?.match ?? 0;
      const active = (id !== 0 && id === status.leader) || channel.peers.takesPart(id as MemberId);
      const height = id === channel.nodeId ? channel.height : channel.blocks.heightAtMatch(match);
      return { id, name, role, active, height };
    }),
    voters: votersOf(channel.config).map(({ id, name }) => ({ id, name })),
    node: channel.membership.idInFrames,
    problem: problemIn(channel),
    ...(incompatibleMembers.length > 0 && { unread: incompatibleMembers }),
    ...(channel.membership.wasRemoved && { formerMember: true }),
    ...(fence !== null && { fence }),
    ...(ignored.length > 0 && fence === null && { ignores: ignored }),
    ...(ignoredBy.length > 0 && { ignoredBy }),
  };
}
