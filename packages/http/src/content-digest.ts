/** Checks a request body against its Content-Digest and Repr-Digest fields (RFC 9530). */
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
const DICTIONARY_MEMBER = /^([a-z*][a-z0-9_.*-]*)=:([A-Za-z0-9+/]*={0,2}):(?:;.*)?$/i;

/** Strings occur only in parameters, and can contain commas. */
const QUOTED_STRING = /"(?:[^"\\]|\\.)*"?/g;

/**
 * Throws `BODY_MISMATCH` unless every digest with a known algorithm matches. Both fields cover the
 * same bytes, because encoded and partial bodies are rejected.
 *
 * Throws `BAD_HEADER` if Content-Digest is malformed or has no such digest, because the sender
 * relies on the check. Release 0.8 accepted any Repr-Digest, so only a mismatch rejects that field.
 */
export function checkDigest(
  title: 'Content-Digest' | 'Repr-Digest',
  field: string,
  body: Uint8Array,
): void {
  const isStrict = title === 'Content-Digest';
  // Each hash is computed once, even if the field repeats its algorithm.
  const computed = new Map<string, Buffer>();
  for (const member of field.replace(QUOTED_STRING, '""').split(',')) {
    const [, name = '', base64 = ''] = DICTIONARY_MEMBER.exec(member.trim()) ?? [];
    if (name === '' && isStrict) throw unusable('is malformed');
    const hashName = hashNames.get(name.toLowerCase());
    if (hashName === undefined) continue;
    const digest = computed.get(hashName) ?? createHash(hashName).update(body).digest();
    computed.set(hashName, digest);
    if (digest.equals(Buffer.from(base64, 'base64'))) continue;
    const message = `The ${body.length} bytes received do not match ${title}: their digest is ${name}=:${digest.toString('base64')}:. Check that the digest is in base64 and covers the exact body, and send the request again.`;
    throw cairnError('BODY_MISMATCH', { message });
  }
  if (computed.size === 0 && isStrict) throw unusable('has no supported algorithm');
}

function unusable(fault: string): Error {
  const message = `Content-Digest ${fault}. Use sha-256=:BASE64: or sha-512=:BASE64:.`;
  return cairnError('BAD_HEADER', { message });
}
