/** Organizations name their writers, and outsiders attribute transactions, in virtual time. */
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import {
  clientName,
  isEdited,
  publicKeyOf,
  readChannelFile,
  withClusterUser,
} from '@cairn/cluster';
import { exitCodes } from '@cairn/platform';
import { expect, test } from 'vitest';
import { examinePartners } from '../../src/doctor/organization.ts';
import { Deployment, keys } from './deployment.ts';

const textOf = (it: Deployment, file: string) => readFileSync(it.path(file), 'utf8');

async function shareFile(it: Deployment, owner: string, options = ''): Promise<string> {
  await it.must(`organization export --out @${owner}.yaml${options}`, owner);
  return await it.must(`organization add @${owner}.yaml --yes`);
}

/** Creates a user of `owner`, makes it a writer, and proves one of its transactions. */
async function startWithWriter(owner: string) {
  const it = await Deployment.start('organizations');
  const key = await addWriter(it, owner, 'order');
  await it.must('prove order -c trade --out @proof');
  return { it, key };
}

async function addWriter(it: Deployment, owner: string, id: string): Promise<string> {
  await it.must(`user add ${owner}-shop`, owner);
  await shareFile(it, owner);
  await it.must(`writer add ${owner}-shop -c trade`);
  await it.must(`submit -c trade --id ${id} --author ${owner}-shop paid`, owner);
  return publicKeyOf(it.directory(owner).signingSeed(`${owner}-shop`));
}

/** The virtual NATS server accepts every login, so the command must not be able to test this one. */
async function removeUser(it: Deployment, name: string, owner = 'acme'): Promise<void> {
  rmSync(it.directory(owner).loginSeed(name));
  await it.must(`user remove ${name}`, owner);
}

async function doctorFindings(it: Deployment): Promise<string> {
  const findings = await it.host.drive(
    withClusterUser(it.directory(), clientName, (connection) =>
      examinePartners(connection, (work) => work(connection)),
    ),
  );
  return findings.map(({ message }) => message).join('\n');
}

const verifyAsOutsider = (it: Deployment, files: string) =>
  it.run(`verify --proof @proof --genesis @trade.genesis --organization ${files}`, 'outsider');

test('a partner and an outsider see who wrote a transaction', async () => {
  const { it, key } = await startWithWriter('globex');
  for (const line of ['fetch order -c trade', 'verify --proof @proof --genesis @trade.genesis']) {
    expect(await it.must(line)).toContain('globex-shop (globex)');
  }
  const { out, notes } = await verifyAsOutsider(it, `@acme.yaml,${it.path('globex.yaml')} --json`);
  expect(notes).toBe('');
  expect(JSON.parse(out).writer).toMatchObject({
    name: 'globex-shop',
    organization: 'globex',
    key,
    retiredAtMs: null,
    endorsedBy: { orderer: 'globex-1', block: 0 },
  });
  expect(await verifyAsOutsider(it, '@acme.yaml')).toMatchObject({
    exitCode: exitCodes.verificationFailed,
    text: expect.stringContaining(`no given file names its author, ${key}`),
  });
});

test('an old transaction stays attributable after every key has changed, and its organization has left', async () => {
  const { it, key } = await startWithWriter('globex');
  await removeUser(it, 'globex-shop', 'globex');
  const newKey = await addWriter(it, 'globex', 'later');
  expect(await it.must('organization list')).toContain(`${key} (retired)`);
  await it.must('organization replace-key --yes', 'globex');
  // Only the first administrator's endorsement can now tie the new key to the ledger.
  for (const name of ['globex-1', 'globex-2']) rmSync(it.directory('globex').signingSeed(name));
  await shareFile(it, 'globex');
  await it.must('writer remove globex -c trade');
  expect(it.config.policies.writers?.keys.filter((each) => [key, newKey].includes(each))).toEqual(
    [],
  );
  await it.must('organization remove globex --yes');

  expect(await it.must('fetch order -c trade')).toContain('globex-shop (globex, removed)');
  expect(await it.must('organization list')).toMatch(/globex \(removed\)\n *fingerprint/);
  for (const file of ['@globex.yaml', it.directory().writersFile('globex')]) {
    const { out, notes } = await verifyAsOutsider(it, file);
    expect(out).toMatch(
      /globex-shop \(globex\)\n.*\n +retired at.*\n.*globex-1, a member in the genesis/,
    );
    expect(notes).toBe('');
  }
});

test("an edited file attributes nothing, and a namesake's file only with a warning", async () => {
  const { it, key } = await startWithWriter('globex');
  const genuine = textOf(it, 'globex.yaml');
  const list = /^#:.*\n/gm;
  const edits = [
    genuine.replace('globex-shop', 'globex-till'),
    genuine.replaceAll('globex', 'acme'),
    genuine.replace(list, ''),
    genuine.match(list)!.join('') + textOf(it, 'acme.yaml').replace(list, ''),
  ];
  for (const edit of edits) {
    writeFileSync(it.path('edited.yaml'), edit);
    expect(await verifyAsOutsider(it, '@edited.yaml')).toMatchObject({
      exitCode: exitCodes.verificationFailed,
      out: '',
    });
  }

  await it.must(
    'init --organization acme --nats-port 0 --http-port 0 --operations-port 0',
    'other',
  );
  cpSync(it.path('acme', 'tls'), it.path('other', 'tls'), { recursive: true });
  const claim = `--route localhost:9 --writers acme-shop=${key}`;
  await it.must(`organization export ${claim} --out @namesake.yaml`, 'other');
  const { out, notes } = await verifyAsOutsider(it, '@namesake.yaml');
  expect(out).toMatch(/acme-shop \(acme, unconfirmed\).*NOT tied to this ledger/s);
  expect(notes).toMatch(/confirm the fingerprint( [0-9a-f]{4}){8}/);
  const both = await verifyAsOutsider(it, `@namesake.yaml,${it.path('globex.yaml')}`);
  expect(both.text).toContain(`acme and globex both claim ${key}`);
});

