/** `cairn init --organization` and `cairn organization`, in directories whose servers are stopped. */
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  clusterDirectoryAt,
  fingerprintOf,
  generateSeed,
  governanceWarnings,
  knownOrganizations,
  loadSigners,
  nextAdministrators,
  type OrganizationFile,
  organizationText,
  publicKeyOf,
  readOrganizationFile,
  signOrganization,
} from '@cairn/cluster';
import { loadOrdererConfig } from '@cairn/daemon/config';
import { initialSettings, type Member, type Policies, parseChannelName } from '@cairn/ledger';
import { makeAuthority } from '@cairn/test/support/authority';
import { temporaryFolder } from '@cairn/test/support/folder';
import { recordingTerminal, run } from '@cairn/test/support/session';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { examineOrganizationFiles } from '../../../src/doctor/organization.ts';
import { savedAgain } from '../../support/saved-again.ts';

const root = temporaryFolder(afterAll);
const at = (...parts: string[]) => join(root, ...parts);
const textOf = (...parts: string[]) => readFileSync(at(...parts), 'utf8');
const fileOf = (party: string) => readOrganizationFile(at(`${party}.yaml`), '');
const PORTS = '--nats-port 0 --http-port 0 --operations-port 0';

async function as(party: string, line: string) {
  const { terminal, out, notes } = recordingTerminal({});
  const words = [...line.replaceAll('@', `${root}/`).split(' '), '--dir', at(party)];
  const exitCode = await run(words, { terminal, signal: new AbortController().signal });
  return { exitCode, text: [...out, ...notes].join('\n') };
}

async function done(party: string, line: string): Promise<string> {
  const { exitCode, text } = await as(party, line);
  expect(exitCode, text).toBe(0);
  return text;
}

const snapshot = (party: string) =>
  readdirSync(at(party), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.parentPath.endsWith('lock'))
    .map(({ parentPath, name }) => [name, readFileSync(join(parentPath, name), 'latin1')]);

async function expectRejected(party: string, line: string, message: RegExp): Promise<void> {
  const before = snapshot(party);
  const { exitCode, text } = await as(party, line);
  expect(text).toMatch(message);
  expect(exitCode).not.toBe(0);
  expect(snapshot(party)).toEqual(before);
}

/** Returns a correctly signed file of `party` with other content. */
function resigned(party: string, changes: Partial<OrganizationFile>): string {
  const { signature: _, writerList: __, ...content } = { ...fileOf(party), ...changes };
  const [signer] = loadSigners({ signWith: undefined }, clusterDirectoryAt(at(party)));
  return organizationText(signOrganization(content, signer!));
}

beforeAll(async () => {
  for (const [index, party] of ['acme', 'globex', 'initech'].entries()) {
    await done(party, `init --organization ${party} ${PORTS}`);
    mkdirSync(at(party, 'tls'));
    makeAuthority(at(party, 'tls')).certify('nats', 'DNS:localhost');
    await done(party, `organization export --route localhost:${index + 1} --out @${party}.yaml`);
  }
  await done('acme', 'organization add @globex.yaml');
});

test('rotate-key prints each step of a replacement on its own line', async () => {
  const { text } = await as('acme', 'orderer rotate-key acme-1');
  expect(text.split('\n').filter((line) => line.startsWith('  cairn '))).toHaveLength(7);
});

test('removing an administrator whose key was replaced points to the key that is still listed', () => {
  const organizations = knownOrganizations(clusterDirectoryAt(at('acme')));
  const [current, old] = [fileOf('globex').administrator, fileOf('initech').administrator];
  const edit = { action: 'remove', channel: 'trade' } as const;
  const remove = () =>
    nextAdministrators({ keys: [old], required: 1 }, [[current], []], [], edit, organizations);
  expect(remove).toThrow(`"cairn admin remove ${old} -c trade"`);
});

