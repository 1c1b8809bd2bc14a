/** Content negotiation with `Accept` and `Accept-Encoding` (RFC 9110, 12.5). */
import { parseAccept } from 'hono/utils/accept';

/** Returns the q-value (0 to 1) of the first of `names` in the header, or 0 if none is listed. */
function weightOf(header: string, ...names: readonly string[]): number {
  const listed = parseAccept(header);
  const found = names.flatMap((name) => listed.filter(({ type }) => type.toLowerCase() === name));
  return found[0]?.q ?? 0;
}

/** Only browsers list HTML explicitly. A client that accepts any type gets plain text or JSON. */
export function prefersHtml(accept = ''): boolean {
  const html = weightOf(accept, 'text/html');
  const others = ['text/plain', 'application/json'].map((type) => weightOf(accept, type));
  return html > 0 && html >= Math.max(...others);
}

export function acceptsGzip(acceptEncoding = ''): boolean {
  const gzip = weightOf(acceptEncoding, 'gzip', 'x-gzip', '*');
  return gzip > 0 && gzip >= weightOf(acceptEncoding, 'identity');
}
