/** Content negotiation with `Accept` and `Accept-Encoding` (RFC 9110, 12.5). */
import { parseAccept } from 'hono/utils/accept';

/**
 * Returns the q-value (0 to 1) of the first of `names` in the header, or null if none is listed.
 */
function weightOf(header: string, ...names: readonly string[]): number | null {
  const listed = parseAccept(header);
  for (const name of names) {
    const found = listed.find(({ type }) => type.toLowerCase() === name);
    if (found !== undefined) return found.q;
  }
  return null;
}

/** Only browsers list HTML explicitly. A client that accepts any type gets plain text or JSON. */
export function prefersHtml(accept = ''): boolean {
  const html = weightOf(accept, 'text/html') ?? 0;
  const others = ['text/plain', 'application/json'].map((type) => weightOf(accept, type) ?? 0);
  return html > 0 && html >= Math.max(...others);
}

export function acceptsGzip(acceptEncoding = ''): boolean {
  const gzip = weightOf(acceptEncoding, 'gzip', 'x-gzip', '*') ?? 0;
  return gzip > 0 && gzip >= (weightOf(acceptEncoding, 'identity') ?? 0);
}
