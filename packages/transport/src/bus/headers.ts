/**
 * NATS message headers: `NATS/1.0`, an optional status, and then one `Name: value` per line.
 *
 * Headers are looked up one name at a time, in linear time for any input. The `nats` library's
 * parser builds a table of all names instead, which takes half a minute for 100 KB of headers.
 */
import { Buffer } from 'node:buffer';
import type { BusMessage, HeaderRecord } from '../bus.ts';
import { headerNames } from '../protocol/subjects.ts';

const namePattern = /^[!-9;-~]+$/;
const nonAscii = /[\x80-\xff]/;
const versionLine = 'NATS/1.0';
const lineEnd = '\r\n';

/** Returns the header block, or '' if there are no headers. Throws if one would corrupt it. */
export function formatHeaders(headers: HeaderRecord = {}): string {
  let lines = '';
  for (const name of Object.keys(headers)) {
    const value = headers[name]!;
    if (!namePattern.test(name) || /[\r\n]/.test(value)) {
      throw new RangeError(`${JSON.stringify(name)} cannot be sent as a header`);
    }
    lines += `${name}: ${value}${lineEnd}`;
  }
  return lines === '' ? '' : `${versionLine}${lineEnd}${lines}${lineEnd}`;
}

export const headerBytesOf = (headers: HeaderRecord | undefined): number =>
  Buffer.byteLength(formatHeaders(headers));

/**
 * A received message that has not passed through the `ArrivalGate` yet.
 *
 * If a header is repeated, the first value is used. A value ends at a folded line. Invalid UTF-8 is
 * decoded as U+FFFD, so that validation rejects the value.
 */
export class ReceivedMessage implements BusMessage {
  readonly subject: string;
  readonly payload: Uint8Array;
  readonly reply: string | null;
  readonly #headerBlock: Uint8Array | null;
  /** The header block decoded as Latin-1, one character per byte. */
  #text: string | null = null;

  constructor(
    { subject, payload, reply }: Omit<BusMessage, 'header'>,
    headerBlock: Uint8Array | null,
  ) {
    this.subject = subject;
    this.payload = payload;
    this.reply = reply;
    this.#headerBlock = headerBlock;
  }

  get headerBytes(): number {
    return this.#headerBlock?.length ?? 0;
  }

  header(name: string): string | undefined {
    if (this.#headerBlock === null) return undefined;
    const text = this.#decodeHeaders();
    const value = valueIn(text, name);
    return value === undefined && name === headerNames.status ? statusIn(text) : value;
  }

  listHeaders(): readonly string[] {
    return this.#decodeHeaders().match(/(?<=\r\n)[^\s:]+(?=:)/g) ?? [];
  }

  #decodeHeaders(): string {
    if (this.#headerBlock === null) return '';
    const { buffer, byteOffset, length } = this.#headerBlock;
    this.#text ??= Buffer.from(buffer, byteOffset, length).toString('latin1');
    return this.#text;
  }
}

function valueIn(text: string, name: string): string | undefined {
  const lineStart = `${lineEnd}${name}:`;
  const found = text.indexOf(lineStart);
  if (found < 0) return undefined;
  const start = found + lineStart.length;
  const end = text.indexOf(lineEnd, start);
  const value = text.slice(start, end < 0 ? undefined : end);
  return (nonAscii.test(value) ? Buffer.from(value, 'latin1').toString('utf8') : value).trim();
}

/** nats-server puts the status of its own messages into the first line. */
function statusIn(text: string): string | undefined {
  return /^NATS\/1\.0 +([1-9][0-9]{2})(?![0-9])/.exec(text)?.[1];
}
