/** Parses JSON files that a user may have edited or an application may have reformatted. */
import { parseEditedJson } from '@cairn/platform/edited-json';
import type { z } from 'zod';
import { describeIssues } from './issues.ts';
import { validateSettings } from './validate.ts';
import { linesOfValues } from './yaml-file.ts';

/** Parses and validates the text. The error's message has the line of each problem. */
export function parseJsonFile<Schema extends z.ZodType>(
  path: string,
  text: string,
  schema: Schema,
  createError: (message: string) => Error,
): z.output<Schema> {
  let value: unknown;
  try {
    value = parseEditedJson(text);
  } catch (error) {
    throw createError(`${path} ${(error as SyntaxError).message}.`);
  }
  const { data, error } = validateSettings(schema, value);
  if (error === undefined) return data;
  throw createError(describeIssues(path, error.issues, linesOfValues(text), ''));
}