test('the removal of an organization reports its writers, until they are removed', async () => {
  const { it, key } = await startWithWriter('initech');
  const removal = 'writer remove initech -c trade --out change.yaml';
  const refused = await it.run('organization remove initech');
  expect(refused.exitCode).not.toBe(exitCodes.done);
  expect(refused.text).toContain('still accepts transactions from initech-shop');
  expect(refused.text).toContain(removal);
  expect(refused.text).toContain(`No organization file names ${keys.formerKey}`);

  await it.must('organization remove initech --yes');
  const report = await doctorFindings(it);
  expect(report).toContain(`(${key}), a writer of trade, belongs to initech, which was removed`);
  expect(report).toContain(`No organization file names ${keys.formerKey}`);
  expect((await it.run('writer add initech-shop -c trade')).text).toContain('which was removed');
  await it.must('writer remove initech -c trade');
  expect(await doctorFindings(it)).not.toContain(key);
  const late = await it.run('submit -c trade --author initech-shop --json late', 'initech');
  expect(late.out).toContain('NOT_A_WRITER');
});

test("a key that another organization has claimed is rejected, even after that one's removal", async () => {
  const { it, key } = await startWithWriter('initech');
  await it.must('user add acme-shop');
  const own = publicKeyOf(it.directory().signingSeed('acme-shop'));
  const add = async () => (await it.run('organization add @globex.yaml')).text;
  await it.must(`organization export --writers globex-a=${key} --out @globex.yaml`, 'globex');
  expect(await add()).toContain(`globex and initech both list the key ${key}`);
  await it.must('organization remove initech --yes');
  expect(await add()).toContain('initech was removed');
  await it.must(`organization export --writers globex-b=${own} --out @globex.yaml`, 'globex');
  expect(await add()).toContain('belongs to your user acme-shop');
});

test('a writer that keeps its own seed is named until it is retired', async () => {
  const it = await Deployment.start('organizations');
  const stateIn = (text: string) => /globex-till +(.*)/.exec(text)?.[1];
  await shareFile(it, 'globex', ' --writers globex-till={currentKey}');
  expect(stateIn(await shareFile(it, 'globex'))).toBe(`${keys.currentKey} (writer)`);
  it.write(
    'books.yaml',
    'channel: books\nmembers: [acme-1]\npolicies: { writers: { keys: [globex-till] } }',
  );
  const proposal = await it.must('channel create -f @books.yaml --out @books.genesis');
  expect(proposal).toContain(keys.currentKey);

  const rename = 'organization export --writers globex-other={currentKey} --out @x';
  expect((await it.run(rename, 'globex')).text).toContain('belongs to globex-till');
  const retired = await shareFile(it, 'globex', ' --retire globex-till');
  expect(stateIn(retired)).toBe(`${keys.currentKey} (retired)`);
  const again = await it.run('channel create -f @books.yaml --out @books.genesis');
  expect(again.text).toContain('globex has retired every key of globex-till');
});

test('a later file without names keeps them, and one that drops a name destroys no evidence', async () => {
  const { it, key } = await startWithWriter('globex');
  await it.must('organization export --out @globex.yaml', 'globex');
  writeFileSync(it.path('plain.yaml'), textOf(it, 'globex.yaml').replace(/^#:.*\n/gm, ''));
  expect(await it.must('organization add @plain.yaml')).toContain(`${key} (writer)`);
  await removeUser(it, 'globex-shop', 'globex');
  rmSync(it.directory('globex').writersFile('globex'));
  const warning = await shareFile(it, 'globex');
  const [, kept, repair] = /kept as evidence in (\S+)\. .* export again with( --writers \S+)/.exec(
    warning,
  )!;
  expect((await verifyAsOutsider(it, kept!)).out).toContain('globex-shop (globex)');
  expect(await shareFile(it, 'globex', repair)).toContain(`${key} (writer)`);
});

test('a namesake of a removed organization is not invited to claim its writers', async () => {
  const { it } = await startWithWriter('initech');
  await it.must('organization remove initech --yes');
  await it.must(
    'init --organization initech --nats-port 0 --http-port 0 --operations-port 0',
    'other',
  );
  await it.must('organization export --route localhost:9 --out @namesake.yaml', 'other');
  const warning = await it.must('organization add @namesake.yaml');
  expect(warning).toMatch(/kept as evidence.*another fingerprint/);
  expect(warning).not.toContain('--writers');
});

test("a definition that names a user stays valid after the user's key has changed", async () => {
  const it = await Deployment.start('oneOwner');
  await it.must('user add billing');
  it.write('channels/books.yaml', 'channel: books\npolicies: { writers: { keys: [billing] } }');
  await it.must('channel create -f @channels/books.yaml');
  await it.must('submit -c books --author billing paid');
  const isDefinitionEdited = () =>
    isEdited(it.directory(), readChannelFile(it.path('channels/books.yaml')), []);
  await removeUser(it, 'billing');
  expect(isDefinitionEdited()).toBe(false);
  await it.must('user add billing');
  expect(isDefinitionEdited()).toBe(false);
  it.write(
    'channels/books.yaml',
    'channel: books\npolicies: { writers: { keys: [billing, {formerKey}] } }',
  );
  expect(isDefinitionEdited()).toBe(true);
});
