/** Serves the web console. At `/`, clients that do not accept HTML get a list of routes. */
import { createHash } from 'node:crypto';
import { gunzipSync } from 'node:zlib';
import type { ConsoleFile } from '@cairn/console';
import type { ServerEnvironment } from '@cairn/http';
import { forwardedPrefix, plainText, rejectWith, respond, rootFrom } from '@cairn/http';
import type { Context, Hono } from 'hono';
import { parseAccept } from 'hono/utils/accept';

/**
 * Behind `location /ledger { proxy_pass http://gateway/; }`, a browser can load the front page at
 * `/ledger`, where relative links resolve one level too high. Only the browser knows that URL, so
 * this script adds the trailing slash.
 */
const addSlashScript =
  'if(!location.pathname.endsWith("/"))location.replace(location.pathname+"/"+location.hash)';
const addSlashHash = createHash('sha256').update(addSlashScript).digest('base64');

/** The Content Security Policy blocks other origins, inline code and framing. */
const contentSecurityPolicy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  'img-src data:',
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ');
/** The front page allows `addSlashScript` as its only inline script. */
const frontPagePolicy = `${contentSecurityPolicy}; script-src-elem 'self' 'sha256-${addSlashHash}'`;

const immutableHeaders = { 'Cache-Control': 'public, max-age=31536000, immutable' };
/** The verifier is meant to be opened from disk. Its name stays the same across releases. */
const downloadHeaders = { 'Cache-Control': 'no-cache', 'Content-Disposition': 'attachment' };

const pagePaths = ['/', '/channels', '/channels/*'];
export const consolePaths: readonly string[] = [...pagePaths, '/console/:name'];

export function serveConsole(app: Hono<ServerEnvironment>, frontPage: string): void {
  for (const path of pagePaths) {
    app.get(path, async (context, next) => {
      if (prefersHtml(context.req.header('Accept'))) return pageResponse(context);
      return path === '/' ? plainText(frontPage) : next();
    });
  }
  app.get('/console/:name', async ({ req }) => {
    const { parts, verifier } = await import('@cairn/console');
    const name = req.param('name');
    const isCompressed = acceptsGzip(req.header('Accept-Encoding'));
    if (name === 'cairn-verifier.html')
      return partResponse(verifier, isCompressed, downloadHeaders);
    if (!Object.hasOwn(parts, name)) return rejectWith('NOT_FOUND');
    return partResponse(parts[name]!, isCompressed, immutableHeaders);
  });
}

async function pageResponse({ req }: Context): Promise<Response> {
  const { page } = await import('@cairn/console');
  const root = rootFrom(req.path, forwardedPrefix(req.header('X-Forwarded-Prefix')));
  const isFront = req.path === '/';
  const text = page
    .replaceAll('ROOT/', root)
    .replace('<!-- first -->', isFront ? `<script>${addSlashScript}</script>` : '');
  const headers = {
    'Content-Type': 'text/html; charset=utf-8',
    'Cache-Control': 'no-cache',
    Vary: 'Accept, X-Forwarded-Prefix',
    'Content-Security-Policy': isFront ? frontPagePolicy : contentSecurityPolicy,
    'Referrer-Policy': 'no-referrer',
  };
  return respond(text, headers);
}

function partResponse(
  { type, gzip }: ConsoleFile,
  isCompressed: boolean,
  fields: Readonly<Record<string, string>>,
): Response {
  const compressed = Buffer.from(gzip, 'base64');
  const headers = { 'Content-Type': type, Vary: 'Accept-Encoding', ...fields };
  return isCompressed
    ? respond(compressed, { ...headers, 'Content-Encoding': 'gzip' })
    : respond(gunzipSync(compressed), headers);
}

/**
 * Returns the q-value (0 to 1) of the first of `names` in the header, or 0 if none is listed
 * (RFC 9110, 12.5).
 */
function qValueOf(header: string, ...names: readonly string[]): number {
  const listed = parseAccept(header);
  const found = names.flatMap((name) => listed.filter(({ type }) => type.toLowerCase() === name));
  return found[0]?.q ?? 0;
}

/** Only browsers list HTML explicitly. A client that accepts any type gets plain text or JSON. */
export function prefersHtml(accept = ''): boolean {
  const html = qValueOf(accept, 'text/html');
  const others = ['text/plain', 'application/json'].map((type) => qValueOf(accept, type));
  return html > 0 && html >= Math.max(...others);
}

export function acceptsGzip(acceptEncoding = ''): boolean {
  const gzip = qValueOf(acceptEncoding, 'gzip', 'x-gzip', '*');
  return gzip > 0 && gzip >= qValueOf(acceptEncoding, 'identity');
}
