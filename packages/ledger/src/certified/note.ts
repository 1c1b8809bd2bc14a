/**
 * Signed notes (C2SP `signed-note`): a text, an empty line, and one line per signature.
 *
 *   — <name> base64(key id 4 | signature)
 *
 * Parsing a note does not verify it. A signature by an unknown key is not an error, because other
 * parties may add their own signatures.
 */

import type { Crypto } from '../crypto.ts';
import { concatBytes, fromBase64, toBase64, toHex, utf8 } from '../encoding/bytes.ts';
import { attempt, errorsOf, LedgerError } from '../errors.ts';
import { HASH_BYTES, PUBLIC_KEY_BYTES } from '../limits.ts';
import type { Hash } from '../names.ts';

const badNote = errorsOf('BAD_NOTE', 'this is not a signed note: ');

/** Allows a signature from every member of the largest possible configuration. */
const NOTE_CHARACTERS_MAX = 128 * 1024;
const NOTE_SIGNATURES_MAX = 1_000;
/** Allows the largest signature in the specification. */
const SIGNATURE_CHARACTERS_MAX = 8_192;
const KEY_ID_BYTES = 4;

/** Signature types. The type is an input to the key id. */
export const signatureTypes = {
  /** Ed25519 over the text, by a log. */
  log: 0x01,
  /** Ed25519 over a checkpoint's text and a timestamp, by a cosigner. */
  cosignature: 0x04,
} as const;

export type SignatureType = (typeof signatureTypes)[keyof typeof signatureTypes];

export interface NoteSignature {
  readonly name: string;
  readonly keyId: Uint8Array;
  readonly signature: Uint8Array;
}

export interface SignedNote {
  /** Ends with a line feed. */
  readonly text: string;
  readonly signatures: readonly NoteSignature[];
}

/** A public key in the form that other C2SP tools accept. */
export interface NoteKey {
  readonly name: string;
  readonly type: number;
  readonly publicKey: Uint8Array;
}

// Matches control characters other than line feed, and lone surrogates, which UTF-8 cannot encode.
const FORBIDDEN_CHARACTER = /[^\n -\ud7ff\ue000-\u{10ffff}]/u;
const NAME = String.raw`[^\s\u0085+]+`;
const NAME_PATTERN = new RegExp(`^${NAME}$`, 'u');
const LINE_PATTERN = new RegExp(`^\u2014 (${NAME}) ([A-Za-z0-9+/]+=*)$`, 'u');

/** Matches a signature line whose dash was mangled by saving the file in another encoding. */
const OTHER_DASH_PATTERN = new RegExp(`^[^\\s\u2014]{1,6} ${NAME} [A-Za-z0-9+/]+=*$`, 'u');

/** Restores a note or proof whose line endings or trailing whitespace were changed by an editor. */
export function normalizeNoteText(text: string): string {
  const lines = text.replace(/^\ufeff/, '').replace(/\r\n?/g, '\n');
  return `${lines.replace(/[ \t]+$/gm, '').replace(/^\n+|\n+$/g, '')}\n`;
}

export function parseNote(note: string): SignedNote | LedgerError {
  if (note.length > NOTE_CHARACTERS_MAX) {
    return badNote(`it has over ${NOTE_CHARACTERS_MAX} characters`);
  }
  if (FORBIDDEN_CHARACTER.test(note))
    return badNote('it contains a control character or invalid Unicode');
  const end = note.lastIndexOf('\n\n');
  if (end < 1) return badNote('no empty line separates the text from its signatures');
  if (!note.endsWith('\n')) return badNote('its last line is truncated');
  const lines = note.slice(end + 2, -1).split('\n');
  if (lines.length > NOTE_SIGNATURES_MAX) {
    return badNote(`it has over ${NOTE_SIGNATURES_MAX} signatures`);
  }
  return attempt(() => ({ text: note.slice(0, end + 1), signatures: lines.map(parseSignature) }));
}

