/**
 * All proof verifiers must agree: the library, the CLI, the example programs in the manual, and the
 * console (see `packages/console/test/proofs/proof-vectors.test.ts`).
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { verifyProof } from '@cairn/client/verification';
import {
  encodeBodyTransaction,
  encodeKey,
  fromHex,
  parseTxId,
  proveTransaction,
  signTransaction,
  utf8,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { CairnError } from '@cairn/transport';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  exampleAt,
  hasGo,
  hasPython,
  PYTHON,
  run,
  runGo,
  runPython,
} from '../cli/other-languages.ts';
import { cairnHere } from '../support/command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { ModelChannel, signerOf } from '../support/model-channel.ts';
import { type ProofVector, proofVectors } from './make-proofs.ts';

if (!hasPython) process.stderr.write('SKIPPED: the verifier in Python needs python3-nacl\n');
if (!hasGo) process.stderr.write('SKIPPED: the verifier in Go needs golang-go\n');

const file = new URL('./proofs.json', import.meta.url);
const made = proofVectors();
if (process.env.UPDATE_VECTORS === '1') writeFileSync(file, `${JSON.stringify(made, null, 2)}\n`);
const vectors = JSON.parse(readFileSync(file, 'utf8')) as typeof made;

test('proofs.json matches the generated vectors', () => {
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

/** Returns the paths of the proof, block 0 and, if there is one, the trusted state. */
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

function verifyWithCli([proof = '', genesis = '', state]: readonly string[]) {
  const words = ['verify', '--proof', proof, '--genesis', genesis];
  return cairnHere([...words, ...(state === undefined ? [] : ['--state', state])]);
}

const byCommand: Verifier = async (vector) => (await verifyWithCli(pathsOf(vector))).exitCode === 0;

/**
 * Compares an example program's report with the CLI's. A long payload is left out of the
 * comparison, because the CLI abbreviates it and the examples print it in full.
 */
async function expectSameFacts(report: string, paths: readonly string[]): Promise<void> {
  const { stdout } = await verifyWithCli(paths);
  const isAbbreviated = stdout.includes('use --json');
  const comparable = (text: string) =>
    (isAbbreviated ? text.replace(/^ {2}payload .*?(?=^ {2}\w)/ms, '') : text).trimEnd();
  expect(comparable(report)).toBe(comparable(stdout));
}

/** Covers the facts that the vectors lack: authors, a single voter, and unusual payloads. */
async function expectOtherFacts(start: (paths: string[]) => Promise<{ stdout: string }>) {
  const channel = new ModelChannel([[1, 0]]);
  const sign = (id: string) =>
    signTransaction(crypto, signerOf(9), channel.blocks[0]!.hash, {
      id: parseTxId(id),
      payload: utf8('pay 5\r\nto zoë'),
    });
  const cases = [
    [sign('signed'), `author      ${encodeKey(signerOf(9).publicKey)}`],
    [{ ...sign('signed'), id: parseTxId('forged') }, 'to zoë\n  time'],
    [{ id: parseTxId('escape'), payload: utf8('\u001b[2J') }, 'in hex: 1b5b324a\n'],
    [{ id: parseTxId('reversed'), payload: utf8('\u202e5') }, 'in hex: e280ae35\n'],
    [{ id: parseTxId('binary'), payload: Uint8Array.of(255) }, 'in hex: ff\n'],
  ] as const;
  channel.append(...cases.map(([transaction]) => encodeBodyTransaction(transaction)));
  const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
  const paths = ['other.tlog-proof', 'other.genesis'].map((name) => join(directory.path, name));
  writeFileSync(paths[1]!, channel.genesis);
  for (const [index, [, expected]] of cases.entries()) {
    writeFileSync(paths[0]!, proveTransaction(source, channel.blocks[1]!, index, []));
    const { stdout } = await start(paths);
    expect(stdout).toContain(expected);
    await expectSameFacts(stdout, paths);
  }
}

/** A program exits with 0 to accept, or with 1 and a message to reject. */
const byProgram =
  (start: (paths: string[]) => Promise<{ stdout: string }>): Verifier =>
  async (vector) => {
    let report: string;
    try {
      report = (await start(pathsOf(vector))).stdout;
    } catch (error) {
      const { code, stderr } = error as { code: number; stderr: string };
      expect([code, stderr], vector.name).toEqual([
        1,
        expect.stringMatching(/^The proof is not valid: .+\n$/),
      ]);
      return false;
    }
    await expectSameFacts(report, pathsOf(vector));
    return true;
  };

async function expectTheirVerdicts(verifier: Verifier): Promise<void> {
  const accepted: string[] = [];
  for (const vector of vectors.proofs) if (await verifier(vector)) accepted.push(vector.name);
  expect(accepted).toEqual(vectors.proofs.filter(({ isTrue }) => isTrue).map(({ name }) => name));
}

test('the library accepts only the valid proofs', () => expectTheirVerdicts(byLibrary));

test('cairn verify accepts only the valid proofs', () => expectTheirVerdicts(byCommand));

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
    print(end=chr(0))
`;

test.skipIf(!hasPython)('proof.py reports the same verdicts and facts as the CLI', async () => {
  const lines = vectors.proofs.map((vector) => pathsOf(vector).join('\t')).join('\n');
  const output = execFileSync(PYTHON, ['-B', '-c', manyInPython, exampleAt('.')], {
    input: lines,
    encoding: 'utf8',
  });
  const replies = output.split('\0');
  await expectTheirVerdicts(async (vector) => {
    const reply = replies[vectors.proofs.indexOf(vector)]!;
    if (/^The proof is not valid: .+\n$/.test(reply)) return false;
    await expectSameFacts(reply, pathsOf(vector));
    return true;
  });
  await expectOtherFacts((paths) => runPython('proof.py', paths));
});

test.skipIf(!hasGo)('proof.go reports the same verdicts and facts as the CLI', async () => {
  const program = join(directory.path, 'proof');
  await runGo(['build', '-o', program, exampleAt('proof.go')]);
  await expectTheirVerdicts(byProgram((paths) => run(program, paths)));
  await expectOtherFacts((paths) => run(program, paths));
});
