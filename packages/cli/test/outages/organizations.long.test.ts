/** Consent, dead channels and namesakes among organizations, in virtual time. */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { exitCodes } from '@cairn/platform';
import { cairn } from '@cairn/test/support/session';
import { expect, test } from 'vitest';
import { withTypedCommands } from '../../src/framework/typed-commands.ts';
import { Deployment } from './deployment.ts';
import { enterState } from './states.ts';

const SUBMIT = 'submit -c trade --author {seed} payment';
const start = () => Deployment.start('organizations');

/** Loses the disk of an orderer that joined with release 0.8, which did not pin channels. */
function loseDiskAndConsent(it: Deployment): void {
  const file = it.directory().ordererFile('acme-1');
  writeFileSync(file, readFileSync(file, 'utf8').replace(/^channels:[\s\S]*/m, ''));
  it.loseDisk('acme-1');
}

test('consent survives a lost disk', async () => {
  const it = await start();
  it.loseDisk('acme-1');
  await it.must('orderer start acme-1');
  expect(await it.must('status')).toContain('3 of 3 voters up');
});

test('an orderer without consent is not called catching up, and does not block replace-key', async () => {
  const it = await start();
  loseDiskAndConsent(it);
  it.wait(5_000);
  for (const line of ['orderer start acme-1', 'up --detach', 'status']) {
    const text = await it.must(line);
    expect(text).toMatch(/consent.*cairn channel join -f/);
    expect(text).not.toMatch(/catching up|receives them/);
  }
  rmSync(it.directory().signingSeed('admin'));
  await it.must('organization replace-key --yes');
  await it.must('channel join -f @trade.genesis --yes');
  it.wait(5_000);
  expect(await it.must('status')).toContain('3 of 3 voters up');
});

test('an owner withdraws from a dead channel, keeps its blocks, and can resume', async () => {
  const it = await start();
  it.write('books.yaml', 'channel: books\nmembers: [acme-1]');
  await it.must('channel create -f @books.yaml');
  it.host.kill('globex-1', 'globex-2');
  it.wait(5_000);
  expect((await it.run('channel withdraw -c trade')).text).toMatch(/view of acme-1.*--yes/);
  await it.must('channel withdraw --channel trade --dry-run');
  expect((await it.run('status')).exitCode).toBe(exitCodes.unavailable);

  const { genesis, keptOn } = JSON.parse(
    (await it.run('channel withdraw -c trade --yes --json')).out,
  );
  expect(keptOn).toEqual(['acme-1']);
  await it.must('orderer restart acme-1 --force');
  await it.must('status');
  expect((await it.run('status -c trade')).text).toContain('acme-1 has withdrawn');

  expect(await it.must(`channel join -f ${genesis} --yes`)).toContain('initial settings');
  it.startOrderer('globex-1');
  expect(await it.must(SUBMIT)).toContain('block 2');
});

test('a withdrawn copy is deleted only with confirmation', async () => {
  const it = await start();
  it.host.kill('globex-1', 'globex-2');
  await it.must('channel withdraw -c trade --yes');
  for (const line of ['member leave acme-1 -c trade', 'channel remove -c trade --yes']) {
    const { exitCode, text } = await it.run(line);
    expect(exitCode, text).not.toBe(0);
    expect(text).toContain('You have withdrawn');
  }
  for (const text of [(await it.run('status')).text, await it.examine()]) {
    expect(text).toContain('its blocks are kept on acme-1');
    expect(text).not.toContain('channel create');
  }
  await it.must('member leave acme-1 -c trade --force --yes');
  expect(it.storedHeights(['acme-1']).size).toBe(0);
  expect(await it.examine()).not.toContain('are kept');
});