function parseSignature(line: string): NoteSignature {
  const [, name, base64] = LINE_PATTERN.exec(line) ?? [];
  if (OTHER_DASH_PATTERN.test(line)) {
    throw badNote(
      'the dash before a signature has been replaced by another character. The text was modified or not saved as UTF-8',
    );
  }
  if (name === undefined || base64 === undefined || base64.length > SIGNATURE_CHARACTERS_MAX) {
    throw badNote(`"${line.slice(0, 40)}" is not a signature line`);
  }
  const bytes = base64In(base64);
  if (bytes === null || bytes.length <= KEY_ID_BYTES) {
    throw badNote(`the signature of ${name.slice(0, 100)} is not in base64`);
  }
  return { name, keyId: bytes.subarray(0, KEY_ID_BYTES), signature: bytes.subarray(KEY_ID_BYTES) };
}

export function base64In(text: string): Uint8Array | null {
  const bytes = attempt(() => fromBase64(text));
  return bytes instanceof LedgerError ? null : bytes;
}

/** The specification's limit, which is more than any proof needs. */
const PROOF_HASHES_MAX = 63;

/** Parses one base64 hash per line. Returns null if a line is invalid or there are too many. */
export function hashesIn(lines: readonly string[]): Hash[] | null {
  const hashes = lines.slice(0, PROOF_HASHES_MAX + 1).map(base64In);
  const isHash = (bytes: Uint8Array | null): bytes is Hash => bytes?.length === HASH_BYTES;
  return hashes.length <= PROOF_HASHES_MAX && hashes.every(isHash) ? hashes : null;
}

export function formatNote({ text, signatures }: SignedNote): string {
  return `${text}\n${signatures.map(signatureLine).join('')}`;
}

export function signatureLine({ name, keyId, signature }: NoteSignature): string {
  return `\u2014 ${name} ${toBase64(concatBytes(keyId, signature))}\n`;
}

/** First 4 bytes of hash(name | line feed | type | public key). */
export function keyIdOf(crypto: Crypto, { name, type, publicKey }: NoteKey): Uint8Array {
  const input = concatBytes(utf8(`${name}\n`), Uint8Array.of(type), publicKey);
  return crypto.sha256(input).subarray(0, KEY_ID_BYTES);
}

/** Formats a `vkey`: `<name>+<key id in hex>+<base64 of type and public key>`. */
export function formatNoteKey(crypto: Crypto, key: NoteKey): string {
  const material = toBase64(concatBytes(Uint8Array.of(key.type), key.publicKey));
  return `${key.name}+${toHex(keyIdOf(crypto, key))}+${material}`;
}

/** The type and length of witnesses' post-quantum keys, which Cairn's libraries cannot verify. */
const ML_DSA_44 = { type: 0x06, keyBytes: 1_312 };

/** Reads a `vkey` with an Ed25519 key. Does not check that the key is a point of the curve. */
export function parseNoteKey(crypto: Crypto, text: string): NoteKey | LedgerError {
  const [name = '', id = '', ...rest] = text.split('+');
  const material = base64In(rest.join('+'));
  if (material?.[0] === ML_DSA_44.type && material.length === 1 + ML_DSA_44.keyBytes) {
    const what = `the key of ${name.slice(0, 100)} is an ML-DSA-44 key, but Cairn supports only Ed25519`;
    const remedy = 'Use the Ed25519 key of this witness instead (most witnesses have both)';
    return new LedgerError('BAD_KEY', `${what}. ${remedy}`);
  }
  const hasValidLength = material !== null && material.length === 1 + PUBLIC_KEY_BYTES;
  if (!hasValidLength || !NAME_PATTERN.test(name)) {
    return new LedgerError('BAD_KEY', 'a key must have the form name+id+base64 (C2SP signed-note)');
  }
  const key: NoteKey = { name, type: material[0]!, publicKey: material.subarray(1) };
  if (toHex(keyIdOf(crypto, key)) === id) return key;
  return new LedgerError('BAD_KEY', `the key id of ${name.slice(0, 100)} does not match its key`);
}
