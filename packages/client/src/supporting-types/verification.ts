/** The types that the signatures of `@cairn/client/verification` use. */

export type { BlockHead, ChainState, ConfigAt, Transaction, WalkedBlock } from '@cairn/ledger';
export type { BatchConflict, CairnError, ErrorCode, Rejection as Refusal } from '@cairn/transport';
export type { Fetch } from '../verify/light-http.ts';
export type { BlockExcerpt, FetchHistory } from '../verify/verifier.ts';
export type * from './common.ts';
export type * from './light-client.ts';
