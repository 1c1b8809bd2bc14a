/**
 * Forwards W3C Trace Context to the orderers. A request carries only one trace, so the other traces of
 * a shared frame are dropped. `waiting-queue.ts` decides when traced submissions share a frame.
 */
import { type HeaderRecord, headerNames, parseTraceparent, tracestateOf } from '@cairn/transport';
import { isTrace } from '../checks.ts';
import type { TraceHeaders } from '../options.ts';

export interface ForwardedTrace {
  readonly headers: HeaderRecord;
  readonly isSampled: boolean;
}

/** Drops invalid values, which an orderer would ignore, so that they cannot fail a shared frame. */
export function parseTrace(given: TraceHeaders | undefined): ForwardedTrace | null {
  const trace = isTrace(given) ? parseTraceparent(given.traceparent) : null;
  if (trace === null) return null;
  const state = typeof given?.tracestate === 'string' ? tracestateOf(given.tracestate) : null;
  const headers = {
    [headerNames.traceparent]: trace.traceparent,
    ...(state !== null && { [headerNames.tracestate]: state }),
  };
  return { headers, isSampled: trace.isSampled };
}

/** Returns the first sampled trace of a frame, or else its first trace. */
export function chooseTrace(
  members: readonly { readonly trace: ForwardedTrace | null }[],
): ForwardedTrace | null {
  let first: ForwardedTrace | null = null;
  for (const { trace } of members) {
    if (trace?.isSampled) return trace;
    first ??= trace;
  }
  return first;
}
