/**
 * The golden vectors: fixed bytes that every version must read and write identically.
 *
 * The committed JSON, the independent encoder and the ledger must all agree. UPDATE_VECTORS=1
 * regenerates the JSON. Changing an existing vector changes the format.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import {
  advanceChain,
  asHash,
  type ChainState,
  canonicalJson,
  checkGenesis,
  decodeBlock,
  decodeTransaction,
  encodeConfig,
  encodeHeader,
  encodeTransaction,
  fromHex,
  type JsonValue,
  LedgerError,
  leafHash,
  nobleCrypto,
  orThrow,
  parseConfig,
  parseTxId,
  rootOf,
  signTransaction,
  startChain,
  toHex,
  utf8,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { verifyChain } from '../support/verify-chain.ts';
import { blockVectors, chainVectors, configVectors, transactionVectors } from './make-vectors.ts';

function vectorsOf<T>(name: string, make: () => T): T {
  const file = new URL(`./${name}.json`, import.meta.url);
  if (process.env.UPDATE_VECTORS === '1') {
    writeFileSync(file, `${JSON.stringify(make(), null, 2)}\n`);
  }
  const committed = JSON.parse(readFileSync(file, 'utf8')) as T;
  test(`${name}.json matches the independent encoder`, () => {
    expect(committed).toEqual(make());
  });
  return committed;
}

function codeOf(value: unknown): unknown {
  return value instanceof LedgerError ? value.code : 'accepted';
}

describe('transactions', () => {
  const vectors = vectorsOf('transactions', transactionVectors);

  test.each(vectors.good)('$id has these bytes and this leaf', (vector) => {
    const bytes = fromHex(vector.bytes);
    const decoded = orThrow(decodeTransaction(bytes));
    expect(decoded.id).toBe(vector.id);
    expect(toHex(decoded.payload)).toBe(vector.payload);
    expect(toHex(encodeTransaction(decoded))).toBe(vector.bytes);
    expect(toHex(leafHash(nobleCrypto, bytes))).toBe(vector.leaf);
  });

  test('an author signs these bytes', () => {
    const { author, signature, id, payload } = vectors.good.at(-1)!;
    const signer = nobleCrypto.createSigner(fromHex(vectors.signing.seed));
    const channelId = asHash(fromHex(vectors.signing.channelId));
    const content = { id: parseTxId(id), payload: fromHex(payload) };
    const signed = signTransaction(nobleCrypto, signer, channelId, content);
    expect(toHex(signed.author)).toBe(author);
    expect(toHex(signed.signature)).toBe(signature);
  });

  test.each(vectors.hostile)('rejected: $name', ({ bytes, code }) => {
    expect(codeOf(decodeTransaction(fromHex(bytes)))).toBe(code);
  });
});

describe('blocks', () => {
  const vectors = vectorsOf('blocks', blockVectors);

  test.each(vectors.good)('block $number has these hashes', (vector) => {
    const bytes = fromHex(vector.bytes);
    const block = orThrow(decodeBlock(nobleCrypto, bytes));
    const { number, kind, transactionCount, bodyBytes } = block.header;
    expect(vector).toMatchObject({ number, kind, transactionCount, bodyBytes });
    expect(toHex(block.hash)).toBe(vector.hash);
    expect(toHex(rootOf(nobleCrypto, block))).toBe(vector.transactionsRoot);
    expect(toHex(encodeHeader(block.header))).toBe(vector.bytes.slice(0, 284));
  });

  test.each(vectors.hostile)('rejected: $name', ({ bytes, code }) => {
    const zeros = /^zeros:(\d+)$/.exec(bytes);
    const hostile = zeros ? new Uint8Array(Number(zeros[1])) : fromHex(bytes);
    expect(codeOf(decodeBlock(nobleCrypto, hostile))).toBe(code);
  });
});

describe('chains', () => {
  const vectors = vectorsOf('chains', chainVectors);
  const chain = vectors.chain.map(fromHex);

  function stateAfter(number: number): ChainState {
    const result = verifyChain(nodeCrypto, chain.slice(0, number + 1));
    if (!result.ok) throw new Error(result.message);
    return result.state;
  }

  test.each([
    ['noble', nobleCrypto],
    ['node:crypto', nodeCrypto],
  ])('the whole chain verifies with %s', (_, crypto) => {
    expect(verifyChain(crypto, chain)).toMatchObject({ ok: true, state: { number: 7 } });
  });

  test('the channel id is the hash of block 0', () => {
    const genesis = orThrow(decodeBlock(nodeCrypto, chain[0]!));
    expect(checkGenesis(nodeCrypto, genesis)).not.toBeInstanceOf(LedgerError);
    expect(toHex(orThrow(startChain(nodeCrypto, genesis)).channelId)).toBe(vectors.channelId);
  });

  test.each(vectors.faults)('rejected after block $after: $name', ({ after, block, reason }) => {
    const decoded = orThrow(decodeBlock(nodeCrypto, fromHex(block)));
    const result = advanceChain(nodeCrypto, stateAfter(after), decoded);
    expect(result.ok ? 'accepted' : result.reason).toBe(reason);
  });
});

describe('configurations', () => {
  const vectors = vectorsOf('configs', configVectors);

  test('the canonical text round-trips', () => {
    for (const document of vectors.good) {
      const parsed = orThrow(parseConfig(utf8(document)));
      const { config, approvals } = parsed;
      expect(Buffer.from(encodeConfig(config, approvals)).toString()).toBe(document);
      expect(canonicalJson(parsed as unknown as JsonValue)).toBe(document);
    }
  });

  test.each(vectors.hostile)('rejected: $name', ({ document, code }) => {
    expect(codeOf(parseConfig(utf8(document)))).toBe(code);
  });
});
