/** Hashes and signs Fabric blocks. */
import { createHash, hash } from 'node:crypto';
import {
  type BlockHeader,
  block,
  lastConfig,
  metadata,
  ordererMetadata,
  signatureHeader,
} from './messages.ts';
import { tags, write, writeInteger } from './x509/der.ts';

export const sha256 = (...parts: readonly Uint8Array[]): Buffer =>
  hash('sha256', Buffer.concat(parts), 'buffer');

/** Hashes the transactions of a block without concatenating them, because they can be megabytes. */
export function dataHashOf(transactions: readonly Buffer[]): Buffer {
  const all = createHash('sha256');
  for (const each of transactions) all.update(each);
  return all.digest();
}

function headerBytes({ number, previousHash, dataHash }: BlockHeader): Buffer {
  const hashes = [previousHash, dataHash].map((hash) => write(tags.octetString, hash));
  return write(tags.sequence, writeInteger(number), ...hashes);
}

export const hashOf = (header: BlockHeader): Buffer => sha256(headerBytes(header));

/**
 * The part of a block that is identical on all adapters. Each adapter adds its own signed metadata.
 */
export interface DerivedBlock {
  readonly header: BlockHeader;
  readonly transactions: readonly Buffer[];
  /** The number of the latest config block, which may be this block. */
  readonly lastConfig: bigint;
}

/** Signs blocks as the orderer of one organization. */
export interface BlockSigner {
  /** The serialized identity. */
  readonly creator: Buffer;
  nonce(): Buffer;
  sign(data: Buffer): Buffer;
}

/**
 * Encodes and signs a block. Peers read the number of the latest config block from metadata slot 0,
 * and older applications read it from slot 1. Peers fill slots 2 and 4 themselves.
 */
export function signedBlock(derived: DerivedBlock, signer: BlockSigner): Buffer {
  const { header, transactions } = derived;
  const last = { index: derived.lastConfig };
  const value = ordererMetadata.write({ lastConfig: last, consenter: emptyMetadata });
  const signed = signatureHeader.write({ creator: signer.creator, nonce: signer.nonce() });
  const signature = signer.sign(Buffer.concat([value, signed, headerBytes(header)]));
  const signatures = [{ signatureHeader: signed, signature }];
  const first = metadata.write({ value, signatures });
  const slots = [first, metadata.write({ value: lastConfig.write(last) }), empty, empty, empty];
  return block.write({ header, data: { items: transactions }, metadata: { items: slots } });
}

const empty = Buffer.alloc(0);
const emptyMetadata = metadata.write({});
