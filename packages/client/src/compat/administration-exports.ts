/**
 * The internals that earlier releases exported from `@cairn/client/administration`.
 * This list is frozen. Cairn's own packages import from `@cairn/client/internal`.
 *
 * These are declarations, because bundled types lose the comments of re-exports.
 */
import * as bootstrap from '../administer/bootstrap.ts';
import * as placement from '../administer/placement.ts';
import * as guards from '../administer/status/guards.ts';
import * as members from '../administer/status/members.ts';
import * as problems from '../administer/status/problems.ts';
import * as survey from '../administer/survey.ts';
import * as remedyTable from './remedies.ts';

/** @deprecated Internal to Cairn. */
export const announceChannel = bootstrap.announceChannel;
/** @deprecated Internal to Cairn. */
export const awaitsConsent = members.awaitsConsent;
/** @deprecated Internal to Cairn. */
export const canFormQuorum = guards.canFormQuorum;
/** @deprecated Internal to Cairn. */
export const hasReported = members.hasReported;
/** @deprecated Internal to Cairn. */
export const hasVote = guards.hasVote;
/** @deprecated Internal to Cairn. */
export const isFork = problems.isFork;
/** @deprecated Internal to Cairn. */
export const isNeeded = guards.isNeeded;
/** @deprecated Internal to Cairn. */
export const placeChannel = placement.placeChannel;
/** @deprecated Internal to Cairn. */
export const siteRisk = placement.siteRisk;
/** @deprecated Internal to Cairn. */
export const requireDiscovery = survey.requireDiscovery;
/** @deprecated Internal to Cairn. */
export const remedies = remedyTable.remedies;
