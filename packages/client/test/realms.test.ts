/**
 * Values from another realm, such as a jest vm context, another frame or a second copy of a
 * library. `instanceof` is false for them, but they must be accepted.
 */
import { runInNewContext } from 'node:vm';
import { asBytes, concatBytes, decodeGenesis, nobleCrypto, toHex } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { bytesIn, joinPieces } from '@cairn/transport';
import { expect, test } from 'vitest';
import { verifyProof } from '../src/verification.ts';
import { CHANNEL, sampleChannel, signerOf } from './support/sample-channel.ts';
import { receiptOf, serveBatch, serveInfo, stage } from './support/scripted-orderer.ts';

/** The same bytes in an array from another realm. */
const foreign = (bytes: Uint8Array): Uint8Array =>
  runInNewContext('Uint8Array.from(bytes)', { bytes: [...bytes] });

/** What `Buffer` looks like to a program in a vm context. */
const foreignBuffer = (bytes: Uint8Array): Uint8Array =>
  runInNewContext('new (class Buffer extends Uint8Array {})(bytes)', { bytes: [...bytes] });

const realms = [foreign, foreignBuffer];

test.each(realms)('byte arrays from another realm are accepted', (from) => {
  const bytes = Uint8Array.of(1, 2, 255);
  const other = from(bytes);
  expect(other instanceof Uint8Array).toBe(false);
  expect(asBytes(other)).toEqual(bytes);
  expect(asBytes(other)!.buffer).toBe(other.buffer);
  expect(toHex(other)).toBe('0102ff');
  expect(concatBytes(other, bytes)).toHaveLength(6);
  expect(nobleCrypto.sha256(other)).toEqual(nodeCrypto.sha256(bytes));
  expect([bytesIn(other), joinPieces(other)]).toEqual([3, other]);
  for (const not of [[1, 2], 'ab', null, new Uint16Array(2), new DataView(bytes.buffer)]) {
    expect(asBytes(not)).toBeNull();
  }
});

test.each(realms)(
  'payload, key, signature, block 0 and signal may come from another realm',
  async (from) => {
    const sample = sampleChannel();
    const genesis = from(sample.blocks[0]!.bytes);
    expect(decodeGenesis(nobleCrypto, genesis)).toMatchObject({ config: { channel: CHANNEL } });
    const world = stage();
    serveInfo(world, sample);
    const heard = serveBatch(world, ({ ids }) =>
      ids.map((id) => receiptOf(id, { channelId: sample.channelId })),
    );
    const signer = signerOf(9);
    const author = {
      publicKey: from(signer.publicKey),
      sign: (message: Uint8Array) => from(signer.sign(message)),
    };
    const stop = new AbortController();
    const { signal } = stop;
    const other = {
      aborted: false,
      reason: undefined,
      addEventListener: signal.addEventListener.bind(signal),
      removeEventListener: signal.removeEventListener.bind(signal),
    };
    const channel = world.client.channel(CHANNEL, { genesis });
    const payload = from(Uint8Array.of(7, 8, 9));
    const given = channel.submit(payload, { id: 'a', author, signal: other as AbortSignal });
    await world.time.pass(100);
    expect(await given).toMatchObject({ id: 'a' });
    expect(toHex(heard[0]!.message.payload)).toContain('070809');
    // The error concerns the proof, which shows that block 0 was accepted.
    expect(() => verifyProof('no proof', { genesis })).toThrow('The proof is not valid');
  },
);
