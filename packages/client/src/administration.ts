/**
 * Exports for administration and monitoring: cluster status, channel creation and requests to a
 * single orderer.
 */

import './node-version.ts';

export {
  announceChannel,
  askOrderer,
  type EndedLedger,
  type FoundingPorts,
  type FoundingReport,
  foundChannel,
  leaveChannel,
} from './administer/bootstrap.ts';
export type { ChannelWish } from './administer/bootstrap-plan.ts';
export {
  awaitsConsent,
  type ChannelAnswers,
  type ChannelStatus,
  type ClusterStatus,
  canFormQuorum,
  channelStatus,
  clusterStatus,
  hasReported,
  hasVote,
  type InfoAnswer,
  isFork,
  isNeeded,
  type MemberState,
  type MemberStatus,
  type Problem,
} from './administer/cluster-status.ts';
export { placeChannel, siteRisk } from './administer/placement.ts';
export { type ProblemCode, remedies } from './administer/remedies.ts';
export { type AdministrationPorts, administer } from './administer/requests.ts';
export {
  discoverChannels,
  discoverOrderers,
  type Known,
  listChannels,
  requireDiscovery,
  type SurveyPorts,
  surveyChannel,
  surveyCluster,
} from './administer/survey.ts';
