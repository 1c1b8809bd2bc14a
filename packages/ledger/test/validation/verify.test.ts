import {
  addNode,
  asHash,
  type Block,
  type BlockFault,
  type BlockValidity,
  blockHash,
  type ChainState,
  changeSettings,
  concatBytes,
  decodeBlock,
  encodeBodyTransaction,
  encodeConfig,
  expectationsOf,
  orThrow,
  parseBlockNumber,
  parseTxId,
  signingBytes,
  verifyBlock,
  verifyBlockRules,
  verifyProposer,
  ZERO_HASH,
} from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import {
  after,
  approvalOf,
  config,
  crypto,
  firstState,
  type NextOptions,
  nextBlock,
  nextConfigBlock,
  part,
  signerOf,
} from '../sample.ts';

const state = after(firstState(), nextBlock(firstState(), { header: { term: 3 } }));
const faster = changeSettings(config, { batch: { ...config.batch, timeoutMs: 20 } });

function validate(block: Block, from: ChainState = state, entryTerm?: number): BlockValidity {
  const expectations = expectationsOf(crypto, from);
  return verifyBlock(
    block,
    entryTerm === undefined ? expectations : { ...expectations, entryTerm },
  );
}

function reasonOf(result: BlockValidity): BlockFault | 'ok' {
  return result.ok ? 'ok' : result.reason;
}

/** Changes bytes in the header and signs it again, as a faulty proposer could. */
function resigned(block: Block, offset: number, bytes: readonly number[]): Block {
  const changed = block.bytes.slice();
  changed.set(bytes, offset);
  const hash = blockHash(crypto, changed.subarray(0, 142));
  changed.set(signerOf(1).sign(signingBytes(hash)), 142);
  return orThrow(decodeBlock(crypto, changed));
}

describe('a block that follows its predecessor', () => {
  test('is accepted from any voter, in the same or a later term, at the same time or later', () => {
    const variants: NextOptions[] = [
      {},
      { proposer: 2 },
      { proposer: 3, header: { term: 9 } },
      { header: { timestampMs: state.timestampMs } },
    ];
    for (const options of variants)
      expect(validate(nextBlock(state, options))).toEqual({ ok: true });
    expect(validate(nextBlock(state), state, 3)).toEqual({ ok: true });
    expect(validate(nextConfigBlock(state, faster))).toEqual({ ok: true });
  });
});

describe('a block without an authorized signature', () => {
  test('is detected before any other check', () => {
    const header = { number: parseBlockNumber(77) };
    const byStranger = nextBlock(state, { proposer: 4, header });
    expect(reasonOf(validate(byStranger))).toBe('PROPOSER');
    expect(reasonOf(validate(nextBlock(state, { proposer: 0, signer: signerOf(1) })))).toBe(
      'PROPOSER',
    );
    const byImpostor = nextBlock(state, { proposer: 2, signer: signerOf(1), header });
    expect(reasonOf(validate(byImpostor))).toBe('SIGNATURE');
    const { verifierOf } = expectationsOf(crypto, state);
    expect(reasonOf(verifyProposer(byImpostor, verifierOf))).toBe('SIGNATURE');
    expect(verifyProposer(nextBlock(state), verifierOf)).toEqual({ ok: true });
  });
});

describe('an invalid block with a valid signature', () => {
  const headers: [BlockFault, NonNullable<NextOptions['header']>][] = [
    ['NUMBER', { number: state.number }],
    ['NUMBER', { number: parseBlockNumber(state.number + 2) }],
    ['CHANNEL_ID', { channelId: ZERO_HASH }],
    ['PREVIOUS_HASH', { previousHash: state.channelId }],
    ['CONFIG_NUMBER', { configNumber: parseBlockNumber(1) }],
    ['TERM', { term: 2 }],
    ['TIME', { timestampMs: state.timestampMs - 1 }],
  ];

  test.each(headers)('is rejected: %s', (reason, header) => {
    expect(reasonOf(validate(nextBlock(state, { header })))).toBe(reason);
  });

  test('is rejected if its term differs from that of its Raft entry', () => {
    expect(reasonOf(validate(nextBlock(state), state, 4))).toBe('TERM');
  });

  test('is rejected if its root does not match the transactions', () => {
    const block = resigned(nextBlock(state), 74, [1, 2, 3]);
    expect(reasonOf(validate(block))).toBe('ROOT');
    expect(reasonOf(verifyBlockRules(block, expectationsOf(crypto, state)))).toBe('ROOT');
  });

  test('is rejected if bodyBytes does not match the body', () => {
    const block = nextBlock(state);
    const header = { ...block.header, bodyBytes: block.header.bodyBytes + 1 };
    const result = verifyBlockRules({ ...block, header }, expectationsOf(crypto, state));
    expect(reasonOf(result)).toBe('BODY_BYTES');
  });

  test('is rejected if it has a duplicate id, regardless of the payloads', () => {
    const parts = [part('a', 'one'), part('b'), part('a', 'two')];
    expect(reasonOf(validate(nextBlock(state, { parts })))).toBe('DUPLICATE_ID');
  });

  test('is rejected if it is a data block with a reserved id', () => {
    const block = nextBlock(state, { parts: [part('a'), part('config-9')] });
    expect(reasonOf(validate(block))).toBe('RESERVED_ID');
  });
});

