/**
 * Decodes text that users provide: settings, keys, lists and lines. All such text must be read
 * through this module, which `tools/check/rules/text-readers.grit` enforces.
 *
 * UTF-8 and UTF-16 are accepted, with or without a byte order mark, as saved by editors,
 * spreadsheets and Windows PowerShell. Any other encoding is rejected with the line and byte
 * position, because a wrong guess would silently change the text.
 */

import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { withoutCopyArtifacts } from './compat/copy-artifacts.ts';
import { exitCodes, OperationalError } from './errors.ts';
import { openInput, withDescriptor } from './files/open.ts';

/** An encoding error. The message is addressed to the author of the text. */
export class TextError extends OperationalError {
  override readonly name = 'TextError';
  readonly code = 'TEXT_INVALID';
  readonly exitCode = exitCodes.usage;
}

type Encoding = 'utf-8' | 'utf-16le' | 'utf-16be';

type EncodedText = { readonly encoding: Encoding; readonly content: Buffer };

const LINE_FEED = 0x0a;

/**
 * Decodes text, removing the byte order mark and converting line endings to line feeds. `source`
 * names the text in a `TextError`.
 */
export function decodeText(bytes: Uint8Array, source: string): string {
  const { encoding, content } = detectEncoding(bytes, source);
  if (encoding === 'utf-8') requireUtf8(content, source, 1);
  const text =
    encoding === 'utf-8'
      ? content.toString()
      : requireWellFormed(fromUtf16(content, encoding), source, 1);
  const nul = text.indexOf('\0');
  if (nul < 0) return withoutCopyArtifacts(text.replace(/\r\n?/g, '\n'));
  if (bytes.every((byte) => byte === 0)) {
    throw new TextError(`${source} is not text: it is zero-filled. Restore it from a backup.`);
  }
  const line = text.slice(0, nul).split('\n').length;
  throw new TextError(`${source} is not text: line ${line} contains a zero byte.`);
}

/** Like `readFileSync`, but root does not follow a link that another user controls. */
export const readInput = (path: string): Buffer =>
  withDescriptor(openInput(path), (descriptor) => readFileSync(descriptor));

export const readTextFile = (path: string): string => decodeText(readInput(path), path);

const INVISIBLE = String.raw`[\s\u0000-\u001f\u00ad\u180e\u200b-\u200f\u202a-\u202e\u2060-\u2064\ufeff]`;
const invisibleAtEnds = new RegExp(`^${INVISIBLE}+|${INVISIBLE}+$`, 'g');
const invisibleAnywhere = new RegExp(INVISIBLE, 'g');

/** Trims whitespace, including characters that `trim` keeps, such as a zero-width space. */
export const trimmed = (text: string): string => text.replace(invisibleAtEnds, '');

/**
 * Removes all whitespace and invisible characters from a key or hash that was copied from a web
 * page, an email or a table.
 */
export const withoutSpaces = (text: string): string => text.replace(invisibleAnywhere, '');

export type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns a trimmed environment variable, or undefined if it is empty. Trimming is needed because
 * `docker --env-file` keeps Windows line endings.
 */
export function variableIn(environment: Environment, name: string): string | undefined {
  const value = trimmed(environment[name] ?? '');
  return value === '' ? undefined : value;
}

/**
 * Converts a stream to UTF-8 chunks that contain whole lines. Removes byte order marks at the start
 * of any line, because concatenated files have several. All other valid UTF-8 passes through
 * unchanged. Carriage returns become line feeds only if the whole text has no line feed.
 */
export async function* textParts(
  chunks: AsyncIterable<Buffer>,
  source: string,
): AsyncGenerator<Buffer, void, undefined> {
  let firstLine = 1;
  let rest: Buffer[] = [];
  for await (const chunk of convertToUtf8(chunks, source)) {
    const end = chunk.lastIndexOf(LINE_FEED) + 1;
    if (end === 0) {
      rest.push(chunk);
      continue;
    }
    const lines = joinBuffers([...rest, chunk.subarray(0, end)]);
    rest = end === chunk.length ? [] : [chunk.subarray(end)];
    requireUtf8(lines, source, firstLine);
    yield withoutInnerByteOrderMarks(lines, firstLine);
    firstLine += lineFeedsIn(lines);
  }
  const last = joinBuffers(rest);
  requireUtf8(last, source, firstLine);
  if (firstLine === 1 && last.includes('\r')) yield Buffer.from(`${last}`.replaceAll('\r', '\n'));
  else if (last.length > 0) yield withoutInnerByteOrderMarks(last, firstLine);
}

