/** The schemas and locations of the token files. This entry point loads no HTTP server. */
import { lstatSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { nameSchema } from '@cairn/toolkit';
import { z } from 'zod';

const userSchema = z.strictObject({
  name: nameSchema,
  /** The token's SHA-256 in hex. Orderers never read a file that contains the token itself. */
  tokenSha256: z.string().regex(/^[0-9a-f]{64}$/, 'must be a SHA-256 in hexadecimal'),
  maySubmit: z.boolean(),
  channels: z.array(nameSchema).nullable(),
});

/**
 * The REST API users file, as written by `cairn user add --http`. Never add a key: release 0.7
 * rejects every caller if the file has a key that it does not know.
 */
export const httpUsersSchema = z.strictObject({
  tokensRequired: z.boolean(),
  users: z.array(userSchema),
});

export type HttpUsersFile = z.output<typeof httpUsersSchema>;

export const ALL_CHANNELS = '*';

const text = z.string().min(1);
const grantedChannels = z.array(z.union([nameSchema, z.literal(ALL_CHANNELS)])).optional();

const grantSchema = z
  .strictObject({
    /** The name of a claim, or the path to a nested claim. */
    claim: z.union([text, z.array(text).min(1)]),
    value: z
      .string({
        error: ({ input }) =>
          typeof input === 'boolean'
            ? 'cannot match a boolean claim: use a claim that is a string or a list of strings'
            : undefined,
      })
      .min(1),
    write: grantedChannels,
    read: grantedChannels,
  })
  .refine(
    ({ write = [], read = [] }) => write.length + read.length > 0,
    'must list a channel in "write" or "read"',
  );

const issuerSchema = z
  .strictObject({
    issuer: text,
    audience: text,
    jwksUri: z
      .url({ protocol: /^https$/, error: 'must be an https:// URL' })
      .regex(/^[^/]*\/\/[^/@]*(\/|$)/, 'must not contain a user name or password')
      .optional(),
    /** A relative path is relative to the access file. */
    jwksFile: text.optional(),
    grants: z.array(grantSchema),
  })
  .refine(
    ({ jwksUri, jwksFile }) => (jwksUri === undefined) !== (jwksFile === undefined),
    'must have either "jwksUri" or "jwksFile"',
  );

export type IssuerSettings = z.output<typeof issuerSchema>;

/** Everything that release 0.7 cannot enforce. That release never reads this file. */
export const httpAccessSchema = z.strictObject({
  /** A name appears more than once while a rotated token is still valid. */
  users: z
    .array(
      userSchema.extend({
        readChannels: z.array(nameSchema).optional(),
        expiresAt: z.iso
          .datetime({ offset: true, error: 'must be a time such as 2030-01-31T12:00:00Z' })
          .optional(),
      }),
    )
    .default([]),
  issuers: z
    .array(issuerSchema)
    .refine(
      (all) => new Set(all.map(({ issuer }) => issuer)).size === all.length,
      'must list each issuer only once',
    )
    .default([]),
});

export type HttpAccessFile = z.output<typeof httpAccessSchema>;
export type HttpToken = HttpAccessFile['users'][number];

export const accessFileBeside = (usersFile: string): string =>
  join(dirname(usersFile), 'http-access.json');

/**
 * Returns the users file for an orderer or gateway that runs from `directory`, or null if the
 * directory has neither a cluster nor tokens. A lost or inaccessible file may have required tokens,
 * so its path is returned too, which keeps the API closed.
 */
export function defaultUsersFileIn(directory: string): string | null {
  const usersFile = join(directory, 'http-users.json');
  const paths = [usersFile, accessFileBeside(usersFile), join(directory, 'cluster.json')];
  return paths.every(isAbsent) ? null : usersFile;
}

function isAbsent(path: string): boolean {
  try {
    // A dangling link, as to a volume that is not mounted, counts as a lost file.
    return lstatSync(path, { throwIfNoEntry: false }) === undefined;
  } catch {
    return false;
  }
}

/** Returns the standard stream that an access log setting selects, or null for any other path. */
export function standardStreamOf(path: string): 'stdout' | 'stderr' | null {
  if (['-', '/dev/stdout', '/dev/fd/1', '/proc/self/fd/1'].includes(path)) return 'stdout';
  return ['/dev/stderr', '/dev/fd/2', '/proc/self/fd/2'].includes(path) ? 'stderr' : null;
}
