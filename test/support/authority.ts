/** A certificate authority for tests. It encodes X.509 (RFC 5280) itself, so it needs no `openssl`. */
import { createHash, generateKeyPairSync, randomBytes, sign, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

export interface Authority {
  readonly caFile: string;
  readonly caKeyFile: string;
  /** `names` lists the subject alternative names, such as `DNS:localhost,IP:127.0.0.1`. */
  certify(name: string, names: string, days?: number): CertificateFiles;
}

const DAY_MS = 86_400_000;

const tags = {
  boolean: 0x01,
  integer: 0x02,
  bits: 0x03,
  octets: 0x04,
  identifier: 0x06,
  text: 0x0c,
  time: 0x17,
  sequence: 0x30,
  set: 0x31,
  dnsName: 0x82,
  ipAddress: 0x87,
  version: 0xa0,
  extensions: 0xa3,
};

/** Object identifiers, in DER. */
const identifiers = {
  commonName: '550403',
  subjectKeyIdentifier: '551d0e',
  subjectAltName: '551d11',
  basicConstraints: '551d13',
  ecdsaWithSha256: '2a8648ce3d040302',
};

function der(tag: keyof typeof tags, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const digits = length < 0x100 ? [length] : [length >> 8, length & 0xff];
  const size = length < 0x80 ? digits : [0x80 | digits.length, ...digits];
  return Buffer.concat([Buffer.of(tags[tag], ...size), content]);
}

const field = (name: keyof typeof identifiers, ...parts: readonly Buffer[]): Buffer =>
  der('sequence', der('identifier', Buffer.from(identifiers[name], 'hex')), ...parts);

const encodeName = (name: string): Buffer =>
  der('sequence', der('set', field('commonName', der('text', Buffer.from(name)))));

const encodeTime = (timeMs: number): Buffer =>
  der('time', Buffer.from(`${new Date(timeMs).toISOString().replace(/\D/g, '').slice(2, 14)}Z`));

function encodeAlternativeName(text: string): Buffer {
  const [, host, address] = /^(?:DNS:(.+)|IP:([\d.]+))$/.exec(text) ?? [];
  if (host !== undefined) return der('dnsName', Buffer.from(host));
  if (address !== undefined) return der('ipAddress', Buffer.from(address.split('.').map(Number)));
  throw new Error(`${text} is neither a DNS name nor an IPv4 address.`);
}

const TRUE = der('boolean', Buffer.of(0xff));
const authorityExtensions = [field('basicConstraints', TRUE, der('octets', der('sequence', TRUE)))];
const leafExtensions = (names: string): Buffer[] => [
  field(
    'subjectAltName',
    der('octets', der('sequence', ...names.split(',').map(encodeAlternativeName))),
  ),
  field('basicConstraints', der('octets', der('sequence'))),
];

const readCommonName = ({ certFile }: CertificateFiles): string =>
  new X509Certificate(readFileSync(certFile)).subject.replace('CN=', '');

/** Creates a key and its certificate, which is self-signed if there is no `issuer`. */
function issue(
  directory: string,
  name: string,
  extensions: readonly Buffer[],
  { issuer, days = 3650 }: { issuer?: CertificateFiles; days?: number | undefined } = {},
): CertificateFiles {
  const [certFile, keyFile] = [join(directory, `${name}.pem`), join(directory, `${name}.key`)];
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  writeFileSync(keyFile, privateKey.export({ type: 'pkcs8', format: 'pem' }), { mode: 0o600 });
  const spki = publicKey.export({ type: 'spki', format: 'der' });
  const keyHash = createHash('sha1').update(spki).digest();
  const keyId = field('subjectKeyIdentifier', der('octets', der('octets', keyHash)));
  const algorithm = field('ecdsaWithSha256');
  const body = der(
    'sequence',
    der('version', der('integer', Buffer.of(2))),
    // The first byte keeps the serial number positive.
    der('integer', Buffer.of(1), randomBytes(8)),
    algorithm,
    encodeName(issuer ? readCommonName(issuer) : name),
    der('sequence', encodeTime(Date.now()), encodeTime(Date.now() + days * DAY_MS)),
    encodeName(name),
    spki,
    der('extensions', der('sequence', keyId, ...extensions)),
  );
  const signature = sign('sha256', body, issuer ? readFileSync(issuer.keyFile) : privateKey);
  const certificate = der('sequence', body, algorithm, der('bits', Buffer.of(0), signature));
  writeFileSync(certFile, new X509Certificate(certificate).toString());
  return { certFile, keyFile };
}

/** With a `parent`, the result is an intermediate authority. */
export function makeAuthority(directory: string, name = 'ca', parent?: Authority): Authority {
  const signer = parent && { issuer: { certFile: parent.caFile, keyFile: parent.caKeyFile } };
  const issuer = issue(directory, name, authorityExtensions, signer);
  return {
    caKeyFile: issuer.keyFile,
    caFile: issuer.certFile,
    certify: (owner, names, days) =>
      issue(directory, owner, leafExtensions(names), { issuer, days }),
  };
}
