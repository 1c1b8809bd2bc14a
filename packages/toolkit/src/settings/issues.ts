/** Describes schema violations in a settings file in terms of its keys and lines. */
import type { z } from 'zod';

/** User-facing descriptions of YAML types, keyed by the schema's type name. */
const typeDescriptions: Readonly<Record<string, string>> = {
  array: 'a list, such as [one, two]',
  boolean: 'true or false',
  number: 'a number',
  int: 'a whole number',
  object: 'a map of keys and values',
  string: 'text: put it in quotes',
};

/** Returns the source location of the value at a path, such as `line 5`. */
export type LocationOf = (path: readonly PropertyKey[]) => string | undefined;

const alternatives = new Intl.ListFormat('en', { type: 'disjunction' });

/** For a failed union, returns the issue of the alternative that came closest to matching. */
function closestUnionIssue(issue: z.core.$ZodIssue): z.core.$ZodIssue {
  if (issue.code !== 'invalid_union' || issue.message !== 'Invalid input') return issue;
  const firsts = issue.errors.flatMap(([first]) => first ?? []);
  const [closest] = firsts.toSorted((left, right) => right.path.length - left.path.length);
  if (closest === undefined) return issue;
  return closestUnionIssue({ ...closest, path: [...issue.path, ...closest.path] });
}

const EMPTY_VALUE_MESSAGE =
  ': set a value (quoted if it begins with #), or delete the line if the setting is not needed';

function describeIssue(issue: z.core.$ZodIssue, ifEmpty: string): string {
  const path = issue.path.join('.');
  if (issue.code === 'unrecognized_keys') {
    const keys = issue.keys.map((key) => (path === '' ? key : `${path}.${key}`));
    return `unknown key ${keys.map((key) => `"${key}"`).join(', ')}`;
  }
  if (path === '' && issue.code === 'invalid_type') return `the file is not a YAML map`;
  if (issue.code === 'invalid_value' && issue.message.startsWith('Invalid ')) {
    return `"${path}" must be ${alternatives.format(issue.values.map(String))}`;
  }
  if (issue.code === 'invalid_type' && issue.message.startsWith('Invalid input')) {
    if (issue.message.endsWith('received undefined')) return `"${path}" is missing`;
    if (issue.message.endsWith('received null')) return `"${path}" is empty${ifEmpty}`;
    const kind = typeDescriptions[issue.expected];
    if (kind !== undefined) return `"${path}" must be ${kind}`;
  }
  return `"${path}" ${issue.message.replace(/^[A-Z]/, (c) => c.toLowerCase())}`;
}

/**
 * Formats schema violations as one sentence, such as `orderer.yaml: line 3: unknown key "htpp";
 * "name" is missing.` `ifEmpty` is the advice for a key without a value.
 */
export function describeIssues(
  source: string,
  issues: readonly z.core.$ZodIssue[],
  locationOf: LocationOf,
  ifEmpty = EMPTY_VALUE_MESSAGE,
): string {
  const faults = issues.map(closestUnionIssue).map((issue) => {
    const [key] = issue.code === 'unrecognized_keys' ? issue.keys : [];
    const location = locationOf(key === undefined ? issue.path : [...issue.path, key]);
    return `${location === undefined ? '' : `${location}: `}${describeIssue(issue, ifEmpty)}`;
  });
  return `${source}: ${faults.join('; ')}.`;
}
