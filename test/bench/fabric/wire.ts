/** Encodes Fabric's messages directly, which leaves more CPU time for the systems under test. */
import { createHash } from 'node:crypto';
import type { BlockSigner } from '@cairn/fabric';

export const CHANNEL = 'trial';

const varint = (value: number): number[] =>
  value < 128 ? [value] : [128 + (value % 128), ...varint(Math.floor(value / 128))];

/** Encodes a Protocol Buffers message from its fields, keyed by field number. */
export const message = (fields: Readonly<Record<number, number | string | Buffer>>): Buffer =>
  Buffer.concat(
    Object.entries(fields).flatMap(([number, value]) => {
      const tag = Number(number) * 8;
      if (typeof value === 'number') return [Buffer.from([tag, ...varint(value)])];
      return [Buffer.from([tag + 2, ...varint(value.length)]), Buffer.from(value)];
    }),
  );

/** Returns the header of a new transaction or proposal, and the transaction id. */
export function createHeader(signer: BlockSigner, type: number, extension?: Buffer) {
  const { creator } = signer;
  const nonce = signer.nonce();
  const id = createHash('sha256').update(nonce).update(creator).digest('hex');
  const time = message({ 1: Math.floor(Date.now() / 1_000) });
  const channel = message({
    1: type,
    3: time,
    4: CHANNEL,
    5: id,
    ...(extension && { 7: extension }),
  });
  return { id, header: message({ 1: channel, 2: message({ 1: creator, 2: nonce }) }) };
}

/** Envelopes, proposals and status requests are all signed in this format. */
export const signed = (signer: BlockSigner, bytes: Buffer): Buffer =>
  message({ 1: bytes, 2: signer.sign(bytes) });
