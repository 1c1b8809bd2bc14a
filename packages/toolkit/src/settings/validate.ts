/** Validates settings against their schema. */
import type { z } from 'zod';
import { respellValues } from '../compat/lenient-values.ts';

/** Works like `safeParse`. Only if that fails, retries with the rejected strings normalized. */
export function validateSettings<Schema extends z.ZodType>(
  schema: Schema,
  value: unknown,
): z.ZodSafeParseResult<z.output<Schema>> {
  const strict = schema.safeParse(value);
  return strict.success ? strict : schema.safeParse(respellValues(schema, value, strict.error));
}
