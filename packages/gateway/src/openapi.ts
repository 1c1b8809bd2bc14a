/** Generates the OpenAPI document from the route table. */
import { contentTypes } from '@cairn/transport';
import { z } from 'zod';
import type { Route, RouteParameter } from './route.ts';
import { rejectionSchema, schemaNames } from './schemas.ts';

type Json = Readonly<Record<string, unknown>>;
type JsonSchema = z.core.JSONSchema.BaseSchema;

const referenceTo = (id: string): string => `#/components/schemas/${id}`;

const jsonSchemaOptions = { io: 'input', override: adaptForGenerators } as const;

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
      schemas: componentSchemas(),
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
    },
    // Callers need a token only if the gateway has users.
    security: [{}, { token: [] }],
  };
}

function operationOf(route: Route): Json {
  const { operationId, summary, parameters = [], body, bodyContent = {} } = route;
  return {
    operationId,
    summary,
    parameters: parameters.filter(({ isUnlisted }) => !isUnlisted).map(parameterOf),
    ...(body !== undefined && {
      requestBody: { description: body, required: true, content: contentOf(bodyContent) },
    }),
    responses: responsesOf(route),
  };
}

function parameterOf({ name, in: location, description, schema }: RouteParameter): Json {
  const required = !schema.safeParse(undefined).success;
  return { name, in: location, description, required, schema: schemaOf(schema) };
}

function contentOf(schemas: Route['content']): Json {
  const entries = Object.entries(schemas).map(([type, schema]) => {
    const opaque = { type: 'string', ...(type === contentTypes.bytes && { format: 'binary' }) };
    return [type, { schema: schema === null ? opaque : schemaOf(schema) }];
  });
  return Object.fromEntries(entries);
}

/** The statuses that `server.ts` and `http-users.ts` can return for any route. */
const guardStatuses = {
  GET: [400, 401, 403, 412, 421, 429, 503],
  POST: [400, 401, 403, 415, 421, 429, 503],
};

function responsesOf({ method, returns, content, hasEtag, errorStatuses }: Route): Json {
  const errorResponse = {
    description: 'The request was rejected. The error code identifies the cause and the remedy.',
    content: contentOf({ [contentTypes.json]: rejectionSchema }),
  };
  const statuses = [...guardStatuses[method], ...errorStatuses];
  return {
    200: { description: returns, content: contentOf(content) },
    ...(hasEtag && { 304: { description: 'The If-None-Match header lists the current ETag.' } }),
    ...Object.fromEntries(statuses.map((status) => [status, errorResponse])),
  };
}

function componentSchemas(): Json {
  const { schemas } = z.toJSONSchema(schemaNames, { ...jsonSchemaOptions, uri: referenceTo });
  const named = Object.fromEntries(
    Object.entries(schemas).map(([id, { $schema: _, $id: __, ...schema }]) => [id, schema]),
  );
  // Without these properties, languages that have no union types would generate an empty class for
  // an outcome.
  const status = { type: 'integer' };
  const properties = { ...named.Receipt?.properties, ...named.Refusal?.properties, status };
  const fields = { type: 'object', properties, required: ['status'] };
  return { ...named, Outcome: { allOf: [fields, named.Outcome] } };
}

function schemaOf(schema: z.ZodType): Json {
  const named = schemaNames.get(schema);
  if (named !== undefined) return { $ref: referenceTo(named.id) };
  const { $schema: _, ...rest } = z.toJSONSchema(schema, jsonSchemaOptions);
  return rest;
}

/** Rewrites the constructs that code generators get wrong. */
function adaptForGenerators({ jsonSchema }: { readonly jsonSchema: JsonSchema }): void {
  // Later releases may add fields, which generated clients must not reject.
  if (jsonSchema.additionalProperties === false) delete jsonSchema.additionalProperties;
  // An `anyOf` with null becomes an empty class in C#, but a list of types becomes nullable.
  const [value, other] = jsonSchema.anyOf ?? [];
  if (other?.type === 'null' && value?.type !== undefined) {
    delete jsonSchema.anyOf;
    Object.assign(jsonSchema, value, { type: [value.type, 'null'] });
  }
  // Several patterns become an `allOf` without types, which yields invalid TypeScript. The route
  // still checks the patterns.
  if (jsonSchema.allOf?.every(({ pattern }) => pattern !== undefined)) delete jsonSchema.allOf;
  if (Number.isInteger(jsonSchema.const)) jsonSchema.type = 'integer';
  // Without a format, generated clients use 32-bit integers, which are too small for a timestamp.
  if ((jsonSchema.maximum ?? 0) >= 2 ** 31) jsonSchema.format = 'int64';
}
