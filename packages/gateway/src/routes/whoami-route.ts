/** Reports the identity and the permissions that the caller's token has. */
import { json } from '@cairn/http';
import { contentTypes, readableChannels } from '@cairn/transport';
import { z } from 'zod';
import type { Route } from '../route.ts';
import { registerSchema, reply } from '../schemas.ts';

const text = (description: string) => z.string().nullable().describe(description);
const channels = (verb: string) =>
  z
    .array(z.string())
    .nullable()
    .describe(`The channels that the caller may ${verb}, or null for all channels.`);

const whoamiSchema = registerSchema(
  'Whoami',
  reply({
    user: text('The name of the user, for a token from `cairn user add --http`.'),
    issuer: text('The identity provider, for a JWT.'),
    subject: text('The `sub` claim, for a JWT.'),
    expiresAt: text('The time at which the token expires, in ISO 8601 format.'),
    write: channels('submit to'),
    read: channels('read'),
  }),
);

export const whoamiRoute: Route = {
  method: 'GET',
  path: '/v1/whoami',
  operationId: 'whoami',
  summary: 'Get the identity and permissions of the caller.',
  returns: 'If the API requires no token, `user`, `issuer` and `subject` are all null.',
  content: { [contentTypes.json]: whoamiSchema },
  errorStatuses: [],
  handle: async (_, { identity: { principal, access, expiresAtMs } }) =>
    json(200, {
      status: 200,
      ...{ user: null, issuer: null, subject: null, ...principal },
      expiresAt: expiresAtMs === null ? null : new Date(expiresAtMs).toISOString(),
      write: access.maySubmit ? access.channels : [],
      read: readableChannels(access),
    }),
};
