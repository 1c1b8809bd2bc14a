import { createPublicKey } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { makeAuthority } from '@cairn/test/support/authority';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, describe, expect, test } from 'vitest';
import { parseRecord } from '../../src/machines/claim.ts';
import type { Facts, RemoteFile } from '../../src/machines/inspect.ts';
import {
  digestOf,
  loginPathOf,
  type ManagedFile,
  SHARED_ENVIRONMENT,
} from '../../src/machines/layout.ts';
import {
  type Desired,
  describePlan,
  type PlanOptions,
  planMachine,
} from '../../src/machines/plan.ts';
import { parsePreflight } from '../../src/machines/preflight.ts';
import { stamp } from '../../src/machines/settings-files.ts';
import { PRIVATE, PUBLIC } from '../../src/machines/transfer.ts';

const read = (path: string) => readFileSync(path, 'utf8');
const [authority, stranger] = [0, 1].map(() => makeAuthority(temporaryFolder(afterAll))) as [
  ReturnType<typeof makeAuthority>,
  ReturnType<typeof makeAuthority>,
];

function tlsOf({ certFile, keyFile }: { certFile: string; keyFile: string }) {
  const publicKey = createPublicKey(read(keyFile)).export({ type: 'spki', format: 'pem' });
  return { certificate: read(certFile), publicKey: `${publicKey}` };
}

const target = { name: 'orderer1', host: 'ledger1', runsNats: true, hasOrderer: true };
const ENVIRONMENT = 'NATS_ROUTES=[a]\nCAIRN_HOSTS=a,b\n';
const environment = (content: string): ManagedFile => ({
  ...PUBLIC,
  path: SHARED_ENVIRONMENT,
  content,
  effects: ['nats', 'orderer'],
  isSettings: true,
});
const login: ManagedFile = {
  ...PRIVATE,
  path: loginPathOf('orderer1'),
  content: 'login',
  effects: ['orderer'],
  isSettings: false,
};
const remote = (text: string, { mode, group } = PUBLIC): RemoteFile => ({
  digest: digestOf(text),
  mode,
  group,
  text,
});
const filesWith = (text: string, seed = 'login') =>
  new Map([
    [SHARED_ENVIRONMENT, remote(text)],
    [login.path, remote(seed, PRIVATE)],
  ]);
const running = { isRunning: true, isEnabled: true };
const stopped = { isRunning: false, isEnabled: false };

const deployed: Facts = {
  hostname: 'ledger1',
  instance: 'one',
  record: parseRecord(() => ''),
  missingPrograms: [],
  nodeVersion: '26.1.0',
  systemdVersion: 252,
  unresolvedHosts: [],
  residents: ['orderer1'],
  hasSeed: true,
  signingKey: 'UKEY',
  hasData: true,
  authorities: read(authority.caFile),
  tls: tlsOf(authority.certify('own', 'DNS:ledger1', 200)),
  version: '0.14.0',
  isPackageInstalled: false,
  isPackageSelected: false,
  units: { nats: running, orderer: running },
  hasOtherNats: false,
  advertisedHosts: [],
  pending: [],
  files: filesWith(stamp(ENVIRONMENT)),
  preflight: parsePreflight(() => ''),
};
const empty: Partial<Facts> = {
  ...{ residents: [], hasSeed: false, signingKey: null, hasData: false, authorities: '' },
  ...{ units: { nats: stopped, orderer: stopped }, files: new Map() },
};
const desired: Desired = {
  files: [environment(ENVIRONMENT), login],
  signingKey: 'UKEY',
  authorities: deployed.authorities,
  release: null,
  natsHosts: ['ledger1', 'ledger2'],
  seed: null,
  canIssueCertificates: true,
  nowMs: Date.now(),
};

const plan = (
  facts: Partial<Facts> = {},
  wanted: Partial<Desired> = {},
  options: PlanOptions = {},
) => planMachine(target, { ...deployed, ...facts }, { ...desired, ...wanted }, options);

