/**
 * Exports for administration and monitoring: cluster status, channel creation and requests to a
 * single orderer.
 */

import './node-version.ts';

export type { ProblemCode } from '@cairn/transport';
export {
  askOrderer,
  type EndedLedger,
  type FoundingPorts,
  type FoundingReport,
  foundChannel,
  leaveChannel,
} from './administer/bootstrap.ts';
export type { ChannelWish } from './administer/bootstrap-plan.ts';
export { type AdministrationPorts, administer } from './administer/requests.ts';
export { channelStatus } from './administer/status/channel-status.ts';
export { clusterStatus } from './administer/status/cluster-status.ts';
export type {
  ChannelAnswers,
  ChannelStatus,
  ClusterStatus,
  InfoAnswer,
  MemberState,
  MemberStatus,
  Problem,
} from './administer/status/types.ts';
export {
  discoverChannels,
  discoverOrderers,
  type Known,
  listChannels,
  type SurveyPorts,
  surveyChannel,
  surveyCluster,
} from './administer/survey.ts';
export * from './compat/administration-exports.ts';
export type * from './supporting-types/administration.ts';
