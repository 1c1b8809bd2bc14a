/**
 * Lenient parsing of hand-edited values. Word processors, phones, spreadsheets and input methods
 * introduce capital letters, trailing periods, quoted numbers and full-width characters. If the
 * schema rejects a string but accepts its normalized form, the normalized form is used. A value
 * that the schema already accepts is never changed.
 */
import { trimmed } from '@cairn/platform';
import type { z } from 'zod';

type Path = readonly PropertyKey[];

/** A file with more invalid values than this is damaged or is the wrong file. */
const REPAIRS_MAX = 50;

/**
 * Detects ambiguous numbers such as 512.000, which means 512,000 in many locales. Other digits
 * after the point do not form an integer, so the schema rejects them anyway.
 */
export const isGroupedNumber = (text: string): boolean => /^[1-9]\d{0,2}\.000$/.test(text);

/** Returns the normalized forms of `text`, closest to the original first. */
function spellingsOf(text: string): unknown[] {
  const plain = trimmed(text.normalize('NFKC')).replace(/\.$/, '');
  const lower = plain.toLowerCase();
  const typed: unknown[] = [];
  if (/^(true|yes|on)$/.test(lower)) typed.push(true);
  if (/^(false|no|off)$/.test(lower)) typed.push(false);
  if (/^-?\d+(\.\d+)?$/.test(plain) && !isGroupedNumber(plain)) typed.push(Number(plain));
  return [plain, ...typed, lower, plain.toUpperCase()];
}

/** Returns the paths of all schema violations, including those inside union alternatives. */
const issuePaths = (issues: readonly z.core.$ZodIssue[], within: Path = []): Path[] =>
  issues.flatMap((issue) => {
    const path = [...within, ...issue.path];
    const alternatives = issue.code === 'invalid_union' ? issue.errors.flat() : [];
    return [path, ...issuePaths(alternatives, path)];
  });

const valueAt = (value: unknown, path: Path): unknown =>
  path.reduce<unknown>((inner, key) => Object(inner)[key], value);

function withValue(value: unknown, [key, ...rest]: Path, next: unknown): unknown {
  if (key === undefined) return next;
  const inner = withValue(Object(value)[key], rest, next);
  if (Array.isArray(value)) return value.with(Number(key), inner);
  return { ...Object(value), [key]: inner };
}

/** Replaces each rejected string with the first normalized form that has fewer violations. */
export function respellValues(schema: z.ZodType, value: unknown, error: z.ZodError): unknown {
  const countIssues = (each: unknown): number =>
    issuePaths(schema.safeParse(each).error?.issues ?? []).length;
  let repaired = value;
  for (const path of issuePaths(error.issues).slice(0, REPAIRS_MAX)) {
    const text = valueAt(repaired, path);
    if (typeof text !== 'string') continue;
    const issueCount = countIssues(repaired);
    const candidates = spellingsOf(text).map((spelling) => withValue(repaired, path, spelling));
    repaired = candidates.find((each) => countIssues(each) < issueCount) ?? repaired;
  }
  return repaired;
}
