/** Compares the results of two releases on the same blocks. */
import {
  type ChainState,
  type ChainValidity,
  type Crypto,
  encodeKey,
  genesisBlock,
  initialConfig,
  orThrow,
  parseChannelName,
  parseOrdererName,
  startChain,
} from '@cairn/ledger';
import { keyedHashCrypto, signerOf } from '../simulation/world/crypto.ts';
import { createRng } from '../simulation/world/random.ts';
import { RandomBlocks } from './random-blocks.ts';

export type Validator = (
  crypto: Crypto,
  state: ChainState | null,
  bytes: Uint8Array,
) => ChainValidity;

/** Fast and deterministic. */
export const crypto = keyedHashCrypto;

export const randomBlocks = (seed: number): RandomBlocks =>
  new RandomBlocks(crypto, createRng(seed, 'blocks'));

const member = (number: number, role: 'voter' | 'learner') => ({
  name: parseOrdererName(`orderer${number}`),
  role,
  key: encodeKey(signerOf(crypto, number).publicKey),
});

/** The limits are small, so that random blocks reach them. */
export const genesis = genesisBlock(
  initialConfig(
    {
      channel: parseChannelName('mychannel'),
      createdMs: 1_795_000_000_000,
      members: [member(1, 'voter'), member(2, 'voter'), member(3, 'learner')],
      batch: { maxTransactions: 5, preferredBytes: 2_000, maxTransactionBytes: 400 },
    },
    (name) => 100 + Number(name.slice('orderer'.length)),
  ),
  crypto,
);

export interface Difference {
  readonly kind: 'stricter' | 'looser';
  readonly block: Uint8Array;
  readonly message: string;
}

export interface Comparison {
  readonly differences: readonly Difference[];
  /** The number of blocks that both releases accept. */
  readonly valid: number;
  readonly reasons: ReadonlySet<string>;
}

/**
 * Returns whether the older release rejected a block for an unknown configuration field. This is
 * not a real difference, because a field cannot be set until every member supports it (see
 * `orderer/src/release.ts`).
 */
const hasNewField = (then: ChainValidity): boolean =>
  !then.ok && / has an unknown field /.test(then.message);

/** Validates each block with both releases. The chain grows only by blocks that both accept. */
export function compare(before: Validator, now: Validator, seeds: number, blocks = 60): Comparison {
  const differences: Difference[] = [];
  const reasons = new Set<string>();
  let valid = 0;
  for (let seed = 1; seed <= seeds; seed++) {
    const random = randomBlocks(seed);
    const first = before(crypto, null, genesis.bytes);
    if (!first.ok) throw new Error(first.message);
    let states = [first.state, orThrow(startChain(crypto, genesis))] as const;
    for (let count = 0; count < blocks; count++) {
      const block = random.after(states[1]);
      const [then, today] = [before(crypto, states[0], block), now(crypto, states[1], block)];
      if (!today.ok) reasons.add(today.reason);
      if (then.ok && today.ok) {
        valid += 1;
        states = [then.state, today.state];
      } else if (then.ok !== today.ok && !hasNewField(then)) {
        const kind = then.ok ? 'stricter' : 'looser';
        const { message } = [then, today].find(({ ok }) => !ok) as { message: string };
        differences.push({ kind, block, message: `seed ${seed}, block ${count}: ${message}` });
      }
    }
  }
  return { differences, valid, reasons };
}
