/**
 * Parses the parts of X.509 certificates and revocation lists that Fabric's MSPs depend on.
 *
 * The parser in Node.js does not expose key identifiers, path lengths or the exact encoding of
 * names. Certificates with nonstandard encodings are rejected, because Go and OpenSSL treat them
 * differently.
 */
import { createPublicKey, type KeyObject, verify } from 'node:crypto';
import { UnsupportedInput } from '../errors.ts';
import {
  bitsIn,
  contentOf,
  type Element,
  Elements,
  elementsOf,
  identifierIn,
  integerIn,
  tags,
  write,
} from './der.ts';
import { curveOrderOf, encodeLowS, readSignature } from './ecdsa.ts';
import { isEd25519, isSigned, requireCanonicalLargeOrderPoint } from './signatures.ts';

/** The features that depend on the capabilities of a channel. */
export interface Features {
  /** True if the channel capability V3_0 is enabled, which permits Ed25519. */
  readonly isV3: boolean;
}

/** The signed part of a certificate or revocation list, with the CA's signature. */
interface Signed {
  readonly tbs: Buffer;
  readonly algorithm: Buffer;
  readonly signature: Buffer;
  /** The hash function of an ECDSA signature, or null for Ed25519. */
  readonly hash: string | null;
}

export interface Certificate extends Signed {
  /** The DER encoding. */
  readonly raw: Buffer;
  readonly serialNumber: bigint;
  readonly issuer: Buffer;
  readonly subject: Buffer;
  readonly organizationalUnits: readonly string[];
  readonly notBefore: Date;
  readonly notAfter: Date;
  readonly publicKey: KeyObject;
  /** Null if the extension is absent. */
  readonly basicConstraints: { readonly isAuthority: boolean; readonly pathLength: bigint } | null;
  readonly maySignCertificates: boolean;
  /** The object identifiers of the extended key usages, or null if usage is unrestricted. */
  readonly purposes: readonly string[] | null;
  readonly subjectKeyId: Buffer | null;
  readonly hasNameConstraints: boolean;
}

export interface RevocationList extends Signed {
  readonly authorityKeyId: Buffer;
  readonly serialNumbers: ReadonlySet<bigint>;
}

const hashes: Readonly<Record<string, string>> = {
  '1.2.840.10045.4.3.2': 'sha256',
  '1.2.840.10045.4.3.3': 'sha384',
  '1.2.840.10045.4.3.4': 'sha512',
};

/** The DER encodings of the Ed25519 algorithm identifier and of the header of a public key. */
const ED25519_ALGORITHM = '300506032b6570';
const ED25519_KEY_HEADER = `302a${ED25519_ALGORITHM}032100`;
const ED25519_HINT = 'Ed25519 is also supported if the channel has the capability V3_0.';

/** Decodes the first PEM block. Text before the block is allowed, but PEM headers are not. */
export function fromPem(text: Buffer): Buffer {
  const pattern =
    /^(?:(?!-----BEGIN)[\s\S])*?(?<![^\n])-----BEGIN ([A-Z0-9 ]+)-----\r?\n([A-Za-z0-9+/=\r\n]+\n)-----END \1-----\r?(\n|$)/;
  const base64 = pattern.exec(text.toString('latin1'))?.[2]?.replace(/\s/g, '');
  const bytes = Buffer.from(base64 ?? '', 'base64');
  if (bytes.length === 0 || bytes.toString('base64') !== base64) {
    throw new UnsupportedInput('A certificate is not in PEM format.');
  }
  return bytes;
}

/** Splits a signed structure into the signed bytes, the algorithm and the signature. */
function readSigned(raw: Buffer, { isV3 }: Features): Signed {
  const parts = elementsOf(raw);
  const tbs = parts.next(tags.sequence).encoded;
  const algorithm = parts.next(tags.sequence);
  const { unused, bytes: signature } = bitsIn(parts.next(tags.bitString));
  parts.end();
  const identifier = new Elements(algorithm.content);
  const id = identifierIn(identifier.next(tags.objectIdentifier));
  const hash = isV3 && algorithm.encoded.toString('hex') === ED25519_ALGORITHM ? null : hashes[id];
  if (hash === undefined || !identifier.isAtEnd || unused !== 0) {
    throw new UnsupportedInput(`Certificates must be signed with ECDSA and SHA-2. ${ED25519_HINT}`);
  }
  return { tbs, algorithm: algorithm.encoded, signature, hash };
}

