/** Parses JSON files that a user may have edited or an application may have reformatted. */
import { parseEditedJson } from '@cairn/platform/edited-json';
import type { z } from 'zod';
import { describeIssues } from './issues.ts';
import { validateSettings } from './validate.ts';
import { linesOfValues } from './yaml.ts';

/**
 * Parses and validates the text. On failure, passes `refuse` a message that names the file and the
 * problem, and throws the result.
 */
export function parseJsonFile<Schema extends z.ZodType>(
  path: string,
  text: string,
  schema: Schema,
  refuse: (fault: string) => Error,
): z.output<Schema> {
  let value: unknown;
  try {
    value = parseEditedJson(text);
  } catch (error) {
    throw refuse(`${path} ${(error as SyntaxError).message}.`);
  }
  const { data, error } = validateSettings(schema, value);
  if (error === undefined) return data;
  throw refuse(describeIssues(path, error.issues, linesOfValues(text), ''));
}
