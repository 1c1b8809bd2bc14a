/**
 * The internals that earlier releases exported from `@cairn/client`.
 * This list is frozen. Cairn's own packages import from `@cairn/client/internal`.
 *
 * These are declarations, because bundled types lose the comments of re-exports.
 */
import * as nearest from '@cairn/platform/nearest';
import * as connection from '../connect/connect-target.ts';
import * as localCluster from '../connect/local-cluster.ts';
import * as resolveTarget from '../connect/resolve-target.ts';
import * as lookup from '../read/lookup.ts';
import * as transactionStream from '../stream/transaction-stream.ts';
import * as releasedOptions from './released-options.ts';

/** @deprecated Internal to Cairn. */
export const nearestOf = nearest.nearestOf;
/** @deprecated Internal to Cairn. */
export const connectTarget = connection.connectTarget;
/** @deprecated Internal to Cairn. */
export const permittedUser = connection.permittedUser;
/** @deprecated Internal to Cairn. */
export const foreignOwnerOf = localCluster.foreignOwnerOf;
/** @deprecated Internal to Cairn. */
export const localClusterDirectory = localCluster.localClusterDirectory;
/** @deprecated Internal to Cairn. */
export const findTarget = resolveTarget.findTarget;
/** @deprecated Internal to Cairn. */
export const hasLogin = resolveTarget.hasLogin;
/** @deprecated Internal to Cairn. */
export const SERVER_DEFAULT = resolveTarget.SERVER_DEFAULT;
/** @deprecated Internal to Cairn. */
export type Target = resolveTarget.ServerTarget;
/** @deprecated Internal to Cairn. */
export const targetVariables = resolveTarget.targetVariables;
/** @deprecated Internal to Cairn. */
export const jsonOfCommitted = lookup.jsonOfCommitted;
/** @deprecated Internal to Cairn. */
export const jsonOfGroup = transactionStream.jsonOfGroup;
/** @deprecated Internal to Cairn. */
export const rejectConditions = releasedOptions.rejectConditions;
