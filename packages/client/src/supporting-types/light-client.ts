/** The types that the signatures of `LightClient` use. Two entry points lead to that class. */

export type {
  Certified,
  Checkpoint,
  Cosignature,
  Cosigner,
  LedgerError,
  LedgerErrorCode,
  NoteSignature,
  ParsedProof,
  ProofContent,
  ReadHashes,
  Root,
  SignedCheckpoint,
  TransactionContent,
  Trust,
  Update,
} from '@cairn/ledger';
export type { RejectionError } from '@cairn/transport';
export type { CertifiedBlock } from '../verify/light-client.ts';
export type { TreePrefix, TreeSource as LightTreeSource } from '../verify/tree-source.ts';
