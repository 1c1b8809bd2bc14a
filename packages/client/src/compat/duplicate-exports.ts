/**
 * The names of `@cairn/client/administration` that the main entry point also exports. This list is
 * frozen.
 *
 * The functions are declarations, because bundled types lose the comments of re-exports. The types
 * are not deprecated: the compiler needs the originals to name a type that an application infers.
 */
import * as bootstrap from '../administer/bootstrap.ts';
import * as requests from '../administer/requests.ts';
import * as channel from '../administer/status/channel-status.ts';
import * as cluster from '../administer/status/cluster-status.ts';
import * as survey from '../administer/survey.ts';

export type {
  AdministrationPorts,
  ChannelAnswers,
  ChannelStatus,
  ChannelWish,
  ClusterStatus,
  EndedLedger,
  FoundingPorts,
  FoundingReport,
  InfoAnswer,
  Known,
  MemberState,
  MemberStatus,
  Problem,
  ProblemCode,
  SurveyPorts,
} from '../administration.ts';
export * from './administration-exports.ts';

/** @deprecated Import this function from `@cairn/client/administration`. */
export const administer = requests.administer;
/** @deprecated Import this function from `@cairn/client/administration`. */
export const askOrderer = bootstrap.askOrderer;
/** @deprecated Import this function from `@cairn/client/administration`. */
export const channelStatus = channel.channelStatus;
/** @deprecated Import this function from `@cairn/client/administration`. */
export const clusterStatus = cluster.clusterStatus;
/** @deprecated Import this function from `@cairn/client/administration`. */
export const discoverChannels = survey.discoverChannels;
/** @deprecated Import this function from `@cairn/client/administration`. */
export const discoverOrderers = survey.discoverOrderers;
/** @deprecated Import this function from `@cairn/client/administration`. */
export const foundChannel = bootstrap.foundChannel;
/** @deprecated Import this function from `@cairn/client/administration`. */
export const leaveChannel = bootstrap.leaveChannel;
/** @deprecated Import this function from `@cairn/client/administration`. */
export const listChannels = survey.listChannels;
/** @deprecated Import this function from `@cairn/client/administration`. */
export const surveyChannel = survey.surveyChannel;
/** @deprecated Import this function from `@cairn/client/administration`. */
export const surveyCluster = survey.surveyCluster;