describe('the limits of the current configuration', () => {
  const batch = { maxTransactions: 2, preferredBytes: 100, maxTransactionBytes: 60, timeoutMs: 1 };
  const narrow: ChainState = {
    ...state,
    config: { ...state.config, config: { ...config, batch } },
  };
  const sized = (id: string, bytes: number) => part(id, 'x'.repeat(bytes - 3 - id.length));

  test('apply to data blocks', () => {
    const parts = [sized('a', 45), sized('b', 45)];
    expect(validate(nextBlock(narrow, { parts }), narrow)).toEqual({ ok: true });
    expect(validate(nextBlock(narrow, { parts: [sized('a', 60)] }), narrow)).toEqual({ ok: true });
    for (const broken of [
      [sized('a', 9), sized('b', 9), sized('c', 9)],
      [sized('a', 46), sized('b', 45)],
      [sized('a', 61)],
    ]) {
      expect(reasonOf(validate(nextBlock(narrow, { parts: broken }), narrow))).toBe('LIMITS');
    }
  });

  test('do not apply to config blocks, so that a channel can always be repaired', () => {
    const next = { ...config, batch: { ...batch, timeoutMs: 2 } };
    expect(validate(nextConfigBlock(narrow, next), narrow)).toEqual({ ok: true });
  });
});

test('a frozen channel accepts no transactions, and can be unfrozen', () => {
  const frozen = after(state, nextConfigBlock(state, changeSettings(config, { frozen: true })));
  expect(reasonOf(validate(nextBlock(frozen), frozen))).toBe('FROZEN');
  const again = changeSettings(frozen.config.config, { frozen: false });
  const open = after(frozen, nextConfigBlock(frozen, again));
  expect(validate(nextBlock(open), open)).toEqual({ ok: true });
});

test('a removed channel accepts no transactions, and cannot be restored', () => {
  const removed = changeSettings(config, { removed: true });
  const gone = after(state, nextConfigBlock(state, removed));
  expect(reasonOf(validate(nextBlock(gone), gone))).toBe('REMOVED');
  for (const next of [config, { ...removed, frozen: true }]) {
    expect(reasonOf(validate(nextConfigBlock(gone, next), gone))).toBe('CONFIG_CHANGE');
  }
  const fewer = changeSettings(removed, { members: removed.members.slice(1) });
  expect(validate(nextConfigBlock(gone, fewer), gone)).toEqual({ ok: true });
});

describe('a config block', () => {
  test('must carry its own number as configNumber', () => {
    const block = nextConfigBlock(state, faster, { header: { configNumber: state.config.number } });
    expect(reasonOf(validate(block))).toBe('CONFIG_NUMBER');
  });

  test('must hold one configuration, with the id config-<number> and no author', () => {
    const number = state.number + 1;
    const payload = encodeConfig(faster);
    const signed = { author: signerOf(1).publicKey, signature: new Uint8Array(64) };
    const shapes = [
      encodeBodyTransaction({ id: parseTxId(`config-${number + 1}`), payload }),
      encodeBodyTransaction({ id: parseTxId(`config-${number}`), payload, ...signed }),
      encodeBodyTransaction({
        id: parseTxId(`config-${number}`),
        payload: concatBytes(payload, Uint8Array.of(0x20)),
      }),
    ];
    for (const shape of shapes) {
      expect(reasonOf(validate(nextConfigBlock(state, faster, { parts: [shape] })))).toBe(
        'CONFIG_SHAPE',
      );
    }
  });

  test('must be a valid successor of the current configuration', () => {
    const removed = { ...config, nodes: config.nodes.slice(1) };
    expect(reasonOf(validate(nextConfigBlock(state, removed)))).toBe('CONFIG_CHANGE');
    expect(reasonOf(validate(nextConfigBlock(state, config)))).toBe('CONFIG_CHANGE');
  });

  test('must carry the approvals that its change needs, and no others', () => {
    const wiped = addNode(config, { name: config.members[2]!.name, directory: 7 });
    const approvals = [approvalOf(3, config, 7)];
    expect(validate(nextConfigBlock(state, wiped, { approvals }))).toEqual({ ok: true });
    expect(reasonOf(validate(nextConfigBlock(state, wiped)))).toBe('CONFIG_APPROVAL');
    expect(reasonOf(validate(nextConfigBlock(state, faster, { approvals })))).toBe(
      'CONFIG_APPROVAL',
    );
  });
});

test('every rejection has a message that explains the problem', () => {
  const result = validate(nextBlock(state, { header: { channelId: asHash(new Uint8Array(32)) } }));
  expect(result).toEqual({
    ok: false,
    reason: 'CHANNEL_ID',
    message: 'the block belongs to another channel',
  });
});