test.each<[string, (it: Deployment) => unknown]>([
  ['no other member responds', (it) => it.host.kill('globex-1', 'globex-2')],
  ['another member has a stale view', (it) => it.host.kill('globex-1')],
  ['its orderer is down', (it) => it.host.kill('acme-1', 'globex-1', 'globex-2')],
])('the key of a withdrawn voter is destroyed only with confirmation if %s', async (_, fail) => {
  const it = await start();
  await it.must('channel withdraw -c trade --yes');
  fail(it);
  it.wait(5_000);
  const seed = it.directory().signingSeed('acme-1');
  expect((await it.run('orderer remove acme-1')).text).toMatch(/withdrawn from trade.*--yes/);
  expect(existsSync(seed)).toBe(true);
  await it.must('orderer remove acme-2');
  await it.must('orderer remove acme-1 --yes');
  expect(existsSync(seed)).toBe(false);
});

test('the key of a withdrawn member needs no confirmation after a verified removal', async () => {
  const it = await start();
  await it.must('channel withdraw -c trade --yes');
  it.wait(5_000);
  expect((await it.run('orderer remove acme-1 --yes')).text).toContain('is a member of trade');
  await it.must('member remove acme-1 -c trade --sign-with {seed}', 'globex');
  await it.must('orderer remove acme-1');
});

test('after a withdrawal from the only channel, status succeeds and recover names the cause', async () => {
  const it = await start();
  it.host.kill('globex-1', 'globex-2');
  await it.must('channel withdraw -c trade --yes');
  for (const line of ['status', 'status --json']) await it.must(line);
  expect((await it.run('recover -c trade')).text).toMatch(/kept on acme-1.*join -f .*withdrawn/);
});

test("another party's dead channel fails none of our commands", async () => {
  const it = await start();
  it.host.kill('globex-1', 'globex-2');
  it.wait(5_000);
  expect(await it.must('status', 'initech')).toContain('trade has no leader');
  await it.must('orderer add initech-2', 'initech');
  await it.must('orderer remove initech-1', 'initech');
});

test('a removed member is listed for as long as it votes', async () => {
  const it = await start();
  await it.must('member add initech-1 -c trade');
  await it.must('member remove globex-2 -c trade --detach');
  it.wait(5_000);
  expect(it.voters).toContain('globex-2');
  expect(await it.must('status')).toMatch(
    /3 of 3 voters up[\s\S]*globex-2 +follower +removed, still votes/,
  );
  expect(await it.must('channel info -c trade')).toMatch(/globex-2 +leaving +still votes/);
  await it.must('orderer stop acme-1');
});

test('no request reaches a namesake', async () => {
  const it = await start();
  await enterState(it, 'a namesake ledger exists');
  it.host.respondsFirst = 'initech-1';
  await it.run(SUBMIT);
  expect(it.host.orderer('initech-1')!.channel('trade')!.height).toBe(1);
  expect(await it.must('fetch 1 -c trade')).toContain('first');
  expect((await it.run('status')).exitCode).toBe(exitCodes.unavailable);
});

test('creating a channel names the orderers that could not be queried', async () => {
  const it = await start();
  it.host.kill('initech-1');
  it.write('books.yaml', 'channel: books\nmembers: [acme-1]');
  expect(await it.must('channel create -f @books.yaml')).toContain('initech-1 did not respond');
});

test('a known channel whose members are down is unavailable, and a typo is not found', async () => {
  const it = await start();
  it.host.kill('acme-1', 'globex-1', 'globex-2');
  for (const line of ['fetch 1', 'status', 'channel info']) {
    expect((await it.run(`${line} -c trade`)).exitCode, line).toBe(exitCodes.unavailable);
    // Status knows that acme-1 is silent, and a library may have created the channel there.
    const expected = line === 'status' ? exitCodes.unavailable : exitCodes.notFound;
    expect((await it.run(`${line} -c trad`)).exitCode, line).toBe(expected);
  }
});

