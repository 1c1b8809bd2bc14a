/** The API for applications that verify blocks and proofs themselves. It also runs in browsers. */
export type { AttributedWriter, ProofSignature, VerifiedProof, Writer } from '@cairn/ledger';
export * from './compat/verification-exports.ts';
export { ChannelPin } from './pin.ts';
export type * from './supporting-types/verification.ts';
export { createWriterLookup, formatAuthorKey, parseAuthorKey } from './verify/authors.ts';
export { ForkError } from './verify/fork-error.ts';
export { type FromSeveralOptions, fromSeveral } from './verify/from-several.ts';
export {
  type CertifiedHead,
  LightClient,
  type LightClientOptions,
  type UpdateOptions,
} from './verify/light-client.ts';
export { fetchFromLog } from './verify/light-http.ts';
export { addWitness } from './verify/proof-endings.ts';
export type { LightFetch } from './verify/tree-source.ts';
export { BlockVerifier, type VerifierOptions } from './verify/verifier.ts';
export {
  type Suspect,
  type VerifiedEvidence,
  type VerifyEvidenceOptions,
  type VerifyProofOptions,
  verifyEvidence,
  verifyProof,
  type Witness,
} from './verify/verify-proof.ts';
