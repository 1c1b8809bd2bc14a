/**
 * Selects the current members of a channel. Every query about the channel as a whole, rather than
 * about each copy, must use these selectors. `cairn:member` serves the same purpose for the alerts.
 *
 * An orderer exports a channel's series for as long as it has a copy. A former member, and a new
 * member that is still replaying the ledger, report a cluster size of 0. A forked copy reports the
 * height and settings of an abandoned history. Learners are members.
 */
import { unchecked } from './current.ts';
import { ofChannel } from './selectors.ts';

export const forked = `${unchecked(ofChannel('cairn_channel_forked'))} == 1`;

const size = ofChannel('cairn_raft_cluster_size');
const membersIn = (sizes: string): string => `(${sizes} > 0 unless ${forked})`;

/** One series for each current member. The value is its cluster size. */
export const members = membersIn(size);
/** For a query that has another check for outdated samples, or that needs none. */
export const uncheckedMembers = membersIn(unchecked(size));

/** Keeps the series of current members. The selector must have no labels of its own but `channel`. */
export const ofMembers = (selector: string): string => `(${unchecked(selector)} and ${members})`;

/** The members that had a leader at every scrape in the window. A forked copy has no leader. */
export const membersThroughout = (window: string): string =>
  `min_over_time(${size}[${window}]) > 0\nand min_over_time(${ofChannel('cairn_raft_leader_id')}[${window}]) > 0`;
