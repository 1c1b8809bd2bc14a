/** HTTP responses for both listeners. The body and status are the same that NATS clients see. */
import {
  contentTypes,
  type ErrorCode,
  errorRow,
  libraryAdvice,
  type Rejection,
  type RejectionDetails,
  rejection,
} from '@cairn/transport';

export type HeaderFields = Readonly<Record<string, string>>;

/** Responses describe current state and must not be cached, unless a route overrides this. */
const NO_STORE = 'no-store';

type Body = string | Uint8Array | ReadableStream<Uint8Array> | null;

/** Header names are sent in lowercase, because scripts may search for them literally. */
function addFields(headers: Record<string, string>, fields: HeaderFields): HeaderFields {
  for (const name in fields) headers[name.toLowerCase()] = fields[name]!;
  return headers;
}

export function respond(body: Body, fields: HeaderFields, status = 200): Response {
  const headers = addFields({}, fields);
  return new Response(body as Exclude<Body, Uint8Array>, { status, headers });
}

export function jsonText(status: number, text: string, headers: HeaderFields = {}): Response {
  const defaults = { 'content-type': contentTypes.json, 'cache-control': NO_STORE };
  return new Response(text, { status, headers: addFields(defaults, headers) });
}

export function json(status: number, value: unknown, headers: HeaderFields = {}): Response {
  const response: JsonResponse = jsonText(status, JSON.stringify(value), headers);
  response.value = value;
  return response;
}

/** Keeps the value of its body, so that the access log does not have to parse the body. */
export interface JsonResponse extends Response {
  value?: unknown;
}

/** Builds the response to a health check from a load balancer or container runtime. */
export const healthResponse = (problem: string | null): Response =>
  json(problem === null ? 200 : 503, { healthy: problem === null, problem });

/** Advice from the client library, and its equivalent for HTTP callers. */
const httpAdvice = [
  [libraryAdvice.badId, 'Use a UUID, or the SHA-256 of your own id in hexadecimal.'],
  [
    libraryAdvice.overloaded,
    'this gateway. Wait for Retry-After, and then submit again under the same id.',
  ],
  [libraryAdvice.shed, 'this gateway. Lower the rate of requests, and retry later.'],
  [
    errorRow('NOT_SIGNED').meaning,
    `${errorRow('NOT_SIGNED').meaning} Send the Cairn-Author and Cairn-Signature headers. In an atomic batch, set author and signature in each transaction.`,
  ],
] as const;

export function withHttpAdvice(body: Rejection): Rejection {
  const message = httpAdvice.reduce(
    (text, [from, to]) => text.replace(from, to),
    body.error.message,
  );
  return { ...body, error: { ...body.error, message } };
}

export function rejectionResponse(body: Rejection, headers: HeaderFields = {}): Response {
  return json(body.status, withHttpAdvice(body), { ...retryFields(body), ...headers });
}

export function retryFields({ error: { retryAfterMs } }: Rejection): HeaderFields {
  return retryAfterMs === undefined
    ? {}
    : { 'Retry-After': String(Math.ceil(retryAfterMs / 1000)) };
}

export function rejectWith(code: ErrorCode, details: RejectionDetails = {}): Response {
  return rejectionResponse(rejection(code, details));
}

export function plainText(text: string): Response {
  return respond(text, { 'Content-Type': 'text/plain; charset=utf-8' });
}
