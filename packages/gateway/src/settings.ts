/** The schema of the users file, which the CLI writes. This entry point loads no HTTP server. */
import { nameSchema } from '@cairn/settings';
import { z } from 'zod';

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
