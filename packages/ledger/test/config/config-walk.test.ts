import {
  type Block,
  type ChainState,
  changeSettings,
  type Hash,
  orThrow,
  parseBlockNumber,
  startChain,
  walkConfigs,
} from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import {
  after,
  config,
  crypto,
  firstState,
  genesis,
  type NextOptions,
  nextBlock,
  nextConfigBlock,
  signerOf,
} from '../sample.ts';

const changed = (maxTransactions: number) =>
  changeSettings(config, { batch: { ...config.batch, maxTransactions } });

/** Builds block 0, followed by a data block or a settings change for each of `kinds`. */
function chainOf(kinds: readonly ('data' | 'config')[], change: Record<number, NextOptions> = {}) {
  const blocks: Block[] = [genesis];
  let state: ChainState = firstState();
  for (const [at, kind] of kinds.entries()) {
    const options = change[at + 1];
    const block =
      kind === 'data'
        ? nextBlock(state, options)
        : nextConfigBlock(state, changed(10 + at), options);
    blocks.push(block);
    state = after(state, block);
  }
  return { blocks, state };
}

const kinds = ['data', 'config', 'config', 'data', 'data', 'config', 'data'] as const;

/** `known` holds the chain states after earlier, verified blocks. */
function walkTo(blocks: readonly Block[], number: number, known: readonly ChainState[] = []) {
  const requested: number[] = [];
  const options = {
    crypto,
    begin: (block: Block) => orThrow(startChain(crypto, block)),
    known: (each: number) => known.find((state) => state.number === each),
  };
  const walk = walkConfigs(options, parseBlockNumber(number));
  let step = walk.next();
  while (step.done !== true) {
    requested.push(step.value);
    const block = blocks[step.value]!;
    const { header, hash } = block;
    step = walk.next(header.kind === 'config' ? block : { header, hash });
  }
  return { found: step.value, requested };
}

describe('a walk over configurations', () => {
  test('fetches each config block and its preceding header once', () => {
    const { blocks } = chainOf(kinds);
    const { found, requested } = walkTo(blocks, 6);
    const states = [0, 2, 3, 6].map((number) => ({ number, hash: blocks[number]!.hash }));
    expect(found).toMatchObject({ ok: true, states });
    expect(found).toMatchObject({ states: { 3: { config: { config: changed(15) } } } });
    expect(requested).toEqual([6, 5, 3, 2, 1, 0]);
  });

  test('starts from a block that the caller has already verified', () => {
    const { blocks } = chainOf(kinds);
    const { found, requested } = walkTo(blocks, 6, [chainOf(kinds.slice(0, 3)).state]);
    expect(found).toMatchObject({ ok: true, states: [{ number: 3 }, { number: 6 }] });
    expect(requested).toEqual([6, 5]);
  });

  const otherHash = crypto.sha256(Uint8Array.of(1)) as Hash;
  test.each<[string, number, NextOptions]>([
    ['SIGNATURE', 3, { signer: signerOf(9) }],
    ['PREVIOUS_HASH', 3, { header: { previousHash: otherHash } }],
    ['PREVIOUS_HASH', 6, { header: { previousHash: otherHash } }],
    ['CONFIG_NUMBER', 5, { header: { configNumber: parseBlockNumber(5) } }],
    ['CONFIG_NUMBER', 5, { header: { configNumber: parseBlockNumber(4) } }],
    ['CHANNEL_ID', 5, { header: { channelId: otherHash } }],
    ['TERM', 5, { header: { term: 0 } }],
    ['TIME', 5, { header: { timestampMs: 1 } }],
  ])('rejects %s in block %i', (reason, number, options) => {
    const { blocks } = chainOf(kinds, { [number]: options });
    expect(walkTo(blocks, 6).found).toMatchObject({ ok: false, reason });
  });
});
