/** JSON files that people may have edited, or that a program has saved anew. */
import { parseEditedJson } from '@cairn/ledger';
import { describeIssues, linesOfValues, parseAsMeant } from '@cairn/orderer/settings';
import type { z } from 'zod';

/** The value in the text of a file. `refuse` makes the error of a sentence that names the file and what is wrong. */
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
  const { data, error } = parseAsMeant(schema, value);
  if (error === undefined) return data;
  throw refuse(describeIssues(path, error.issues, linesOfValues(text), ''));
}
