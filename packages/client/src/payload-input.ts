/**
 * Converts the payloads that applications pass to bytes, and explains how to convert other values.
 * Advice must never lose content: `JSON.stringify` turns a `File` or a `Map` into `{}`, which would
 * be committed and use up the id. This module also runs in browsers.
 */
import { asBytes } from '@cairn/ledger';

/**
 * What a payload may be at run time. A view is sent as the bytes that it covers. The public signatures
 * declare only `Uint8Array | string`, because a wider parameter would break applications' typed mocks.
 */
export type PayloadInput = string | ArrayBufferView | ArrayBufferLike;

/** Returns the name of a built-in type. Unlike `instanceof`, this works across realms. */
const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);

export const isBinary = (value: unknown): value is Exclude<PayloadInput, string> =>
  ArrayBuffer.isView(value) ||
  (typeof value === 'object' && /^(Shared)?ArrayBuffer$/.test(tagOf(value)));

/**
 * Returns the bytes of a binary value. A `Uint8Array` is not copied, for speed. Other types are
 * copied, so that a later change or transfer of their buffer cannot affect a retry.
 */
export function bytesOf(value: Exclude<PayloadInput, string>): Uint8Array {
  if (value instanceof Uint8Array) return value;
  try {
    if (!ArrayBuffer.isView(value)) return new Uint8Array(value).slice();
    const { buffer, byteOffset, byteLength } = value;
    return asBytes(value) ?? new Uint8Array(buffer, byteOffset, byteLength).slice();
  } catch (error) {
    // A detached buffer has no bytes, and neither has a view beyond the end of a resized buffer.
    if (Object(error).name === 'TypeError') return new Uint8Array(0);
    throw error;
  }
}

export function isDetached(payload: PayloadInput): boolean {
  const buffer = ArrayBuffer.isView(payload) ? payload.buffer : payload;
  return typeof buffer === 'object' && 'detached' in buffer && buffer.detached;
}

/** Copies a binary payload, and returns any other value unchanged for the caller to check. */
export function snapshotOf(payload: Uint8Array | string): Uint8Array | string {
  return isBinary(payload) && !isDetached(payload) ? new Uint8Array(bytesOf(payload)) : payload;
}

/** Explains how to read a value whose bytes arrive asynchronously. Returns null for other values. */
export function readingAdvice(value: unknown): string | null {
  const has = (method: PropertyKey) => typeof Object(value)[method] === 'function';
  if (has('then')) return 'Await the promise, and pass its result.';
  if (has('arrayBuffer')) return 'Read it first, with `await value.arrayBuffer()`.';
  if (has(Symbol.asyncIterator) || has('getReader')) {
    return 'Read the stream first, with `await new Response(stream).arrayBuffer()`.';
  }
  return null;
}

/** Explains how to convert a value to a payload without losing content. */
export function conversionAdvice(value: unknown): string {
  if (value === null || value === undefined) return 'Pass the content as the payload.';
  const reading = readingAdvice(value);
  if (reading !== null) return reading;
  if (typeof value === 'bigint') return 'Convert it with `String(value)`.';
  const lost = findLostInJson(value);
  if (lost === null) return 'Use JSON.stringify to submit it as JSON.';
  return `JSON would not preserve ${lost}. ${replacementOf(lost)}`;
}

function replacementOf(lost: string): string {
  if (lost === 'Map values' || lost === 'Set values')
    return 'Convert each with `[...value]` first.';
  if (/(Array|Buffer|View) values$/.test(lost)) return 'Encode the bytes as base64 first.';
  return 'Copy the content that you need to strings, numbers, arrays and plain objects first.';
}

/** Describes the first part of a value that `JSON.stringify` would drop or alter, if there is one. */
function findLostInJson(root: unknown): string | null {
  let lost: string | null = null;
  try {
    const text = JSON.stringify(root, (_, value: unknown) => {
      lost ??= describeIfLost(value);
      return lost === null ? value : undefined;
    });
    return lost ?? (text === undefined ? 'this value' : null);
  } catch {
    // The value is circular, or one of its getters throws.
    return 'this value';
  }
}

function describeIfLost(value: unknown): string | null {
  if (typeof value === 'number') return Number.isFinite(value) ? null : `${value}`;
  if (['bigint', 'function', 'symbol'].includes(typeof value)) return `${typeof value} values`;
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return null;
  if (tagOf(value) !== 'Object') return `${tagOf(value)} values`;
  // An instance of a class may keep its content in private fields or behind getters.
  const prototype: unknown = Object.getPrototypeOf(value);
  const isPlain = prototype === null || Object.getPrototypeOf(prototype) === null;
  return isPlain ? null : 'the private fields or getters of a class';
}
