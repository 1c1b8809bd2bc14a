/** Exit code 0 means that a change is complete, whichever run began it. */
import { existsSync, rmSync } from 'node:fs';
import { generateSeed } from '@cairn/cluster';
import { exitCodes } from '@cairn/platform';
import { expect, test } from 'vitest';
import { Deployment } from './deployment.ts';
import { COMMAND } from './virtual-host.ts';

const APPLY = 'channel config apply -f @change.yaml';

/** The spare orderer responds to commands, but cannot catch up. */
function isolateSpare({ host, names }: Deployment): void {
  host.delayMs = (...ends) => (ends.includes(names.spare) && !ends.includes(COMMAND) ? null : 1);
}

function restartSpare(it: Deployment): void {
  it.host.kill(it.names.spare);
  it.startOrderer(it.names.spare);
}

test('a repeated replacement is incomplete for as long as the old member votes', async () => {
  const it = await Deployment.start('oneOwner');
  const replace = 'member replace {third} {spare}';
  isolateSpare(it);
  await it.must(`${replace} -c trade --out @change.yaml`);
  await it.must(`${replace} -c trade --detach`);
  const removals = ['member remove {third} -c trade', 'member remove {third} --all'];
  for (const line of [`${replace} -c trade`, `${replace} --all`, APPLY, ...removals]) {
    const { exitCode, text } = await it.run(`${line} --timeout-ms 2000`);
    expect(exitCode, `${line}: ${text}`).toBe(exitCodes.unavailable);
    expect(text).toMatch(/not complete after 2000 ms: orderer3 is leaving/);
    for (const flag of ['--dry-run', '--detach']) await it.must(`${line} ${flag}`);
  }
  it.host.delayMs = () => 1;
  await it.must(`${replace} --all`);
  expect(it.voters).toEqual(['orderer1', 'orderer2', 'orderer4']);
});

test("a repeated change does not wait for another change's members", async () => {
  const it = await Deployment.start('oneOwner');
  isolateSpare(it);
  await it.must('member add {spare} -c trade --detach');
  await it.must('channel freeze -c trade --out @change.yaml');
  for (const line of [APPLY, APPLY, 'channel freeze -c trade', 'member add {third} --all'])
    await it.must(`${line} --timeout-ms 2000`);
  expect(it.voters).not.toContain('orderer4');
});

test('a second member joins although it restarts before and after a detached change', async () => {
  const it = await Deployment.start('oneOwner');
  await it.must('member remove {second},{third} -c trade');
  await it.must('member add {spare} -c trade --out @change.yaml');
  isolateSpare(it);
  restartSpare(it);
  await it.must(`${APPLY} --detach`);
  restartSpare(it);
  it.host.delayMs = () => 1;
  it.wait(5_000);
  expect(it.voters).toEqual(['orderer1', 'orderer4']);
});

test('a new member that is down during the commit joins when it starts', async () => {
  const it = await Deployment.start('oneOwner');
  await it.must('member remove {second},{third} -c trade');
  await it.must('member add {spare} -c trade --out @change.yaml');
  it.host.kill('orderer4');
  it.host.world.after(5_000, () => it.startOrderer('orderer4'));
  expect(await it.must(APPLY)).toContain('orderer4 has not been told to join trade');
  expect(it.voters).toEqual(['orderer1', 'orderer4']);
});

test('a new member that is far from the administrator joins', async () => {
  const it = await Deployment.start('oneOwner');
  await it.must('member remove {second},{third} -c trade');
  restartSpare(it);
  it.host.delayMs = (...ends) => (ends.includes('orderer4') && ends.includes(COMMAND) ? 1_500 : 1);
  const text = await it.must('member add {spare} -c trade --timeout-ms 20000');
  expect(text).not.toContain('has not been told');
  expect(it.voters).toEqual(['orderer1', 'orderer4']);
});

test('a mistyped name causes a warning that lists the known orderers', async () => {
  const it = await Deployment.start('oneOwner');
  for (const words of [
    'remove orderr1 --all',
    'remove orderr1 --all --json',
    'remove orderr1 -c trade --force',
    'replace orderr1 {spare} --all',
  ]) {
    const text = await it.must(`member ${words}`);
    expect(text).toMatch(/No orderer named orderr1 .* are orderer1, orderer2, orderer3, orderer4/);
    expect(text).not.toContain('no longer');
  }
  for (const scope of ['--all', '--all', '-c trade']) {
    const text = await it.must(`member remove {third} ${scope}`);
    expect(text).toContain('orderer3 is no longer in any channel');
    expect(text).not.toContain('No orderer named');
  }
  expect((await it.run('member remove {spare} -c trade')).exitCode).toBe(exitCodes.notFound);
});

test("an owner consents by applying a partner's file, but not an unedited export", async () => {
  const it = await Deployment.start('organizations');
  await it.must('member add {spare} -c trade --sign-with {seed} --out @change.yaml', 'globex');
  for (let run = 0; run < 2; run++)
    expect(await it.must(APPLY, 'globex')).toContain('acme-2 joins once its owner');
  it.write('same.yaml', (await it.run('channel config show -c trade')).out);
  await it.must('channel config apply -f @same.yaml');
  await it.must(`${APPLY} --dry-run`);
  it.wait(3_000);
  expect(it.storedHeights(['acme-2']).size).toBe(0);
  await it.must(APPLY);
  expect(it.voters).toContain('acme-2');
});

test('only adding a withdrawn member by name resumes it, which restores its consent', async () => {
  const it = await Deployment.start('organizations');
  await it.must('member replace {first} {spare} -c trade --out @change.yaml');
  await it.must(APPLY);
  await it.must('channel withdraw -c trade --yes');
  for (const line of [APPLY, 'member add {spare} --all']) await it.must(line);
  expect(it.host.orderer('acme-2')!.consent.stateOf('trade')).toBe('withdrawn');
  await it.must('member add {spare} -c trade');
  expect(it.host.orderer('acme-2')!.consent.stateOf('trade')).toBeNull();
  expect(existsSync(it.directory().genesis('trade'))).toBe(true);
  expect(existsSync(it.directory().pinnedGenesis('acme-2', 'trade'))).toBe(true);
});

test('an orderer that would not obey the administrator is not added', async () => {
  const it = await Deployment.start('organizations');
  const seed = it.directory('initech').signingSeed('admin');
  rmSync(seed);
  generateSeed(seed);
  const line = 'member add {outsider} -c trade --sign-with {seed} --json';
  expect((await it.run(line, 'initech')).text).toContain('NOT_AN_OPERATOR');
  expect(it.config.members).toHaveLength(3);
});

test.each<[string, (it: Deployment) => unknown, RegExp]>([
  ['the partners have a quorum', () => {}, /^[^!]*$/],
  ['a partner is down', (it) => it.host.kill('globex-2'), /trade cannot order.*1 of 3 voters/],
  [
    'no orderer responds',
    (it) => Object.assign(it.host, { delayMs: () => null }),
    /Could not check/,
  ],
])('down stops, and reports the effect on a shared channel, if %s', async (_, fail, expected) => {
  const it = await Deployment.start('organizations');
  it.write('books.yaml', 'channel: books\nmembers: [acme-1]');
  await it.must('channel create -f @books.yaml');
  fail(it);
  expect(await it.must('down')).toMatch(expected);
  expect(it.host.orderer('acme-1')).toBeUndefined();
});