describe('restarts', () => {
  test('a machine that matches needs nothing', () => {
    expect([describePlan(plan()), plan().problems]).toEqual([[], []]);
  });

  test.each([
    ['# A comment\n', []],
    ['CAIRN_KEEP=30d\n', ['orderer']],
    ['NATS_NAME=one\n', ['nats']],
    ['GOGC=100\n', ['nats', 'orderer']],
  ])('the new line %j restarts %j', (line, effects) => {
    expect(plan({}, { files: [environment(ENVIRONMENT + line), login] }).effects).toEqual(effects);
  });

  test('an interrupted run still owes its restart, although every file matches', () => {
    expect(describePlan(plan({ pending: ['orderer'] }))).toEqual(['restart cairn@orderer1']);
  });

  test('a stopped orderer is started, which needs no quorum', () => {
    const facts = { pending: ['orderer'], units: { nats: running, orderer: stopped } } as const;
    expect(plan(facts)).toMatchObject({ starts: ['orderer'], effects: [] });
  });
});

describe('settings that were written on the machine', () => {
  test.each([
    ['the same file', ENVIRONMENT],
    ['a shorter list of hosts', 'NATS_ROUTES=[a]\nCAIRN_HOSTS=a\n'],
    ['an earlier deployment', stamp('CAIRN_KEEP=1d\n')],
  ])('are not lost with %s', (_, text) => {
    expect(plan({ files: filesWith(text) }).problems).toEqual([]);
  });

  test.each([
    [`${ENVIRONMENT}CAIRN_DIRECTORY=/secret\n`, 3],
    [`${stamp(ENVIRONMENT)}CAIRN_DIRECTORY=/secret\n`, 4],
  ])('stop a deployment, which does not print them', (text, line) => {
    const files = filesWith(text);
    expect(plan({ files }).problems).toEqual([expect.stringContaining(`(line ${line})`)]);
    expect(`${plan({ files }).problems}`).not.toContain('secret');
    expect(plan({ files }, {}, { overwrite: true }).problems).toEqual([]);
  });
});

describe('keys', () => {
  test('are generated only for an orderer that has never had one', () => {
    expect(plan(empty, { signingKey: null })).toMatchObject({ seed: 'generate', isLost: false });
    expect(plan(empty)).toMatchObject({ seed: null, isLost: true, starts: ['nats'] });
  });

  test.each<[string, Partial<Facts>, Partial<Desired>, RegExp]>([
    ['another orderer', { residents: ['orderer2'] }, {}, /keys or data of orderer2/],
    ['other keys', { signingKey: 'UOTHER', files: filesWith('', 'other') }, {}, /another cluster/],
    ['another authority', { ...empty, authorities: read(stranger.caFile) }, {}, /another cluster/],
    ['a damaged seed', { signingKey: null }, {}, /is damaged/],
    [
      'data without a seed',
      { hasSeed: false, signingKey: null },
      { signingKey: null },
      /has data, but/,
    ],
    ['a different key', {}, { seed: { text: 'SU', key: 'UOTHER' } }, /never replaced/],
  ])('a machine with %s is refused, even with --overwrite', (_, facts, wanted, problem) => {
    expect(plan(facts, wanted, { overwrite: true }).problems).toEqual([
      expect.stringMatching(problem),
    ]);
  });
});

describe('a certificate', () => {
  const other = tlsOf(authority.certify('other', 'DNS:ledger2'));

  test.each<[string, Facts['tls']]>([
    ['it is not valid for ledger1', other],
    ['its key does not match', { ...deployed.tls, publicKey: other.publicKey }],
    ['another authority issued it', tlsOf(stranger.certify('own', 'DNS:ledger1'))],
  ])('is replaced if %s', (certificateReason, tls) => {
    expect(plan({ tls })).toMatchObject({ certificateReason, effects: ['nats'] });
    expect(plan({ tls }, { canIssueCertificates: false }).problems).toHaveLength(1);
  });

  test("is renewed before it expires, or causes a warning if the authority's key is offline", () => {
    const nowMs = Date.now() + 30 * 86_400_000;
    expect(plan({}, { nowMs }).certificateReason).toMatch(/^it expires on/);
    const offline = plan({}, { nowMs, canIssueCertificates: false });
    expect(offline).toMatchObject({ problems: [], warnings: [expect.stringContaining('ca.key')] });
  });
});

test('every missing prerequisite is named', () => {
  const facts = {
    missingPrograms: ['npm'],
    nodeVersion: '24.16.0',
    systemdVersion: 249,
    unresolvedHosts: ['ledger1', 'ledger2'],
  };
  expect(`${plan(facts).problems}`).toMatch(/npm.*Node.js 26.1.*systemd 251.*ledger1, ledger2/);
});
