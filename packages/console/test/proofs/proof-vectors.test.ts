import { readFileSync } from 'node:fs';
import { fromHex } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { checkProofFile } from '../../src/proofs/proof-file.ts';

const file = new URL('../../../../test/vectors/proofs.json', import.meta.url);
const { geneses, states, proofs } = JSON.parse(readFileSync(file, 'utf8'));

test('the proof page gives the same results as all other verifiers', () => {
  for (const { name, isTrue, genesis: genesisName, state, proof } of proofs) {
    const channel = { genesis: fromHex(geneses[genesisName]), state: states[state] };
    expect([name, checkProofFile(proof, channel).kind === 'valid']).toEqual([name, isTrue]);
  }
});
