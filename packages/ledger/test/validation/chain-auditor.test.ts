import { type Block, ChainAuditor, changeSettings, toHex } from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import {
  after,
  config,
  crypto,
  firstState,
  genesis,
  nextBlock,
  nextConfigBlock,
  signerOf,
} from '../sample.ts';

/** Blocks 3 and 6 are config blocks, and the others after the genesis block are data blocks. */
const blocks: Block[] = [genesis];
const states = [firstState()];
for (let number = 1; number <= 7; number++) {
  const state = states.at(-1)!;
  const settings = changeSettings(config, { batch: { ...config.batch, timeoutMs: number } });
  const block = number % 3 === 0 ? nextConfigBlock(state, settings) : nextBlock(state);
  blocks.push(block);
  states.push(after(state, block));
}

const forgedAt = (number: number) => nextBlock(states[number - 1]!, { signer: signerOf(9) });
const otherHash = blocks[7]!.hash;

/** Returns an auditor that has verified the genesis block and skipped all blocks up to `number`. */
function skippedTo(number: number, hash: Uint8Array | null = blocks[number]!.hash): ChainAuditor {
  const auditor = new ChainAuditor(firstState());
  auditor.skipTo(number, hash);
  return auditor;
}

describe('append', () => {
  const append = (auditor: ChainAuditor, { bytes }: Block) => auditor.append(crypto, bytes);

  test('accepts a valid chain without knowing the channel id in advance', () => {
    const auditor = new ChainAuditor(null);
    expect(blocks.map((block) => append(auditor, block))).toEqual(blocks.map(() => null));
    expect(auditor.state).toEqual(states[7]);
  });

  test('ignores all blocks after the first invalid one', () => {
    const auditor = new ChainAuditor(firstState());
    expect(append(auditor, forgedAt(1))).toBe('the block is not signed by node 1 (SIGNATURE)');
    expect(append(auditor, blocks[1]!)).toBeNull();
    expect(auditor).toMatchObject({ isIntact: false, state: { number: 0 } });
  });

  test('requires a link to the hash of the last skipped block', () => {
    const auditor = skippedTo(1);
    expect(append(auditor, blocks[2]!)).toBeNull();
    expect(auditor).toMatchObject({ isIntact: true, state: { number: 2 } });
    expect(append(skippedTo(1, otherHash), blocks[2]!)).toContain('(PREVIOUS_HASH)');
  });

  test('rejects a block whose config block was skipped', () => {
    expect(append(skippedTo(3), blocks[4]!)).toContain('(CONFIG_NUMBER)');
  });
});

describe('appendCertified', () => {
  const channelId = genesis.hash;
  const append = (auditor: ChainAuditor, block: Block, hash?: Uint8Array) =>
    auditor.appendCertified(crypto, block, { channelId, number: block.header.number, hash });

  test('rejects the genesis block of another channel', () => {
    const expected = { channelId: otherHash, number: 0, hash: undefined };
    const fault = new ChainAuditor(null).appendCertified(crypto, genesis, expected);
    expect(fault).toBe('it belongs to a different channel');
    expect(append(new ChainAuditor(null), genesis)).toBeNull();
  });

  test('checks the signature and the link after a gap if the configuration is known', () => {
    const forged = forgedAt(2);
    expect(append(skippedTo(1), blocks[2]!)).toBeNull();
    expect(append(skippedTo(1), forged, forged.hash)).toBe('the block is not signed by node 1');
    expect(append(skippedTo(1, otherHash), blocks[2]!, blocks[2]!.hash)).not.toBeNull();
  });

  test('after skipping a config block, relies on certified hashes until the next one', () => {
    const auditor = skippedTo(3);
    for (const block of blocks.slice(4, 6)) expect(append(auditor, block, block.hash)).toBeNull();
    expect(auditor.state).toBeNull();
    expect(append(auditor, blocks[6]!, blocks[6]!.hash)).toBeNull();
    expect(append(auditor, forgedAt(7), otherHash)).toBe('the block is not signed by node 1');
    expect(append(auditor, blocks[7]!)).toBeNull();
  });

  test.each([
    ['is unavailable', undefined],
    ['is different', otherHash],
  ])('rejects a block whose configuration is unknown if its certified hash %s', (_, hash) => {
    for (const auditor of [skippedTo(3), skippedTo(3, null)]) {
      expect(append(auditor, blocks[4]!, hash)).toBe('it does not match a certified hash');
    }
  });

  test('rejects a certified header with the transactions of another block', () => {
    const mixed = { ...blocks[5]!, header: blocks[4]!.header, hash: blocks[4]!.hash };
    expect(append(skippedTo(3), mixed, mixed.hash)).toContain('do not hash to the root');
  });

  test('does not fall back to the certified hash if no block was skipped', () => {
    const auditor = new ChainAuditor(firstState());
    expect(append(auditor, blocks[4]!, blocks[4]!.hash)).toBe('number 4 instead of 1');
  });
});

describe('appendOrResume', () => {
  const append = (auditor: ChainAuditor, block: Block) =>
    auditor.appendOrResume(crypto, block, block.header.number);

  test('continues after an invalid block, and reports later ones too', () => {
    const auditor = new ChainAuditor(firstState());
    const copy = [forgedAt(1), blocks[2]!, blocks[3]!, forgedAt(4), blocks[5]!];
    const isValid = copy.map((block) => append(auditor, block) === null);
    expect(isValid).toEqual([false, true, true, false, true]);
    expect(auditor.isIntact).toBe(false);
    expect(toHex(auditor.state!.hash)).toBe(toHex(blocks[5]!.hash));
  });

  test('requires the hash link if the previous block is present', () => {
    const unlinked = nextBlock(firstState(), { header: { previousHash: otherHash } });
    expect(append(new ChainAuditor(firstState()), unlinked)).not.toBeNull();
  });

  test('rejects data blocks between a missing config block and the next config block', () => {
    const auditor = new ChainAuditor(states[2]!);
    auditor.markDamaged();
    expect(append(auditor, blocks[4]!)).toBe('it cannot be verified without block 3');
    expect(append(auditor, blocks[6]!)).toBeNull();
    expect(append(auditor, blocks[7]!)).toBeNull();
  });
});