test('an organization has prefixed logins, one administrator who is the operator, and no channel', async () => {
  const logins = [...textOf('acme', 'nats', 'users.conf').matchAll(/\{ # (.+)/g)];
  expect(logins.map(([, name]) => name)).toEqual(['acme-1', 'acme-client', 'acme-admin']);
  expect(textOf('acme', 'nats', 'users.conf')).not.toMatch(/_INBOX\.(admin|client)/);
  const { operators } = loadOrdererConfig(at('acme', 'orderers', 'acme-1.yaml'), {});
  expect(operators).toEqual([fileOf('acme').administrator]);
  expect(readdirSync(at('acme', 'keys')).filter((name) => name.includes('spare'))).toEqual([]);
  const before = snapshot('acme');
  expect(await done('acme', 'init')).toContain('all keys kept');
  expect(snapshot('acme')).toEqual(before);
  expect(JSON.parse(textOf('acme', 'cluster.json')).channels).toEqual([]);
});

test.each([
  ['init --organization other', /belongs to acme/],
  ['init --organization acme-eu', /a-z and 0-9/],
  ['init --channels-dir @globex', /not for organizations/],
  ['user add shop', /must start with "acme-"/],
  ['user add acme-admin', /built-in administrator/],
  ['orderer add globex-2', /must start with "acme-"/],
  ['orderer add acme-client', /belongs to a user/],
  ['organization add @acme.yaml', /your own organization/],
  ['organization add @initech.yaml --fingerprint 0000', /does not have that fingerprint/],
  ['organization add @initech.yaml @missing.yaml', /missing\.yaml/],
  ['organization remove globex initech --yes', /Unknown argument: initech/],
  ['organization remove acme', /your own organization/],
  ['organization remove nobody', /no organization "nobody"/],
  ['organization remove globex', /Cannot check the channels.*--yes/s],
  ['organization export --route localhost --out @x', /HOST:PORT/],
  ['organization export --route localhost:70000 --out @x', /valid address and port/],
  ['organization export --route other.example:1 --out @x', /is for DNS:localhost, not other/],
  ['organization export --route localhost:2 --out @x', /both list the route localhost:2/],
])('cairn %s is rejected, and changes nothing', (line, message) =>
  expectRejected('acme', line, message),
);

test('a cluster with one owner cannot become an organization', async () => {
  await done('single', `init --orderers 1 ${PORTS}`);
  await expectRejected('single', 'init --organization acme', /a cluster with one owner/);
  await expectRejected('single', 'organization add @globex.yaml', /does not belong to an org/);
});

test.each([
  ['ca.pem', /not issued by/],
  ['nats.key', /not the private key/],
])('export rejects a %s that does not match the server certificate', async (name, message) => {
  const own = textOf('acme', 'tls', name);
  cpSync(at('globex', 'tls', name), at('acme', 'tls', name));
  await expectRejected('acme', 'organization export --out @x', message);
  writeFileSync(at('acme', 'tls', name), own);
});

test('export omits a private key that is stored with the CA certificate', async () => {
  const both = textOf('initech', 'tls', 'ca.key') + textOf('initech', 'tls', 'ca.pem');
  writeFileSync(at('initech', 'tls', 'ca.pem'), both);
  await done('initech', 'organization export --out @initech.yaml');
  expect(textOf('initech.yaml')).not.toContain('PRIVATE');
});

test.each<[string, () => string, RegExp]>([
  ['is empty', () => '', /bad\.yaml/],
  ['is cut off', () => textOf('initech.yaml').slice(0, -200), /signature[\s\S]*send the exported/],
  ['has an edited route', () => textOf('initech.yaml').replace(':3', ':4'), /edited or damaged/],
  ['lacks a line', () => textOf('initech.yaml').replace(/\n {2}\S{64}/, ''), /must be a cert/],
  ['is a channel definition', () => 'channel: trade\n', /bad\.yaml/],
  ['has a known name', () => resigned('initech', { name: 'globex', orderers: {} }), /fingerprint/],
  ['is older', () => resigned('globex', { exportedAt: new Date(0).toISOString() }), /later file/],
  ['has another prefix', () => resigned('initech', { prefix: 'other' }), /same prefix/],
  ['has a known CA', () => resigned('initech', { ca: fileOf('globex').ca }), /certificate auth/],
  [
    "claims another's orderer",
    () => resigned('initech', { orderers: fileOf('globex').orderers }),
    /does not start with "initech-"/,
  ],
  [
    "claims another's key",
    () => resigned('initech', { orderers: { 'initech-1': fileOf('acme').administrator } }),
    /initech and acme both list the key/,
  ],
])('a file that %s is rejected, and changes nothing', async (_, content, message) => {
  writeFileSync(at('bad.yaml'), content());
  await expectRejected('acme', 'organization add @bad.yaml', message);
});

test.each<[string, () => string, RegExp]>([
  [
    'is another file of the same organization',
    () => resigned('initech', { routes: ['a:1'] }),
    /different files of initech/,
  ],
  [
    'claims the same route',
    () => resigned('globex', { routes: fileOf('initech').routes }),
    /both list the route/,
  ],
  [
    'has your name, but another key',
    () => resigned('initech', { name: 'acme', orderers: {} }),
    /your own organization's name/,
  ],
])('no file is added if a later one %s', async (_, content, message) => {
  writeFileSync(at('bad.yaml'), content());
  await expectRejected('acme', 'organization add @initech.yaml @bad.yaml', message);
});

test('several files are added together, without your own, and each needs its fingerprint', async () => {
  const [acme, globex, initech] = ['acme', 'globex', 'initech'].map((party) =>
    fingerprintOf(fileOf(party)).replaceAll(' ', ''),
  );
  const add = 'organization add @acme.yaml @globex.yaml @initech.yaml @acme.yaml --fingerprint';
  await expectRejected('initech', `${add} ${acme}`, /globex\.yaml does not have that fingerprint/);
  await expectRejected('initech', `${add} ${acme},${globex},00`, /No file has the fingerprint 00/);
  expect(
    JSON.parse(await done('initech', `${add} ${initech},${globex},${acme} --json`)),
  ).toMatchObject({
    organizations: [
      { name: 'acme', isNew: true },
      { name: 'globex', isNew: true },
    ],
    nats: 'stale',
  });
  expect(textOf('initech', 'nats', 'routes.conf').match(/localhost:\d+/g)).toHaveLength(3);
  const single = JSON.parse(await done('initech', 'organization add @acme.yaml --json'));
  expect(single).toMatchObject({ name: 'acme', isNew: false, nats: 'unchanged' });
  for (const name of ['acme', 'globex']) await done('initech', `organization remove ${name} --yes`);
});

test('a file keeps its meaning after another program has saved it', () => {
  const expected = fileOf('globex');
  for (const { name, bytes } of savedAgain(textOf('globex.yaml'), 'yaml')) {
    writeFileSync(at('saved.yaml'), bytes);
    expect(fileOf('saved'), name).toEqual(expected);
  }
});

test('the routes and the CA bundle follow the added and removed organizations', async () => {
  const routes = () => textOf('acme', 'nats', 'routes.conf').match(/localhost:\d+/g);
  const bundle = () => textOf('acme', 'nats', 'route-ca.pem');
  expect(await done('acme', 'organization add @initech.yaml')).toContain('restart them');
  expect(await done('acme', 'organization add @initech.yaml')).not.toContain('restart them');
  expect(routes()).toEqual(['localhost:1', 'localhost:2', 'localhost:3']);
  expect(bundle()).toContain(fileOf('initech').ca);
  const fingerprint = /fingerprint +(.+)/.exec(await done('initech', 'organization list'))![1]!;
  expect(await done('acme', 'organization list')).toContain(fingerprint);
  await done('acme', 'organization remove initech --yes');
  expect(routes()).toEqual(['localhost:1', 'localhost:2']);
  expect(bundle()).toBe(fileOf('acme').ca + fileOf('globex').ca);
  expect(textOf('acme', 'cluster.json')).not.toContain('globex');
});

test('warnings name unknown keys, missing policies, and an organization that can act alone', () => {
  const organizations = knownOrganizations(clusterDirectoryAt(at('acme')));
  const [acme, globex, stranger] = ['acme', 'globex', 'initech'].map(fileOf);
  const warningsFor = (files: (OrganizationFile | undefined)[], policies: Policies) => {
    const members = files
      .flatMap((file) => Object.entries(file!.orderers))
      .map(([name, key]) => ({ name, key, role: 'voter' }) as Member);
    const channel = parseChannelName('trade');
    return governanceWarnings(
      organizations,
      initialSettings({ channel, createdMs: 0, members, policies }),
    );
  };
  const keys = [acme!.administrator, globex!.administrator];
  const writers = { keys };
  expect(warningsFor([acme, globex], { admins: { keys, required: 2 }, writers })).toEqual([]);
  expect(warningsFor([acme], {}).join()).toMatch(/no admin.*no writers.*acme runs a majority/);
  const admins = { keys: [acme!.administrator, stranger!.administrator], required: 1 };
  expect(warningsFor([acme, stranger], { admins, writers })).toEqual([
    expect.stringContaining('member initech-1'),
    expect.stringContaining(`administrator ${stranger!.administrator}`),
    expect.stringContaining('acme holds enough administrator keys'),
  ]);
});

test.each(['kept', 'lost'])('an administrator key that is %s can be replaced', async (state) => {
  const before = fileOf('globex');
  const operatorsOf = () =>
    loadOrdererConfig(at('globex', 'orderers', 'globex-1.yaml'), {}).operators;
  if (state === 'lost') rmSync(at('globex', 'keys', 'admin.signing.nk'));
  await expectRejected('globex', 'organization replace-key', /--yes/);
  const output = await done('globex', 'organization replace-key --yes --json');
  const report = JSON.parse(output.split('\n')[0]!);
  expect(report.oldKey).toBe(before.administrator);
  expect(report.oldSeed && publicKeyOf(report.oldSeed)).toBe(
    state === 'lost' ? null : report.oldKey,
  );
  await done('globex', 'organization export --out @globex.yaml');
  expect(fileOf('globex').administrator).not.toBe(before.administrator);
  expect([operatorsOf(), fileOf('globex').administrator]).toEqual([[report.key], report.key]);
  await expectRejected('acme', 'organization add @globex.yaml', /confirms the new fingerprint/);
  const proof = `--fingerprint ${fingerprintOf(fileOf('globex')).replaceAll(' ', '')}`;
  await done('acme', `organization add @globex.yaml ${state === 'lost' ? proof : '--yes'}`);
  expect(await done('acme', 'organization list')).toContain(report.key);
  // The holder of the old key can no longer send updates.
  writeFileSync(at('bad.yaml'), organizationText(before));
  await expectRejected('acme', 'organization add @bad.yaml', /confirms the new fingerprint/);
});

test('doctor reports a route certificate that does not match its key', () => {
  const warnings = () =>
    examineOrganizationFiles(clusterDirectoryAt(at('initech'))).filter(
      ({ check, state }) => check === 'routes' && state === 'warning',
    );
  expect(warnings()).toEqual([]);
  const key = textOf('initech', 'tls', 'nats.key');
  cpSync(at('acme', 'tls', 'nats.key'), at('initech', 'tls', 'nats.key'));
  expect(warnings()).toMatchObject([{ message: expect.stringContaining('not the private key') }]);
  writeFileSync(at('initech', 'tls', 'nats.key'), key);
});

test('doctor reports an expired route certificate, and an orderer that obeys another key', () => {
  const problems = () =>
    examineOrganizationFiles(clusterDirectoryAt(at('initech')))
      .filter(({ state }) => state === 'problem')
      .map(({ message }) => message);
  expect(problems()).toEqual([]);
  const settings = textOf('initech', 'orderers', 'initech-1.yaml');
  writeFileSync(
    at('initech', 'orderers', 'initech-1.yaml'),
    settings.replace(fileOf('initech').administrator, fileOf('acme').administrator),
  );
  vi.spyOn(Date, 'now').mockReturnValueOnce(Date.parse('2200-01-01'));
  expect(problems()).toEqual([
    expect.stringMatching(/route certificate .* expired .* no route can be opened/),
    expect.stringContaining('does not list your administrator key'),
  ]);
  vi.restoreAllMocks();
});

test('an interrupted key replacement is to be repeated, and then names the stopped orderer', async () => {
  const clusterDir = clusterDirectoryAt(at('acme'));
  const remedies = () =>
    examineOrganizationFiles(clusterDir)
      .filter(({ check }) => check === 'keys')
      .map(({ remedy }) => remedy);
  const next = clusterDir.nextSigningSeed('admin');
  generateSeed(next);
  const settings = textOf('acme', 'orderers', 'acme-1.yaml');
  writeFileSync(
    at('acme', 'orderers', 'acme-1.yaml'),
    settings.replace(fileOf('acme').administrator, publicKeyOf(next)),
  );
  expect(remedies()).toEqual([expect.stringContaining('repeat "cairn organization replace-key"')]);
  expect(await done('acme', 'organization replace-key --yes')).toContain('orderer start acme-1');
  expect(remedies()).toEqual([]);
});

test('a directory that lost organization.json does not become a cluster with one owner', async () => {
  rmSync(at('globex', 'organization.json'));
  await expectRejected('globex', 'init', /organization\.json is missing/);
});
