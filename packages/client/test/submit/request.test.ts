import { parseTxId, utf8 } from '@cairn/ledger';
import { headerNames, subjectsOf } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { type Pending, pendingOf } from '../../src/submit/pending.ts';
import { frameLimits, requestOf } from '../../src/submit/request.ts';

const pending = (id: string, payload: Uint8Array): Pending =>
  pendingOf({ id: parseTxId(id), payload }, 0, () => {});

describe('a batch frame', () => {
  test('stays within a smaller than usual max_payload', () => {
    expect(frameLimits(1024 * 1024)).toEqual({
      bodyBytesMax: 512 * 1024 - 5,
      transactionsMax: 2_000,
    });
    expect(frameLimits(64 * 1024)).toEqual({ bodyBytesMax: 60 * 1024 - 5, transactionsMax: 118 });
  });
});

describe('the request', () => {
  const context = { subjects: subjectsOf(), pin: { channel: 'demo', channelId: null } };

  test('includes the channel id once it is known', () => {
    const limits = { bodyBytesMax: 1_000, timeoutMs: 9, sentWithinMs: null };
    const channelId = 'ab'.repeat(32);
    const members = [pending('a', utf8('x'))];
    const { headers } = requestOf(
      { ...context, pin: { channel: 'demo', channelId } },
      members,
      limits,
      null,
    );
    expect(headers[headerNames.channelId]).toBe(channelId);
    const before = requestOf(context, members, limits, null);
    expect(before.headers).not.toHaveProperty(headerNames.channelId);
  });

  test('has a timeout of at least one millisecond', () => {
    const limits = { bodyBytesMax: 1_000, timeoutMs: -3.2, sentWithinMs: null };
    const { headers } = requestOf(context, [pending('a', utf8('x'))], limits, null);
    expect(headers[headerNames.timeoutMs]).toBe('1');
  });

  test('never has a longer timeout than orderers accept', () => {
    const limits = { bodyBytesMax: 1_000, timeoutMs: Number.MAX_VALUE, sentWithinMs: null };
    const { headers } = requestOf(context, [pending('a', utf8('x'))], limits, null);
    expect(headers[headerNames.timeoutMs]).toBe('600000');
  });

  test('keeps a large payload intact if the caller reuses its buffer', () => {
    const limits = { bodyBytesMax: 1_000, timeoutMs: 9, sentWithinMs: null };
    const buffer = new Uint8Array(2_000).fill(1);
    const { payload } = requestOf(context, [pending('large', buffer)], limits, null);
    buffer.fill(2);
    expect(payload).toEqual(new Uint8Array(2_000).fill(1));
  });

  test('of a signed transaction on the submit subject carries author and signature', () => {
    const transaction = {
      id: parseTxId('large'),
      payload: new Uint8Array(2_000),
      author: new Uint8Array(32),
      signature: new Uint8Array(64).fill(0xab),
    };
    const members = [pendingOf(transaction, 0, () => {})];
    const limits = { bodyBytesMax: 1_000, timeoutMs: 9, sentWithinMs: null };
    const { subject, headers } = requestOf(context, members, limits, null);
    expect(subject).toBe('cairn.demo.submit');
    const named = requestOf(context, members, limits, 'orderer2');
    expect(named.subject).toBe('cairn.demo.submit.orderer2');
    expect(headers).toMatchObject({ 'Nats-Msg-Id': 'large', 'Cairn-Signature': 'ab'.repeat(64) });
    expect(headers[headerNames.author]).toMatch(/^U[A-Z2-7]{55}$/);
  });
});
