/**
 * Signs and verifies with the key types of Fabric identities: ECDSA and, since Fabric 3, Ed25519.
 *
 * Go and OpenSSL verify Ed25519 signatures with the same equation. Libraries and their versions
 * disagree only about points of small order and noncanonical encodings, so the adapter rejects such
 * input as unsupported.
 */
import { type KeyObject, sign as signMessage, verify } from 'node:crypto';
import { UnsupportedInput } from '../errors.ts';
import * as ecdsa from './ecdsa.ts';

const PRIME = 2n ** 255n - 19n;
/** The y coordinates, up to their sign, of the points of order 1, 2, 4 and 8. */
const SMALL_ORDER_YS = [
  0n,
  1n,
  0x05fc536d880238b13933c6d305acdfd5f098eff289f4c345b027b2c28f95e826n,
];
const ED25519_SIGNATURE_BYTES = 64;

export const isEd25519 = (key: KeyObject): boolean => key.asymmetricKeyType === 'ed25519';

/** Throws `UnsupportedInput` if the 32 bytes are a noncanonical or small-order Ed25519 point. */
export function requireCanonicalLargeOrderPoint(point: Buffer): void {
  const y = BigInt.asUintN(255, BigInt(`0x${Buffer.from(point).reverse().toString('hex')}`));
  if (y < PRIME && !SMALL_ORDER_YS.some((small) => y === small || y === PRIME - small)) return;
  throw new UnsupportedInput(
    'Only Ed25519 keys and signatures with canonical points of large order are supported.',
  );
}

/** Verifies a signature. Throws `UnsupportedInput` if peers might reach a different result. */
export function isSigned(data: Buffer, signature: Buffer, key: KeyObject): boolean {
  if (!isEd25519(key)) return ecdsa.isSigned(data, signature, key);
  if (signature.length !== ED25519_SIGNATURE_BYTES) return false;
  requireCanonicalLargeOrderPoint(signature.subarray(0, ED25519_SIGNATURE_BYTES / 2));
  return verify(null, data, key, signature);
}

export const sign = (data: Buffer, key: KeyObject): Buffer =>
  isEd25519(key) ? signMessage(null, data, key) : ecdsa.sign(data, key);
