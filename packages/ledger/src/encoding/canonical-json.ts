/**
 * RFC 8785 (JSON Canonicalization Scheme) for the values that Cairn writes: objects, arrays,
 * strings, booleans, null and safe integers. Each value has one encoding, so documents can be
 * hashed.
 */
import { LedgerError } from '../errors.ts';

export type JsonValue =
  null | boolean | number | string | readonly JsonValue[] | { readonly [key: string]: JsonValue };

/** Throws `CONFIG_FIELD` for a fraction, an unsafe integer or a lone surrogate. */
export function canonicalJson(value: JsonValue): string {
  if (value === null || typeof value === 'boolean') return String(value);
  if (typeof value === 'number') {
    if (Number.isSafeInteger(value)) return String(value);
    throw new LedgerError('CONFIG_FIELD', 'numbers must be safe integers');
  }
  if (typeof value === 'string') return canonicalString(value);
  if (isArray(value)) return `[${value.map(canonicalJson).join(',')}]`;
  // By default `sort` compares UTF-16 code units, as RFC 8785 requires.
  const keys = Object.keys(value).sort();
  const members = keys.map((key) => `${canonicalString(key)}:${canonicalJson(value[key]!)}`);
  return `{${members.join(',')}}`;
}

function canonicalString(value: string): string {
  if (!/\p{Surrogate}/u.test(value)) return JSON.stringify(value);
  throw new LedgerError('CONFIG_FIELD', 'strings must be well-formed Unicode');
}

function isArray(value: JsonValue): value is readonly JsonValue[] {
  return Array.isArray(value);
}
