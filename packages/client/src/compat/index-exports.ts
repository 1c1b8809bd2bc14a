/**
 * The internals that earlier releases exported from `@cairn/client`.
 * This list is frozen. Cairn's own packages import from `@cairn/client/internal`.
 */

export {
  /** @deprecated Internal to Cairn. */
  nearestOf,
} from '@cairn/platform/nearest';
export {
  /** @deprecated Internal to Cairn. */
  connectTarget,
  /** @deprecated Internal to Cairn. */
  permittedUser,
} from '../connect/connect-target.ts';
export {
  /** @deprecated Internal to Cairn. */
  foreignOwnerOf,
  /** @deprecated Internal to Cairn. */
  localClusterDirectory,
} from '../connect/local-cluster.ts';
export {
  /** @deprecated Internal to Cairn. */
  findTarget,
  /** @deprecated Internal to Cairn. */
  hasLogin,
  /** @deprecated Internal to Cairn. */
  SERVER_DEFAULT,
  /** @deprecated Internal to Cairn. */
  type Target,
  /** @deprecated Internal to Cairn. */
  targetVariables,
} from '../connect/resolve-target.ts';
export {
  /** @deprecated Internal to Cairn. */
  jsonOfCommitted,
} from '../read/lookup.ts';
export {
  /** @deprecated Internal to Cairn. */
  jsonOfGroup,
} from '../stream/transaction-stream.ts';
export {
  /** @deprecated Internal to Cairn. */
  rejectConditions,
} from './released-options.ts';
