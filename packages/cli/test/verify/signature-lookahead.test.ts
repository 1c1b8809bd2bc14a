/** Audits that read blocks in batches and verify their signatures in worker threads. */
import type { ChannelClient } from '@cairn/client';
import { type ChainState, HEADER_BYTES, verifyNext } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { ModelChannel } from '@cairn/test/support/model-channel';
import { expect, test, vi } from 'vitest';
import { auditMembers } from '../../src/verify/members.ts';
import { SignatureLookahead } from '../../src/verify/signature-lookahead.ts';

const channel = new ModelChannel();
channel.grow(60);
const chain = channel.blocks.map(({ bytes }) => bytes);
const withFalseSignature = (number: number) =>
  chain.with(
    number,
    chain[number]!.map((byte, at) => (at === HEADER_BYTES + 3 ? ~byte : byte)),
  );

test('the main thread rechecks only the signature that the worker threads rejected', async () => {
  const { createVerifier } = nodeCrypto;
  let inline = 0;
  const spy = vi.spyOn(nodeCrypto, 'createVerifier').mockImplementation((publicKey) => ({
    publicKey,
    verify: (message, signature) => {
      inline++;
      return createVerifier(publicKey).verify(message, signature);
    },
  }));
  const blocks = withFalseSignature(50).slice(0, 51);
  const lookahead = new SignatureLookahead(0, nodeCrypto);
  let state: ChainState | null = null;
  const faults: unknown[] = [];
  for await (const batch of lookahead.readAhead([blocks.slice(0, 9), blocks.slice(9)], (b) => b)) {
    for (const bytes of batch) {
      const result = verifyNext(lookahead.crypto, state, bytes);
      if (result.ok) state = result.state;
      else faults.push([result.number, result.reason]);
    }
  }
  await lookahead.close();
  spy.mockRestore();
  expect({ faults, inline }).toEqual({ faults: [[50, 'SIGNATURE']], inline: 1 });
}, 60_000);

test.each([1, 7, 256])(
  "one member's copy with a forged signature is detected if that member sends batches of %i blocks",
  async (size) => {
    const copies: Record<string, Uint8Array[]> = { a: chain, b: withFalseSignature(33), c: chain };
    const client = {
      batchOf: async (member: string, from: number, blocksMax: number) =>
        copies[member]!.slice(from, from + Math.min(blocksMax, member === 'b' ? size : 256)),
      blockOf: async (member: string, number: number) => ({ bytes: copies[member]![number] }),
    } as unknown as ChannelClient;
    const members = Object.keys(copies).map((name) => ({ name, height: name === 'c' ? 40 : 61 }));
    expect(await auditMembers(client, members, () => {})).toMatchObject({
      verified: 61,
      findings: [{ member: 'b', number: 33, message: expect.stringContaining('SIGNATURE') }],
    });
  },
);
