/**
 * Fabric signatures are DER-encoded ECDSA signatures over SHA-256 in low-S form, which uses the
 * smaller of the two valid values of `s`.
 *
 * OpenSSL accepts both values, so this module checks `s` itself.
 */
import { createSign, type KeyObject, verify } from 'node:crypto';
import { elementsOf, integerIn, MalformedDer, tags, write, writeInteger } from './der.ts';

/** The group orders of the curves that Fabric identities may use, keyed by OpenSSL curve name. */
const curveOrders: Readonly<Record<string, bigint>> = {
  prime256v1: 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n,
  secp384r1:
    0xffffffffffffffffffffffffffffffffffffffffffffffffc7634d81f4372ddf581a0db248b0a77aecec196accc52973n,
};

export const curveOrderOf = (key: KeyObject): bigint | undefined =>
  curveOrders[key.asymmetricKeyDetails?.namedCurve ?? ''];

interface Signature {
  readonly r: bigint;
  readonly s: bigint;
}

export function readSignature(bytes: Buffer): Signature {
  const elements = elementsOf(bytes);
  const [r, s] = [integerIn(elements.next(tags.integer)), integerIn(elements.next(tags.integer))];
  elements.end();
  if (r <= 0n || s <= 0n)
    throw new MalformedDer('The r and s values of a signature must be positive.');
  return { r, s };
}

/** Encodes a signature in low-S form. */
export function encodeLowS({ r, s }: Signature, order: bigint): Buffer {
  const low = s > order / 2n ? order - s : s;
  return write(tags.sequence, writeInteger(r), writeInteger(low));
}

/**
 * Verifies a signature. `key` must be on a supported curve. Throws `MalformedDer` instead of
 * returning false if the signature is not valid DER, because Go ignores some trailing bytes and
 * might accept it.
 */
export function isSigned(data: Buffer, signature: Buffer, key: KeyObject): boolean {
  const { s } = readSignature(signature);
  return s <= curveOrderOf(key)! / 2n && verify('sha256', data, key, signature);
}

export function sign(data: Buffer, key: KeyObject): Buffer {
  return encodeLowS(readSignature(createSign('sha256').update(data).sign(key)), curveOrderOf(key)!);
}
