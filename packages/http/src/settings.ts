/** The settings of an HTTP listener. This entry point loads no HTTP server. */
import { z } from 'zod';
import { hostNamePattern } from './hosts.ts';

export const HEADERS_TIMEOUT_MS = 10_000;
export const BODY_TIMEOUT_MS = 30_000;
export const IDLE_TIMEOUT_MS = 120_000;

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
