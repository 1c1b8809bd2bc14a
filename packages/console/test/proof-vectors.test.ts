import { readFileSync } from 'node:fs';
import { decodeGenesis, fromHex, LedgerError, nobleCrypto, toHex } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { checkProofFile } from '../src/proof-file.ts';

const file = new URL('../../../test/vectors/proofs.json', import.meta.url);
const { geneses, states, proofs } = JSON.parse(readFileSync(file, 'utf8'));

test('the page for proofs gives the verdicts of all verifiers', () => {
  for (const { name, isTrue, genesis: genesisName, state, proof } of proofs) {
    const genesis = fromHex(geneses[genesisName]);
    const read = decodeGenesis(nobleCrypto, genesis);
    // The console follows only channels whose block 0 is valid.
    if (read instanceof LedgerError) continue;
    const channel = { channelId: toHex(read.block.hash), genesis, state: states[state] };
    expect([name, checkProofFile(proof, channel).kind === 'valid']).toEqual([name, isTrue]);
  }
});
