/** Tests how followers enforce the writer policy on a proposer's blocks. */
import {
  type Authorship,
  type BlockValidity,
  changeSettings,
  encodeBodyTransaction,
  encodeKey,
  expectationsOf,
  parseTxId,
  type Signer,
  signTransaction,
  utf8,
  verifyBlock,
  ZERO_HASH,
} from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import {
  after,
  config,
  crypto,
  firstState,
  nextBlock,
  nextConfigBlock,
  part,
  signerOf,
} from '../sample.ts';

const [writer, stranger] = [signerOf(11), signerOf(12)];
const writers = { keys: [encodeKey(writer.publicKey)] };
const open = firstState();
const closed = after(
  open,
  nextConfigBlock(open, changeSettings(config, { policies: { writers } })),
);

const content = { id: parseTxId('payment-17'), payload: utf8('hello') };

function signedBy(signer: Signer, change: Partial<Authorship & typeof content> = {}): Uint8Array {
  const signed = signTransaction(crypto, signer, open.channelId, content);
  return encodeBodyTransaction({ ...signed, ...change });
}

function validate(transaction: Uint8Array, state = closed): BlockValidity {
  const block = nextBlock(state, {
    parts: [part('first'), transaction].slice(state === closed ? 1 : 0),
  });
  return verifyBlock(block, expectationsOf(crypto, state));
}

describe('a channel with a writer policy', () => {
  test('accepts a transaction that a writer signed', () => {
    expect(validate(signedBy(writer))).toEqual({ ok: true });
  });

  test.each([
    ['an unsigned transaction', part('payment-17', 'hello')],
    ['the transaction of a stranger', signedBy(stranger)],
    [
      "a stranger's signature under a writer's name",
      signedBy(stranger, { author: writer.publicKey }),
    ],
    ['another payload', signedBy(writer, { payload: utf8('hullo') })],
    ['another id', signedBy(writer, { id: parseTxId('order-18') })],
    [
      'a signature for another channel',
      encodeBodyTransaction(signTransaction(crypto, writer, ZERO_HASH, content)),
    ],
  ])('rejects %s', (_, transaction) => {
    expect(validate(transaction)).toMatchObject({ ok: false, reason: 'AUTHOR' });
    expect(validate(transaction, open)).toEqual({ ok: true });
  });
});
