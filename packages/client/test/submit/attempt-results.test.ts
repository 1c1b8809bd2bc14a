import type { BusMessage } from '@cairn/transport';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { ChannelPin } from '../../src/pin.ts';
import { resultsIn } from '../../src/submit/attempt-results.ts';
import { CHANNEL_ID, receiptOf, rejectionOf } from '../support/scripted-orderer.ts';

function message(text: string, headers: Record<string, string> = {}): BusMessage {
  const payload = new TextEncoder().encode(text);
  return { subject: 's', payload, reply: null, header: (name) => headers[name] };
}

const lines = (...values: object[]) =>
  message(values.map((value) => JSON.stringify(value)).join('\n'));
const pinned = () => new ChannelPin('demo', CHANNEL_ID);

describe('parsing the reply to a batch frame', () => {
  test('every reply yields one result per transaction, in order', async () => {
    const line = fc.oneof(
      fc.constantFrom('a', 'b', 'c').map((id) => JSON.stringify(receiptOf(id))),
      fc.constant(JSON.stringify(rejectionOf('NOT_LEADER'))),
      fc.json(),
      fc.string(),
    );
    const reply = fc.array(line, { maxLength: 5 }).map((texts) => texts.join('\n'));
    const headers = fc.constantFrom({}, { 'Nats-Service-Error-Code': '503' });
    const ids = fc.subarray(['a', 'b', 'c'], { minLength: 1 });
    await fc.assert(
      fc.property(ids, reply, headers, (wanted, text, marks) => {
        const results = resultsIn(pinned(), wanted, message(text, marks));
        expect(results).toHaveLength(wanted.length);
        for (const [index, result] of results.entries()) {
          if (result.kind === 'receipt') expect(result.receipt.id).toBe(wanted[index]);
        }
      }),
    );
  });

  const rangesReply = (ranges: readonly object[], channelId = CHANNEL_ID) =>
    lines({ status: 200, channel: 'demo', channelId, ranges });

  test('one range of receipts covers several consecutive transactions', () => {
    const { block, blockHash } = receiptOf('a');
    const { status, error } = rejectionOf('ID_CONFLICT');
    const timestampMs = 1_766_530_800_000;
    const reply = rangesReply([
      { count: 2, id: 'a', block, index: 7, blockHash, timestampMs, duplicate: false },
      { count: 1, id: 'c', status, error },
    ]);
    const about = { channelId: CHANNEL_ID, channel: 'demo' };
    const position = { ...about, block, blockHash, timestampMs, duplicate: false };
    expect(resultsIn(pinned(), ['a', 'b', 'c'], reply)).toEqual([
      { kind: 'receipt', receipt: { status: 200, id: 'a', index: 7, ...position } },
      { kind: 'receipt', receipt: { status: 200, id: 'b', index: 8, ...position } },
      { kind: 'rejection', rejection: expect.objectContaining({ id: 'c', status: 409, error }) },
    ]);
  });

  test('a reply from a release 0.4 orderer has no timestamp', () => {
    const { block, index, blockHash, duplicate } = receiptOf('a');
    const reply = rangesReply([{ count: 2, id: 'a', block, index, blockHash, duplicate }]);
    for (const result of resultsIn(pinned(), ['a', 'b'], reply)) {
      expect(result.kind === 'receipt' && 'timestampMs' in result.receipt).toBe(false);
    }
  });

  test.each([
    ['too few transactions', [{ count: 1 }]],
    ['too many transactions', [{ count: 3 }]],
    ['more transactions than a frame can hold', [{ count: 1e9 }]],
    ['an invalid count', [{ count: -1 }, { count: 3 }]],
    ['nothing where a range should be', [null]],
    ['other transactions', [{ count: 2, id: 'x' }]],
  ])('ranges with %s are rejected', (_, given) => {
    const { block, blockHash } = receiptOf('a');
    const ranges = given.map((each) =>
      each === null ? null : { id: 'a', block, index: 0, blockHash, duplicate: false, ...each },
    );
    const results = resultsIn(pinned(), ['a', 'b'], rangesReply(ranges as object[]));
    expect(results.map(({ kind }) => kind)).toEqual(['silence', 'silence']);
  });

  test('receipts from another ledger with the same name do not resolve any submission', () => {
    const { block, blockHash } = receiptOf('a');
    const range = { count: 1, id: 'a', block, index: 0, blockHash, duplicate: false };
    const [result] = resultsIn(pinned(), ['a'], rangesReply([range], '12'.repeat(32)));
    expect(result).toMatchObject({
      kind: 'rejection',
      rejection: { error: { code: 'CHANNEL_MISMATCH' } },
    });
  });

  test('a trailing newline does not count as an extra line', () => {
    const results = resultsIn(pinned(), ['a'], message(`${JSON.stringify(receiptOf('a'))}\n`));
    expect(results).toEqual([{ kind: 'receipt', receipt: receiptOf('a') }]);
  });

  test('receipts in the wrong order are rejected', () => {
    const results = resultsIn(pinned(), ['a', 'b'], lines(receiptOf('b'), receiptOf('a')));
    expect(results.map(({ kind }) => kind)).toEqual(['silence', 'silence']);
  });

  test('a receipt from another channel is rejected, and its channel id is not pinned', () => {
    const pin = new ChannelPin('demo', null);
    const reply = lines(receiptOf('a', { channel: 'audit', channelId: '12'.repeat(32) }));
    expect(resultsIn(pin, ['a'], reply)[0]!.kind).toBe('silence');
    expect(pin.channelId).toBe(null);
  });

  test('a rejection for a different id does not resolve any submission', () => {
    const other = { ...rejectionOf('TRANSACTION_TOO_LARGE'), id: 'b' };
    expect(resultsIn(pinned(), ['a'], lines(other))[0]!.kind).toBe('silence');
  });

  test('a rejection without an id leaves open whether an earlier request ordered the transaction', () => {
    const rejected = rejectionOf('NOT_LEADER');
    const { status, error } = rejected;
    for (const reply of [lines(rejected), rangesReply([{ count: 1, status, error }])]) {
      expect(resultsIn(pinned(), ['a'], reply)[0]!.kind).toBe('obstacle');
    }
    expect(resultsIn(pinned(), ['a'], lines({ ...rejected, id: 'a' }))[0]!.kind).toBe('rejection');
  });

  test('a reply with a missing line counts as no reply for all its transactions', () => {
    const results = resultsIn(pinned(), ['a', 'b'], lines(receiptOf('a')));
    expect(results.map(({ kind }) => kind)).toEqual(['silence', 'silence']);
  });

  test('a binary reply counts as no reply', () => {
    const reply = { ...message(''), payload: Uint8Array.of(0xff, 0xfe) };
    expect(resultsIn(pinned(), ['a'], reply)[0]!.kind).toBe('silence');
  });

  test('a receipt with a negative block number counts as no reply', () => {
    expect(resultsIn(pinned(), ['a'], lines(receiptOf('a', { block: -1 })))[0]!.kind).toBe(
      'silence',
    );
  });
});
