/**
 * A strict Protocol Buffers codec that rejects any input that another implementation could decode
 * differently.
 *
 * Every field must be known, have the expected wire type, and occur only once unless it is
 * repeated. Varints must be minimally encoded and below 2^64, and strings must be valid UTF-8. The
 * encoder matches Go: it sorts fields by number and map entries by key, and omits default values.
 */
import { isUtf8 } from 'node:buffer';
import { UnsupportedInput } from './errors.ts';

export class MalformedMessage extends UnsupportedInput {
  override name = 'MalformedMessage';
}

type Raw = bigint | Buffer;

/** Decodes and encodes one field, whose value has the type `T`. */
interface Field<T> {
  readonly wireType: 0 | 2;
  /**
   * Fields that do not repeat are rejected at their second occurrence, so that a message full of
   * duplicates fails quickly.
   */
  readonly repeats?: true;
  /**
   * `raw` has one element for each occurrence of the field, and is empty if the field is absent.
   */
  read(raw: readonly Raw[], depth: number): T;
  write(value: T): readonly Raw[];
}

export type Decoded<C> = C extends Codec<infer T> ? T : never;

export interface Codec<T> {
  /** Decodes a message. Throws `MalformedMessage`. */
  read(bytes: Buffer, depth?: number): T;
  /** Encodes a message. Omitted fields take their default values. */
  write(message: Partial<T>): Buffer;
}

type ItemCodec<T> = Pick<Codec<T>, 'read'> & { write(item: NoInfer<T>): Buffer };

/**
 * The nesting limit. All adapters must reject the same messages, so it cannot depend on the stack
 * size.
 */
const DEPTH_MAX = 100;
const UINT64_MAX = (1n << 64n) - 1n;
const empty = Buffer.alloc(0);
const absent: readonly Raw[] = [];

class Reader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  /**
   * Reads a tag or a length. Values above 2^53 are rounded, but no valid tag or length is that
   * large.
   */
  tagOrLength(): number {
    const first = this.#bytes[this.#at]!;
    if (first < 0x80) {
      this.#at++;
      return first;
    }
    // Most lengths take two bytes and can be decoded without a bigint.
    const second = this.#bytes[this.#at + 1] ?? 0;
    if (second === 0 || second >= 0x80) return Number(this.number());
    this.#at += 2;
    return (first & 0x7f) | (second << 7);
  }

  number(): bigint {
    if (this.#bytes[this.#at]! < 0x80) return BigInt(this.tagOrLength());
    let value = 0n;
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const byte = this.#bytes[this.#at++];
      if (byte === undefined)
        throw new MalformedMessage('The message is truncated inside a varint.');
      value |= BigInt(byte & 0x7f) << shift;
      if (byte >= 0x80) continue;
      if (byte === 0 || value > UINT64_MAX) break;
      return value;
    }
    throw new MalformedMessage('A varint is too large or not minimally encoded.');
  }

  bytes(): Buffer {
    const length = this.tagOrLength();
    const end = this.#at + length;
    if (end > this.#bytes.length)
      throw new MalformedMessage('The message is truncated inside a field.');
    const bytes = this.#bytes.subarray(this.#at, end);
    this.#at = end;
    return bytes;
  }
}

function writeNumber(value: bigint): Buffer {
  const bytes: number[] = [];
  let rest = value;
  for (; rest > 0x7fn; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80);
  return Buffer.from([...bytes, Number(rest)]);
}

/**
 * Returns separate buffers. A block can be megabytes, and concatenating here would copy it twice at
 * each nesting level.
 */
function writeField(number: number, raw: Raw): Buffer[] {
  if (typeof raw === 'bigint') return [writeNumber(BigInt(number << 3)), writeNumber(raw)];
  return [writeNumber(BigInt((number << 3) | 2)), writeNumber(BigInt(raw.length)), raw];
}

/** Creates the codec of a message from its fields and their numbers. */
export function message<T extends object>(
  fields: {
    readonly [K in keyof T]: readonly [number: number, field: Field<T[K]>];
  },
): Codec<{ readonly [K in keyof T]: T[K] }> {
  const inOrder = Object.entries<readonly [number, Field<unknown>]>(fields).sort(
    ([, [a]], [, [b]]) => a - b,
  );
  const slots = inOrder.map(([name, [number, field]], index) => ({ name, number, field, index }));
  const byTag = new Map(slots.map((slot) => [slot.number * 8 + slot.field.wireType, slot]));
  return {
    read(bytes, depth = 0) {
      if (depth > DEPTH_MAX) throw new MalformedMessage('Messages are nested too deeply.');
      const reader = new Reader(bytes);
      const found: Raw[][] = [];
      while (!reader.isAtEnd) {
        const tag = reader.tagOrLength();
        const known = byTag.get(tag);
        if (known === undefined) {
          const number = Math.floor(tag / 8);
          throw new MalformedMessage(`Field ${number} is unknown or has the wrong wire type.`);
        }
        const { field, index } = known;
        const raw = field.wireType === 0 ? reader.number() : reader.bytes();
        const before = found[index];
        if (before === undefined) found[index] = [raw];
        else if (field.repeats) before.push(raw);
        else throw new MalformedMessage('A field occurs twice.');
      }
      const values: Record<string, unknown> = {};
      for (const { name, field, index } of slots) {
        values[name] = field.read(found[index] ?? absent, depth + 1);
      }
      return values as T;
    },
    write(values) {
      const written = slots.flatMap(({ name, number, field }) => {
        const value = (values as Readonly<Record<string, unknown>>)[name];
        const raws = value === undefined ? [] : field.write(value);
        return raws.flatMap((raw) => writeField(number, raw));
      });
      return Buffer.concat(written);
    },
  };
}

