/**
 * The internals that earlier releases exported from `@cairn/client/verification`.
 * This list is frozen. Cairn's own packages import from `@cairn/client/internal`.
 */

export {
  /** @deprecated Internal to Cairn. */
  type CertifiedCopy,
  /** @deprecated Internal to Cairn. */
  CopyAudit,
  /** @deprecated Internal to Cairn. */
  type CopyAuditOptions,
  /** @deprecated Internal to Cairn. */
  type CopyCertificate,
  /** @deprecated Internal to Cairn. */
  certifyCopy,
  /** @deprecated Internal to Cairn. */
  type Handover,
  /** @deprecated Internal to Cairn. */
  headerIn,
} from '../verify/copies.ts';
export {
  /** @deprecated Internal to Cairn. */
  type AddHandoversOptions,
  /** @deprecated Internal to Cairn. */
  addHandovers,
} from '../verify/proof-endings.ts';
export {
  /** @deprecated Internal to Cairn. */
  TreeSource,
} from '../verify/tree-source.ts';
export {
  /** @deprecated Internal to Cairn. */
  parseState,
  /** @deprecated Internal to Cairn. */
  trustIn,
} from '../verify/verify-proof.ts';