/** The first line's byte order mark was already removed during encoding detection. */
function withoutInnerByteOrderMarks(lines: Buffer, firstLine: number): Buffer {
  const isFound = lines.includes('\n\ufeff') || (firstLine > 1 && lines.indexOf('\ufeff') === 0);
  return isFound ? Buffer.from(`${lines}`.replace(/^\ufeff/gm, '')) : lines;
}

const joinBuffers = (parts: readonly Buffer[]): Buffer =>
  parts.length === 1 ? parts[0]! : Buffer.concat(parts);

/** Converts UTF-16 to UTF-8. Passes any other input through unchanged. */
async function* convertToUtf8(
  chunks: AsyncIterable<Buffer>,
  source: string,
): AsyncGenerator<Buffer> {
  let encoding: Encoding | null = null;
  let rest: Buffer = Buffer.alloc(0);
  let line = 1;
  for await (const chunk of chunks) {
    let content = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    rest = Buffer.alloc(0);
    // A byte order mark or file signature may be split across chunks.
    if (encoding === null && content.length < 4 && !content.includes(LINE_FEED)) {
      rest = content;
      continue;
    }
    if (encoding === null) ({ encoding, content } = detectEncoding(content, source));
    if (encoding === 'utf-8') {
      yield content;
      continue;
    }
    const end = completeUtf16Length(content, encoding);
    rest = Buffer.from(content.subarray(end));
    const text = fromUtf16(content.subarray(0, end), encoding);
    yield Buffer.from(requireWellFormed(text, source, line));
    line += text.split('\n').length - 1;
  }
  if (rest.length === 0) return;
  if (encoding !== null) throw incompleteCharacterError(source, line);
  const only = detectEncoding(rest, source);
  if (only.encoding === 'utf-8') yield only.content;
  else yield Buffer.from(fromUtf16(only.content, only.encoding));
}

/** Returns the offset at which the last complete UTF-16 character ends. */
function completeUtf16Length(bytes: Buffer, encoding: Encoding): number {
  const even = bytes.length - (bytes.length % 2);
  const last = even === 0 ? 0 : bytes[encoding === 'utf-16le' ? even - 1 : even - 2]!;
  // Exclude a trailing high surrogate.
  return (last & 0xfc) === 0xd8 ? even - 2 : even;
}

function fromUtf16(bytes: Buffer, encoding: Encoding): string {
  const even = bytes.subarray(0, bytes.length - (bytes.length % 2));
  const littleEndian = encoding === 'utf-16le' ? even : Buffer.from(even).swap16();
  return littleEndian.toString('utf16le') + (even.length < bytes.length ? '\ud800' : '');
}

/** Throws on a lone surrogate, which is also how `fromUtf16` marks a truncated last character. */
function requireWellFormed(text: string, source: string, firstLine: number): string {
  const lone = /[\ud800-\udbff](?![\udc00-\udfff])|(?<![\ud800-\udbff])[\udc00-\udfff]/.exec(text);
  if (lone === null) return text;
  throw incompleteCharacterError(
    source,
    firstLine + text.slice(0, lone.index).split('\n').length - 1,
  );
}

const incompleteCharacterError = (source: string, line: number): TextError =>
  new TextError(`${source} is not valid UTF-16: line ${line} contains an incomplete character.`);

const viewFrom = ({ buffer, byteOffset, length }: Uint8Array, start: number): Buffer =>
  Buffer.from(buffer, byteOffset + start, length - start);

/** The signatures of unsupported file types, as Latin-1. */
const unsupportedSignatures: readonly (readonly [begins: string, is: string])[] = [
  ['PK\x03\x04', 'a ZIP archive, or a document such as .xlsx'],
  ['\x1f\x8b', 'gzip data'],
  ['BZh91AY&SY', 'bzip2 data'],
  ['\xfd7zXZ\0', 'xz data'],
  ['\x28\xb5\x2f\xfd', 'Zstandard data'],
  ['7z\xbc\xaf\x27\x1c', 'a 7-Zip archive'],
  ['\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1', 'a document such as .xls or .doc'],
  ['{\\rtf1', 'a document with formatting (RTF)'],
  ['%PDF-', 'a PDF document'],
  ['bplist0', 'a binary property list'],
  ['\xff\xfe\0\0', 'text in UTF-32'],
  ['\0\0\xfe\xff', 'text in UTF-32'],
];

