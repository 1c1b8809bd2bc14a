/**
 * Parses transactions as peers do. An envelope is rejected if Go could decode it differently, or if
 * a peer could reject a block that contains it.
 */
import { type BlockSigner, sha256 } from './blocks.ts';
import type { SignedData } from './configuration/channel.ts';
import { channelHeader, envelope, payload, signatureHeader, transaction } from './messages.ts';
import { MalformedMessage } from './protobuf.ts';

/** The protobuf tag of field 1 with the length-delimited wire type. */
const PAYLOAD_TAG = 0x0a;

export interface ReadEnvelope {
  readonly type: bigint;
  readonly channelId: string;
  readonly transactionId: string;
  /** False if the transaction id is not the hash of the nonce and the creator. */
  readonly hasOwnId: boolean;
  readonly epoch: bigint;
  readonly nonce: Buffer;
  readonly data: Buffer;
  readonly signed: SignedData;
  /** The number of bytes that count toward the block size limits. */
  readonly size: number;
  /**
   * Throws `MalformedMessage` unless the transaction has exactly one action with an endorsement.
   */
  requireEndorsed(): void;
}

/**
 * Returns true if the payload precedes the signature. Because decoding is strict, an envelope in
 * this field order is encoded exactly as Go would encode it.
 */
const hasGoFieldOrder = (bytes: Buffer): boolean => bytes[0] === PAYLOAD_TAG;

/**
 * Re-encodes an envelope in Go's field order, which is the only order that peers accept. Some
 * libraries write the signature first. Throws `MalformedMessage`.
 */
export const withGoFieldOrder = (bytes: Buffer): Buffer =>
  hasGoFieldOrder(bytes) ? bytes : envelope.write(envelope.read(bytes));

/** Decodes an envelope and its headers. Throws `MalformedMessage`. */
export function readEnvelope(bytes: Buffer): ReadEnvelope {
  const outer = envelope.read(bytes);
  const { header, data } = payload.read(outer.payload);
  const isComplete =
    outer.signature.length > 0 &&
    header !== undefined &&
    header.channelHeader.length > 0 &&
    header.signatureHeader.length > 0 &&
    hasGoFieldOrder(bytes);
  if (!isComplete)
    throw new MalformedMessage(
      'The envelope is incomplete, or its fields are not in canonical order.',
    );
  const { type, channelId, transactionId, epoch } = channelHeader.read(header.channelHeader);
  const { creator, nonce } = signatureHeader.read(header.signatureHeader);
  let isEndorsed = false;
  return {
    type,
    channelId,
    transactionId,
    epoch,
    nonce,
    data,
    hasOwnId: sha256(nonce, creator).toString('hex') === transactionId,
    signed: { data: outer.payload, creator, signature: outer.signature },
    size: outer.payload.length + outer.signature.length,
    requireEndorsed() {
      isEndorsed ||= (transaction.read(data).action?.payload?.endorsed.length ?? 0) > 0;
      if (isEndorsed) return;
      throw new MalformedMessage('The transaction must have exactly one endorsed action.');
    },
  };
}

/** Creates an envelope with the current time, signed by the adapter. */
export function signEnvelope(
  signer: BlockSigner,
  fields: Parameters<typeof channelHeader.write>[0],
  data: Buffer,
): Buffer {
  const timestamp = { seconds: BigInt(Math.floor(Date.now() / 1_000)), nanoseconds: 0n };
  const header = {
    channelHeader: channelHeader.write({ ...fields, timestamp }),
    signatureHeader: signatureHeader.write({ creator: signer.creator, nonce: signer.nonce() }),
  };
  const bytes = payload.write({ header, data });
  return envelope.write({ payload: bytes, signature: signer.sign(bytes) });
}
