/**
 * URL handling behind a reverse proxy that serves this API under a path prefix. Most proxies strip
 * the prefix, and some report it in `X-Forwarded-Prefix`. Links are relative unless the proxy
 * reports the prefix.
 */

/** Matches path segments that need no escaping in HTML. */
const prefixPattern = /^(\/[\w.~-]+)+$/;

/** Returns the path prefix without a trailing slash, or ''. Each proxy in a chain adds a part. */
export function forwardedPrefix(header: string | undefined): string {
  if (header === undefined) return '';
  const parts = header.split(',').map((part) => part.trim().replace(/\/+$/, ''));
  const prefix = parts.join('');
  return prefixPattern.test(prefix) ? prefix : '';
}

/** Strips the prefix if the proxy did not, and collapses leading slashes (nginx can send two). */
export function stripPrefix(target: string, prefix: string): string {
  const isBelow =
    prefix !== '' && target.startsWith(prefix) && /^([/?]|$)/.test(target.slice(prefix.length));
  const own = isBelow ? target.slice(prefix.length) : target;
  return own.startsWith('/') ? own.replace(/^\/{2,}/, '/') : isBelow ? `/${own}` : own;
}

export function rootFrom(path: string, prefix: string): string {
  if (prefix !== '') return `${prefix}/`;
  return '../'.repeat(path.split('/').length - 2);
}
