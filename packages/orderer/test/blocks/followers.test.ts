/**
 * Followers have no validation rules of their own. Blocks from other releases are validated by the
 * ledger package alone.
 */
import {
  authorsOf,
  decodeBlockHead,
  LedgerError,
  orThrow,
  readTransaction,
  startChain,
  verifyNext,
} from '@cairn/ledger';
import type { Index, MemberId, Term } from '@cairn/raft';
import { expect, test } from 'vitest';
import { crypto, genesis, randomBlocks } from '../../../../test/releases/same-rules.ts';
import { ChainLog } from '../../src/blocks/chain-log.ts';

const FIRST = { index: 1 as Index, term: 1 as Term };

test('a follower accepts a block if and only if the ledger package finds it valid', () => {
  const channelId = genesis.hash;
  let valid = 0;
  for (let seed = 1; seed <= 20; seed++) {
    const blocks = randomBlocks(seed);
    let state = orThrow(startChain(crypto, genesis));
    for (let count = 0; count < 60; count++) {
      const data = blocks.after(state);
      const head = decodeBlockHead(crypto, data);
      if (head instanceof LedgerError) continue;
      const term = head.header.term as Term;
      const kind = head.header.kind;
      const isAuthentic = (bytes: Uint8Array, start: number, end: number): boolean =>
        authorsOf(crypto).isSigned(readTransaction(bytes, start, end), channelId);
      const log = new ChainLog(crypto, isAuthentic, { ...FIRST, state });
      const judged = log.checkAppend(
        {
          type: 'append',
          from: 1 as MemberId,
          to: 2 as MemberId,
          term,
          commit: FIRST.index,
          prevIndex: FIRST.index,
          prevTerm: FIRST.term,
          entries: [{ index: 2 as Index, term, kind, data }],
        },
        { term, commit: FIRST.index, termAt: (index) => (index === 1 ? FIRST.term : null) },
      );
      const result = verifyNext(crypto, state, data);
      const what = `seed ${seed}, block ${count}: ${JSON.stringify(result.ok || result)}`;
      expect(judged.kind === 'pass', what).toBe(result.ok);
      if (!result.ok) continue;
      valid += 1;
      state = result.state;
    }
  }
  expect(valid).toBeGreaterThan(200);
});
