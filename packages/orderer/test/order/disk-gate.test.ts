import { type MemberId, type Message, type Term, toIndex } from '@cairn/raft';
import { describe, expect, test } from 'vitest';
import { Replica } from '../../src/order/replica.ts';
import type { ChannelRecord } from '../../src/state/channel-record.ts';

/** Creates a replica whose writes and messages are only counted. */
function replica(send: (message: Message) => void) {
  const channel = { raft: { commit: 1 }, link: { send }, host: { write: () => {} } };
  const copy = new Replica(channel as unknown as ChannelRecord);
  const issue = (seq: number) =>
    copy.write({ seq, hard: null, truncateFrom: toIndex(0), entries: [] });
  return { copy, issue };
}

function grant(to: number): Message {
  const type = 'voteResponse' as const;
  const [from, receiver, term] = [1 as MemberId, to as MemberId, 1 as Term];
  return { type, from, to: receiver, term, pre: false, granted: true };
}

describe('the gate that holds messages until earlier writes are durable', () => {
  test('releases messages in order, once all earlier writes are on disk', () => {
    const sent: number[] = [];
    const { copy, issue } = replica(({ to }) => sent.push(to));
    copy.sendAfterWrite([grant(1)]);
    expect(sent, 'nothing was issued').toEqual([1]);
    issue(1);
    copy.sendAfterWrite([grant(2)]);
    issue(2);
    copy.sendAfterWrite([grant(3), grant(4)]);
    copy.persisted(1, null);
    expect(sent, 'on disk, but the one who counts it was not told').toEqual([1]);
    copy.release();
    expect(sent).toEqual([1, 2]);
    copy.sendAfterWrite([grant(5)]);
    copy.persisted(2, null);
    copy.release();
    expect(sent).toEqual([1, 2, 3, 4, 5]);
  });

  test('rejects decreasing sequence numbers', () => {
    const { copy, issue } = replica(() => {});
    issue(2);
    copy.persisted(2, null);
    expect(() => issue(2)).toThrow(/in order/);
    expect(() => copy.persisted(1, null)).toThrow(/in order/);
  });
});
