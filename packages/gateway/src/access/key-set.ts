/**
 * Parses a JSON Web Key Set (RFC 7517). `createLocalJWKSet` of jose finds a defective key only when
 * a token uses that key, and then reports it as if the token were invalid.
 */
import { createPublicKey, type KeyObject, type webcrypto } from 'node:crypto';
import { parseEditedJson } from '@cairn/platform/edited-json';
import { z } from 'zod';

export const ALGORITHMS = ['RS256', 'PS256', 'ES256'];
const RSA_BITS_MIN = 2_048;

export interface SigningKey {
  readonly id: unknown;
  readonly algorithms: readonly string[];
  /** Null if the key is damaged or too short. */
  readonly publicKey: KeyObject | null;
}

export type KeySet = readonly SigningKey[];

const keySetSchema = z.object({ keys: z.array(z.record(z.string(), z.unknown())) });

/** Skips keys for encryption and for other algorithms, which providers publish in the same set. */
export function parseKeySet(text: string): KeySet {
  let keys: (webcrypto.JsonWebKey & { readonly kid?: string })[];
  try {
    ({ keys } = keySetSchema.parse(parseEditedJson(text)));
  } catch (error) {
    const fault = error instanceof SyntaxError ? error.message : 'has no "keys" list';
    throw new Error(`expected a JSON Web Key Set, but the content ${fault}`);
  }
  if (keys.some(({ d }) => d !== undefined)) {
    throw new Error('the key set contains a private key (field "d"). List only public keys');
  }
  return keys.flatMap((key) => {
    const algorithms = algorithmsOf(key);
    return algorithms.length === 0 ? [] : { id: key.kid, algorithms, publicKey: importKey(key) };
  });
}

/** Returns the reason why valid tokens may not be verifiable with these keys, or null. */
export function findKeySetDefect(keys: KeySet): string | null {
  if (keys.length === 0) return `the key set has no signing key for ${ALGORITHMS.join(', ')}`;
  const defective = keys.find(({ publicKey }) => publicKey === null);
  if (defective === undefined) return null;
  return `the key ${JSON.stringify(defective.id ?? '')} is damaged, or is an RSA key of fewer than ${RSA_BITS_MIN} bits`;
}

function algorithmsOf({ kty, crv, alg, use, key_ops: operations }: webcrypto.JsonWebKey): string[] {
  if ((use ?? 'sig') !== 'sig') return [];
  if (Array.isArray(operations) && !operations.includes('verify')) return [];
  const fits = (name: string) =>
    name === 'ES256' ? kty === 'EC' && crv === 'P-256' : kty === 'RSA';
  return ALGORITHMS.filter((name) => fits(name) && (alg ?? name) === name);
}

function importKey(key: webcrypto.JsonWebKey): KeyObject | null {
  try {
    const publicKey = createPublicKey({ key, format: 'jwk' });
    const bits = publicKey.asymmetricKeyDetails?.modulusLength;
    return bits !== undefined && bits < RSA_BITS_MIN ? null : publicKey;
  } catch {
    return null;
  }
}
