import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { createNkey } from '@cairn/test/support/nkey';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { findTarget, type ServerTarget } from '../../src/connect/resolve-target.ts';

const names = { servers: 'servers', credentials: 'credentials', user: 'user' };
const { seed } = createNkey();
const creds = `-----BEGIN NATS USER JWT-----
eyJ.a.b
------END NATS USER JWT------
-----BEGIN USER NKEY SEED-----
${seed}
------END USER NKEY SEED------
`;

let home: string;
let environment: Record<string, string>;

beforeAll(() => {
  home = mkdtempSync(join(tmpdir(), 'cairn-context-'));
  const contexts = join(home, '.config', 'nats', 'context');
  for (const folder of [contexts, join(home, 'bin'), join(home, '.cairn')]) {
    mkdirSync(folder, { recursive: true });
  }
  writeFileSync(join(home, 'a.creds'), creds, { mode: 0o600 });
  writeFileSync(join(home, 'a.nk'), `${seed}\r\n`, { mode: 0o600 });
  // A local cluster, which none of these contexts may resolve to.
  const cluster = { nats: 'nats://127.0.0.1:1', creds: join(home, 'a.nk') };
  writeFileSync(join(home, '.cairn', 'cluster.json'), JSON.stringify(cluster));
  const profile = { user_creds: join(home, 'a.creds'), operator: { service: ['nats://far:4222'] } };
  // Mocks nsc, which manages logins in operator mode.
  writeFileSync(
    join(home, 'bin', 'nsc'),
    `#!/bin/sh\necho "$@" >> ${home}/asked\necho '${JSON.stringify(profile)}'\n`,
    { mode: 0o700 },
  );
  environment = { HOME: home, PATH: [join(home, 'bin'), process.env.PATH].join(delimiter) };
});

afterAll(() => rmSync(home, { recursive: true }));

function targetIn(context: object | Buffer, more: Record<string, string> = {}): ServerTarget {
  const path = join(home, '.config', 'nats', 'context', 'a.json');
  writeFileSync(path, Buffer.isBuffer(context) ? context : JSON.stringify(context));
  const options = { context: 'a', directory: join(home, '.cairn') };
  return findTarget(options, { ...environment, ...more }, names);
}

const login = { kind: 'credsFile', credsFile: creds };

describe('a NATS CLI context', () => {
  test.each([{ url: '', nsc: 'nsc://o/a/u' }, { creds: 'nsc://o/a/u' }])(
    'that refers to an nsc user gets its servers and login: %j',
    (context) => {
      expect(targetIn(context)).toMatchObject({
        servers: ['nats://far:4222'],
        credentials: login,
        cluster: null,
      });
      expect(readFileSync(join(home, 'asked'), 'utf8')).toMatch(
        /^generate profile nsc:\/\/o\/a\/u$/m,
      );
    },
  );

  test('can override the servers and login', () => {
    const context = { url: 'nats://near', nsc: 'nsc://o/a/u', creds: '~/a.creds' };
    const withoutNsc = { PATH: '/nowhere' };
    expect(targetIn(context, withoutNsc)).toMatchObject({
      servers: ['nats://near'],
      credentials: login,
    });
  });

  test('requires nsc if it refers to an nsc store', () => {
    const target = () => targetIn({ nsc: 'nsc://o/a/u' }, { PATH: '/nowhere' });
    expect(target).toThrow(/there is no program nsc in PATH/);
  });

  test.each([
    ['a variable', { creds: 'env://CREDS' }],
    ['the context itself', { creds: `data:;base64,${Buffer.from(creds).toString('base64')}` }],
    ['a file URL', { creds: 'file://HOME/a.creds' }],
    ['a JWT and a seed', { user_jwt: 'eyJ.a.b', user_seed: seed }],
    ['a JWT and a seed file', { user_jwt: 'eyJ.a.b', nkey: '~/a.nk' }],
  ])('can specify its login in %s', (_where, context) => {
    const at = JSON.parse(JSON.stringify(context).replace('HOME', home));
    const found = targetIn({ url: 'nats://near', ...at }, { CREDS: creds });
    expect(found.credentials).toEqual(login);
  });

  test('can have a bearer JWT', () => {
    const { credentials } = targetIn({ url: 'nats://near', user_jwt: 'eyJ.a.b' });
    expect(credentials).toEqual({ kind: 'jwt', jwt: 'eyJ.a.b' });
  });

  test('keeps its TLS settings if a variable sets a different one', () => {
    const { tls } = targetIn({ url: 'nats://near', tls_first: true }, { NATS_CA: 'ca.pem' });
    expect(tls).toEqual({ caFile: 'ca.pem', handshakeFirst: true });
  });

  test('can start with the TLS handshake', () => {
    expect(targetIn({ url: 'nats://near', tls_first: true }).tls).toEqual({ handshakeFirst: true });
    expect(targetIn({ url: 'nats://near', tls_first: false }).tls).toBeUndefined();
  });

  test('can have a byte order mark and CRLF', () => {
    const text = `\ufeff${JSON.stringify({ url: 'nats://near' })}\r\n`;
    expect(targetIn(Buffer.from(text, 'utf16le')).servers).toEqual(['nats://near']);
  });
});

test('a CAIRN_DIR without a cluster is an error, with no fallback to the default address', () => {
  const find = (more: object) => () => findTarget({}, { CAIRN_DIR: tmpdir(), ...more }, names);
  expect(find({})).toThrow(/There is no cluster in \S+, the directory set in CAIRN_DIR/);
  expect(find({ CAIRN_NATS_URL: 'nats://near \r' })().servers).toEqual(['nats://near']);
});
