import { describe, expect, test } from 'vitest';
import { parseTraceparent, traceFields, tracestateOf } from '../../src/protocol/traceparent.ts';

const TRACE_ID = '4bf92f3577b34da6a3ce929d0e0e4736';
const SPAN_ID = '00f067aa0ba902b7';
const GOOD = `00-${TRACE_ID}-${SPAN_ID}-01`;

describe('traceparent', () => {
  test('is parsed into trace, span and flags', () => {
    const trace = parseTraceparent(GOOD)!;
    expect(trace).toEqual({
      traceparent: GOOD,
      traceId: TRACE_ID,
      spanId: SPAN_ID,
      flags: '01',
      isSampled: true,
    });
    expect(traceFields(trace)).toEqual({
      trace_id: TRACE_ID,
      span_id: SPAN_ID,
      trace_flags: '01',
    });
  });

  test('is sampled if and only if the lowest flag bit is set', () => {
    const sampled = (flags: string) =>
      parseTraceparent(`00-${TRACE_ID}-${SPAN_ID}-${flags}`)?.isSampled;
    expect(['00', '01', '02', '03', 'ff'].map(sampled)).toEqual([false, true, false, true, true]);
  });

  test('of a later version is parsed as far as its fields are known', () => {
    expect(parseTraceparent(`cc-${TRACE_ID}-${SPAN_ID}-01-what-comes`)?.traceId).toBe(TRACE_ID);
    expect(parseTraceparent(`cc-${TRACE_ID}-${SPAN_ID}-01`)?.spanId).toBe(SPAN_ID);
  });

  test.each([
    undefined,
    '',
    'hello',
    `ff-${TRACE_ID}-${SPAN_ID}-01`,
    `00-${'0'.repeat(32)}-${SPAN_ID}-01`,
    `00-${TRACE_ID}-${'0'.repeat(16)}-01`,
    GOOD.toUpperCase(),
    GOOD.slice(0, -1),
    `${GOOD}-more`,
    `${GOOD} `,
    `cc-${TRACE_ID}-${SPAN_ID}-01more`,
    `cc-${TRACE_ID}-${SPAN_ID}-01-${'x'.repeat(300)}`,
    `00-${TRACE_ID}-${SPAN_ID}-0g`,
  ])('that is invalid is ignored: %j', (text) => {
    expect(parseTraceparent(text)).toBeNull();
  });

  test('has a tracestate that is forwarded only if it is a valid header', () => {
    expect(tracestateOf('rojo=00f067aa0ba902b7,congo=t61rcWkgMzE')).toMatch(/^rojo/);
    expect(tracestateOf(undefined)).toBeNull();
    expect(tracestateOf('a=b\r\nCairn-Author: me')).toBeNull();
    expect(tracestateOf('x'.repeat(513))).toBeNull();
  });
});
