/**
 * The types that the signatures of every entry point use. Applications rarely import the types in this
 * directory, but the compiler must be able to name them in an application's declarations.
 */

export type {
  AdminPolicy,
  BatchConfig,
  Block,
  BlockHeader,
  BlockKind,
  BlockNumber,
  BodyIndex,
  ChannelConfig,
  ChannelName,
  Crypto,
  FabricAdapterPolicy,
  Hash,
  KeyPair,
  Member,
  MemberRole,
  Node,
  OrdererName,
  Policies,
  RaftConfig,
  TxId,
  Verifier,
  WriterPolicy,
} from '@cairn/ledger';
