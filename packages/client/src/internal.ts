/**
 * The parts of the client that Cairn's other packages use, but never a general-purpose helper.
 * `npm run pack` does not publish this entry point, so its exports can change freely. Every export
 * of the other entry points is permanent.
 */

export { announceChannel } from './administer/bootstrap.ts';
export { rejectIfRemoved } from './administer/inspect-channels.ts';
export { placeChannel, siteRisk } from './administer/placement.ts';
export { withProblems } from './administer/status/channel-status.ts';
export {
  longestOf,
  recoverCommand,
  representativesAmong,
} from './administer/status/fenced-copies.ts';
export { canFormQuorum, hasVote, isNeeded } from './administer/status/guards.ts';
export {
  awaitsConsent,
  hasProblem,
  hasReported,
  isCatchingUp,
  newestReply,
} from './administer/status/members.ts';
export {
  describeProblem,
  disputeProblems,
  isDispute,
  isFork,
} from './administer/status/problems.ts';
export { areRivalLeaders, opponentsOf } from './administer/status/two-histories.ts';
export { discoverCluster, queryCopy, requireDiscovery } from './administer/survey.ts';
export { rejectConditions } from './compat/released-options.ts';
export { connectTarget, mayAdminister, permittedUser } from './connect/connect-target.ts';
export { foreignOwnerOf, localClusterDirectory, START_ADVICE } from './connect/local-cluster.ts';
export {
  findTarget,
  hasLogin,
  isLocalCluster,
  isSameServer,
  type ServerTarget,
  targetVariables,
} from './connect/resolve-target.ts';
export { jsonOfCommitted } from './read/lookup.ts';
export { createVerifiedBlock } from './read/verified-block.ts';
export { jsonOfGroup } from './stream/transaction-stream.ts';
export { isOutage } from './submit/pending.ts';
export {
  type CertifiedCopy,
  CopyAudit,
  type CopyAuditOptions,
  type CopyCertificate,
  certifyCopy,
  headerIn,
} from './verify/copies.ts';
export { addHandovers } from './verify/proof-endings.ts';
export { TreeSource } from './verify/tree-source.ts';
export { parseState, trustFromGenesis } from './verify/verify-proof.ts';
