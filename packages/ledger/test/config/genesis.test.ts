import {
  buildBlock,
  channelIdOf,
  checkGenesis,
  concatBytes,
  configBlockPart,
  configOf,
  decodeGenesis,
  encodeBodyTransaction,
  encodeConfig,
  genesisBlock,
  type HeaderFields,
  orThrow,
  parseBlockNumber,
  parseTxId,
  transactionAt,
} from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import { expectReturned, expectThrown } from '../expect-code.ts';
import {
  CREATED_MS,
  config,
  crypto,
  firstState,
  genesis,
  nextConfigBlock,
  part,
  signerOf,
} from '../sample.ts';

const {
  transactionsRoot: _root,
  transactionCount: _count,
  bodyBytes: _bytes,
  ...fields
} = genesis.header;

/** Builds an unsigned block 0 with modified header fields or a different body. */
function wrongGenesis(
  change: Partial<HeaderFields>,
  parts = [configBlockPart(fields.number, config)],
) {
  return buildBlock({ crypto, signer: null, header: { ...fields, ...change }, parts });
}

describe('block 0', () => {
  test('has the fixed fields, and its hash is the channel id', () => {
    expect(genesis.header).toMatchObject({
      kind: 'config',
      number: 0,
      term: 1,
      proposer: 0,
      configNumber: 0,
      timestampMs: CREATED_MS,
      channelId: new Uint8Array(32),
      previousHash: new Uint8Array(32),
    });
    expect(genesis.signature).toEqual(new Uint8Array(64));
    expect(channelIdOf(genesis)).toBe(genesis.hash);
  });

  test('holds one transaction, config-0, with the configuration', () => {
    const { id, payload, author } = transactionAt(genesis.body, 0);
    expect(id).toBe('config-0');
    expect(author).toBeUndefined();
    expect(payload).toEqual(encodeConfig(config));
    expect(configOf(genesis)).toEqual(config);
  });

  test('is deterministic, and round-trips', () => {
    expect(genesisBlock(config).bytes).toEqual(genesis.bytes);
    const decoded = orThrow(decodeGenesis(crypto, genesis.bytes));
    expect(decoded.block.hash).toEqual(genesis.hash);
    expect(decoded.config).toEqual(config);
  });

  test.each([
    ['another term', { term: 2 }],
    ['a proposer', { proposer: 1 }],
    ['another time', { timestampMs: CREATED_MS + 1 }],
    ['a channel id', { channelId: genesis.hash }],
    ['a previous hash', { previousHash: genesis.hash }],
    ['another configNumber', { configNumber: parseBlockNumber(1) }],
  ])('with %s is rejected', (_, change) => {
    expectReturned(checkGenesis(crypto, wrongGenesis(change)), 'BAD_GENESIS');
  });

  test('with a signature or a wrong root is rejected', () => {
    for (const at of [142, 74]) {
      const bytes = genesis.bytes.slice();
      bytes[at]! ^= 1;
      expectReturned(decodeGenesis(crypto, bytes), 'BAD_GENESIS');
    }
  });

  test('has one node for each member, numbered 1 to n', () => {
    const [first, second, third] = config.nodes;
    for (const other of [
      { ...config, nextNodeId: 9 },
      { ...config, nodes: [first!, second!] },
      { ...config, nodes: [first!, second!, { ...third!, votes: false }] },
      { ...config, nodes: config.nodes.slice(1) },
      { ...config, outgoing: [1] },
    ]) {
      expectThrown(() => genesisBlock(other), 'BAD_GENESIS');
    }
  });

  test('is rejected if it is a data block or holds another transaction', () => {
    expectReturned(checkGenesis(crypto, wrongGenesis({ kind: 'data' })), 'CONFIG_FIELD');
    expectReturned(checkGenesis(crypto, wrongGenesis({}, [part('config-1')])), 'CONFIG_FIELD');
    expectReturned(checkGenesis(crypto, wrongGenesis({}, [part('config-0')])), 'CONFIG_NOT_JSON');
    const authored = encodeBodyTransaction({
      id: parseTxId('config-0'),
      author: signerOf(1).publicKey,
      signature: new Uint8Array(64),
      payload: encodeConfig(config),
    });
    expectReturned(checkGenesis(crypto, wrongGenesis({}, [authored])), 'CONFIG_FIELD');
    const two = concatBytes(part('config-0'), part('config-1'));
    expectThrown(() => wrongGenesis({}, [two]), 'HEADER_CONFIG_COUNT');
  });

  test('is the only block that checkGenesis accepts', () => {
    const later = nextConfigBlock(firstState(), { ...config, frozen: true });
    expectReturned(checkGenesis(crypto, later), 'BAD_GENESIS');
  });
});

test('the configuration of a block is parsed once, and equals a fresh parse', () => {
  const [block, copy] = [{ ...genesis }, { ...genesis }];
  expect(configOf(block)).toBe(configOf(block));
  expect(configOf(copy)).not.toBe(configOf(block));
  expect(configOf(copy)).toEqual(configOf(block));
});
