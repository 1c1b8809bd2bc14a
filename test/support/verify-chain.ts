/** Verifies a complete chain of blocks, as an auditor would. */
import {
  type ChainState,
  type ChainValidity,
  type Crypto,
  GENESIS_NUMBER,
  verifyNext,
} from '@cairn/ledger';

/** Starts at block 0, or at the block after `start`. Stops at the first invalid block. */
export function verifyChain(
  crypto: Crypto,
  blocks: Iterable<Uint8Array>,
  start: ChainState | null = null,
): ChainValidity {
  let state = start;
  for (const bytes of blocks) {
    const step = verifyNext(crypto, state, bytes);
    if (!step.ok) return step;
    state = step.state;
  }
  if (state !== null) return { ok: true, state };
  return { ok: false, number: GENESIS_NUMBER, reason: 'GENESIS', message: 'there is no block 0' };
}
