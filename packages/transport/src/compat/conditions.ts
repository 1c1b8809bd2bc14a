/**
 * Recognizes the names of conditions and filters in query parameters and headers. A request with a
 * condition or filter that its endpoint does not apply must be rejected, because a successful reply
 * would mislead the caller. Other unknown names are ignored, because clients and proxies add their
 * own.
 */

const PREFIX = 'if|expect|expected|filter|where|min|max|first|last|created|only|page|per';
const SUFFIX = 'block|number|version|time|timestamp|date|ms|at|id|key|by|order|size|s|[gl]te?|eq';

/**
 * Returns a predicate that matches any of the patterns in any case, with any punctuation, and with
 * common qualifiers. For example, `since` also matches `SINCE`, `since_ms` and `filter[since]`.
 */
function createNameMatcher(...patterns: readonly string[]): (name: string) => boolean {
  const pattern = new RegExp(`^(${PREFIX})?(${patterns.join('|')})(${SUFFIX}){0,2}$`);
  return (name) => pattern.test(name.toLowerCase().replaceAll(/[^a-z\d]/g, ''));
}

/**
 * Matches the names of the conditions and filters that Cairn's own APIs define. An endpoint must
 * apply or reject each of them, and never ignore one.
 */
export const isConditionName = createNameMatcher(
  'from|to|since|until|after|before|start|stop|end|limit|reverse',
  'newest|oldest|key|id|(tx|transaction|event|channel)id|idempotency',
  'expect(ed)?|if(none)?match|ifversion|settledby|certified|dryrun',
);

/** Matches further names that a caller might use to make a write conditional. */
export const isVersionName = createNameMatcher(
  '(current|previous|prev|base)?(version|revision)',
  '(if|expect(ed)?)(height|seq(uence)?|(not)?exists|absent)',
);

/** Matches further names that a caller might use to filter, sort or page a list. */
export const isListOptionName = createNameMatcher(
  'date|offset|skip|count|page|cursor|kind|prefix|author|block',
  'version|channel|filter|latest|last|order|sort|direction|reversed?',
  'desc(ending)?|backwards?|timestamp[gl]te?',
  'type|writer|where|search|asof|atblock|tail|top|take|max|size',
);

/** Excludes names that have other uses as headers, such as `From`, `X-Key` and `X-Version`. */
const isConditionInAnyHeader = createNameMatcher('after|since|until|expected|ifversion|dryrun');

/** Returns true for a condition or filter in a header, including those of NATS JetStream. */
export function isConditionHeader(name: string): boolean {
  const [, own, rest = ''] = /^(?:x[-_])?(cairn[-_]?)?(.*)/i.exec(name) ?? [];
  if (own !== undefined) return isConditionName(rest) || isVersionName(rest);
  return isConditionInAnyHeader(rest) || /^nats-expected-/i.test(rest);
}

/** Matches the spellings of the headers that carry a transaction id over HTTP and over NATS. */
export const isIdHeader = createNameMatcher('x?idempotencykey', 'natsmsgid');
