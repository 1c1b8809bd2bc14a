/**
 * Detects archive responses that were served by an HTTP cache. A cached response does not prove
 * that the archive still has the file.
 *
 * Each verification request has a fresh nonce in its query string, so a cache can
 * serve it only if the cache ignores query strings. Such a cache is detected in two ways:
 *   - The server echoes the nonce, as `cairn archive --serve` does, and the response has a
 *     different nonce. This is conclusive.
 *   - The response headers report a cache hit (RFC 9111 section 5.1, RFC 9211, or the headers of
 *     common caches).
 */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';

/** The query parameter for the nonce. Object stores ignore parameters that start with "x-". */
export const NONCE_PARAMETER = 'x-cairn-question';

/** HTTP response times have a resolution of one second. */
const DATE_RESOLUTION_S = 1;

interface SentNonce {
  readonly nonce: string;
  readonly sinceMs: number;
}

export class CacheEvidence {
  /** The latest nonce sent to each address. */
  readonly #sent = new Map<string, SentNonce>();
  /** The addresses whose server has sent the echo header, with or without a nonce in it. */
  readonly #repeating = new Set<string>();

  /**
   * Records a request, and returns a predicate that tells whether its response came from a cache.
   */
  begin(address: string, nonce: string): (response: IncomingMessage) => boolean {
    const before = this.#sent.get(address);
    const isFirst = before?.nonce !== nonce;
    const sent = isFirst ? { nonce, sinceMs: performance.now() } : before;
    this.#sent.set(address, sent);
    return ({ headers, statusCode = 0 }) => {
      const repeated = headers[NONCE_PARAMETER];
      if (repeated !== undefined) this.#repeating.add(address);
      // nginx echoes the whole query string, and usually omits the header in error responses.
      const isRepeating = this.#repeating.has(address) && statusCode < 300;
      if (isRepeating || repeated !== undefined) return parseEchoedNonce(repeated) !== nonce;
      const ageS = Number(headers.age ?? 0);
      if (ageS > (performance.now() - sent.sinceMs) / 1_000 + DATE_RESOLUTION_S) return true;
      // Check the cache headers only for the first request with a nonce. Later requests with the
      // same nonce may legitimately get a cached copy of the first response.
      return isFirst && reportsCacheHit(headers);
    };
  }
}

const parseEchoedNonce = (header: string | readonly string[] | undefined): string | undefined =>
  String(header).split('=').at(-1);

/**
 * Recognizes `X-Cache: HIT`, `CF-Cache-Status: HIT`, `Cache-Status: edge; hit`, and an `X-Varnish`
 * header that includes the id of an earlier request.
 */
function reportsCacheHit(headers: IncomingHttpHeaders): boolean {
  if (/^\d+ \d+$/.test(String(headers['x-varnish'] ?? ''))) return true;
  return Object.entries(headers).some(
    ([name, value]) =>
      name.includes('cache') &&
      name !== 'cache-control' &&
      /hit\b|\bstale|\bupdating/i.test(`${value}`),
  );
}
