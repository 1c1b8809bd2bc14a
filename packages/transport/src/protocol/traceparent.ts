/**
 * Parses the `traceparent` header (W3C Trace Context, level 1). Version 00 is parsed strictly,
 * later versions are parsed by their known prefix, and other values are ignored. Cairn creates no
 * spans, so it forwards the header unchanged.
 */

export interface Trace {
  readonly traceparent: string;
  readonly traceId: string;
  readonly spanId: string;
  readonly flags: string;
  /** Whether the trace's originator chose to record it. */
  readonly isSampled: boolean;
}

const TRACEPARENT_LENGTH_MAX = 256;
const pattern = /^([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})(-[\x21-\x7e]*)?$/;
const INVALID_VERSION = 'ff';

export function parseTraceparent(text: string | undefined): Trace | null {
  if (text === undefined || text.length > TRACEPARENT_LENGTH_MAX) return null;
  const [, version = '', traceId = '', spanId = '', flags = '', rest] = pattern.exec(text) ?? [];
  const isKnownForm = version !== '00' || rest === undefined;
  if (version === '' || version === INVALID_VERSION || !isKnownForm) return null;
  if (/^0+$/.test(traceId) || /^0+$/.test(spanId)) return null;
  const isSampled = (Number.parseInt(flags, 16) & 1) === 1;
  return { traceparent: text, traceId, spanId, flags, isSampled };
}

/** Returns `tracestate` for forwarding, or null if it is not a valid header value. */
export function tracestateOf(text: string | undefined): string | null {
  return text !== undefined && /^[\x20-\x7e]{1,512}$/.test(text) ? text : null;
}

/** Returns log fields with the OpenTelemetry names. */
export function traceFields({ traceId, spanId, flags }: Trace): Readonly<Record<string, string>> {
  return { trace_id: traceId, span_id: spanId, trace_flags: flags };
}
