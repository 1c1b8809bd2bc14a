/** HTTP responses for both listeners. The body and status are the same that NATS clients see. */
import {
  contentTypes,
  type ErrorCode,
  type Refusal,
  type RefusalDetails,
  refusal,
} from '@cairn/transport';

export type HeaderFields = Readonly<Record<string, string>>;

/** Responses describe current state and must not be cached, unless a route overrides this. */
const noStore: HeaderFields = { 'Cache-Control': 'no-store' };

export function jsonText(status: number, text: string, headers: HeaderFields = {}): Response {
  const fields = { 'Content-Type': contentTypes.json, ...noStore, ...headers };
  return new Response(text, { status, headers: fields });
}

export function json(status: number, value: unknown, headers: HeaderFields = {}): Response {
  return jsonText(status, JSON.stringify(value), headers);
}

/** Builds the response to a health check from a load balancer or container runtime. */
export const healthResponse = (problem: string | null): Response =>
  json(problem === null ? 200 : 503, { healthy: problem === null, problem });

export function refuse(answer: Refusal, headers: HeaderFields = {}): Response {
  return json(answer.status, answer, { ...retryFields(answer), ...headers });
}

export function retryFields({ error: { retryAfterMs } }: Refusal): HeaderFields {
  return retryAfterMs === undefined
    ? {}
    : { 'Retry-After': String(Math.ceil(retryAfterMs / 1000)) };
}

export function refuseWith(code: ErrorCode, details: RefusalDetails = {}): Response {
  return refuse(refusal(code, details));
}

export function plainText(text: string): Response {
  return new Response(text, { headers: { 'Content-Type': 'text/plain; charset=utf-8' } });
}

export function bytesResponse(bytes: Uint8Array, headers: HeaderFields): Response {
  return new Response(bytes as Uint8Array<ArrayBuffer>, { headers });
}
