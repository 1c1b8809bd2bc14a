/**
 * Values as their authors mean them. Word processors, phones, spreadsheets and input methods write a capital, a full
 * stop, quotes around a number or wide letters where none are meant. Where a schema takes only the plain spelling, that
 * is what the author means; whatever the schema takes as it stands is never changed.
 */
import { trimmed } from '@cairn/platform';
import type { z } from 'zod';

type Path = readonly PropertyKey[];

/** A file with more of them is another one, or damaged. */
const MENDED_MAX = 50;

/** In much of the world, 512.000 is half a million. Other digits behind the point make no whole number, and are refused. */
export const isGrouped = (text: string): boolean => /^[1-9]\d{0,2}\.000$/.test(text);

/** The nearest first. */
function spellingsOf(text: string): unknown[] {
  const plain = trimmed(text.normalize('NFKC')).replace(/\.$/, '');
  const lower = plain.toLowerCase();
  const typed = /^(true|yes|on)$/.test(lower)
    ? [true]
    : /^(false|no|off)$/.test(lower)
      ? [false]
      : /^-?\d+(\.\d+)?$/.test(plain) && !isGrouped(plain)
        ? [Number(plain)]
        : [];
  return [plain, ...typed, lower, plain.toUpperCase()];
}

/** Where the schema finds something else, also within the alternatives of a union. */
const placesIn = (issues: readonly z.core.$ZodIssue[], within: Path = []): Path[] =>
  issues.flatMap((issue) => {
    const path = [...within, ...issue.path];
    return issue.code === 'invalid_union' ? [path, ...placesIn(issue.errors.flat(), path)] : [path];
  });

const valueAt = (value: unknown, path: Path): unknown =>
  path.reduce<unknown>((inner, key) => Object(inner)[key], value);

function withValue(value: unknown, [key, ...rest]: Path, next: unknown): unknown {
  if (key === undefined) return next;
  const inner = withValue(Object(value)[key], rest, next);
  if (Array.isArray(value)) return value.with(Number(key), inner);
  return { ...Object(value), [key]: inner };
}

/** As `safeParse`. */
export function parseAsMeant<Schema extends z.ZodType>(
  schema: Schema,
  value: unknown,
): z.ZodSafeParseResult<z.output<Schema>> {
  let [meant, result] = [value, schema.safeParse(value)];
  if (result.success) return result;
  for (const path of placesIn(result.error.issues).slice(0, MENDED_MAX)) {
    const text = valueAt(meant, path);
    if (typeof text !== 'string') continue;
    const wrong = wrongIn(result);
    for (const spelling of spellingsOf(text)) {
      const next = withValue(meant, path, spelling);
      const found = schema.safeParse(next);
      if (wrongIn(found) >= wrong) continue;
      [meant, result] = [next, found];
      break;
    }
  }
  return result;
}

const wrongIn = ({ error }: z.ZodSafeParseResult<unknown>): number =>
  error === undefined ? 0 : placesIn(error.issues).length;
