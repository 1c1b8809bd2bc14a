/** A wrong key, a silent peer or a failed read destroys no last copy, and blocks nothing for good. */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { publicKeyOf } from '@cairn/cluster';
import { loadOrdererConfig } from '@cairn/daemon/config';
import { exitCodes, nodeCrypto } from '@cairn/platform';
import { verifyChain } from '@cairn/test/support/verify-chain';
import { describe, expect, test } from 'vitest';
import { Deployment } from './deployment.ts';
import { createTenant, hideData, restoreWithWrongSeed, steps } from './irreversible-steps.ts';

const filesIn = (it: Deployment, pattern: RegExp): string[] =>
  readdirSync(it.path(), { recursive: true, encoding: 'utf8' })
    .filter((file) => pattern.test(file))
    .map((file) => join(it.path(), file));

const keysIn = (it: Deployment) => filesIn(it, /\.nk(\.|$)/).map((path) => publicKeyOf(path));
/** Omits the lock's own LMDB files, which change whenever a directory is opened. */
const dataIn = (it: Deployment) =>
  filesIn(it, /^(?!.*\block\b).*\.mdb$/).map((path) => readFileSync(path, 'base64'));

/** Runs a command, and lists what no longer exists anywhere. */
async function runAndCompare(it: Deployment, line: string) {
  const [keys, data, heights] = [keysIn(it), dataIn(it), it.storedHeights()];
  const { exitCode, text } = await it.run(line);
  it.wait(2_000);
  const [keysAfter, dataAfter, heightsAfter] = [keysIn(it), dataIn(it), it.storedHeights()];
  for (const { visible } of it.copies) {
    const blocks = Array.from({ length: visible.height }, (_, number) => visible.bytesOf(number));
    expect(verifyChain(nodeCrypto, blocks), text).toMatchObject({ ok: true });
  }
  const lost = {
    keys: [...new Set(keys)].filter((key) => !keysAfter.includes(key)),
    dataFiles: data.filter((content) => !dataAfter.includes(content)).length,
    ledgers: [...heights].filter(([id, height]) => (heightsAfter.get(id) ?? 0) < height),
  };
  return { exitCode, text, lost };
}

describe.each(Object.entries(steps))('%s:', (_, step) => {
  test.each(Object.entries(step.obstacles))('%s', async (_, { arrange, says, finishes }) => {
    const start = async () => {
      const it = await Deployment.start(step.layout ?? 'oneOwner');
      await step.prepare?.(it);
      return { it, repair: await arrange(it) };
    };
    const first = await start();
    const hindered = await runAndCompare(first.it, step.line);
    expect(hindered.lost, step.evidence).toEqual({ keys: [], dataFiles: 0, ledgers: [] });
    expect(hindered.text).toMatch(says);
    expect(hindered.exitCode === 0, hindered.text).toBe(finishes === true);

    const { it, repair } = finishes ? await start() : first;
    await repair();
    const { exitCode, text, lost } = await runAndCompare(it, step.line);
    expect(exitCode, text).toBe(0);
    expect(step.isDone(it, lost.keys), text).toBe(true);
  });
});

test("member replace --all reports a program's channel whose only voter is stopped", async () => {
  const it = await Deployment.start('oneOwner');
  await createTenant(it, 'orderer4');
  it.host.kill('orderer4');
  const { exitCode, text } = await it.run('member replace orderer4 orderer5 --all');
  expect(exitCode, text).toBe(exitCodes.unavailable);
  expect(text).toMatch(/tenant, which is in the data of orderer4/);
  expect((await it.run('recover --all --yes')).text).toContain('Skipping tenant');
  // The outage does not block an orderer that is not a member.
  await it.must('orderer rotate-key orderer1');
  it.host.kill('orderer5');
  await it.must('orderer remove orderer5');
});

test("a leader's membership overrides the data of an orderer that missed its removal", async () => {
  const it = await Deployment.start('oneOwner');
  await createTenant(it, 'orderer1', 'orderer2', 'orderer4');
  it.host.kill('orderer4');
  expect(await it.must('member replace orderer4 orderer5 --all')).toContain('no longer in any');
  expect((await runAndCompare(it, 'orderer remove orderer4')).lost.keys).toHaveLength(1);
});

test("a namesake's leader does not speak for the ledger in a stopped orderer's data", async () => {
  const it = await Deployment.start('oneOwner');
  await createTenant(it, 'orderer4');
  it.host.kill('orderer4');
  await createTenant(it, 'orderer5');
  expect(await it.must('member remove orderer4 --all')).toContain('another ledger named tenant');
  expect((await runAndCompare(it, 'orderer remove orderer4')).lost.keys).toEqual([]);
});

test('a silent remote orderer is retired, with a warning to keep its key', async () => {
  const it = await Deployment.start('oneOwner');
  it.host.kill('orderer3');
  hideData(it, 'orderer3');
  rmSync(it.directory().signingSeed('orderer3'));
  const advice = await it.must('member replace orderer3 orderer4 --all');
  expect(advice).toMatch(/may be missed.*orderer3 did not respond/);
  expect(advice).not.toContain('no longer in any');
  expect(await it.must('orderer remove orderer3')).toContain('Keep the signing key on the machine');
  expect(existsSync(it.directory().ordererFile('orderer3'))).toBe(false);
});

test('status and doctor name the wrong key of a remote orderer without a quorum', async () => {
  const it = await Deployment.start('oneOwner');
  const seed = it.directory().signingSeed('orderer1');
  const listed = publicKeyOf(seed);
  it.host.kill('orderer2', 'orderer3');
  it.wait(5_000);
  expect((await it.run('status')).text).not.toContain('signing key');
  await restoreWithWrongSeed(it, 'orderer1');
  const finding = new RegExp(`orderer1 has a different signing key.*seed of ${listed}`);
  const configs = [loadOrdererConfig(it.directory().ordererFile('orderer1'), {})];
  expect(await it.examine({ configs }), "on the orderer's machine").toMatch(finding);
  rmSync(seed);
  expect((await it.run('status')).text, "on the administrator's machine").toMatch(finding);
});

test('a rotation says to renew the offline seed and the backup before destroying old seeds', async () => {
  const it = await Deployment.start('oneOwner');
  expect(await it.must('orderer rotate-key orderer1')).toMatch(
    /store the new seed.*verify a new backup\. Only then destroy/,
  );
});
