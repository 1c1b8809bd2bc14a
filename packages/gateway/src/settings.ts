/** Settings shared by orderers, the gateway and the CLI. This entry point loads no HTTP server. */
import { NAME_PATTERN, RESERVED_NAMES } from '@cairn/ledger';
import { z } from 'zod';
import { hostNamePattern } from './hosts.ts';

export { isGrouped, parseAsMeant } from './lenient-parse.ts';

export const HEADERS_TIMEOUT_MS = 10_000;
export const BODY_TIMEOUT_MS = 30_000;
export const IDLE_TIMEOUT_MS = 120_000;

/**
 * The message for an invalid name. A number gets this message too, rather than advice to quote it,
 * because a name must begin with a letter.
 */
const NAME_RULE = 'must be lower-case letters, digits and "-", beginning with a letter';

/** Also accepts reserved names, which early releases allowed. */
export const everyNameSchema = z.string().regex(NAME_PATTERN, NAME_RULE);

/** A channel or orderer name: a single NATS token that is not a verb in Cairn's subjects. */
export const nameSchema = z
  .string({ error: ({ input }) => (typeof input === 'number' ? NAME_RULE : undefined) })
  .regex(NAME_PATTERN, NAME_RULE)
  .refine((name) => !RESERVED_NAMES.includes(name), 'is a reserved word');

const timeoutMs = (defaultMs: number) =>
  z.number().int().min(1_000).max(3_600_000).default(defaultMs);

export const listenerSchema = (port: number) =>
  z.strictObject({
    host: z.string().min(1).default('127.0.0.1').describe('Address to listen on.'),
    port: z
      .number()
      .int()
      .min(0)
      .max(65535)
      .default(port)
      .describe('Port to listen on. 0 selects any free port.'),
    headersTimeoutMs: timeoutMs(HEADERS_TIMEOUT_MS).describe(
      'Time limit for receiving the request headers. Slower requests are rejected with 408.',
    ),
    bodyTimeoutMs: timeoutMs(BODY_TIMEOUT_MS).describe(
      'Time limit for receiving the request body, counted from the end of the headers.',
    ),
    idleTimeoutMs: timeoutMs(IDLE_TIMEOUT_MS).describe(
      'Idle connections are closed after this time. It must exceed the idle timeout of your load balancer, which is 60 s for most and 600 s on Google Cloud.',
    ),
  });

export const hostNamesSchema = z.array(
  z.string().regex(hostNamePattern, 'must be host names without ports, such as a.example or *.b'),
);

/** The REST API users file, as written by `cairn user add --http`. */
export const httpUsersSchema = z.strictObject({
  tokensRequired: z.boolean(),
  users: z.array(
    z.strictObject({
      name: nameSchema,
      /** The token's SHA-256 in hex. Orderers never read a file that contains the token itself. */
      tokenSha256: z.string().regex(/^[0-9a-f]{64}$/, 'must be a SHA-256 in hexadecimal'),
      maySubmit: z.boolean(),
      channels: z.array(nameSchema).nullable(),
    }),
  ),
});

export type HttpUsersFile = z.output<typeof httpUsersSchema>;

/** User-facing descriptions of YAML types, keyed by the schema's type name. */
const kinds: Readonly<Record<string, string>> = {
  array: 'a list, such as [one, two]',
  boolean: 'true or false',
  number: 'a number',
  int: 'a whole number',
  object: 'a map of keys and values',
  string: 'text: put it in quotes',
};

/** Returns the source location of the value at a path, such as `line 5`. */
export type PlaceOf = (path: readonly PropertyKey[]) => string | undefined;

const alternatives = new Intl.ListFormat('en', { type: 'disjunction' });

/** For a failed union, returns the issue of the alternative that came closest to matching. */
function nearest(issue: z.core.$ZodIssue): z.core.$ZodIssue {
  if (issue.code !== 'invalid_union' || issue.message !== 'Invalid input') return issue;
  const firsts = issue.errors.flatMap(([first]) => first ?? []);
  const [closest] = firsts.toSorted((left, right) => right.path.length - left.path.length);
  if (closest === undefined) return issue;
  return nearest({ ...closest, path: [...issue.path, ...closest.path] });
}

const EMPTY_IN_YAML =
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
    const kind = kinds[issue.expected];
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
  placeOf: PlaceOf = () => undefined,
  ifEmpty = EMPTY_IN_YAML,
): string {
  const faults = issues.map(nearest).map((issue) => {
    const [key] = issue.code === 'unrecognized_keys' ? issue.keys : [];
    const place = placeOf(key === undefined ? issue.path : [...issue.path, key]);
    return `${place === undefined ? '' : `${place}: `}${describeIssue(issue, ifEmpty)}`;
  });
  return `${source}: ${faults.join('; ')}.`;
}
