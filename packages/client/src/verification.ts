/** The API for applications that verify blocks and proofs themselves. It also runs in browsers. */
export type { ProofSignature, VerifiedProof } from '@cairn/ledger';
export { ChannelPin } from './pin.ts';
export {
  type CertifiedCopy,
  CopyAudit,
  type CopyAuditOptions,
  type CopyCertificate,
  certifyCopy,
  type Handover,
  headerIn,
} from './read/copies.ts';
export { ForkError } from './read/fork-error.ts';
export { type FromSeveralOptions, fromSeveral } from './read/from-several.ts';
export {
  type CertifiedHead,
  LightClient,
  type LightClientOptions,
  type UpdateOptions,
} from './read/light-client.ts';
export { fetchFromLog } from './read/light-http.ts';
export { type AddHandoversOptions, addHandovers, addWitness } from './read/proof-endings.ts';
export { type LightFetch, TreeSource } from './read/tree-source.ts';
export { BlockVerifier, type VerifierOptions } from './read/verifier.ts';
export {
  parseState,
  type Suspect,
  trustIn,
  type VerifiedEvidence,
  type VerifyEvidenceOptions,
  type VerifyProofOptions,
  verifyEvidence,
  verifyProof,
  type Witness,
} from './read/verify-proof.ts';