/** Resolves a codec lazily, for recursive messages. */
export const lazy = <T>(codec: () => Codec<T>): Codec<T> => ({
  read: (bytes, depth) => codec().read(bytes, depth),
  write: (value) => codec().write(value),
});

export const varint: Field<bigint> = {
  wireType: 0,
  read: (raw) => (raw[0] as bigint | undefined) ?? 0n,
  write: (value) => (value === 0n ? [] : [value]),
};

/** Rejects values outside the 32-bit range, which Go would truncate. */
export const int32: Field<number> = {
  wireType: 0,
  read(raw) {
    const value = BigInt.asIntN(64, varint.read(raw, 0));
    if (value !== BigInt.asIntN(32, value))
      throw new MalformedMessage('A number does not fit in 32 bits.');
    return Number(value);
  },
  write: (value) => varint.write(BigInt.asUintN(64, BigInt(value))),
};

export const uint32: Field<number> = {
  wireType: 0,
  read(raw) {
    const value = varint.read(raw, 0);
    if (value >> 32n !== 0n) throw new MalformedMessage('A number does not fit in 32 bits.');
    return Number(value);
  },
  write: (value) => varint.write(BigInt(value)),
};

/** An int32 member of a `oneof`, which is encoded even if it is 0. */
export const choice: Field<number | undefined> = {
  wireType: 0,
  read: (raw) => (raw.length === 0 ? undefined : int32.read(raw, 0)),
  write: (value) => (value === undefined ? [] : [BigInt.asUintN(64, BigInt(value))]),
};

export const bytes: Field<Buffer> = {
  wireType: 2,
  read: (raw) => (raw[0] as Buffer | undefined) ?? empty,
  write: (value) => (value.length === 0 ? [] : [value]),
};

function textOf(raw: Raw): string {
  const bytes = raw as Buffer;
  if (!isUtf8(bytes)) throw new MalformedMessage('A string is not valid UTF-8.');
  return bytes.toString();
}

export const string: Field<string> = {
  wireType: 2,
  read: (raw) => textOf(bytes.read(raw, 0)),
  write: (value) => (value === '' ? [] : [Buffer.from(value)]),
};

/**
 * An embedded message. It is encoded even if it is empty, because Go distinguishes empty from
 * absent.
 */
export const one = <T>(codec: Codec<T>): Field<T | undefined> => ({
  wireType: 2,
  read: (raw, depth) => (raw.length === 0 ? undefined : codec.read(raw[0] as Buffer, depth)),
  write: (value) => (value === undefined ? [] : [codec.write(value)]),
});

export const listOf = <T>(codec: ItemCodec<T>): Field<readonly T[]> => ({
  wireType: 2,
  repeats: true,
  read: (raw, depth) => raw.map((bytes) => codec.read(bytes as Buffer, depth)),
  write: (values) => values.map((value) => codec.write(value)),
});

export const listOfBytes = listOf<Buffer>({ read: (raw) => raw, write: (value) => value });

export const listOfStrings = listOf<string>({ read: textOf, write: (text) => Buffer.from(text) });

/**
 * A map with string keys, encoded in bytewise key order. Duplicate keys are rejected, whereas Go
 * would keep the last entry.
 */
export const mapOf = <T>(codec: Codec<T>): Field<ReadonlyMap<string, T>> => {
  const entry = message({ key: [1, string], value: [2, one(codec)] });
  return {
    wireType: 2,
    repeats: true,
    read(raw, depth) {
      const values = new Map<string, T>();
      for (const bytes of raw) {
        const { key, value } = entry.read(bytes as Buffer, depth);
        if (value === undefined || values.has(key)) {
          throw new MalformedMessage(`The entry "${key}" occurs twice or has no value.`);
        }
        values.set(key, value);
      }
      return values;
    },
    write: (values) =>
      [...values]
        .sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
        .map(([key, value]) => entry.write({ key, value })),
  };
};
