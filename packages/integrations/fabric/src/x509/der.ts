/**
 * DER encoding, used for certificates, signatures and hashed block headers.
 *
 * Decoding is as strict as in Go: lengths and integers must be minimally encoded, and trailing
 * bytes are rejected.
 */
import { UnsupportedInput } from '../errors.ts';

export class MalformedDer extends UnsupportedInput {
  override name = 'MalformedDer';
}

export interface Element {
  /** The identifier octet, which holds the class, the constructed flag and the tag number. */
  readonly tag: number;
  readonly content: Buffer;
  /** The complete encoding, including the tag and the length. */
  readonly encoded: Buffer;
}

export const tags = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  objectIdentifier: 0x06,
  sequence: 0x30,
  set: 0x31,
} as const;

/** Reads the elements of a sequence in order. */
export class Elements {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  next(tag?: number): Element {
    const start = this.#at;
    const found = this.#byte();
    if ((found & 0x1f) === 0x1f) throw new MalformedDer('Only one-byte DER tags are supported.');
    if (tag !== undefined && tag !== found) {
      throw new MalformedDer(`Expected DER tag ${tag}, but found ${found}.`);
    }
    const length = this.#length();
    const end = this.#at + length;
    if (end > this.#bytes.length)
      throw new MalformedDer('A DER element extends past the end of its sequence.');
    const content = this.#bytes.subarray(this.#at, end);
    this.#at = end;
    return { tag: found, content, encoded: this.#bytes.subarray(start, end) };
  }

  /** Reads the next element if it has this tag, and otherwise returns null. */
  optional(tag: number): Element | null {
    return this.#bytes[this.#at] === tag ? this.next() : null;
  }

  end(): void {
    if (!this.isAtEnd) throw new MalformedDer('Unexpected bytes follow the last DER element.');
  }

  #byte(): number {
    const byte = this.#bytes[this.#at++];
    if (byte === undefined) throw new MalformedDer('A DER element is truncated.');
    return byte;
  }

  #length(): number {
    const first = this.#byte();
    if (first < 0x80) return first;
    const count = first & 0x7f;
    if (count === 0 || count > 4)
      throw new MalformedDer('A DER length is indefinite or too large.');
    let length = 0;
    for (let index = 0; index < count; index++) length = length * 256 + this.#byte();
    if (length < 0x80 || length < 256 ** (count - 1)) {
      throw new MalformedDer('A DER length is not minimally encoded.');
    }
    return length;
  }
}

/** Returns the content of the single element in `bytes`, which must have this tag. */
export function contentOf(bytes: Buffer, tag: number): Buffer {
  const outer = new Elements(bytes);
  const { content } = outer.next(tag);
  outer.end();
  return content;
}

/** Returns a reader for the children of the single sequence in `bytes`. */
export const elementsOf = (bytes: Buffer): Elements =>
  new Elements(contentOf(bytes, tags.sequence));

export function integerIn({ content }: Element): bigint {
  const [first, second = 0] = content;
  const isLong =
    content.length > 1 && ((first === 0 && second < 0x80) || (first === 0xff && second >= 0x80));
  if (first === undefined || isLong)
    throw new MalformedDer('A DER integer is empty or not minimally encoded.');
  return BigInt.asIntN(content.length * 8, BigInt(`0x${content.toString('hex')}`));
}

export function bitsIn({ content }: Element): { readonly unused: number; readonly bytes: Buffer } {
  const [unused] = content;
  const bytes = content.subarray(1);
  const last = bytes.at(-1) ?? 0;
  const isWrong =
    unused === undefined ||
    unused > 7 ||
    (bytes.length === 0 && unused > 0) ||
    (last & ((1 << unused) - 1)) !== 0;
  if (isWrong) throw new MalformedDer('A bit string is malformed.');
  return { unused, bytes };
}

/** Decodes an object identifier to dotted notation, such as `2.5.29.14`. */
export function identifierIn({ content }: Element): string {
  const parts: number[] = [];
  let part = 0;
  for (const [index, byte] of content.entries()) {
    if (part === 0 && byte === 0x80) throw new MalformedDer('An object identifier is malformed.');
    part = part * 128 + (byte & 0x7f);
    if (part > 0x7fffffff) throw new MalformedDer('An object identifier is too large.');
    if (byte >= 0x80) {
      if (index === content.length - 1)
        throw new MalformedDer('An object identifier is truncated.');
      continue;
    }
    if (parts.length === 0) parts.push(Math.min(Math.floor(part / 40), 2));
    parts.push(parts.length === 1 ? part - 40 * parts[0]! : part);
    part = 0;
  }
  if (parts.length === 0) throw new MalformedDer('An object identifier is empty.');
  return parts.join('.');
}

export function write(tag: number, ...contents: readonly Buffer[]): Buffer {
  const content = Buffer.concat(contents);
  if (content.length < 0x80) return Buffer.concat([Buffer.of(tag, content.length), content]);
  const hex = content.length.toString(16);
  const length = Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex');
  return Buffer.concat([Buffer.of(tag, 0x80 | length.length), length, content]);
}

/** Encodes a non-negative integer. */
export function writeInteger(value: bigint): Buffer {
  const hex = value.toString(16);
  const bytes = Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex');
  return write(tags.integer, bytes[0]! >= 0x80 ? Buffer.concat([Buffer.of(0), bytes]) : bytes);
}
