/**
 * The internals that earlier releases exported from `@cairn/client/administration`.
 * This list is frozen. Cairn's own packages import from `@cairn/client/internal`.
 *
 * These are declarations, because bundled types lose the comments of re-exports.
 */
import * as bootstrap from '../administer/bootstrap.ts';
import * as clusterStatus from '../administer/cluster-status.ts';
import * as placement from '../administer/placement.ts';
import * as survey from '../administer/survey.ts';
import * as remedyTable from './remedies.ts';

/** @deprecated Internal to Cairn. */
export const announceChannel = bootstrap.announceChannel;
/** @deprecated Internal to Cairn. */
export const awaitsConsent = clusterStatus.awaitsConsent;
/** @deprecated Internal to Cairn. */
export const canFormQuorum = clusterStatus.canFormQuorum;
/** @deprecated Internal to Cairn. */
export const hasReported = clusterStatus.hasReported;
/** @deprecated Internal to Cairn. */
export const hasVote = clusterStatus.hasVote;
/** @deprecated Internal to Cairn. */
export const isFork = clusterStatus.isFork;
/** @deprecated Internal to Cairn. */
export const isNeeded = clusterStatus.isNeeded;
/** @deprecated Internal to Cairn. */
export const placeChannel = placement.placeChannel;
/** @deprecated Internal to Cairn. */
export const siteRisk = placement.siteRisk;
/** @deprecated Internal to Cairn. */
export const requireDiscovery = survey.requireDiscovery;
/** @deprecated Internal to Cairn. */
export const remedies = remedyTable.remedies;
