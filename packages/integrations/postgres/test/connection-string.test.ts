import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseConnectionString } from '../src/connection-string.ts';
import { PostgresError } from '../src/errors.ts';

test.each([
  [
    'postgres://a%40b:p@s%2Fs@[::1]:5433/my%20db',
    { user: 'a@b', password: 'p@s/s', host: '::1', port: '5433', dbname: 'my db' },
  ],
  ['postgresql://one:1,two,[::1]:3/shop', { host: 'one,two,::1', port: '1,,3' }],
  ['postgres://one,two/shop', { host: 'one,two', port: ',' }],
  ['postgres:///shop?host=/run/postgresql&schema=public', { host: '/run/postgresql', port: '7' }],
  ['postgres://%2Ftmp/shop', { host: '/tmp', sslmode: 'prefer' }],
  ["host=db dbname = 'my \\'db' sslmode=allow", { host: 'db', dbname: "my 'db", sslmode: 'allow' }],
  ['postgres://qm:12?x@db/shop', { user: 'qm', password: '12?x', host: 'db', dbname: 'shop' }],
  ['postgres://qm:a?b=c@db/shop', { user: 'qm', password: 'a?b=c', host: 'db' }],
  ['postgres://db:5433?user=a@b', { user: 'a@b', host: 'db', port: '5433' }],
  ['postgres://[::1]:1,two?user=a@b', { user: 'a@b', host: '::1,two' }],
  ['postgres://qm:x@db?application_name=a@b', { password: 'x', application_name: 'a@b' }],
  ['postgres://db?options=-c+a%3D1', { options: '-c a=1' }],
  ['postgres://db?password=a+b', { password: 'a b', literalPassword: 'a+b' }],
  ["user=o'neil password=it's", { user: "o'neil", password: "it's" }],
  ['shop', { dbname: 'shop', port: '7' }],
  ['postgres://db?ssl=true', { sslmode: 'require' }],
  ['postgres://db?sslrootcert=ca.pem', { sslmode: 'require' }],
  ['postgres://db?sslmode=require&uselibpqcompat=true', { sslmode: 'no-verify' }],
])('%s is parsed', (text, expected) => {
  expect(parseConnectionString(text, { PGPORT: '7', PGSSL: 'false' })).toMatchObject(expected);
});

test.each([
  ['mysql://shop:secret@db/shop', {}, 'must be a URL'],
  ['postgres://shop:secret@db?sslmode=verify', {}, 'sslmode=verify. Use one of: disable'],
  ["password='secret", {}, 'must be a URL'],
  ['shop:secret@db', {}, 'must be a URL'],
  ['postgres://db?ssl_mode=require', {}, 'ssl_mode. Remove it'],
  ['postgres://db?gssencmode=require', {}, 'gssencmode=require'],
  ['postgres://db?oauth_client_secret=secret', {}, 'oauth_client_secret'],
  ['postgres://db?sslrootcert=system&sslmode=prefer', {}, 'requires sslmode=verify-full'],
  ['postgres://db', { PGREQUIREAUTH: 'scram-sha-256' }, 'require_auth'],
  ['postgres://db', { PGSERVICE: 'shop' }, 'service'],
])('%s with %j is rejected without revealing a secret', (text, environment, reason) => {
  const parse = () => parseConnectionString(text, environment);
  expect(parse).toThrow(reason);
  expect(parse).not.toThrow(/[:=]secret/);
});

test('no string causes an internal error', async () => {
  const parts = fc.constantFrom(..."@:/?,[]%=& '\\\n", 'postgres://', 'constructor', 'ssl', 'a');
  const parse = fc.property(fc.boolean(), fc.array(parts), (isUrl, text) => {
    try {
      parseConnectionString((isUrl ? 'postgres://' : '') + text.join(''), {});
    } catch (error) {
      expect(error).toBeInstanceOf(PostgresError);
    }
  });
  await fc.assert(parse, { numRuns: 2_000 });
});
