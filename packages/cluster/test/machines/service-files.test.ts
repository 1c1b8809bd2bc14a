import { appendFileSync, cpSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { makeAuthority } from '@cairn/test/support/authority';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, describe, expect, test } from 'vitest';
import { type ClusterDirectory, clusterDirectoryAt } from '../../src/directory/paths.ts';
import { checkSettings, variablesIn } from '../../src/machines/environment.ts';
import { filesOf } from '../../src/machines/layout.ts';
import {
  findStartProblems,
  findStartWarnings,
  parsePreflight,
} from '../../src/machines/preflight.ts';
import {
  checkServiceFiles,
  findAuthorityKeyProblems,
  operatorFilesOf,
} from '../../src/machines/service-files.ts';
import { prepareMachines } from '../../src/machines/setup.ts';
import { target, useDeploymentDirectory } from '../support/deployment-directory.ts';

const copyDirectory = useDeploymentDirectory();
const read = (path: string) => readFileSync(path, 'utf8');
const check = (clusterDir: ClusterDirectory) => checkServiceFiles(clusterDir, [target], null);
const filesIn = (clusterDir: ClusterDirectory) => filesOf(clusterDir, target, null, target.host);
const authority = makeAuthority(temporaryFolder(afterAll));

function withSettings(text: string | Buffer): ClusterDirectory {
  const clusterDir = copyDirectory();
  writeFileSync(clusterDir.ordererEnvironment('orderer1'), text);
  return clusterDir;
}

describe('an environment file', () => {
  test.each([
    ['CAIRN_LOG_LEVLE=debug', /line 1 of .*orderer1\.env .* Did you mean CAIRN_LOG_LEVEL\?/],
    ['A=1\\\n2\n CAIRN_LIMITS_DISK_RESERVE=1', /line 3 .* CAIRN_LIMITS_DISK_RESERVE_BYTES\?/],
    ['CARIN_SITE=north', /Did you mean CAIRN_SITE\?/],
    ['cairn_site=north', /Did you mean CAIRN_SITE\?/],
    ['CAIRN_SOMETHING_ELSE_ENTIRELY=1', /configuration\.md/],
    ['CAIRN_HOSTS=a # secret', /CAIRN_HOSTS in line 1 .* is followed by a comment(?!.*secret)/],
    ['A="b"# c', /is followed by a comment/],
    ['A= # c', /is followed by a comment/],
    ['A="b', /no closing quote/],
    ['CAIRN_NAME=orderer2', /give it the name orderer2/],
  ])('with %j is rejected', (text, message) => {
    expect(() => check(withSettings(text))).toThrow(message);
  });

  test('is checked if all orderers share it', () => {
    const clusterDir = copyDirectory();
    appendFileSync(clusterDir.sharedEnvironment, 'CAIRN_STIE=north\n');
    expect(() => check(clusterDir)).toThrow(/cairn\.env .* Did you mean CAIRN_SITE\?/);
  });

  test('may have other variables, and a # that starts no comment', () => {
    const text = `# a # b\nHTTPS_PROXY=http://a:b#c@d\nA="b # c"\nB='#'\nC=#d\nD=a\\ #b\n`;
    expect(check(withSettings(text))).toEqual([]);
  });

  test('may have a setting that only a newer package knows', () => {
    expect(checkSettings(withSettings('CAIRN_FUTURE=1'), 'orderer1', true)).toEqual([
      expect.stringMatching(/CAIRN_FUTURE .* Upgrade the CLI/),
    ]);
  });

  test('has the escapes of systemd', () => {
    expect(variablesIn(`${String.raw`A="[\"a\b\"]"`}\nB='\\"'\nC=a\\ b`)).toEqual({
      A: '["a\\b"]',
      B: '\\"',
      C: 'a b',
    });
  });

  test('is private, here and on the machine', () => {
    const clusterDir = withSettings('CAIRN_SITE=north');
    const files = filesIn(clusterDir).filter(({ path }) => path.endsWith('.env'));
    expect(files.map(({ mode }) => mode)).toEqual(['600', '600']);
    expect(statSync(clusterDir.sharedEnvironment).mode & 0o777).toBe(0o600);
  });
});

test('files with a byte order mark and CRLF reach NATS and systemd like clean ones', () => {
  const clusterDir = withSettings('CAIRN_SITE=north\n');
  const clean = filesIn(clusterDir);
  const { sharedEnvironment, natsUsers, ordererEnvironment, ordererFile } = clusterDir;
  const own = [ordererEnvironment('orderer1'), ordererFile('orderer1')];
  for (const path of [sharedEnvironment, natsUsers, clusterDir.authority, ...own])
    writeFileSync(path, `\uFEFF${read(path).replaceAll('\n', '\r\n')}`);
  expect(check(clusterDir)).toEqual([]);
  expect(findAuthorityKeyProblems(clusterDir)).toEqual([]);
  expect(filesIn(clusterDir)).toEqual(clean);
});

