import {
  encodeBodyTransaction,
  idAt,
  parseTxId,
  scanBody,
  transactionAt,
  utf8,
} from '@cairn/ledger';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decodeBatch, encodeBatch } from '../../src/index.ts';

const encoded = (id: string, payload: string): Uint8Array =>
  encodeBodyTransaction({ id: parseTxId(id), payload: utf8(payload) });

const payloads = fc.array(fc.uint8Array({ minLength: 1, maxLength: 300 }), {
  minLength: 1,
  maxLength: 20,
});

function frame(count: number, ...parts: Uint8Array[]): Uint8Array {
  const head = Buffer.alloc(5);
  head[0] = 1;
  head.writeUInt32BE(count, 1);
  return Uint8Array.from(Buffer.concat([head, ...parts]));
}

describe('a batch frame', () => {
  const two = [encoded('a', 'x'), encoded('b', 'y')];

  test('holds exactly its transactions, encoded like a block body', async () => {
    await fc.assert(
      fc.property(payloads, (items) => {
        const members = items.map((payload, index) => {
          const transaction = { id: parseTxId(`t${index}`), payload };
          return { transaction, bodyBytes: encodeBodyTransaction(transaction).length };
        });
        const frame = encodeBatch(members);
        expect(frame[0]).toBe(1);
        const body = scanBody(frame, 5, frame.length, items.length);
        if ('code' in body) throw body;
        for (const [index, payload] of items.entries()) {
          expect(idAt(body, index)).toBe(`t${index}`);
          expect(transactionAt(body, index).payload).toEqual(payload);
        }
      }),
    );
  });

  test('lists the required ids before the transactions if it is atomic', () => {
    const members = ['a', 'b'].map((id, at) => ({
      transaction: { id: parseTxId(id), payload: utf8('xy'[at]!) },
      bodyBytes: two[at]!.length,
    }));
    const bytes = frame(2, Uint8Array.of(0, 3), utf8('k@1'), ...two).with(0, 2);
    expect(encodeBatch(members, [null, 'k@1'])).toEqual(bytes);
    const bounds = Uint32Array.of(10, 10 + two[0]!.length, bytes.length);
    expect(decodeBatch(bytes)).toEqual({ bytes, bounds, requiredIds: [null, 'k@1'] });
  });

  test('decodes to its transactions', () => {
    const bytes = frame(2, ...two);
    expect(decodeBatch(bytes)).toEqual({
      bytes,
      bounds: Uint32Array.of(5, 5 + two[0]!.length, bytes.length),
    });
  });

  test.each<[string, Uint8Array, string]>([
    ['nothing', new Uint8Array(0), 'MALFORMED_REQUEST'],
    ['no transaction', frame(0), 'MALFORMED_REQUEST'],
    ['another version', frame(2, ...two).with(0, 3), 'MALFORMED_REQUEST'],
    ['an atomic version but no count', Uint8Array.of(2), 'MALFORMED_BATCH'],
    ['a truncated required id', frame(1, Uint8Array.of(9, 97)).with(0, 2), 'MALFORMED_BATCH'],
    [
      'an invalid required id',
      frame(1, Uint8Array.of(1, 32), two[0]!).with(0, 2),
      'MALFORMED_BATCH',
    ],
    [
      'too few required ids',
      frame(2, ...two)
        .with(0, 2)
        .subarray(0, 6),
      'MALFORMED_BATCH',
    ],
    ['a wrong count', frame(3, ...two), 'MALFORMED_REQUEST'],
    ['bytes after it', frame(2, ...two, Uint8Array.of(0)), 'MALFORMED_REQUEST'],
    ['a missing byte', frame(2, ...two).subarray(0, -1), 'MALFORMED_REQUEST'],
    ['no zero after a length', frame(2, ...two).with(9, 1), 'MALFORMED_REQUEST'],
    [
      'a length beyond everything',
      frame(1, Uint8Array.of(255, 255, 255, 255, 0)),
      'MALFORMED_REQUEST',
    ],
    ['too many transactions', frame(2_001), 'BATCH_TOO_LARGE'],
    ['too many bytes', frame(1, new Uint8Array(512 * 1024)), 'BATCH_TOO_LARGE'],
  ])('of %s is rejected', (_, bytes, code) => {
    expect(decodeBatch(bytes)).toMatchObject({ code });
  });

  test('decoded from arbitrary bytes covers them exactly, or is rejected', async () => {
    const parts = fc.array(fc.uint8Array({ maxLength: 12 }), { maxLength: 4 });
    await fc.assert(
      fc.property(fc.nat(5), parts, (count, list) => {
        const read = decodeBatch(frame(count, ...list));
        if ('code' in read) return;
        const view = new DataView(read.bytes.buffer);
        let at = 5;
        for (const start of read.bounds.subarray(0, -1)) {
          expect(start).toBe(at);
          at += 5 + view.getUint32(at);
        }
        expect(at).toBe(read.bytes.length);
        expect(read.bounds.at(-1)).toBe(at);
      }),
      { numRuns: 2_000 },
    );
  });
});
