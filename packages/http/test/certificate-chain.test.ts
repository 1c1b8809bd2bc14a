import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { makeAuthority } from '@cairn/test/support/authority';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, expect, test } from 'vitest';
import { type Chain, findChainDefects } from '../src/certificate-chain.ts';

const folder = temporaryFolder(afterAll);
const read = (path: string) => new X509Certificate(readFileSync(path));
const rootAuthority = makeAuthority(folder, 'root');
const upperAuthority = makeAuthority(folder, 'upper', rootAuthority);
const lowerAuthority = makeAuthority(folder, 'lower', upperAuthority);
const root = read(rootAuthority.caFile);
const upper = read(upperAuthority.caFile);
const lower = read(lowerAuthority.caFile);
const leaf = read(lowerAuthority.certify('leaf', 'DNS:a.test').certFile);
const previous: Chain = [read(upperAuthority.certify('old', 'DNS:a.test').certFile), upper];
const namesake = read(makeAuthority(folder, 'lower', upperAuthority).caFile);

/** Overrides parsed fields, which keeps the signatures valid. */
const altered = ({ raw }: X509Certificate, fields: object): X509Certificate =>
  Object.defineProperties(new X509Certificate(raw), Object.getOwnPropertyDescriptors(fields));
const expired = (certificate: X509Certificate) =>
  altered(certificate, { validTo: 'Jan 1 00:00:00 2020 GMT' });
const withLeaf = (fields: object): Chain => [altered(leaf, fields), lower, upper];

test.each<[string, Chain, RegExp]>([
  ['every intermediate', [leaf, lower, upper], /^$/],
  ['the root, in any order', [leaf, root, upper, lower], /^$/],
  ['an expired and a current copy of the issuer', [leaf, expired(lower), lower, upper], /^$/],
  ['only a certificate from a new issuer', [leaf], /^doubtful: .*issuer "CN=lower"/],
  ['a gap below the root', [leaf, lower, root], /^doubtful: .*issuer "CN=upper"/],
  ['an expired cross-signature', [leaf, lower, expired(upper)], /^doubtful: .*valid only/],
  [
    'a lost name',
    [altered(leaf, { subjectAltName: '', checkHost() {} }), lower, upper],
    /^doubtful: .*a.test/,
  ],
  ['an expired issuer', [leaf, expired(lower), upper], /^broken: .*"CN=lower".*valid only/],
  ['an issuer with another key', [leaf, namesake, upper], /^broken: lacks/],
  ['an issuer that is no authority', [leaf, altered(lower, { ca: false }), upper], /^broken/],
  ['only anyExtendedKeyUsage', withLeaf({ keyUsage: ['2.5.29.37.0'] }), /^broken: .*serverAuth/],
  ['a client certificate', withLeaf({ keyUsage: ['1.3.6.1.5.5.7.3.2'] }), /^broken: .*serverAuth/],
  [
    'an unsupported curve',
    withLeaf({ publicKey: { asymmetricKeyDetails: { namedCurve: 'secp256k1' } } }),
    /^broken: .*secp256k1/,
  ],
])('a renewal with %s is judged', (_, chain, expected) => {
  const results = findChainDefects(chain, previous).map(
    ({ isBroken, reason }) => `${isBroken ? 'broken' : 'doubtful'}: ${reason}`,
  );
  expect(results.join()).toMatch(expected);
});

test('a self-signed certificate has no defect', () => {
  expect(findChainDefects([root])).toEqual([]);
});
