/** Presents the proof vectors to a verifier that reads files. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fromHex } from '@cairn/ledger';
import { expect } from 'vitest';
import { cairnHere } from '../support/command.ts';
import type { ProofVector, proofVectors } from './make-proofs.ts';

export const vectorsFile = new URL('./proofs.json', import.meta.url);

export type Verifier = (vector: ProofVector) => Promise<boolean>;

/** Writes the vectors to `directory`. */
export function writeProofFiles(directory: string) {
  const vectors = JSON.parse(readFileSync(vectorsFile, 'utf8')) as ReturnType<typeof proofVectors>;
  const files = [
    ...Object.entries(vectors.geneses).map(
      ([name, hex]) => [`${name}.genesis`, fromHex(hex)] as const,
    ),
    ...Object.entries(vectors.states).map(([name, text]) => [`${name}.state`, text] as const),
    ...vectors.proofs.map(({ proof }, at) => [`${at}.tlog-proof`, proof] as const),
  ];
  for (const [name, content] of files) writeFileSync(join(directory, name), content);

  /** Returns the paths of the proof, block 0 and, if there is one, the trusted state. */
  function pathsOf(vector: ProofVector): string[] {
    const { genesis, state } = vector;
    const names = [`${vectors.proofs.indexOf(vector)}.tlog-proof`, `${genesis}.genesis`];
    return [...names, ...(state === null ? [] : [`${state}.state`])].map((name) =>
      join(directory, name),
    );
  }

  async function expectTheirResults(verifier: Verifier): Promise<void> {
    const accepted: string[] = [];
    for (const vector of vectors.proofs) if (await verifier(vector)) accepted.push(vector.name);
    expect(accepted).toEqual(vectors.proofs.filter(({ isTrue }) => isTrue).map(({ name }) => name));
  }

  return { vectors, pathsOf, expectTheirResults };
}

export function verifyWithCli([proof = '', genesis = '', state]: readonly string[]) {
  const words = ['verify', '--proof', proof, '--genesis', genesis];
  return cairnHere([...words, ...(state === undefined ? [] : ['--state', state])]);
}
