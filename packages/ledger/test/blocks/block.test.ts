import {
  BLOCK_BYTES_MAX,
  BODY_OFFSET,
  buildBlock,
  concatBytes,
  decodeBlock,
  decodeBlockBody,
  decodeBlockHead,
  leavesOf,
  merkleRoot,
  orThrow,
  parseBlockNumber,
  rootOf,
  verifySignature,
} from '@cairn/ledger';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { expectReturned, expectThrown } from '../expect-code.ts';
import { crypto, firstState, genesis, nextBlock, part, signerOf } from '../sample.ts';

const state = firstState();
const block = nextBlock(state);

describe('building a block', () => {
  test('returns the same block as decoding its bytes', () => {
    const decoded = orThrow(decodeBlock(crypto, block.bytes));
    expect(decoded.header).toEqual(block.header);
    expect(decoded.hash).toEqual(block.hash);
    expect(decoded.signature).toEqual(block.signature);
    expect(decoded.body).toEqual(block.body);
    expect(leavesOf(crypto, decoded)).toEqual(block.leaves);
  });

  test('does not depend on how transactions are grouped into parts', () => {
    const apart = nextBlock(state, { parts: [part('a'), part('b'), part('c')] });
    const together = nextBlock(state, { parts: [concatBytes(part('a'), part('b')), part('c')] });
    expect(together.bytes).toEqual(apart.bytes);
    expect(together.header.transactionCount).toBe(3);
  });

  test('fills in the count, body size and root', () => {
    const { header, bytes } = block;
    expect(header.transactionCount).toBe(2);
    expect(header.bodyBytes).toBe(bytes.length - BODY_OFFSET);
    expect(header.transactionsRoot).toEqual(merkleRoot(crypto, leavesOf(crypto, block), 2));
    expect(rootOf(crypto, block)).toEqual(header.transactionsRoot);
  });

  test('rejects malformed, too many or oversized parts', () => {
    expectThrown(() => nextBlock(state, { parts: [] }), 'BODY_COUNT');
    expectThrown(() => nextBlock(state, { parts: [part('a').subarray(1)] }), 'TX_TRUNCATED');
    const many = Array.from({ length: 5001 }, () => part('a'));
    expectThrown(() => nextBlock(state, { parts: many }), 'BODY_COUNT');
    const parts = [part('a', 'x'.repeat(400_000)), part('b', 'x'.repeat(400_000))];
    expectThrown(() => nextBlock(state, { parts }), 'BLOCK_TOO_LARGE');
  });

  test('allows exactly the maximum size', () => {
    const room = BLOCK_BYTES_MAX - BODY_OFFSET - (part('a', 'x').length - 1);
    const largest = nextBlock(state, { parts: [part('a', 'x'.repeat(room))] });
    expect(largest.bytes).toHaveLength(BLOCK_BYTES_MAX);
    expect(decodeBlock(crypto, largest.bytes)).not.toBeInstanceOf(Error);
    expectReturned(decodeBlock(crypto, new Uint8Array(BLOCK_BYTES_MAX + 1)), 'BLOCK_TOO_LARGE');
  });

  test('without a signer is allowed only for block 0', () => {
    const header = { ...block.header, number: parseBlockNumber(1) };
    const parts = [part('a')];
    expectThrown(() => buildBlock({ crypto, signer: null, header, parts }), 'ASSERTION');
  });
});

describe('decoding a block', () => {
  test('does not copy the input bytes', () => {
    const decoded = orThrow(decodeBlock(crypto, block.bytes));
    expect(decoded.bytes).toBe(block.bytes);
    expect(decoded.signature.buffer).toBe(block.bytes.buffer);
  });

  test('rejects every truncation and any trailing byte', () => {
    for (let length = 0; length < block.bytes.length; length++) {
      expect(decodeBlock(crypto, block.bytes.subarray(0, length))).toBeInstanceOf(Error);
    }
    expectReturned(
      decodeBlock(crypto, concatBytes(block.bytes, Uint8Array.of(0))),
      'BLOCK_BODY_BYTES',
    );
  });

  test('in two steps gives the same result as in one', () => {
    const head = orThrow(decodeBlockHead(crypto, block.bytes));
    expect(head.hash).toEqual(block.hash);
    expect(decodeBlockBody(head, block.bytes)).toEqual(decodeBlock(crypto, block.bytes));
  });

  test('never throws, and a changed byte is either rejected or changes the hash, leaves or signature', async () => {
    await fc.assert(
      fc.property(fc.nat(block.bytes.length - 1), fc.integer({ min: 1, max: 255 }), (at, flip) => {
        const bytes = block.bytes.slice();
        bytes[at]! ^= flip;
        const decoded = decodeBlock(crypto, bytes);
        if (decoded instanceof Error) return;
        const same =
          Buffer.compare(decoded.hash, block.hash) === 0 &&
          Buffer.compare(rootOf(crypto, decoded), decoded.header.transactionsRoot) === 0 &&
          Buffer.compare(decoded.signature, block.signature) === 0;
        expect(same).toBe(false);
      }),
      { numRuns: 300 },
    );
  });
});

describe("a block's signature", () => {
  const verifier = (id: number) => crypto.createVerifier(signerOf(id).publicKey);

  test("verifies only with the proposer's key", () => {
    expect(verifySignature(block, verifier(1))).toBe(true);
    expect(verifySignature(block, verifier(2))).toBe(false);
  });

  test('covers the header', () => {
    const bytes = block.bytes.slice();
    bytes[121]! ^= 1;
    expect(verifySignature(orThrow(decodeBlock(crypto, bytes)), verifier(1))).toBe(false);
  });

  test('is all zeros in block 0, and verifies with no key', () => {
    expect(genesis.signature).toEqual(new Uint8Array(64));
    expect(verifySignature(genesis, verifier(1))).toBe(false);
  });
});
