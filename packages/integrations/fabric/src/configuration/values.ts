/** Protobuf schemas of the values and policies in a channel configuration. */
import {
  bytes,
  type Codec,
  choice,
  type Decoded,
  int32,
  lazy,
  listOf,
  listOfBytes,
  listOfStrings,
  mapOf,
  message,
  one,
  string,
  uint32,
  varint,
} from '../protobuf.ts';

const policyValue = message({ type: [1, int32], value: [2, bytes] });
const configValue = message({ version: [1, varint], value: [2, bytes], modPolicy: [3, string] });
const configPolicy = message({
  version: [1, varint],
  policy: [2, one(policyValue)],
  modPolicy: [3, string],
});
export type ConfigValue = Decoded<typeof configValue>;
export type ConfigPolicy = Decoded<typeof configPolicy>;

export interface ConfigGroup {
  readonly version: bigint;
  readonly groups: ReadonlyMap<string, ConfigGroup>;
  readonly values: ReadonlyMap<string, ConfigValue>;
  readonly policies: ReadonlyMap<string, ConfigPolicy>;
  readonly modPolicy: string;
}

export const configGroup: Codec<ConfigGroup> = message({
  version: [1, varint],
  groups: [2, mapOf(lazy((): Codec<ConfigGroup> => configGroup))],
  values: [3, mapOf(configValue)],
  policies: [4, mapOf(configPolicy)],
  modPolicy: [5, string],
});

export const config = message({ sequence: [1, varint], group: [2, one(configGroup)] });
export const configUpdate = message({
  channelId: [1, string],
  readSet: [2, one(configGroup)],
  writeSet: [3, one(configGroup)],
});

export const policyTypes = { signature: 1, implicitMeta: 3 } as const;

export const implicitMetaPolicy = message({ subPolicy: [1, string], rule: [2, int32] });

export interface SignaturePolicy {
  readonly signedBy: number | undefined;
  readonly outOf:
    | { readonly count: number; readonly rules: readonly SignaturePolicy[] }
    | undefined;
}
const outOf = message({
  count: [1, int32],
  rules: [2, listOf(lazy((): Codec<SignaturePolicy> => signaturePolicy))],
});
const signaturePolicy: Codec<SignaturePolicy> = message({
  signedBy: [1, choice],
  outOf: [2, one(outOf)],
});
const principal = message({ classification: [1, int32], principal: [2, bytes] });
export type Principal = Decoded<typeof principal>;
export const signaturePolicyEnvelope = message({
  version: [1, int32],
  rule: [2, one(signaturePolicy)],
  identities: [3, listOf(principal)],
});

export const principalTypes = { role: 0, unit: 1, identity: 2, anonymity: 3, combined: 4 } as const;
export const roles = { member: 0, admin: 1, client: 2, peer: 3, orderer: 4 } as const;
export const rolePrincipal = message({ mspId: [1, string], role: [2, int32] });
export const unitPrincipal = message({
  mspId: [1, string],
  unit: [2, string],
  certifiers: [3, bytes],
});
export const combinedPrincipal = message({ principals: [1, listOf(principal)] });
export const serializedIdentity = message({ mspId: [1, string], certificate: [2, bytes] });

const unit = message({ certificate: [1, bytes], name: [2, string] });
const nodeUnits = message({
  isEnabled: [1, varint],
  client: [2, one(unit)],
  peer: [3, one(unit)],
  admin: [4, one(unit)],
  orderer: [5, one(unit)],
});
const cryptography = message({ signatures: [1, string], identifiers: [2, string] });
/**
 * Field 6, a node's private key, is omitted because it must not appear in a channel configuration.
 */
export const organization = message({
  mspId: [1, string],
  roots: [2, listOfBytes],
  intermediates: [3, listOfBytes],
  admins: [4, listOfBytes],
  revocationLists: [5, listOfBytes],
  units: [7, listOf(unit)],
  cryptography: [8, one(cryptography)],
  tlsRoots: [9, listOfBytes],
  tlsIntermediates: [10, listOfBytes],
  nodeUnits: [11, one(nodeUnits)],
});
export type Organization = Decoded<typeof organization>;
export const msp = message({ type: [1, int32], config: [2, bytes] });

const named = message({ name: [1, string] });
const addresses = message({ addresses: [1, listOfStrings] });
const capabilities = message({ capabilities: [1, mapOf(message({}))] });
const anchorPeer = message({ host: [1, string], port: [2, int32] });
const resource = message({ policy: [1, string] });

export const consensusType = message({
  type: [1, string],
  metadata: [2, bytes],
  state: [3, int32],
});
export const batchSize = message({
  maxMessageCount: [1, uint32],
  absoluteMaxBytes: [2, uint32],
  preferredMaxBytes: [3, uint32],
});
export type BatchSize = Decoded<typeof batchSize>;

/** The schema of each value, by group and key. A configuration with any other key is invalid. */
export const values = {
  channel: {
    HashingAlgorithm: named,
    BlockDataHashingStructure: message({ width: [1, uint32] }),
    OrdererAddresses: addresses,
    Consortium: named,
    Capabilities: capabilities,
  },
  orderer: {
    ConsensusType: consensusType,
    BatchSize: batchSize,
    BatchTimeout: message({ timeout: [1, string] }),
    KafkaBrokers: message({ brokers: [1, listOfStrings] }),
    ChannelRestrictions: message({ maxCount: [1, varint] }),
    Capabilities: capabilities,
  },
  application: {
    ACLs: message({ acls: [1, mapOf(resource)] }),
    Capabilities: capabilities,
  },
  ordererOrganization: { MSP: msp, Endpoints: addresses },
  applicationOrganization: {
    MSP: msp,
    AnchorPeers: message({ peers: [1, listOf(anchorPeer)] }),
  },
} as const;

const consenter = message({
  host: [1, string],
  port: [2, uint32],
  clientTlsCertificate: [3, bytes],
  serverTlsCertificate: [4, bytes],
});
const raftOptions = message({
  tickInterval: [1, string],
  electionTick: [2, uint32],
  heartbeatTick: [3, uint32],
  maxInflightBlocks: [4, uint32],
  snapshotIntervalSize: [5, uint32],
});
export const raftMetadata = message({
  consenters: [1, listOf(consenter)],
  options: [2, one(raftOptions)],
});
