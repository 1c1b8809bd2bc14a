/** The types that the signatures of `@cairn/client` use, in addition to those for administration. */

export type {
  Authorship,
  BlockJson,
  ChannelSettings,
  HeaderJson,
  ProofSignature,
  TransactionJson,
} from '@cairn/ledger';
export type { NatsTls, TransactionState } from '@cairn/transport';
export type { WithPayload } from '../payload.ts';
export type { SubmittedList } from '../submit/awaited.ts';
export type { LightOptions } from '../verify/certified-blocks.ts';
export type {
  CertifiedHead,
  LightClient,
  LightClientOptions,
  UpdateOptions as LightUpdateOptions,
} from '../verify/light-client.ts';
export type { LightFetch } from '../verify/tree-source.ts';
export type * from './light-client.ts';
