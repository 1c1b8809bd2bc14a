/**
 * Why something outside this process does not give what it is asked for: an archive, a NATS server, a witness, a download.
 *
 * Only this file tells the causes apart. Log, status, doctor, alerts and errors repeat its words, so none of them says that
 * a server is silent which refuses, or that a file is lost which nobody may read. It runs in browsers, too.
 */

/** Clauses for "... cannot be read: " and the like. They have few values, so a label of a metric may have them. */
const causes = {
  notListening: 'no process listens there',
  hostUnknown: 'the host name is unknown',
  hostUnresolved: 'the host name cannot be resolved now',
  noRoute: 'there is no route to the host',
  closed: 'the connection was closed at once',
  silent: 'the connection timed out',
  slow: 'the server takes the connection and does not answer in time',
  notTrusted: 'its certificate is not trusted',
  notSecure: 'the server does not speak TLS',
  redirected: 'the server redirects readers elsewhere',
  notAllowed: 'the server does not allow it',
  webPage: 'the server answers with a web page instead',
  missing: 'the server does not have it',
  damaged: 'the file there is damaged',
  noRanges: 'the server ignores ranges and sends whole files',
  cached: 'a cache answers instead of the server',
  unasked: 'the server finds files only without a query string, so a cache may have answered',
  failed: 'the server answers with an error',
  other: 'the connection failed',
} as const;

export type Cause = keyof typeof causes;

export interface Trouble {
  readonly cause: Cause;
  /** The clause for the cause, with what the server or the system has said. */
  readonly text: string;
}

/** `detail` follows the clause, with its own punctuation. */
export const trouble = (cause: Cause, detail = ''): Trouble => ({
  cause,
  text: `${causes[cause]}${detail}`,
});

/** Without details, which can name addresses. */
export const clauseOf = (cause: Cause): string => causes[cause];

const byCode: Readonly<Record<string, Cause>> = {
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

/** Codes of Node.js and OpenSSL for a certificate that cannot be verified. */
export const CERTIFICATE_CODES = /CERT|^UNABLE_TO_|^ERR_TLS_/;
const NO_TLS_CODES = /^ERR_SSL_(WRONG_VERSION|PACKET_LENGTH|HTTP_REQUEST)|^EPROTO$/;

interface Failure {
  readonly name?: unknown;
  readonly code?: unknown;
  readonly message?: unknown;
  readonly cause?: unknown;
}

/** Of a socket, of TLS, or of `fetch`, whose own message says only that it failed. */
export function troubleOf(error: unknown): Trouble {
  const { name, code, message, cause } = Object(error) as Failure;
  if (name === 'TimeoutError') return trouble('silent');
  if (typeof code !== 'string' && cause !== undefined) return troubleOf(cause);
  const text = String(message || code || error);
  if (typeof code !== 'string') return trouble('other', `: ${text}`);
  const known = byCode[code];
  if (known !== undefined) return trouble(known);
  if (CERTIFICATE_CODES.test(code)) return trouble('notTrusted', `: ${text}`);
  if (NO_TLS_CODES.test(code)) return trouble('notSecure');
  return trouble('other', `: ${text}`);
}

/** Of an answer whose status is neither 200 nor 206. `location`: where a redirect leads. */
export function troubleOfStatus(status: number, location?: string | null): Trouble {
  const said = ` (status ${status})`;
  if (status >= 300 && status < 400) {
    return trouble('redirected', location ? `, to ${location}${said}` : said);
  }
  if (status === 401 || status === 403) return trouble('notAllowed', said);
  if (status === 404 || status === 410) return trouble('missing', said);
  return trouble('failed', said);
}

const PAGE = /^\s*<(!doctype|!--|\?xml|html|head|body|meta|script|title)/i;
const PAGE_BEGINNING_BYTES = 256;

/**
 * Of an answer with the status 200; null if it may be the file. Portals, firewalls and hosts of web applications answer so
 * in place of a file. Its beginning is looked at, too, because some servers give the type of a page to every file.
 */
export function troubleOfBody(type: string | null | undefined, body: Uint8Array): Trouble | null {
  if (!/html/i.test(type ?? '')) return null;
  const beginning = new TextDecoder().decode(body.subarray(0, PAGE_BEGINNING_BYTES));
  return PAGE.test(beginning) ? trouble('webPage') : null;
}
