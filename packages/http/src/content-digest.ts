/** Checks a request body against its Content-Digest field (RFC 9530). */
import { createHash } from 'node:crypto';
import { cairnError } from '@cairn/transport';

/** The RFC deprecates `sha` and `md5`, but they still detect accidental damage. */
const hashNames = new Map([
  ['sha-256', 'sha256'],
  ['sha-512', 'sha512'],
  ['sha', 'sha1'],
  ['md5', 'md5'],
]);

/** A dictionary member whose value is a byte sequence (RFC 8941). Parameters have no meaning. */
const MEMBER = /^([a-z*][a-z0-9_.*-]*)=:([A-Za-z0-9+/]*={0,2}):(?:;.*)?$/i;

/**
 * Throws `BODY_MISMATCH` unless every digest with a known algorithm matches. Throws `BAD_HEADER` if
 * the field is malformed or has no such digest, because the sender relies on the check.
 */
export function checkContentDigest(field: string, body: Uint8Array): void {
  // Each hash is computed once, even if the field repeats its algorithm.
  const computed = new Map<string, Buffer>();
  for (const member of field.split(',')) {
    const [, name, base64 = ''] = MEMBER.exec(member.trim()) ?? [];
    if (name === undefined) throw unusable('is malformed');
    const hashName = hashNames.get(name.toLowerCase());
    if (hashName === undefined) continue;
    const digest = computed.get(hashName) ?? createHash(hashName).update(body).digest();
    computed.set(hashName, digest);
    if (digest.equals(Buffer.from(base64, 'base64'))) continue;
    const message = `The ${body.length} bytes received do not match Content-Digest: their digest is ${name}=:${digest.toString('base64')}:. Check that the digest is in base64 and covers the exact body, and send the request again.`;
    throw cairnError('BODY_MISMATCH', { message });
  }
  if (computed.size === 0) throw unusable('has no supported algorithm');
}

function unusable(fault: string): Error {
  const message = `Content-Digest ${fault}. Use sha-256=:BASE64: or sha-512=:BASE64:.`;
  return cairnError('BAD_HEADER', { message });
}
