/**
 * HTTP caching for blocks and tiles. Although they are normally immutable, caches must revalidate
 * them on each use: `cairn recover` can replace the last blocks of a channel, and a channel can be
 * re-created with the same name.
 */
import { type HeaderFields, rejectWith, respond } from './replies.ts';

interface RequestHeaders {
  header(name: string): string | undefined;
}

/** Returns true if a shared cache must not serve the response to other users (RFC 9111, 3.5). */
export function isPersonal({ header }: RequestHeaders): boolean {
  return header('Authorization') !== undefined || header('Cookie') !== undefined;
}

/** Shared caches do not store responses to authenticated requests unless they are `public`. */
export const revalidationHeaders = (tag: string): HeaderFields => ({
  ETag: tag,
  'Cache-Control': 'no-cache',
  Vary: 'Accept',
});

/** Returns a 304 response if the client already has this ETag, and null otherwise. */
export function notModifiedResponse({ header }: RequestHeaders, tag: string): Response | null {
  if (!hasTag(header('If-None-Match'), tag)) return null;
  return respond(null, revalidationHeaders(tag), 304);
}

/** Ignores the suffix that Apache adds when it compresses a response. */
const parseTags = (header: string): string[] =>
  header.split(',').map((each) => each.trim().replace(/-(gzip|br)(?="$)/, ''));

/** Uses weak comparison (RFC 9110, 13.1.2). */
export function hasTag(ifNoneMatch: string | undefined, tag: string): boolean {
  if (ifNoneMatch === undefined) return false;
  return parseTags(ifNoneMatch).some((each) => [tag, `W/${tag}`, '*'].includes(each));
}

/**
 * Replaces the response to a read with 412 unless `ifMatch` lists its ETag. Uses strong comparison,
 * and takes precedence over a 304 but not over an error (RFC 9110, 13.1.1 and 13.2).
 */
export async function applyIfMatch(ifMatch: string, response: Response): Promise<Response> {
  const tag = response.headers.get('ETag');
  const isMatch = parseTags(ifMatch).some((each) => each === '*' || each === tag);
  if (isMatch || !(response.ok || response.status === 304)) return response;
  await response.body?.cancel();
  return rejectWith('PRECONDITION_FAILED');
}