test('leaving and removing end the consent, and the name can be used again', async () => {
  const it = await start();
  const settingsOf = (name: string) => readFileSync(it.directory().ordererFile(name), 'utf8');
  it.write('books.yaml', 'channel: books\nmembers: [acme-1]');
  await it.must('channel create -f @books.yaml');
  await it.must('member replace acme-1 acme-2 -c books');
  await it.must('member leave acme-1 -c books');
  expect(settingsOf('acme-1')).not.toContain('books');
  expect(settingsOf('acme-2')).toContain('books');
  await it.must('channel remove -c books --yes');
  expect(settingsOf('acme-2')).not.toContain('books');
  await it.must('channel create -f @books.yaml');
  await it.must('orderer restart acme-1 --force');
  await it.must('submit -c books payment');
});

/** Moves `books` to globex, and then loses its only initial member, which acme-2 is to replace. */
async function replaceOnlyInitialMember() {
  const it = await start();
  it.write('books.yaml', 'channel: books\nmembers: [acme-1]');
  await it.must('channel create -f @books.yaml --out @books.genesis');
  await it.must('channel join -f @books.genesis --yes');
  await it.must('member add globex-1,globex-2 -c books');
  await it.must('channel join -f @books.genesis --yes', 'globex');
  await it.must('member remove acme-1 -c trade');
  it.wait(5_000);
  it.host.kill('acme-1');
  it.wait(5_000);
  await it.must('member replace acme-1 acme-2 -c books --out @change.yaml');
  return { it, applied: await it.must('channel config apply -f @change.yaml --yes', 'globex') };
}

test('a replacement joins although no initial member responds', async () => {
  const { it } = await replaceOnlyInitialMember();
  expect(await it.must('channel join -f @books.genesis --yes')).toContain('acme-2 joined books');
  it.wait(5_000);
  await it.must('orderer remove acme-1');
});

test('orderer remove explains that a removed voter waits for its replacement', async () => {
  const { it } = await replaceOnlyInitialMember();
  const { text } = await it.run('orderer remove acme-1');
  expect(text).toMatch(/acme-1 is leaving books.*cairn status -c books/);
  expect(text).not.toContain('member remove acme-1');
});

test("the command for a replacement's owner omits the reader's directory", async () => {
  const { applied } = await replaceOnlyInitialMember();
  const shown = withTypedCommands({ environment: {}, directory: 'globex' }, applied);
  expect(shown).toMatch(/cairn channel join -f books.genesis(?! --dir)/);
});

/** Runs `status` with a --dir that differs from CAIRN_DIR, so that suggested commands need it. */
async function statusWithDir(it: Deployment, owner: string): Promise<string> {
  return (await it.host.drive(cairn(['status', '--dir', it.path(owner)], {}))).out;
}

test("status and doctor leave a partner's stopped orderers to that partner", async () => {
  const it = await start();
  it.host.kill('globex-1', 'globex-2');
  it.wait(10_000);
  const ask = 'Ask globex to run "cairn doctor", which shows how to repair globex-1 and globex-2.';
  const status = await statusWithDir(it, 'acme');
  expect(status).toContain(`Next step: ${ask}`);
  for (const text of [status, await it.examine()]) {
    expect(text).toContain(ask);
    expect(text).not.toMatch(/Start the|then start the orderer/);
  }
  const owners = await statusWithDir(it, 'globex');
  expect(owners).toContain('Next step: Start the members that are down.');
  expect(owners).toContain(`Start the local cluster with "cairn up --dir ${it.path('globex')}"`);
});

test("status adds --dir to the command that gives consent only for the reader's own orderer", async () => {
  const it = await start();
  loseDiskAndConsent(it);
  await it.must('orderer start acme-1');
  it.wait(5_000);
  const join = 'cairn channel join -f trade.genesis';
  expect(await statusWithDir(it, 'acme')).toContain(`you run "${join} --dir ${it.path('acme')}"`);
  const partners = await statusWithDir(it, 'globex');
  expect(partners).toContain(`its owner runs "${join}"`);
  expect(partners).toContain('Ask the owner of the orderer to run "cairn channel join",');
});