/** `content` excludes the byte order mark. Throws for archives, documents and UTF-32. */
function detectEncoding(bytes: Uint8Array, source: string): EncodedText {
  const head = String.fromCharCode(...bytes.subarray(0, 10));
  const foreign = unsupportedSignatures.find(([begins]) => head.startsWith(begins))?.[1];
  if (foreign !== undefined) {
    throw new TextError(`${source} is not text but ${foreign}: save it as plain text in UTF-8.`);
  }
  if (head.startsWith('\xef\xbb\xbf')) return { encoding: 'utf-8', content: viewFrom(bytes, 3) };
  if (head.startsWith('\xff\xfe')) return { encoding: 'utf-16le', content: viewFrom(bytes, 2) };
  if (head.startsWith('\xfe\xff')) return { encoding: 'utf-16be', content: viewFrom(bytes, 2) };
  return { encoding: unmarkedUtf16(bytes) ?? 'utf-8', content: viewFrom(bytes, 0) };
}

/** A sample of this size is enough to distinguish encodings. */
const SAMPLE_BYTES = 4096;
/**
 * Control characters and unassigned code points do not occur in text, so they reveal a wrong guess.
 */
const nonTextCharacter = /(?![\t\n\f\r])[\p{Cc}\p{Cn}\p{Co}\p{Cs}]/u;

/**
 * Detects UTF-16 without a byte order mark. The encoding is unambiguous if the zero bytes of the
 * ASCII characters fit only one byte order. UTF-8 can also contain zero bytes, so a sample that is
 * valid UTF-8 counts as UTF-16 only if most of its characters have a zero byte.
 */
function unmarkedUtf16(bytes: Uint8Array): Encoding | null {
  const sample = viewFrom(bytes, 0).subarray(0, SAMPLE_BYTES);
  if (!sample.includes(0)) return null;
  const isMaybeUtf8 = isUtf8(withoutCutCharacter(sample));
  for (const encoding of ['utf-16le', 'utf-16be'] as const) {
    const text = fromUtf16(sample.subarray(0, completeUtf16Length(sample, encoding)), encoding);
    const ascii = text.replace(/[^\0-\u007f]+/g, '').length;
    const isPlausible = ascii > 1 && !nonTextCharacter.test(text);
    if (isPlausible && (!isMaybeUtf8 || ascii > text.length / 2)) return encoding;
  }
  return null;
}

/**
 * Drops an incomplete UTF-8 character at the end, because chunks and samples are cut at arbitrary
 * offsets.
 */
function withoutCutCharacter(bytes: Buffer): Buffer {
  for (let count = 1; count < 4 && count <= bytes.length; count++) {
    const byte = bytes[bytes.length - count]!;
    const isInner = (byte & 0xc0) === 0x80;
    if (isInner) continue;
    const needed = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : byte >= 0xc0 ? 2 : 1;
    return needed > count ? bytes.subarray(0, -count) : bytes;
  }
  return bytes;
}

function requireUtf8(bytes: Buffer, source: string, firstLine: number): void {
  if (isUtf8(bytes)) return;
  const at = firstInvalidOffset(bytes);
  const before = bytes.subarray(0, at);
  const line = firstLine + lineFeedsIn(before);
  const value = bytes[at]!.toString(16).toUpperCase().padStart(2, '0');
  const where = `line ${line}, byte ${at - before.lastIndexOf(LINE_FEED)} (0x${value})`;
  if (bytes.length - at < 4 && isBeginningOfCharacter(bytes.subarray(at))) {
    throw new TextError(`${source} ends in the middle of a character: ${where}. It was truncated.`);
  }
  throw new TextError(`${source} is not UTF-8 text: ${where}. Save it as UTF-8.`);
}

/**
 * Returns the length of the UTF-8 character that starts with this byte, or 0 if the byte cannot
 * start one.
 */
function characterBytes(first: number): number {
  if (first < 0x80) return 1;
  if (first < 0xc2 || first > 0xf4) return 0;
  return first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
}

function firstInvalidOffset(bytes: Buffer): number {
  for (let at = 0; ;) {
    const length = characterBytes(bytes[at]!);
    if (length === 0 || (length > 1 && !isUtf8(bytes.subarray(at, at + length)))) return at;
    at += length;
  }
}

const isBeginningOfCharacter = (bytes: Buffer): boolean =>
  characterBytes(bytes[0]!) > bytes.length && bytes.subarray(1).every((byte) => byte >> 6 === 2);

function lineFeedsIn(bytes: Buffer): number {
  let count = 0;
  for (let at = bytes.indexOf(LINE_FEED); at >= 0; at = bytes.indexOf(LINE_FEED, at + 1)) count++;
  return count;
}
