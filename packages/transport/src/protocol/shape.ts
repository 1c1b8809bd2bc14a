/**
 * Describes JSON values at run time. The client library checks replies against these shapes, and
 * the gateway derives its OpenAPI schemas from them. They replace a schema library, which would be
 * a large dependency for the client library.
 *
 * A shape's `type` states exactly what an orderer sends. Its `accepts` function can be more
 * tolerant, because a client must also read the replies of earlier and later releases.
 */
import { isName } from '@cairn/ledger';

export type ShapeType =
  | { readonly kind: 'text' | 'hash' | 'boolean' }
  | { readonly kind: 'integer'; readonly min: number; readonly max: number }
  | { readonly kind: 'oneOf'; readonly values: readonly (string | number)[] }
  | { readonly kind: 'list'; readonly item: AnyShape }
  | { readonly kind: 'object'; readonly fields: Readonly<Record<string, AnyShape>> };

interface Traits {
  readonly isOptional?: boolean;
  readonly isNullable?: boolean;
  /** The value that applies if an earlier release omits the field. */
  readonly byDefault?: unknown;
  /** The text for the OpenAPI document. */
  readonly description?: string;
}

type Accepts = (value: unknown) => boolean;

export interface AnyShape {
  readonly type: ShapeType;
  readonly accepts: Accepts;
  readonly traits: Traits;
}

export class Shape<T> implements AnyShape {
  readonly type: ShapeType;
  readonly accepts: (value: unknown) => value is T;
  readonly traits: Traits;
  /** Makes `T` invariant, so that an optional field does not compile with a required shape. */
  declare readonly exactly?: (value: T) => T;

  constructor(type: ShapeType, accepts: Accepts, traits: Traits = {}) {
    this.type = type;
    this.accepts = accepts as (value: unknown) => value is T;
    this.traits = traits;
  }

  optional(): Shape<T | undefined> {
    return this.#with({ isOptional: true }, (value) => value === undefined || this.accepts(value));
  }

  nullable(): Shape<T | null> {
    return this.#with({ isNullable: true }, (value) => value === null || this.accepts(value));
  }

  default(byDefault: T): Shape<T> {
    return this.#with({ byDefault }, this.optional().accepts);
  }

  describe(description: string): Shape<T> {
    return this.#with({ description }, this.accepts);
  }

  /** Replaces the client's check, and keeps the documented type. */
  accepting(accepts: Accepts): Shape<T> {
    return this.#with({}, accepts);
  }

  /** Marks a field whose absence or wrong type must not make the client discard the reply. */
  unchecked(): Shape<T> {
    return this.accepting(() => true);
  }

  #with<Next>(traits: Traits, accepts: Accepts): Shape<Next> {
    return new Shape(this.type, accepts, { ...this.traits, ...traits });
  }
}

export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

export const integer = (min: number, max: number): Shape<number> =>
  new Shape(
    { kind: 'integer', min, max },
    (value) => isCount(value) && value >= min && value <= max,
  );

export const count = integer(0, Number.MAX_SAFE_INTEGER);
export const boolean = new Shape<boolean>(
  { kind: 'boolean' },
  (value) => typeof value === 'boolean',
);
export const text = new Shape<string>({ kind: 'text' }, (value) => typeof value === 'string');
export const hash = new Shape<string>({ kind: 'hash' }, text.accepts);
export const ordererName = text.accepting((value) => text.accepts(value) && isName(value));

export const oneOf = <const T extends string | number>(values: readonly T[]): Shape<T> =>
  new Shape({ kind: 'oneOf', values }, (value) => values.includes(value as T));

export const list = <T>(item: Shape<T>): Shape<readonly T[]> =>
  new Shape({ kind: 'list', item }, (value) => Array.isArray(value) && value.every(item.accepts));

type Shapes<T> = { readonly [Key in keyof Required<T>]: Shape<T[Key]> };

/** Requires a shape for each field of `T`. Unknown fields are accepted: later releases add some. */
export function object<T>(shapes: Shapes<T>): Shape<T> {
  const fields: Readonly<Record<string, AnyShape>> = shapes;
  const entries = Object.entries(fields);
  const accepts: Accepts = (value) =>
    typeof value === 'object' &&
    value !== null &&
    entries.every(([name, field]) => field.accepts(Reflect.get(value, name)));
  return new Shape({ kind: 'object', fields }, accepts);
}

/** Returns a copy of a checked object, with the defaults for the fields that it omits. */
export function withDefaults<T extends object>({ type }: Shape<T>, value: T): T {
  const defaults = Object.entries(type.kind === 'object' ? type.fields : {})
    .map(([name, { traits }]) => [name, traits.byDefault])
    .filter(([, byDefault]) => byDefault !== undefined);
  return { ...Object.fromEntries(defaults), ...value };
}
