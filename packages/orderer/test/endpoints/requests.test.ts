/** Tests the strict parsing of deliver requests and headers. */

import { utf8 } from '@cairn/ledger';
import { timeoutMsOf, waitMsOf } from '@cairn/transport';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { rangeOf, readDeliverRequest } from '../../src/read/deliver.ts';

describe('a deliver request', () => {
  const readBytes = (bytes: Uint8Array) => {
    const request = readDeliverRequest(bytes);
    return request === null ? null : rangeOf(request, 10);
  };
  const read = (json: unknown) => readBytes(utf8(JSON.stringify(json)));

  test.each<[unknown, { start: number; stop: number | null }]>([
    [{ start: 'oldest' }, { start: 0, stop: null }],
    [{ start: 'newest' }, { start: 9, stop: null }],
    [{ start: 'next' }, { start: 10, stop: null }],
    [
      { start: 3, stop: 'newest' },
      { start: 3, stop: 9 },
    ],
    [
      { start: 3, stop: 3 },
      { start: 3, stop: 3 },
    ],
    [
      { start: 99, stop: 100 },
      { start: 99, stop: 100 },
    ],
  ])('%j is parsed as a range', (json, range) => {
    expect(read(json)).toEqual({ ...range, content: 'block' });
  });

  test.each<[unknown]>([
    [{}],
    [null],
    [[]],
    [{ start: -1 }],
    [{ start: 1.5 }],
    [{ start: 2 ** 53 }],
    [{ start: '3' }],
    [{ start: 5, stop: 4 }],
    [{ start: 'next', stop: 'newest' }],
    [{ start: 0, content: 'all' }],
    [{ start: 0, more: true }],
  ])('%j is rejected', (json) => {
    expect(read(json)).toBeNull();
  });

  test('with arbitrary bytes is either parsed as a range or rejected', async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.uint8Array(), fc.json().map(utf8)), (bytes) => {
        expect(() => readBytes(bytes)).not.toThrow();
      }),
    );
  });
});

describe('milliseconds in a header', () => {
  const headers = (text: string | undefined) => ({ header: () => text });

  test.each<[string | undefined, number | null]>([
    [undefined, 10_000],
    ['', 10_000],
    ['0', 0],
    ['1500', 1_500],
    ['999999999', 600_000],
    ['9'.repeat(400), 600_000],
    ['-1', null],
    ['1.5', null],
    ['1e3', null],
    [' 5', null],
    ['0x10', null],
  ])('%j is parsed as %j', (text, expected) => {
    expect(timeoutMsOf(headers(text))).toBe(expected);
  });

  test('a wait time is capped at ten seconds', () => {
    expect(waitMsOf(headers('999999'))).toBe(10_000);
  });
});
