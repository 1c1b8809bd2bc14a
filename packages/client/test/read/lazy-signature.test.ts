/** Compares the lazy signature check of `block` with the immediate check that audits get. */
import { BODY_OFFSET, HEADER_BYTES } from '@cairn/ledger';
import { firstVoters, ModelChannel } from '@cairn/test/support/model-channel';
import { expect, test } from 'vitest';
import type { VerifiedBlock } from '../../src/index.ts';
import { CHANNEL } from '../support/sample-channel.ts';
import { stage } from '../support/scripted-orderer.ts';
import { codeOf, type Script, serve, settled } from '../support/scripted-tree.ts';

const CERTIFIED = 8;
const channel = new ModelChannel(firstVoters, CHANNEL);
channel.grow(10);

/** Returns a client that knows the certified height, and a way to alter one byte of a block. */
async function open() {
  const world = stage();
  const script: Script = { channel, certified: CERTIFIED };
  serve(world, script);
  const client = world.client.channel(CHANNEL);
  await settled(world, client.block(1));
  const flip = (number: number, offset: number): void => {
    const block = channel.blocks[number]!;
    const bytes = block.bytes.map((byte, at) => (at === offset ? ~byte : byte));
    script.served = { blocks: channel.blocks.with(number, { ...block, bytes }) } as ModelChannel;
  };
  const outcomeOf = async (reading: Promise<unknown>) => codeOf(await settled(world, reading));
  return { client, flip, outcomeOf };
}

test('a certified block is returned or rejected as in an audit, except for its signature', async () => {
  const { client, flip, outcomeOf } = await open();
  const contentOf = ({ toJSON, ...fields }: VerifiedBlock) => ({ ...fields, json: toJSON() });
  const audited = await outcomeOf(client.block(5, { certified: true }).then(contentOf));
  expect(audited).toMatchObject({ number: 5, certified: true });
  expect(await outcomeOf(client.block(5).then(contentOf))).toEqual(audited);
  for (let offset = 0; offset < channel.blocks[5]!.bytes.length; offset += 3) {
    if (offset >= HEADER_BYTES && offset < BODY_OFFSET) continue;
    flip(5, offset);
    const expected = await outcomeOf(client.block(5, { certified: true }));
    expect(expected).toMatch(/^(VERIFICATION_FAILED|CHANNEL_MISMATCH|BLOCK_NOT_FOUND|BAD_NUMBER)$/);
    expect([offset, await outcomeOf(client.block(5))]).toEqual([offset, expected]);
  }
});

test('a forged signature on a certified block is rejected when it is first used', async () => {
  const { client, flip, outcomeOf } = await open();
  flip(5, HEADER_BYTES + 3);
  const block = (await outcomeOf(client.block(5))) as VerifiedBlock;
  expect([block.certified, block.transactions.length]).toEqual([true, block.transactionCount]);
  const uses = [() => block.bytes, () => block.signature, block.toJSON, () => ({ ...block })];
  for (const use of [...uses, ...uses]) expect(use).toThrow('SIGNATURE');
});

test('a forged signature is rejected immediately in audits and on uncertified blocks', async () => {
  const { client, flip, outcomeOf } = await open();
  flip(5, HEADER_BYTES + 3);
  expect(await outcomeOf(client.block(5, { certified: true }))).toBe('VERIFICATION_FAILED');
  expect(await outcomeOf(client.blockOf('orderer1', 5))).toBe('VERIFICATION_FAILED');
  flip(CERTIFIED, HEADER_BYTES + 3);
  expect(await outcomeOf(client.block(CERTIFIED))).toBe('VERIFICATION_FAILED');
});
