/**
 * Classifies failed requests to external servers, such as an archive, a NATS server, a witness or a
 * download site.
 *
 * This is the only place that distinguishes the causes. Logs, status, doctor, alerts and errors all
 * reuse its wording, so none of them reports a refused connection as a timeout, or an unreadable
 * file as lost. This module also runs in browsers.
 */

/**
 * The description of each cause, worded to complete a message such as "... cannot be read: ". The
 * set is small enough to use as metric label values.
 */
const causes = {
  notListening: 'no process listens there',
  hostUnknown: 'the host name is unknown',
  hostUnresolved: 'the host name lookup failed temporarily',
  noRoute: 'there is no route to the host',
  closed: 'the server closed the connection unexpectedly',
  silent: 'the connection timed out',
  slow: 'the server accepted the connection but did not respond in time',
  notTrusted: 'its certificate is not trusted',
  notSecure: 'the server does not speak TLS',
  redirected: 'the server redirects the request',
  notAllowed: 'the server does not allow it',
  hostRejected: 'the server does not accept this host name',
  webPage: 'the server answers with a web page instead',
  missing: 'the server does not have the file',
  damaged: 'the file on the server is damaged',
  noRanges: 'the server does not support range requests',
  cached: 'a cache answers instead of the server',
  unasked: 'the server finds files only without a query string, so a cache may have answered',
  failed: 'the server answers with an error',
  other: 'the connection failed',
} as const;

export type Cause = keyof typeof causes;

export interface NetworkFailure {
  readonly cause: Cause;
  /**
   * The description of the cause, followed by any details from the server or the operating system.
   */
  readonly text: string;
}

/** Creates a failure. `detail` is appended to the description, and must include its punctuation. */
export const networkFailure = (cause: Cause, detail = ''): NetworkFailure => ({
  cause,
  text: `${causes[cause]}${detail}`,
});

/**
 * Returns the fixed description of a cause. It omits the error's details, because they could reveal
 * network addresses.
 */
export const describeCause = (cause: Cause): string => causes[cause];

const causesByCode: Readonly<Record<string, Cause>> = {
  ECONNREFUSED: 'notListening',
  ENOTFOUND: 'hostUnknown',
  EAI_AGAIN: 'hostUnresolved',
  EHOSTUNREACH: 'noRoute',
  ENETUNREACH: 'noRoute',
  ECONNRESET: 'closed',
  EPIPE: 'closed',
  UND_ERR_SOCKET: 'closed',
  ETIMEDOUT: 'silent',
  TIMEOUT: 'silent',
  UND_ERR_CONNECT_TIMEOUT: 'silent',
  UND_ERR_HEADERS_TIMEOUT: 'slow',
  UND_ERR_BODY_TIMEOUT: 'slow',
};

/** Matches the Node.js and OpenSSL error codes for a certificate that cannot be verified. */
export const CERTIFICATE_CODES = /CERT|^UNABLE_TO_|^ERR_TLS_/;
const NO_TLS_CODES = /^ERR_SSL_(WRONG_VERSION|PACKET_LENGTH|HTTP_REQUEST)|^EPROTO$/;

/**
 * Classifies an error from a socket, TLS or `fetch`. A `fetch` error has its details in `cause`.
 */
export function classifyError(error: unknown): NetworkFailure {
  const { name, code, message, cause } = Object(error) as Record<string, unknown>;
  if (name === 'TimeoutError') return networkFailure('silent');
  if (typeof code !== 'string' && cause !== undefined) return classifyError(cause);
  const text = String(message || code || error);
  if (typeof code !== 'string') return networkFailure('other', `: ${text}`);
  const known = causesByCode[code];
  if (known !== undefined) return networkFailure(known);
  if (CERTIFICATE_CODES.test(code)) return networkFailure('notTrusted', `: ${text}`);
  if (NO_TLS_CODES.test(code)) return networkFailure('notSecure');
  return networkFailure('other', `: ${text}`);
}

/** Classifies an HTTP status other than 200 and 206. `location` is the target of a redirect. */
export function classifyStatus(status: number, location?: string | null): NetworkFailure {
  const detail = ` (status ${status})`;
  if (status >= 300 && status < 400) {
    return networkFailure('redirected', location ? `, to ${location}${detail}` : detail);
  }
  if (status === 401 || status === 403) return networkFailure('notAllowed', detail);
  if (status === 404 || status === 410) return networkFailure('missing', detail);
  if (status === 421) return networkFailure('hostRejected', detail);
  return networkFailure('failed', detail);
}

/** Returns the error code for an unexpected HTTP status. Outages and rate limits are retryable. */
export const errorCodeOfStatus = (status: number): 'NO_ANSWER' | 'BAD_REPLY' =>
  status >= 500 || status === 408 || status === 429 ? 'NO_ANSWER' : 'BAD_REPLY';

const HTML_PAGE_PATTERN = /^\s*<(!doctype|!--|\?xml|html|head|body|meta|script|title)/i;
const PAGE_PREFIX_BYTES = 256;

/**
 * Detects an HTML page in a 200 response, which captive portals, firewalls and web application
 * hosts return instead of the file. Returns null if the body may be the file. The body is checked
 * as well as the content type, because some servers label every file as HTML.
 */
export function classifyBody(
  type: string | null | undefined,
  body: Uint8Array,
): NetworkFailure | null {
  if (!/html/i.test(type ?? '')) return null;
  const prefix = new TextDecoder().decode(body.subarray(0, PAGE_PREFIX_BYTES));
  return HTML_PAGE_PATTERN.test(prefix) ? networkFailure('webPage') : null;
}
