/** Certificates and revocation lists for test organizations, with optional defects. */
import {
  createHash,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
} from 'node:crypto';
import { tags, write, writeInteger } from '../../src/x509/der.ts';
import { readSignature } from '../../src/x509/ecdsa.ts';
import { isEd25519 } from '../../src/x509/signatures.ts';

export interface Owner {
  /** DER-encoded. */
  readonly raw: Buffer;
  readonly pem: Buffer;
  readonly key: KeyObject;
  readonly name: Buffer;
  readonly keyId: Buffer;
  readonly serialNumber: bigint;
}

export interface Wishes {
  readonly name: string;
  readonly units?: readonly string[];
  /** Self-signed by default. */
  readonly issuer?: Owner;
  readonly isAuthority?: boolean;
  readonly pathLength?: number;
  readonly notBefore?: Date;
  readonly notAfter?: Date;
  /** OIDs of the extended key usages. */
  readonly purposes?: readonly string[];
  /** Selects the larger (true) or smaller (false) of the two valid S values in the signature. */
  readonly isHighS?: boolean;
  readonly hasKeyId?: boolean;
  readonly key?: KeyObject;
  /** The DER public key to certify instead of the one that belongs to `key`. */
  readonly spki?: Buffer;
}

const ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

export function identifier(text: string): Buffer {
  const [first = 0, second = 0, ...rest] = text.split('.').map(Number);
  const bytes = [first * 40 + second, ...rest].flatMap((part) => {
    const groups = [part & 0x7f];
    for (let left = part >> 7; left > 0; left >>= 7) groups.unshift((left & 0x7f) | 0x80);
    return groups;
  });
  return write(tags.objectIdentifier, Buffer.from(bytes));
}

const sequence = (...parts: readonly Buffer[]): Buffer => write(tags.sequence, ...parts);
const octets = (bytes: Buffer): Buffer => write(tags.octetString, bytes);
const algorithmOf = (key: KeyObject): Buffer =>
  sequence(identifier(isEd25519(key) ? '1.3.101.112' : '1.2.840.10045.4.3.2'));

export const ed25519Key = (): KeyObject => generateKeyPairSync('ed25519').privateKey;

const part = (type: string, text: string): Buffer =>
  write(tags.set, sequence(identifier(type), write(0x0c, Buffer.from(text))));

const time = (date: Date): Buffer => {
  const digits = date.toISOString().replace(/\D/g, '').slice(2, 14);
  return write(0x17, Buffer.from(`${digits}Z`));
};

const extension = (id: string, value: Buffer, isCritical = false): Buffer =>
  sequence(
    identifier(id),
    ...(isCritical ? [write(tags.boolean, Buffer.of(0xff))] : []),
    octets(value),
  );

export function signed(tbs: Buffer, key: KeyObject, isHighS?: boolean): Buffer {
  let signature: Buffer = sign(isEd25519(key) ? null : 'sha256', tbs, key);
  if (isHighS !== undefined) {
    const { r, s } = readSignature(signature);
    if (s > ORDER / 2n !== isHighS) signature = sequence(writeInteger(r), writeInteger(ORDER - s));
  }
  return sequence(tbs, algorithmOf(key), write(tags.bitString, Buffer.of(0), signature));
}

const toPem = (raw: Buffer, kind: string): Buffer => {
  const lines = raw.toString('base64').replace(/.{64}/g, '$&\n').trimEnd();
  return Buffer.from(`-----BEGIN ${kind}-----\n${lines}\n-----END ${kind}-----\n`);
};

export function certify(wishes: Wishes): Owner {
  const { issuer, isAuthority = false, pathLength, units = [], hasKeyId = true } = wishes;
  const key = wishes.key ?? generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).privateKey;
  const spki = wishes.spki ?? createPublicKey(key).export({ format: 'der', type: 'spki' });
  const keyId = createHash('sha256').update(spki).digest();
  const name = sequence(
    ...units.map((unit) => part('2.5.4.11', unit)),
    part('2.5.4.3', wishes.name),
  );
  const serialNumber = BigInt(`0x${randomBytes(15).toString('hex')}`) + 1n;
  const constraints = [
    ...(isAuthority ? [write(tags.boolean, Buffer.of(0xff))] : []),
    ...(pathLength === undefined ? [] : [writeInteger(BigInt(pathLength))]),
  ];
  const usage = write(tags.bitString, isAuthority ? Buffer.of(1, 0x06) : Buffer.of(7, 0x80));
  const extensions = [
    extension('2.5.29.15', usage, true),
    extension('2.5.29.19', sequence(...constraints), true),
    ...(wishes.purposes
      ? [extension('2.5.29.37', sequence(...wishes.purposes.map(identifier)))]
      : []),
    ...(hasKeyId ? [extension('2.5.29.14', octets(keyId))] : []),
    extension('2.5.29.35', sequence(write(0x80, issuer?.keyId ?? keyId))),
  ];
  const tbs = sequence(
    write(0xa0, writeInteger(2n)),
    writeInteger(serialNumber),
    algorithmOf(issuer?.key ?? key),
    issuer?.name ?? name,
    sequence(
      time(wishes.notBefore ?? new Date('2026-01-01')),
      time(wishes.notAfter ?? new Date('2046-01-01')),
    ),
    name,
    spki,
    write(0xa3, sequence(...extensions)),
  );
  const raw = signed(tbs, issuer?.key ?? key, wishes.isHighS);
  return { raw, pem: toPem(raw, 'CERTIFICATE'), key, name, keyId, serialNumber };
}

/** Returns a PEM-encoded revocation list. */
export function revoke(authority: Owner, revoked: readonly Owner[], signer = authority): Buffer {
  const entries = revoked.map(({ serialNumber }) =>
    sequence(writeInteger(serialNumber), time(new Date('2026-02-01'))),
  );
  const tbs = sequence(
    writeInteger(1n),
    algorithmOf(signer.key),
    authority.name,
    time(new Date('2026-02-01')),
    ...(entries.length > 0 ? [sequence(...entries)] : []),
    write(0xa0, sequence(extension('2.5.29.35', sequence(write(0x80, authority.keyId))))),
  );
  return toPem(signed(tbs, signer.key), 'X509 CRL');
}