function readTime({ tag, content }: Element): Date {
  const text = content.toString('latin1');
  const isShort = tag === 0x17 && /^\d{12}Z$/.test(text);
  if (!isShort && !(tag === 0x18 && /^\d{14}Z$/.test(text))) {
    throw new UnsupportedInput('Certificate times must be in UTC, with whole seconds.');
  }
  const century = Number(text.slice(0, 2)) >= 50 ? '19' : '20';
  const digits = isShort ? century + text : text;
  const iso = digits.replace(/^(....)(..)(..)(..)(..)(..)Z$/, '$1-$2-$3T$4:$5:$6.000Z');
  const time = new Date(iso);
  if (Number.isNaN(time.getTime()) || time.toISOString() !== iso) {
    throw new UnsupportedInput(`A certificate has the invalid time ${iso}.`);
  }
  return time;
}

const textForms: Readonly<Record<number, RegExp>> = {
  12: /^[^\ufffd]*$/u, // UTF8String
  19: /^[A-Za-z0-9 '()+,./:=?*&-]*$/, // PrintableString
  22: /^[\0-\x7f]*$/, // IA5String
};

function unitsIn(subject: Buffer): string[] {
  const units: string[] = [];
  const names = elementsOf(subject);
  while (!names.isAtEnd) {
    const parts = new Elements(names.next(tags.set).content);
    while (!parts.isAtEnd) {
      const part = new Elements(parts.next(tags.sequence).content);
      const type = identifierIn(part.next(tags.objectIdentifier));
      const value = part.next();
      part.end();
      const text = value.content.toString('utf8');
      if (textForms[value.tag]?.test(text) !== true) {
        throw new UnsupportedInput(
          'Certificate names must be a valid UTF8String, PrintableString or IA5String.',
        );
      }
      if (type === '2.5.4.11') units.push(text);
    }
  }
  return units;
}

function readPublicKey(info: Buffer, { isV3 }: Features): KeyObject {
  if (isV3 && info.toString('hex').startsWith(ED25519_KEY_HEADER)) {
    requireCanonicalLargeOrderPoint(info.subarray(ED25519_KEY_HEADER.length / 2));
    return createPublicKey({ key: info, format: 'der', type: 'spki' });
  }
  const parts = elementsOf(info);
  const algorithm = new Elements(parts.next(tags.sequence).content);
  const isCurve = identifierIn(algorithm.next(tags.objectIdentifier)) === '1.2.840.10045.2.1';
  if (isCurve) algorithm.next(tags.objectIdentifier);
  const isPoint = isCurve && algorithm.isAtEnd && bitsIn(parts.next(tags.bitString)).bytes[0] === 4;
  try {
    const key = isPoint ? createPublicKey({ key: info, format: 'der', type: 'spki' }) : null;
    if (key !== null && curveOrderOf(key) !== undefined) return key;
  } catch {} // OpenSSL rejected the key, for example because the point is not on the curve.
  throw new UnsupportedInput(`Certificates must have P-256 or P-384 keys. ${ED25519_HINT}`);
}

/** The extensions that Go handles. Only these may be marked critical. */
const handledExtensions = /^2\.5\.29\.(14|15|17|19|30|31|32|35|37)$|^1\.3\.6\.1\.5\.5\.7\.1\.1$/;

function readExtensions(element: Element | null): ReadonlyMap<string, Buffer> {
  const extensions = new Map<string, Buffer>();
  for (const list = element && elementsOf(element.content); list?.isAtEnd === false;) {
    const parts = new Elements(list.next(tags.sequence).content);
    const id = identifierIn(parts.next(tags.objectIdentifier));
    const isCritical = booleanIn(parts.optional(tags.boolean));
    const value = parts.next(tags.octetString).content;
    parts.end();
    if (extensions.has(id) || (isCritical && !handledExtensions.test(id))) {
      throw new UnsupportedInput(
        `Certificate extension ${id} is duplicated, or is critical but not supported. Only the key identifiers, key usages, alternative names, constraints, policies, CRL distribution points and authority information access may be critical.`,
      );
    }
    extensions.set(id, value);
  }
  return extensions;
}

function booleanIn(element: Element | null): boolean {
  if (element === null) return false;
  const [value] = element.content;
  if (element.content.length !== 1 || (value !== 0 && value !== 0xff)) {
    throw new UnsupportedInput('A certificate has a malformed boolean.');
  }
  return value === 0xff;
}

function basicConstraintsIn(extension: Buffer | undefined): Certificate['basicConstraints'] {
  if (extension === undefined) return null;
  const parts = elementsOf(extension);
  const isAuthority = booleanIn(parts.optional(tags.boolean));
  const length = parts.optional(tags.integer);
  parts.end();
  return { isAuthority, pathLength: length === null ? -1n : integerIn(length) };
}

/**
 * Checks keyCertSign, the sixth bit of the key usage. Without the extension, all uses are allowed.
 */
function maySignCertificates(extension: Buffer | undefined): boolean {
  if (extension === undefined) return true;
  const { bytes } = bitsIn(new Elements(extension).next(tags.bitString));
  return bytes.every((byte) => byte === 0) || ((bytes[0] ?? 0) & 0x04) !== 0;
}

function purposesIn(extension: Buffer | undefined): readonly string[] | null {
  if (extension === undefined) return null;
  const purposes = elementsOf(extension);
  const found: string[] = [];
  while (!purposes.isAtEnd) found.push(identifierIn(purposes.next(tags.objectIdentifier)));
  return found.length === 0 || found.includes('2.5.29.37.0') ? null : found;
}

/** Parses a certificate in PEM format. */
export function readCertificate(pem: Buffer, features: Features): Certificate {
  const raw = fromPem(pem);
  const signed = readSigned(raw, features);
  const tbs = elementsOf(signed.tbs);
  const version = tbs.optional(0xa0);
  if (version?.content.toString('hex') !== '020102') {
    throw new UnsupportedInput('Only X.509 version 3 certificates are supported.');
  }
  const serialNumber = integerIn(tbs.next(tags.integer));
  const isSameAlgorithm = tbs.next(tags.sequence).encoded.equals(signed.algorithm);
  const issuer = tbs.next(tags.sequence).encoded;
  const validity = new Elements(tbs.next(tags.sequence).content);
  const [notBefore, notAfter] = [readTime(validity.next()), readTime(validity.next())];
  validity.end();
  const subject = tbs.next(tags.sequence).encoded;
  const publicKey = readPublicKey(tbs.next(tags.sequence).encoded, features);
  const list = tbs.optional(0xa3);
  if (!tbs.isAtEnd || !isSameAlgorithm || serialNumber < 0n) {
    throw new UnsupportedInput(
      'A certificate has unexpected fields, inconsistent algorithms or a negative serial number.',
    );
  }
  const extensions = readExtensions(list);
  const keyId = extensions.get('2.5.29.14');
  return {
    ...signed,
    raw,
    serialNumber,
    issuer,
    subject,
    notBefore,
    notAfter,
    publicKey,
    organizationalUnits: unitsIn(subject),
    basicConstraints: basicConstraintsIn(extensions.get('2.5.29.19')),
    maySignCertificates: maySignCertificates(extensions.get('2.5.29.15')),
    purposes: purposesIn(extensions.get('2.5.29.37')),
    subjectKeyId: keyId === undefined ? null : contentOf(keyId, tags.octetString),
    hasNameConstraints: extensions.has('2.5.29.30'),
  };
}

/** Parses a revocation list in PEM or DER format. */
export function readRevocationList(bytes: Buffer, features: Features): RevocationList {
  const signed = readSigned(bytes[0] === tags.sequence ? bytes : fromPem(bytes), features);
  const tbs = elementsOf(signed.tbs);
  tbs.optional(tags.integer);
  tbs.next(tags.sequence); // algorithm
  tbs.next(tags.sequence); // issuer
  readTime(tbs.next());
  const isTime = tbs.optional(0x17) ?? tbs.optional(0x18);
  if (isTime !== null) readTime(isTime);
  const revoked = new Elements(tbs.optional(tags.sequence)?.content ?? Buffer.alloc(0));
  const serialNumbers = new Set<bigint>();
  while (!revoked.isAtEnd) {
    const entry = new Elements(revoked.next(tags.sequence).content);
    serialNumbers.add(integerIn(entry.next(tags.integer)));
  }
  const list = tbs.optional(0xa0);
  tbs.end();
  const authority = readExtensions(list).get('2.5.29.35');
  const keyId = authority && elementsOf(authority).optional(0x80);
  if (!keyId) throw new UnsupportedInput('A revocation list has no authority key identifier.');
  return { ...signed, serialNumbers, authorityKeyId: keyId.content };
}

/** Returns true if the CA's key made the signature. Does not check whether the CA may sign. */
export function isSignedBy({ tbs, hash, signature }: Signed, { publicKey }: Certificate): boolean {
  if (isEd25519(publicKey) !== (hash === null)) return false;
  if (hash === null) return isSigned(tbs, signature, publicKey);
  return (
    readSignature(signature).s < curveOrderOf(publicKey)! && verify(hash, tbs, publicKey, signature)
  );
}

/**
 * Returns the certificate with a low-S signature, the form in which Fabric compares certificates.
 */
export function withLowS(certificate: Certificate, { publicKey }: Certificate): Certificate {
  const signature = encodeLowS(readSignature(certificate.signature), curveOrderOf(publicKey)!);
  if (signature.equals(certificate.signature)) return certificate;
  const bits = write(tags.bitString, Buffer.of(0), signature);
  const raw = write(tags.sequence, certificate.tbs, certificate.algorithm, bits);
  return { ...certificate, raw, signature };
}
