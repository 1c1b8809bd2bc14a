/** Parses deploy/compose, so that tests can start its services as local processes. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { z } from 'zod';
import { checkout } from '../../docs/checkout.ts';

const serviceSchema = z.object({
  image: z.string(),
  build: z.object({ context: z.string() }).optional(),
  command: z.array(z.string()).optional(),
  environment: z.record(z.string(), z.string()).optional(),
  volumes: z.array(z.string()).optional(),
  ports: z.array(z.string()).optional(),
  read_only: z.boolean().optional(),
  tmpfs: z.array(z.string()).optional(),
  init: z.boolean().optional(),
  healthcheck: z.object({ test: z.array(z.string()).optional() }).optional(),
  restart: z.string().optional(),
  profiles: z.array(z.string()).optional(),
  depends_on: z.record(z.string(), z.object({ condition: z.string() })).optional(),
});

const composeSchema = z.object({ services: z.record(z.string(), serviceSchema) });

export type ComposeService = z.output<typeof serviceSchema>;

export const composeFile = join(checkout, 'deploy', 'compose', 'compose.yaml');

/** Returns the services with their YAML anchors resolved. */
export function composeServices(): Readonly<Record<string, ComposeService>> {
  const text = readFileSync(composeFile, 'utf8');
  return composeSchema.parse(parse(text, { merge: true })).services;
}
