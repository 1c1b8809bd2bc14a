/**
 * All proof verifiers must agree: the library, the CLI, the example programs in the manual, and the
 * console (see `packages/console/test/proofs/proof-vectors.test.ts`).
 */
import { writeFileSync } from 'node:fs';
import { verifyProof } from '@cairn/client/verification';
import { fromHex } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { CairnError } from '@cairn/transport';
import { afterAll, expect, test } from 'vitest';
import { temporaryFolder } from '../support/folder.ts';
import { type ProofVector, proofVectors } from './make-proofs.ts';
import { type Verifier, vectorsFile, verifyWithCli, writeProofFiles } from './proof-files.ts';

const made = proofVectors();
if (process.env.UPDATE_VECTORS === '1')
  writeFileSync(vectorsFile, `${JSON.stringify(made, null, 2)}\n`);
const directory = temporaryFolder(afterAll);
const { vectors, pathsOf, expectTheirResults } = writeProofFiles(directory);

test('proofs.json matches the generated vectors', () => {
  expect(vectors).toEqual(made);
});

const genesisOf = ({ genesis }: ProofVector): Uint8Array => fromHex(vectors.geneses[genesis]!);
const stateOf = ({ state }: ProofVector) =>
  state === null ? {} : { state: vectors.states[state as keyof typeof vectors.states] };

const byLibrary: Verifier = async (vector) => {
  try {
    verifyProof(vector.proof, { genesis: genesisOf(vector), crypto, ...stateOf(vector) });
    return true;
  } catch (error) {
    if (error instanceof CairnError) return false;
    throw error;
  }
};

const byCommand: Verifier = async (vector) => (await verifyWithCli(pathsOf(vector))).exitCode === 0;

test('the library accepts only the valid proofs', () => expectTheirResults(byLibrary));

test('cairn verify accepts only the valid proofs', () => expectTheirResults(byCommand));