test.each<[string, (text: string) => string | Buffer, RegExp]>([
  ['nats/users.conf', () => '\n', /does not list the login key of orderer1/],
  ['keys/orderer1.nk', (text) => text.slice(0, 40), /intact user seed/],
  ['tls/ca.pem', (text) => text + text.slice(0, 100), /intact certificates/],
  ['tls/ca.pem', (text) => Buffer.from(`\uFEFF${text}`, 'utf16le'), /Save it as plain UTF-8/],
  ['http-users.json', (text) => text.slice(0, 10), /http-users\.json/],
])('a damaged %s is rejected', (file, damage, message) => {
  const clusterDir = copyDirectory();
  const path = join(clusterDir.directory, file);
  writeFileSync(path, damage(read(path)));
  expect(() => check(clusterDir)).toThrow(message);
});

test('lists of REST API users that contradict each other are rejected', () => {
  const clusterDir = copyDirectory();
  writeFileSync(clusterDir.httpUsers, '{ "tokensRequired": false, "users": [] }');
  writeFileSync(clusterDir.httpAccess, '{ "users": [], "issuers": [] }');
  expect(() => check(clusterDir)).toThrow(/would reject every request/);
});

test('a damaged genesis block is rejected', () => {
  const clusterDir = copyDirectory();
  const file = clusterDir.ordererFile('orderer1');
  const pin = 'channels: [{ name: a, genesis: orderer1.a.genesis }]\n';
  writeFileSync(file, read(file).replace(/^channels:.*\n/m, '') + pin);
  writeFileSync(clusterDir.pinnedGenesis('orderer1', 'a'), 'damaged');
  expect(() => check(clusterDir)).toThrow(/is not a genesis block of a/);
});

test('an organization must be exported before its NATS server can start', async () => {
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  // Creating an authority would need the openssl program.
  cpSync(dirname(copyDirectory().authority), dirname(clusterDir.authority), { recursive: true });
  await prepareMachines(clusterDir, { organization: 'acme', machines: [{ host: target.host }] });
  expect(() => checkServiceFiles(clusterDir, [{ ...target, name: 'acme-1' }], null)).toThrow(
    /cairn organization export/,
  );
});

test.each([
  ['a missing file', 'refused', 'open /run/credentials/ws.key: no such file', ''],
  [
    'a missing file beside a drop-in',
    'warned of',
    'open /run/credentials/ws.key: no such file',
    'yes',
  ],
  [
    'a damaged user list beside a drop-in',
    'refused',
    '/etc/cairn/nats/users.conf:2: expected a key',
    'yes',
  ],
])('%s is %s', (_, outcome, complaint, dropIn) => {
  const reports: Record<string, string> = {
    'nats-complaint': complaint,
    'nats-customized': dropIn,
  };
  const preflight = parsePreflight((name) => reports[name] ?? '');
  const findings = {
    refused: findStartProblems(target, preflight, [], false),
    'warned of': findStartWarnings(target, preflight),
  };
  expect(findings).toEqual({
    refused: [],
    'warned of': [],
    [outcome]: [expect.stringContaining(complaint)],
  });
});

test('the key of another authority cannot issue certificates', () => {
  const clusterDir = copyDirectory();
  writeFileSync(clusterDir.authorityKey, read(authority.caKeyFile));
  expect(`${findAuthorityKeyProblems(clusterDir)}`).toContain('is not the private key');
});

describe('an HTTPS certificate', () => {
  const settings = ['CERT', 'KEY'].map((it) => `CAIRN_HTTP_TLS_${it}_FILE=/etc/cairn/https.pem\n`);
  const issue = (name: string, days?: number) => {
    const { certFile, keyFile } = authority.certify(name, 'DNS:ledger', days);
    return { chain: read(certFile), key: read(keyFile) };
  };
  const [own, other, expired] = [issue('own'), issue('other'), issue('expired', -1)];
  const withPem = (pem: string) => {
    const clusterDir = withSettings(settings.join(''));
    writeFileSync(clusterDir.httpsCertificate, pem);
    return clusterDir;
  };

  test('needs its own key', () => {
    expect(check(withPem(own.chain + own.key))).toEqual([]);
    expect(() => check(withPem(own.chain))).toThrow(/BEGIN PRIVATE KEY/);
    expect(() => check(withPem(own.chain + other.key))).toThrow(/does not belong/);
  });

  test('that has expired replaces no other, but may stay in place', () => {
    const files = filesIn(withPem(expired.chain + expired.key));
    const problemsAfter = (httpsChain: string) =>
      findStartProblems(target, { ...parsePreflight(() => ''), httpsChain }, files, false);
    expect(`${problemsAfter(own.chain)}`).toMatch(/would reject the new https\.pem.* valid only/);
    expect(problemsAfter(expired.chain)).toEqual([]);
  });

  test('that the cluster directory lacks must be on the machine', () => {
    const operatorFilesIn = (clusterDir: ClusterDirectory) =>
      operatorFilesOf(clusterDir, target, filesIn(clusterDir));
    expect(operatorFilesIn(withSettings(settings.join('')))).toEqual(['/etc/cairn/https.pem']);
    expect(operatorFilesIn(withPem(own.chain + own.key))).toEqual([]);
  });
});
