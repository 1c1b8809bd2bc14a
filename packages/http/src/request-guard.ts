/**
 * Rejects requests before they reach a route, on both HTTP listeners:
 *
 *   421  the Host header is not in the allowlist, which suggests DNS rebinding
 *   403  a cross-origin request, including reads
 *   415  an unsupported body format: compressed, or a multipart form
 *   400  an unsupported precondition or range, since ignoring it would change the request
 */
import type { IncomingMessage } from 'node:http';
import { type Rejection, rejection } from '@cairn/transport';
import type { AllowedHosts } from './hosts.ts';

/** `url` is a path, or an absolute URL if the client addresses this server as a proxy. */
export type RequestHead = Pick<IncomingMessage, 'method' | 'url' | 'headers' | 'headersDistinct'>;

export function rejectionOf(request: RequestHead, hosts: AllowedHosts): Rejection | null {
  const denial = hostRejection(request, hosts) ?? originRejection(request);
  return denial ?? (isReading(request) ? null : writeRejection(request));
}

function isReading({ method }: RequestHead): boolean {
  return method === 'GET' || method === 'HEAD' || method === 'OPTIONS';
}

const probePaths: ReadonlySet<string> = new Set(['/livez', '/readyz', '/healthz']);

/** Returns true for health checks, whose status code is safe to reveal to any web page. */
export function isProbe(request: RequestHead): boolean {
  return isReading(request) && probePaths.has((request.url ?? '').replace(/\?.*$/, ''));
}

const ABSOLUTE_URL = /^https?:\/\/([^/?#]*)/i;

/** HTTP/1.0 clients such as load balancer probes may omit the Host header. Browsers never do. */
function hostRejection({ url = '', headersDistinct }: RequestHead, hosts: AllowedHosts) {
  let given: string | undefined;
  for (const host of headersDistinct.host ?? []) {
    // An empty Host header is equivalent to a missing one (RFC 9112, 3.2).
    if (host === '') continue;
    if (given !== undefined) return badHeader('A request must have only one Host header.');
    given = host;
  }
  const target = ABSOLUTE_URL.exec(url)?.[1];
  return disallowedHost(given, hosts) ?? disallowedHost(target, hosts);
}

function disallowedHost(host: string | undefined, hosts: AllowedHosts): Rejection | null {
  if (host === undefined || hosts.has(host)) return null;
  const shown = JSON.stringify(host.slice(0, 100));
  return rejection('HOST_NOT_ALLOWED', {
    message: `This listener does not accept the host name ${shown}. Use its IP address, or add the name to the setting "hosts" (CAIRN_HOSTS).`,
  });
}

function originRejection(request: RequestHead): Rejection | null {
  if (!isCrossOrigin(request)) return null;
  return rejection('NOT_ALLOWED', {
    message:
      'Cross-origin requests are not allowed. If you use a proxy, it must forward the original Host header.',
  });
}

/** Browsers send Sec-Fetch-Site to HTTPS and local servers. Without it, Origin must match Host. */
function isCrossOrigin(request: RequestHead): boolean {
  const { headers } = request;
  const site = headers['sec-fetch-site'];
  if (site !== undefined) {
    return site !== 'same-origin' && site !== 'none' && !isFollowedLink(request);
  }
  const { origin, host } = headers;
  if (typeof origin !== 'string') return false;
  return !URL.canParse(origin) || new URL(origin).host !== normalizeHost(host);
}

/** Following a link replaces the linking page, so that page cannot read the response. */
function isFollowedLink({ method, headers }: RequestHead): boolean {
  return method === 'GET' && headers['sec-fetch-dest'] === 'document';
}

/**
 * Normalizes a Host header as a URL does, which shortens IPv6 addresses. Returns null if invalid.
 */
export function normalizeHost(host: string | string[] | undefined): string | null {
  const url = `http://${host}`;
  return URL.canParse(url) ? new URL(url).host : null;
}

const headersIgnoredInWrites = [
  'if-match',
  'if-none-match',
  'if-modified-since',
  'if-unmodified-since',
  'content-range',
  'x-http-method-override',
];

/**
 * Reads support If-Match and If-None-Match. Responses have no modification date, so reads can safely
 * ignore date preconditions.
 */
function writeRejection({ headers }: RequestHead): Rejection | null {
  const found = headersIgnoredInWrites.find((name) => headers[name] !== undefined);
  if (found) return badHeader(`The ${found} header is not supported. Send the request without it.`);
  const encoding = textOf(headers['content-encoding']);
  if (encoding && encoding !== 'identity') return unsupported(`Content-Encoding ${encoding}`);
  const transfer = textOf(headers['transfer-encoding']);
  if (transfer && transfer !== 'chunked') return unsupported(`Transfer-Encoding ${transfer}`);
  const type = textOf(headers['content-type']);
  return type.startsWith('multipart/') ? unsupported('a multipart form') : null;
}

const textOf = (value = ''): string => value.trim().toLowerCase();

function unsupported(form: string): Rejection {
  const message = `Unsupported body format: ${form.slice(0, 100)}. Send the raw bytes, for example with curl --data-binary.`;
  return rejection('UNSUPPORTED_MEDIA_TYPE', { message });
}

const badHeader = (message: string): Rejection => rejection('BAD_HEADER', { message });
