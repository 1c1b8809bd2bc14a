import { anyCharacter } from '@cairn/test/support/any-character';
import { encodeHeaders } from '@cairn/test/support/memory';
import * as fc from 'fast-check';
import { headers as createHeaders } from 'nats';
import { MsgHdrsImpl } from 'nats/lib/nats-base-client/headers.js';
import { expect, test } from 'vitest';
import { headerBytesOf, ReceivedMessage } from '../../src/bus/headers.ts';

const headersIn = (block: Uint8Array) =>
  new ReceivedMessage({ subject: 'a', payload: new Uint8Array(0), reply: null }, block);

test('header sizes are counted as NATS counts them', () => {
  expect(headerBytesOf(undefined)).toBe(0);
  expect(headerBytesOf({ a: 'ü' })).toBe(
    new TextEncoder().encode('NATS/1.0\r\na: ü\r\n\r\n').length,
  );
});

test.each([
  ['', 'x'],
  ['a b', 'x'],
  ['a:', 'x'],
  ['ä', 'x'],
  ['a', 'x\r\ny'],
  ['a', 'x\n'],
])('the name %j with the value %j cannot be a header', (name, value) => {
  expect(() => headerBytesOf({ [name]: value })).toThrow(RangeError);
});

/** The header names that a well-behaved sender may use. */
const name = fc.oneof(
  fc.constantFrom('Nats-Msg-Id', 'nats-msg-id', 'Status', 'Cairn-Wait-Ms', 'a', 'A', 'b'),
  fc.stringMatching(/^[!-9;-~]{1,8}$/),
);
const value = fc.string({ unit: 'grapheme', maxLength: 12 }).filter((text) => !/[\r\n]/.test(text));
const lines = fc.array(fc.tuple(name, value), { maxLength: 8 });
const status = fc.constantFrom('', ' 503', ' 100 Idle Heartbeat', ' 404 No Messages');

function blockOf(statusText: string, pairs: readonly (readonly [string, string])[]): Uint8Array {
  const text = pairs.map(([each, text]) => `${each}: ${text}\r\n`).join('');
  return new TextEncoder().encode(`NATS/1.0${statusText}\r\n${text}\r\n`);
}

test('a header block is parsed as the nats library parses it', async () => {
  await fc.assert(
    fc.property(status, lines, (statusText, pairs) => {
      const block = blockOf(statusText, pairs);
      const ours = headersIn(block);
      const theirs = MsgHdrsImpl.decode(block);
      for (const [each] of [...pairs, ['Absent', ''] as const]) {
        const expected = theirs.has(each) ? theirs.get(each) : undefined;
        if (each !== 'Status') expect(ours.header(each)).toBe(expected);
      }
      const code = theirs.code === 0 ? undefined : String(theirs.code);
      expect(ours.header('Status')).toBe(theirs.has('Status') ? theirs.get('Status') : code);
    }),
    { numRuns: 2_000 },
  );
});

test('headers are encoded as the nats library encodes them', async () => {
  const record = fc.dictionary(fc.stringMatching(/^[A-Za-z-]{1,8}$/), value, {
    noNullPrototype: true,
  });
  await fc.assert(
    fc.property(record, (headers) => {
      const theirs = createHeaders();
      for (const [each, text] of Object.entries(headers)) theirs.set(each, text);
      const isEmpty = Object.keys(headers).length === 0;
      const written = encodeHeaders(headers);
      expect(written?.length ?? 0).toBe(headerBytesOf(headers));
      const read = headersIn(written ?? new Uint8Array(0));
      for (const each of Object.keys(headers)) expect(read.header(each)).toBe(theirs.get(each));
      expect(written === null).toBe(isEmpty);
    }),
  );
});

test('any bytes can be parsed, and names are matched only at the start of a line', async () => {
  const piece = fc.oneof(
    fc.constantFrom('\r\n', '\r', '\n', ':', ' ', 'NATS/1.0', 'Status', 'Nats-Msg-Id', '503'),
    fc.string({ unit: anyCharacter, maxLength: 4 }),
  );
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 30 }), (pieces) => {
      const text = pieces.join('');
      const found = headersIn(Buffer.from(text)).header('Nats-Msg-Id');
      expect(found !== undefined).toBe(text.includes('\r\nNats-Msg-Id:'));
      expect(found ?? '').not.toContain('\r\n');
    }),
    { numRuns: 2_000 },
  );
});

test('invalid UTF-8 bytes do not disappear from a value', () => {
  const block = Buffer.concat([
    Buffer.from('NATS/1.0\r\nNats-Msg-Id: a'),
    Buffer.of(0xff, 0xa0),
    Buffer.from('b\r\n\r\n'),
  ]);
  expect(headersIn(block).header('Nats-Msg-Id')).toBe('a\ufffd\ufffdb');
});
