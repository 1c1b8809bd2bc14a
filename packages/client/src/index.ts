/** The client library, with which applications submit, fetch, follow and verify transactions. */

import './node-version.ts';

export { KEY_PATTERN, type Signer, type Transaction } from '@cairn/ledger';
export { type Clock, type Random, realClock, realRandom } from '@cairn/platform/clock';
export {
  type BatchConflict,
  CairnError,
  type ErrorCode,
  type InfoReply,
  type Receipt,
  type Rejection as Refusal,
  type TransactionReply,
} from '@cairn/transport';
export type { CreateChannelOptions, CreatedChannel } from './administer/create-channel.ts';
export type { Configuration } from './administer/settings.ts';
export type { ClientStats } from './call/open-calls.ts';
export { ChannelClient } from './channel.ts';
export {
  Client,
  type ClientPorts,
  connect,
  createClient,
} from './client.ts';
export * from './compat/duplicate-exports.ts';
export * from './compat/index-exports.ts';
export type {
  Decide,
  Decision,
  KeyVersion,
  UpdateOptions,
  UpdateReceipt,
} from './keys/decision.ts';
export {
  type AppendOptions,
  ChannelKey,
  type HistoryOptions,
  type KeyEntry,
  type KeyReceipt,
} from './keys/key.ts';
export type {
  AtomicOptions,
  Author,
  BlockOptions,
  BlocksOptions,
  ChannelChoice,
  ConfigureOptions,
  ConnectionListener,
  ConnectOptions,
  Credentials,
  DrainOptions,
  FollowOptions,
  Place,
  ProveOptions,
  ReadOptions,
  SearchOptions,
  SubmitManyOptions,
  SubmitOptions,
  Time,
  TraceHeaders,
} from './options.ts';
export { jsonOf, textOf } from './payload.ts';
export type { CommittedTransaction } from './read/lookup.ts';
export type { BlockName } from './read/reader.ts';
export type { VerifiedBlock } from './read/verified-block.ts';
export type { BlockRange } from './stream/ranges.ts';
export type {
  FollowTransactionsOptions,
  StreamedTransaction,
  TransactionGroup,
} from './stream/transaction-stream.ts';
export type { AtomicItem, AtomicReceipt, IdItem, KeyItem } from './submit/atomic.ts';
export { isReceipt, type Outcome } from './submit/pending.ts';
export type { Submissions, Submitted } from './submit/submit-many.ts';
export { type Submission, transactionIdOf } from './submit/transactions.ts';
export type * from './supporting-types/administration.ts';
export type * from './supporting-types/index.ts';
export type { FoundState } from './verify/find-state.ts';
