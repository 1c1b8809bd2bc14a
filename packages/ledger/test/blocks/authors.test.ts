import { asHash, authorsOf, parseTxId, signTransaction, utf8 } from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import { crypto, signerOf } from '../sample.ts';

const channelId = asHash(new Uint8Array(32).fill(7));
const content = { id: parseTxId('payment-17'), payload: utf8('hello') };
const signed = signTransaction(crypto, signerOf(4), channelId, content);
const verifier = authorsOf(crypto);

describe("a transaction's author", () => {
  test('is authenticated by the signature', () => {
    expect(verifier.isSigned(signed, channelId)).toBe(true);
    expect(verifier.isSigned(signed, channelId)).toBe(true);
  });

  test('is not authenticated for a different payload, id, author or channel', () => {
    const author = signerOf(5).publicKey;
    expect(verifier.isSigned({ ...signed, payload: utf8('other') }, channelId)).toBe(false);
    expect(verifier.isSigned({ ...signed, id: parseTxId('other') }, channelId)).toBe(false);
    expect(verifier.isSigned({ ...signed, author }, channelId)).toBe(false);
    expect(verifier.isSigned(signed, asHash(new Uint8Array(32)))).toBe(false);
  });

  test('is not authenticated without a signature, or with an invalid key', () => {
    expect(verifier.isSigned(content, channelId)).toBe(false);
    expect(verifier.isSigned({ ...signed, author: new Uint8Array(32) }, channelId)).toBe(false);
  });
});
