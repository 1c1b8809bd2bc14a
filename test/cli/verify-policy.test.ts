/** `cairn verify --proof` with a policy or with witnesses' keys. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { cairnHere } from '../support/command.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { witnessed, witnessedPath } from '../support/witnessed.ts';

const directory = makeGuardedDirectory('cairn-policy-');
afterAll(() => directory.remove());

function save(name: string, content: string | Uint8Array): string {
  const path = join(directory.path, name);
  writeFileSync(path, content);
  return path;
}

const cairn = (...words: string[]) => cairnHere([...words, '--dir', join(directory.path, 'none')]);
const genesis = ['--genesis', witnessedPath('mychannel.genesis')];
const verify = (proof: string, ...words: string[]) =>
  cairn('verify', '--proof', save('a.tlog-proof', proof), ...genesis, ...words);
const policyOf = (content: string | Uint8Array) => ['--policy', save('audit.policy', content)];
const { policy, proof } = witnessed;

test("prints the witnesses' time before the time that the voters claim", async () => {
  const [, key = ''] = /^witness a (\S+)/m.exec(policy)!;
  for (const words of [policyOf(policy), ['--witnesses', key]]) {
    const { stdout, exitCode } = await verify(witnessed.backdated, ...words);
    expect(exitCode).toBe(0);
    expect(stdout).toMatch(
      /time +before 2026-12-27T09:47:43.000Z, by the clocks of the witnesses\n +before 2020-.* voters\n/,
    );
  }
});

const windows = policy.replaceAll('\n', '\r\n');
test.each([
  ['Notepad', Buffer.from(`\ufeff${windows.trimEnd()}`)],
  ['PowerShell', Buffer.from(`\ufeff${windows}`, 'utf16le')],
])('accepts a policy that %s saved', async (_, bytes) => {
  expect((await verify(proof, ...policyOf(bytes))).stdout).toMatch(/audit\.policy is met\n/);
});

test.each([
  [policy.replace('all a b', '3 a b'), /audit\.policy is not a valid policy: line 4: the thresh/],
  [policy.replace(/^log.*\n/, ''), /audit\.policy is not a valid policy: it has no "log" line/],
  ['', /audit\.policy is not a valid policy: line 1: /],
  [Buffer.from(`${policy}# Prüfer\n`, 'latin1'), /audit\.policy is not UTF-8 text: line 6/],
])('blames an invalid policy and not the proof: %#', async (content, message) => {
  const { exitCode, stderr } = await verify(proof, ...policyOf(content));
  expect([exitCode, stderr]).toEqual([2, expect.stringMatching(message)]);
});

test('rejects a policy with an ML-DSA key, and says which key to use instead', async () => {
  const { stderr } = await verify(proof, '--policy', witnessedPath('outside.policy'));
  expect(stderr).toMatch(/line 4: .* ML-DSA-44 .* Use the Ed25519 key/);
});

test('names the witnesses that are missing from the quorum', async () => {
  const { exitCode, stderr } = await verify(witnessed.withoutQuorum, ...policyOf(policy));
  expect([exitCode, stderr]).toEqual([5, expect.stringContaining('missing from lite.example/w.')]);
});

test('says so if the policy requires no witness', async () => {
  const { stdout } = await verify(proof, ...policyOf(policy.replace('quorum g', 'quorum none')));
  expect(stdout).toContain('is met, but without relying on an outside witness');
  expect(stdout).not.toContain('clocks of the witnesses');
});

test.each(['--channel', '--data', '--receipt', '--evidence', '--archive', '--postgres'])(
  'verify %s rejects a policy, which it cannot apply',
  async (mode) => {
    const { exitCode, stderr } = await cairn('verify', mode, 'a', ...genesis, ...policyOf(policy));
    expect([exitCode, stderr]).toEqual([2, expect.stringContaining('does not support --policy')]);
  },
);
