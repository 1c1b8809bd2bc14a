/**
 * The internals that earlier releases exported from `@cairn/client/verification`.
 * This list is frozen. Cairn's own packages import from `@cairn/client/internal`.
 *
 * These are declarations, because bundled types lose the comments of re-exports.
 */
import * as copies from '../verify/copies.ts';
import * as proofEndings from '../verify/proof-endings.ts';
import * as treeSource from '../verify/tree-source.ts';
import * as verifyProof from '../verify/verify-proof.ts';

/** @deprecated Internal to Cairn. */
export type CertifiedCopy = copies.CertifiedCopy;
/** @deprecated Internal to Cairn. */
export const CopyAudit = copies.CopyAudit;
/** @deprecated Internal to Cairn. */
export type CopyAudit = copies.CopyAudit;
/** @deprecated Internal to Cairn. */
export type CopyAuditOptions = copies.CopyAuditOptions;
/** @deprecated Internal to Cairn. */
export type CopyCertificate = copies.CopyCertificate;
/** @deprecated Internal to Cairn. */
export const certifyCopy = copies.certifyCopy;
/** @deprecated Internal to Cairn. */
export type Handover = copies.Handover;
/** @deprecated Internal to Cairn. */
export const headerIn = copies.headerIn;
/** @deprecated Internal to Cairn. */
export type AddHandoversOptions = proofEndings.AddHandoversOptions;
/** @deprecated Internal to Cairn. */
export const addHandovers = proofEndings.addHandovers;
/** @deprecated Internal to Cairn. */
export const TreeSource = treeSource.TreeSource;
/** @deprecated Internal to Cairn. */
export type TreeSource = treeSource.TreeSource;
/** @deprecated Internal to Cairn. */
export const parseState = verifyProof.parseState;
/** @deprecated Internal to Cairn. */
export const trustIn = verifyProof.trustFromGenesis;
