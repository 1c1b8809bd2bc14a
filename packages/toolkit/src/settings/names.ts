/** Schemas for the names of channels, orderers and users. */
import { NAME_PATTERN, RESERVED_NAMES } from '@cairn/ledger';
import { z } from 'zod';

/**
 * The message for an invalid name. It is also used if YAML parsed the name as a number: advice to
 * quote the number would not help, because a name must begin with a letter.
 */
const NAME_RULE = 'must be lower-case letters, digits and "-", beginning with a letter';

/** Also accepts reserved names, which early releases allowed. */
export const everyNameSchema = z.string().regex(NAME_PATTERN, NAME_RULE);

/**
 * A channel or orderer name: a single NATS subject token, other than the words that Cairn's
 * subjects reserve for operations.
 */
export const nameSchema = z
  .string({ error: ({ input }) => (typeof input === 'number' ? NAME_RULE : undefined) })
  .regex(NAME_PATTERN, NAME_RULE)
  .refine((name) => !RESERVED_NAMES.includes(name), 'is a reserved word');
