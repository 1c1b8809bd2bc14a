/**
 * The internals that earlier releases exported from `@cairn/client/administration`.
 * This list is frozen. Cairn's own packages import from `@cairn/client/internal`.
 */

export {
  /** @deprecated Internal to Cairn. */
  announceChannel,
} from '../administer/bootstrap.ts';
export {
  /** @deprecated Internal to Cairn. */
  awaitsConsent,
  /** @deprecated Internal to Cairn. */
  canFormQuorum,
  /** @deprecated Internal to Cairn. */
  hasReported,
  /** @deprecated Internal to Cairn. */
  hasVote,
  /** @deprecated Internal to Cairn. */
  isFork,
  /** @deprecated Internal to Cairn. */
  isNeeded,
} from '../administer/cluster-status.ts';
export {
  /** @deprecated Internal to Cairn. */
  placeChannel,
  /** @deprecated Internal to Cairn. */
  siteRisk,
} from '../administer/placement.ts';
export {
  /** @deprecated Internal to Cairn. */
  requireDiscovery,
} from '../administer/survey.ts';
export {
  /** @deprecated Internal to Cairn. */
  remedies,
} from './remedies.ts';
