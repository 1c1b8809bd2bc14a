/** Tests verifying proposer signatures ahead of `ChainLog`, against a leader that forges blocks. */
import { decodeBlock, HEADER_BYTES, orThrow, startChain } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { Entry, Index, MemberId, Term } from '@cairn/raft';
import { ModelChannel, signerOf } from '@cairn/test/support/model-channel';
import { expect, test } from 'vitest';
import { AuthorSignatures, inlineSignatures } from '../../src/blocks/author-signatures.ts';
import { type AppendCheck, type AppendMessage, ChainLog } from '../../src/blocks/chain-log.ts';
import { UnverifiedAppends } from '../../src/order/unverified-appends.ts';
import type { ChannelRecord } from '../../src/state/channel-record.ts';

const channel = new ModelChannel();
channel.grow(40);
const term = channel.blocks[1]!.header.term as Term;

function follower() {
  const counts = { inline: 0, offloaded: 0 };
  const crypto: typeof nodeCrypto = {
    ...nodeCrypto,
    createVerifier: (publicKey) => ({
      publicKey,
      verify: (message, signature) => {
        counts.inline++;
        return nodeCrypto.createVerifier(publicKey).verify(message, signature);
      },
    }),
  };
  const state = orThrow(startChain(crypto, orThrow(decodeBlock(crypto, channel.genesis))));
  const authors = new AuthorSignatures(crypto, state.channelId, (signed, done) => {
    counts.offloaded += signed.length;
    inlineSignatures(nodeCrypto).verify(signed, done);
  });
  const first = 1 as Index;
  const base = { index: first, term, state };
  const log = new ChainLog(crypto, authors.isAuthentic, base, authors.isSignedBy);
  const termAt = (index: Index) => (index === first ? term : null);
  const raft = { term, commit: first, lastIndex: first, termAt };
  const appends = new UnverifiedAppends({ crypto, log, authors, raft } as ChannelRecord);
  const receive = (blocks: readonly Uint8Array[]): AppendCheck | undefined => {
    const entries = blocks.map(
      (data, at): Entry => ({ index: (at + 2) as Index, term, kind: 'data', data }),
    );
    const message: AppendMessage = {
      type: 'append',
      from: 1 as MemberId,
      to: 2 as MemberId,
      term,
      prevIndex: first,
      prevTerm: term,
      commit: first,
      entries,
    };
    let result: AppendCheck | undefined;
    const step = () => {
      result = log.checkAppend(message, raft);
    };
    if (!appends.isHeld(message, step)) step();
    return result;
  };
  return { counts, authors, receive };
}

const copies = (count: number) =>
  channel.blocks.slice(1, 1 + count).map(({ bytes }) => bytes.slice());

test.each([
  [40, { inline: 0, offloaded: 40 }],
  [5, { inline: 5, offloaded: 0 }],
])('each signature in an append of %i blocks is verified once', (count, expected) => {
  const { counts, receive } = follower();
  expect(receive(copies(count))?.kind).toBe('pass');
  expect(counts).toEqual(expected);
});

test.each([0, 17, 39])('an invalid signature at position %i drops a long append', (position) => {
  const blocks = copies(40);
  blocks[position]![HEADER_BYTES + 3]! ^= 1;
  expect(follower().receive(blocks)).toEqual({
    kind: 'drop',
    reason: 'SIGNATURE',
    number: position + 1,
  });
});

test("an earlier check of a signature does not count if it used a key other than the proposer's", () => {
  const { authors, receive } = follower();
  const [block] = copies(1);
  block![HEADER_BYTES + 3]! ^= 1;
  authors.noteSignedBy(block!, signerOf(9).publicKey);
  expect(receive([block!])).toEqual({ kind: 'drop', reason: 'SIGNATURE', number: 1 });
});
