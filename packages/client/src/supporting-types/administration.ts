/** The types that the signatures of `@cairn/client/administration` use. */

export type { Approval, Genesis, Signer } from '@cairn/ledger';
export type { Cancellable, Clock, Random } from '@cairn/platform/clock';
export type {
  Bus,
  BusMessage,
  BusServer,
  ChannelHealth,
  ConsentState,
  DiskOutlook,
  HeaderRecord,
  HealthProblem,
  InfoDelay,
  InfoFence,
  InfoMember,
  InfoMembershipChange,
  InfoProblem,
  InfoRecovery,
  InfoReply,
  InfoUnread,
  InfoVoter,
  JoinReply,
  JoinState,
  NetworkView,
  Payload,
  PeerAddress,
  Pieces,
  PublishOptions,
  RaftAddress,
  RaftState,
  RequestOptions,
  RequestOutcome,
  ServerPool,
  ServiceDefinition,
  ServiceEndpoint,
  ServiceRequest,
  Severity,
  Subjects,
  SubscribeOptions,
  Subscription,
  Verdict,
} from '@cairn/transport';
export type { DiskStatus, OrdererStatus } from '../administer/status/types.ts';
export type { DiscoveryPorts } from '../routing/discovery.ts';
export type * from './common.ts';
