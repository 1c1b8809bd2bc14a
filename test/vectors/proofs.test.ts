/**
 * All verifiers of a proof give the same verdicts: the library, the command, the programs in the manual, and
 * the console (`packages/console/test/proof-vectors.test.ts`).
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { verifyProof } from '@cairn/client/verification';
import { fromHex } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { CairnError } from '@cairn/transport';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { exampleAt, hasGo, hasPython, PYTHON, run, runGo } from '../cli/other-languages.ts';
import { cairnHere } from '../support/command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { type ProofVector, proofVectors } from './make-proofs.ts';

if (!hasPython) process.stderr.write('SKIPPED: the verifier in Python needs python3-nacl\n');
if (!hasGo) process.stderr.write('SKIPPED: the verifier in Go needs golang-go\n');

const file = new URL('./proofs.json', import.meta.url);
const made = proofVectors();
if (process.env.UPDATE_VECTORS === '1') writeFileSync(file, `${JSON.stringify(made, null, 2)}\n`);
const vectors = JSON.parse(readFileSync(file, 'utf8')) as typeof made;

test('proofs.json is what the model makes', () => {
  expect(vectors).toEqual(made);
});

let directory: GuardedDirectory;
beforeAll(() => {
  directory = makeGuardedDirectory('cairn-vectors-');
  const files = [
    ...Object.entries(vectors.geneses).map(
      ([name, hex]) => [`${name}.genesis`, fromHex(hex)] as const,
    ),
    ...Object.entries(vectors.states).map(([name, text]) => [`${name}.state`, text] as const),
    ...vectors.proofs.map(({ proof }, at) => [`${at}.tlog-proof`, proof] as const),
  ];
  for (const [name, content] of files) writeFileSync(join(directory.path, name), content);
});
afterAll(() => directory?.remove());

const genesisOf = ({ genesis }: ProofVector): Uint8Array => fromHex(vectors.geneses[genesis]!);
const stateOf = ({ state }: ProofVector) =>
  state === null ? {} : { state: vectors.states[state as keyof typeof vectors.states] };

/** Proof, block 0 and, if the reader has one, the state. */
function pathsOf(vector: ProofVector): string[] {
  const { genesis, state } = vector;
  const names = [`${vectors.proofs.indexOf(vector)}.tlog-proof`, `${genesis}.genesis`];
  return [...names, ...(state === null ? [] : [`${state}.state`])].map((name) =>
    join(directory.path, name),
  );
}

type Verifier = (vector: ProofVector) => Promise<boolean>;

const byLibrary: Verifier = async (vector) => {
  try {
    verifyProof(vector.proof, { genesis: genesisOf(vector), crypto, ...stateOf(vector) });
    return true;
  } catch (error) {
    if (error instanceof CairnError) return false;
    throw error;
  }
};

const byCommand: Verifier = async (vector) => {
  const [proof = '', genesis = '', state] = pathsOf(vector);
  const words = ['verify', '--proof', proof, '--genesis', genesis];
  const { exitCode } = await cairnHere([
    ...words,
    ...(state === undefined ? [] : ['--state', state]),
  ]);
  return exitCode === 0;
};

/** A program accepts with the exit code 0, and refuses with 1 and a sentence. */
const byProgram =
  (start: (paths: string[]) => Promise<unknown>): Verifier =>
  async (vector) => {
    try {
      await start(pathsOf(vector));
      return true;
    } catch (error) {
      const { code, stderr } = error as { code: number; stderr: string };
      expect([code, stderr], vector.name).toEqual([
        1,
        expect.stringMatching(/^The proof is not valid: .+\n$/),
      ]);
      return false;
    }
  };

async function expectTheirVerdicts(verifier: Verifier): Promise<void> {
  const accepted: string[] = [];
  for (const vector of vectors.proofs) if (await verifier(vector)) accepted.push(vector.name);
  expect(accepted).toEqual(vectors.proofs.filter(({ isTrue }) => isTrue).map(({ name }) => name));
}

test('the library accepts the true proofs', () => expectTheirVerdicts(byLibrary));

test('cairn verify accepts the true proofs', () => expectTheirVerdicts(byCommand));

/** Runs the program once for each line of its input, in one process. */
const manyInPython = `
import sys
sys.path.insert(0, sys.argv[1])
import proof
for line in sys.stdin:
    sys.argv[1:] = line.rstrip("\\n").split("\\t")
    try:
        proof.main()
    except SystemExit as refusal:
        print(refusal)
`;

test.skipIf(!hasPython)('proof.py accepts the true proofs', async () => {
  const lines = vectors.proofs.map((vector) => pathsOf(vector).join('\t')).join('\n');
  const output = execFileSync(PYTHON, ['-B', '-c', manyInPython, exampleAt('.')], {
    input: lines,
    encoding: 'utf8',
  });
  const answers = output.trimEnd().split('\n');
  await expectTheirVerdicts(async (vector) => {
    const answer = answers[vectors.proofs.indexOf(vector)]!;
    expect(answer).toMatch(/^(The proof is not valid: .+|\S+ is in block \d+, certified by .+)$/);
    return !answer.startsWith('The proof');
  });
});

test.skipIf(!hasGo)('proof.go accepts the true proofs', async () => {
  const program = join(directory.path, 'proof');
  await runGo(['build', '-o', program, exampleAt('proof.go')]);
  await expectTheirVerdicts(byProgram((paths) => run(program, paths)));
});
