/** The manual's verifiers in Python and Go must agree with the CLI. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  encodeBodyTransaction,
  encodeKey,
  parseTxId,
  proveTransaction,
  signTransaction,
  utf8,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { afterAll, expect, test } from 'vitest';
import {
  exampleAt,
  hasGo,
  hasPython,
  PYTHON,
  run,
  runGo,
  runPython,
} from '../cli/other-languages.ts';
import { temporaryFolder } from '../support/folder.ts';
import { ModelChannel, signerOf } from '../support/model-channel.ts';
import { type Verifier, verifyWithCli, writeProofFiles } from './proof-files.ts';

const directory = temporaryFolder(afterAll);
const { vectors, pathsOf, expectTheirResults } = writeProofFiles(directory);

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
    [{ id: parseTxId('escape'), payload: utf8('\u001b[2J') }, '⟨U+001B⟩[2J\n'],
    [{ id: parseTxId('reversed'), payload: utf8('\u202e5') }, '⟨U+202E⟩5\n'],
    [{ id: parseTxId('separator'), payload: utf8('a\u2028b') }, 'a⟨U+2028⟩b\n'],
    [{ id: parseTxId('controls'), payload: Uint8Array.of(0, 1) }, 'in hex: 0001\n'],
    [{ id: parseTxId('binary'), payload: Uint8Array.of(255) }, 'in hex: ff\n'],
  ] as const;
  channel.append(...cases.map(([transaction]) => encodeBodyTransaction(transaction)));
  const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
  const paths = ['other.tlog-proof', 'other.genesis'].map((name) => join(directory, name));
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

test.skipIf(!hasPython)('proof.py reports the same results and facts as the CLI', async () => {
  const lines = vectors.proofs.map((vector) => pathsOf(vector).join('\t')).join('\n');
  const output = execFileSync(PYTHON, ['-B', '-c', manyInPython, exampleAt('.')], {
    input: lines,
    encoding: 'utf8',
  });
  const replies = output.split('\0');
  await expectTheirResults(async (vector) => {
    const reply = replies[vectors.proofs.indexOf(vector)]!;
    if (/^The proof is not valid: .+\n$/.test(reply)) return false;
    await expectSameFacts(reply, pathsOf(vector));
    return true;
  });
  await expectOtherFacts((paths) => runPython('proof.py', paths));
});

test.skipIf(!hasGo)('proof.go reports the same results and facts as the CLI', async () => {
  const program = join(directory, 'proof');
  await runGo(['build', '-o', program, exampleAt('proof.go')]);
  await expectTheirResults(byProgram((paths) => run(program, paths)));
  await expectOtherFacts((paths) => run(program, paths));
});
