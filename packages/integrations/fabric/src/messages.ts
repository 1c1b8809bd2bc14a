/**
 * The Fabric protobuf messages that an orderer reads or writes.
 *
 * Fields that orderers do not inspect are left as bytes. The messages inside a channel
 * configuration are in `configuration/values.ts`.
 */
import {
  bytes,
  type Decoded,
  int32,
  listOf,
  listOfBytes,
  message,
  one,
  string,
  varint,
} from './protobuf.ts';

export const headerTypes = { config: 1n, configUpdate: 2n, endorserTransaction: 3n } as const;

export const envelope = message({ payload: [1, bytes], signature: [2, bytes] });
export type Envelope = Decoded<typeof envelope>;

const timestamp = message({ seconds: [1, varint], nanoseconds: [2, varint] });

/**
 * Numeric fields are decoded as 64-bit values, so that out-of-range values can be detected. Fabric
 * would truncate a `type` of 2^32 + 1 to 1.
 */
export const channelHeader = message({
  type: [1, varint],
  version: [2, varint],
  timestamp: [3, one(timestamp)],
  channelId: [4, string],
  transactionId: [5, string],
  epoch: [6, varint],
  extension: [7, bytes],
  tlsCertificateHash: [8, bytes],
});

export const signatureHeader = message({ creator: [1, bytes], nonce: [2, bytes] });

const header = message({ channelHeader: [1, bytes], signatureHeader: [2, bytes] });
export const payload = message({ header: [1, one(header)], data: [2, bytes] });

/** Returns the channel header of an envelope. Its fields have default values if it is missing. */
export function headerOf(bytes: Buffer): Decoded<typeof channelHeader> {
  const { header } = payload.read(envelope.read(bytes).payload);
  return channelHeader.read(header?.channelHeader ?? Buffer.alloc(0));
}

const endorsedAction = message({ proposal: [1, bytes], endorsed: [2, bytes] });
const action = message({ header: [1, bytes], payload: [2, one(endorsedAction)] });
/** Fabric declares `action` as a repeated field, but peers reject more than one action. */
export const transaction = message({ action: [1, one(action)] });

const signed = message({ signatureHeader: [1, bytes], signature: [2, bytes] });
export const configUpdateEnvelope = message({
  update: [1, bytes],
  signatures: [2, listOf(signed)],
});
export const configEnvelope = message({ config: [1, bytes], lastUpdate: [2, one(envelope)] });

const blockHeader = message({
  number: [1, varint],
  previousHash: [2, bytes],
  dataHash: [3, bytes],
});
const listInBlock = message({ items: [1, listOfBytes] });
export const block = message({
  header: [1, one(blockHeader)],
  data: [2, one(listInBlock)],
  metadata: [3, one(listInBlock)],
});
export type BlockHeader = Decoded<typeof blockHeader>;

export const lastConfig = message({ index: [1, varint] });
export const ordererMetadata = message({ lastConfig: [1, one(lastConfig)], consenter: [2, bytes] });
export const metadata = message({ value: [1, bytes], signatures: [2, listOf(signed)] });

const nothing = message({});
const specified = message({ number: [1, varint] });
const position = message({
  newest: [1, one(nothing)],
  oldest: [2, one(nothing)],
  specified: [3, one(specified)],
  nextCommit: [4, one(nothing)],
});
/** Exactly one of the fields is set. */
export type SeekPosition = Partial<Decoded<typeof position>>;
/** Field 5 requests blocks without data from newer orderers. Fabric 2.5 ignores it. */
export const seekInfo = message({
  start: [1, one<SeekPosition>(position)],
  stop: [2, one<SeekPosition>(position)],
  behaviour: [3, int32],
  errorResponse: [4, int32],
  contentType: [5, int32],
});

/** The values of `behaviour` and `errorResponse`. Best effort delivers even if ordering is down. */
export const seekModes = { failIfNotReady: 1, bestEffort: 1 } as const;

export const broadcastResponse = message({ status: [1, int32], info: [2, string] });
export const deliverResponse = message({ status: [1, int32], block: [2, bytes] });
