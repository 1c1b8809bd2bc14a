/**
 * Strict readers for parsed JSON. Each throws a `LedgerError` that refers to the value as `what`.
 */
import { errorsOf } from '../errors.ts';

export const wrongField = errorsOf('CONFIG_FIELD');

export type Read<T> = (value: unknown, what: string) => T;

interface Optional<T> {
  readonly ifPresent: Read<T>;
}

/** Marks a field as optional. */
export const optional = <T>(read: Read<T>): Optional<T> => ({ ifPresent: read });

/**
 * Requires an `optional` reader for each optional field of the type. Without this check, code that
 * adds a field would compile, but would invalidate every stored configuration.
 */
type Readers<T> = {
  readonly [Key in keyof T]-?: object extends Pick<T, Key>
    ? Optional<Exclude<T[Key], undefined>>
    : Read<T[Key]>;
};

/**
 * Reads an object with one reader per field. Rejects unknown fields and missing required fields.
 */
export function object<T extends object>(fields: Readers<T>): Read<T> {
  const readers = Object.entries(fields) as [keyof T & string, Read<unknown> | Optional<unknown>][];
  return (value, what) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      throw wrongField(`${what} must be an object`);
    }
    const found = Object.keys(value);
    const unknownField = found.find((key) => !Object.hasOwn(fields, key));
    if (unknownField !== undefined) {
      const shown = JSON.stringify(unknownField.slice(0, 64));
      throw wrongField(`${what} has an unknown field ${shown}`);
    }
    const given = value as T;
    const present = readers.flatMap(([key, reader]) => {
      if (typeof reader === 'function') return [[key, reader] as const];
      return given[key] === undefined ? [] : [[key, reader.ifPresent] as const];
    });
    const missing = present.find(([key]) => !found.includes(key));
    if (missing !== undefined) throw wrongField(`${what} is missing the field ${missing[0]}`);
    return Object.fromEntries(present.map(([key, read]) => [key, read(given[key], key)])) as T;
  };
}

/** Reads a value, and then checks it as a whole. */
export const withCheck =
  <T>(read: Read<T>, check: (value: T) => void): Read<T> =>
  (value, what) => {
    const found = read(value, what);
    check(found);
    return found;
  };

export const list =
  <T>(item: Read<T>, of?: string): Read<readonly T[]> =>
  (value, what) => {
    if (!Array.isArray(value)) throw wrongField(`${what} must be a list`);
    return value.map((each) => item(each, of ?? what));
  };

export const integer =
  (min: number, max: number): Read<number> =>
  (value, what) => {
    if (Number.isInteger(value) && (value as number) >= min && (value as number) <= max) {
      return value as number;
    }
    const range = min === max ? `${min}` : `an integer from ${min} to ${max}`;
    throw wrongField(`${what} must be ${range}`);
  };

export const oneOf =
  <T extends string | boolean>(...values: readonly T[]): Read<T> =>
  (value, what) => {
    const found = values.find((each) => each === value);
    if (found !== undefined) return found;
    throw wrongField(`${what} must be ${values.map((each) => JSON.stringify(each)).join(' or ')}`);
  };
