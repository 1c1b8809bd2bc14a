/**
 * Tests a leader that resends unacknowledged appends while the follower is still verifying them.
 */
import {
  encodeBodyTransaction,
  encodeKey,
  parseTxId,
  signTransaction,
  utf8,
  ZERO_HASH,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { Entry, Index, MemberId, Term } from '@cairn/raft';
import { expect, test } from 'vitest';
import { AuthorSignatures } from '../../src/blocks/author-signatures.ts';
import type { AppendMessage, ChainLog } from '../../src/blocks/chain-log.ts';
import { UnverifiedAppends } from '../../src/order/unverified-appends.ts';
import type { ChannelRecord } from '../../src/state/channel-record.ts';
import { blockOf } from '../support/submission-fixture.ts';

const writer = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
const policies = { writers: { keys: [encodeKey(writer.publicKey)] } };

function follower() {
  const verified: number[] = [];
  const replies: (() => void)[] = [];
  const authors = new AuthorSignatures(nodeCrypto, ZERO_HASH, (signed, done) => {
    verified.push(signed.length);
    replies.push(() => done(signed.map(() => true)));
  });
  const raft = {
    term: 1 as Term,
    commit: 1 as Index,
    lastIndex: 1 as Index,
    termAt: (index: Index) => (index <= raft.lastIndex ? (1 as Term) : null),
  };
  const log = { newest: { state: { config: { config: { policies } } } } } as unknown as ChainLog;
  const appends = new UnverifiedAppends({
    crypto: nodeCrypto,
    log,
    authors,
    raft: raft as unknown as ChannelRecord['raft'],
  } as Partial<ChannelRecord> as ChannelRecord);
  const stepped: string[] = [];
  const step = ({ prevIndex, entries, commit }: AppendMessage) => {
    const isNext = prevIndex <= raft.lastIndex;
    if (isNext && entries.length > 0) raft.lastIndex = entries.at(-1)!.index;
    stepped.push(`${isNext ? 'took' : 'refused'} ${prevIndex}+${entries.length}, commit ${commit}`);
  };
  /** Sends the entries from `from` to `to` inclusive, each with one signed transaction. */
  const receive = (from: number, to: number, commit = 1): void => {
    const entries = Array.from({ length: to - from + 1 }, (_, at) => entryAt(from + at));
    const message: AppendMessage = {
      type: 'append',
      from: 1 as MemberId,
      to: 2 as MemberId,
      term: 1 as Term,
      prevIndex: (from - 1) as Index,
      prevTerm: 1 as Term,
      commit: commit as Index,
      entries,
    };
    if (!appends.isHeld(message, step)) step(message);
  };
  const reply = () => replies.shift()!();
  return { receive, reply, replies, verified, stepped };
}

function entryAt(index: number): Entry {
  const content = { id: parseTxId(`tx-${index}`), payload: utf8('x') };
  const transaction = signTransaction(nodeCrypto, writer, ZERO_HASH, content);
  const { bytes } = blockOf([encodeBodyTransaction(transaction)], index);
  return { index: index as Index, term: 1 as Term, kind: 'data', data: bytes };
}

test('copies of a pending append are not verified', () => {
  const { receive, reply, replies, verified, stepped } = follower();
  receive(2, 4);
  for (let copy = 0; copy < 100; copy++) receive(2, 4);
  receive(5, 5);
  expect(verified).toEqual([3, 1]);
  reply();
  reply();
  expect(replies).toEqual([]);
  expect(stepped).toEqual(['took 1+3, commit 1', 'took 4+1, commit 1']);
});

test('appends that carry only a commit index take no queue slot, and the newest one is processed after the queue', () => {
  const { receive, reply, stepped } = follower();
  for (let index = 2; index <= 61; index++) {
    receive(index, index);
    receive(index + 1, index, index);
    receive(index + 1, index, index + 1);
  }
  for (let index = 2; index <= 61; index++) reply();
  expect(stepped).toHaveLength(61);
  expect(stepped.at(-2)).toBe('took 60+1, commit 1');
  expect(stepped.at(-1)).toBe('took 61+0, commit 62');
});

test('after a lost append, nothing is verified until that append is resent', () => {
  const { receive, reply, verified, stepped } = follower();
  receive(2, 2);
  receive(4, 4);
  receive(5, 5);
  expect(verified).toEqual([1]);
  reply();
  expect(stepped).toEqual(['took 1+1, commit 1', 'refused 4+1, commit 1']);
  receive(6, 6);
  expect(stepped.at(-1)).toBe('refused 5+1, commit 1');
  receive(3, 6);
  expect(verified).toEqual([1, 4]);
});
