/** Generates the OpenAPI document from the route table. */
import { contentTypes } from '@cairn/transport';
import { z } from 'zod';
import type { Route, RouteParameter } from './route.ts';
import { refusalSchema } from './schemas.ts';

type Json = Readonly<Record<string, unknown>>;

export function openapiOf(routes: readonly Route[], version: string): Json {
  const paths: Record<string, Record<string, Json>> = {};
  for (const route of routes) {
    paths[route.path] = { ...paths[route.path], [route.method.toLowerCase()]: operationOf(route) };
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Cairn',
      version,
      description:
        'Submit transactions to a channel, read its blocks and stream new ones. For load balancers, `/healthz` returns 200 while the process can serve clients and 503 otherwise, and `/livez` returns 200 while the process is responsive. Neither requires a token.',
      license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
    },
    // The URL is relative to this document, because a proxy may serve the API under a path prefix.
    servers: [{ url: '.' }],
    paths,
    components: {
      schemas: { Refusal: schemaOf(refusalSchema) },
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
    },
    // Callers need a token only if the gateway has users.
    security: [{}, { token: [] }],
  };
}

function operationOf(route: Route): Json {
  const { operationId, summary, parameters = [], body } = route;
  return {
    operationId,
    summary,
    parameters: parameters.map(parameterOf),
    ...(body !== undefined && { requestBody: bodyOf(body) }),
    responses: responsesOf(route),
  };
}

function parameterOf({ name, in: place, description, schema }: RouteParameter): Json {
  const required = !schema.safeParse(undefined).success;
  return { name, in: place, description, required, schema: schemaOf(schema) };
}

function bodyOf(description: string): Json {
  return { description, required: true, content: { [contentTypes.bytes]: {} } };
}

/** The statuses that `server.ts` and `http-users.ts` can return for any route. */
const guardStatuses = { GET: [400, 401, 403, 421, 429], POST: [400, 401, 403, 415, 421, 429] };

function responsesOf({ method, answer, content: schemas, refusals }: Route): Json {
  const content = Object.fromEntries(
    Object.entries(schemas).map(([type, schema]) => [
      type,
      schema === null ? {} : { schema: schemaOf(schema) },
    ]),
  );
  const refusal = {
    description: 'The request was rejected. The error code identifies the cause and the remedy.',
    content: { [contentTypes.json]: { schema: { $ref: '#/components/schemas/Refusal' } } },
  };
  return {
    200: { description: answer, content },
    ...Object.fromEntries(
      [...guardStatuses[method], ...refusals].map((status) => [status, refusal]),
    ),
  };
}

function schemaOf(schema: z.ZodType): Json {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, { io: 'input' });
  return rest;
}
