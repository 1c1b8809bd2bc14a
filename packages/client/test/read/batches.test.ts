/** Streams with several blocks per message and lazily checked signatures, against lying orderers. */
import { type Block, HEADER_BYTES, toHex } from '@cairn/ledger';
import { firstVoters, ModelChannel } from '@cairn/test/support/model-channel';
import { describe, expect, test } from 'vitest';
import type { VerifiedBlock } from '../../src/index.ts';
import { CHANNEL } from '../support/sample-channel.ts';
import { type DeliverScript, serveDeliver } from '../support/scripted-deliver.ts';
import { serveInfo, stage } from '../support/scripted-orderer.ts';
import { codeOf, serve, settled } from '../support/scripted-tree.ts';

const channel = new ModelChannel(firstVoters, CHANNEL);
channel.grow(20);

function open(script: DeliverScript) {
  const world = stage();
  serveInfo(world, { ...channel, blocks: channel.blocks, channelId: channel.channelId } as never);
  serve(world, { channel, certified: 15 });
  serveDeliver(world, channel, { batch: 8, ...script });
  return { world, client: world.client.channel(CHANNEL) };
}

async function read(script: DeliverScript, to = 20) {
  const { world, client } = open(script);
  const blocks: VerifiedBlock[] = [];
  const reading = async () => {
    for await (const block of client.blocks({ from: 0, to })) blocks.push(block);
    return 'complete';
  };
  return { end: codeOf(await settled(world, reading())), blocks };
}

const flipping = (number: number, offset: number) => (block: Block) =>
  block.bytes.map((byte, at) => (block.header.number === number && at === offset ? ~byte : byte));

describe('a batched stream', () => {
  test('delivers each block once, even if a batch is lost, repeated or too long', async () => {
    const fate: DeliverScript['fate'] = (number, stream) =>
      number === 8 && stream === 0 ? 'lose' : 'repeat';
    const { end, blocks } = await read({ fate }, 18);
    expect(end).toBe('complete');
    expect(blocks.map(({ bytes }) => bytes)).toEqual(
      channel.blocks.slice(0, 19).map((b) => Buffer.from(b.bytes)),
    );
    expect(blocks.map(({ certified }) => certified)).toEqual(blocks.map((_, at) => at < 15));
  });

  test('rejects a certified block with an altered header, length or body', async () => {
    const { length } = channel.blocks[5]!.bytes;
    for (const offset of [41, 50, 80, 110, 113, 121, 129, 133, 141, length - 1]) {
      const { end, blocks } = await read({ tamper: flipping(5, offset) });
      expect([offset, end, blocks.length]).toEqual([offset, 'VERIFICATION_FAILED', 5]);
    }
  });

  test('never exposes a forged proposer signature, even on a certified block', async () => {
    const { blocks } = await read({ tamper: flipping(5, HEADER_BYTES + 3) });
    const block = blocks[5]!;
    expect([block.hash, block.certified]).toEqual([toHex(channel.blocks[5]!.hash), true]);
    const uses = [() => block.bytes, () => block.signature, () => JSON.stringify(block)];
    for (const use of [...uses, () => ({ ...block }), ...uses]) expect(use).toThrow('SIGNATURE');
    expect({ ...blocks[6] }).toMatchObject({ signature: toHex(channel.blocks[6]!.signature) });
  });

  test('rejects a forged proposer signature immediately if the block is not certified', async () => {
    const { end, blocks } = await read({ tamper: flipping(15, HEADER_BYTES + 3) });
    expect([end, blocks.length]).toEqual(['VERIFICATION_FAILED', 15]);
  });

  test('does not report a lost connection just because the application is slow', async () => {
    const { world, client } = open({
      batch: 2,
      fate: (number) => (number === 4 ? 'freeze' : 'send'),
    });
    const changes: boolean[] = [];
    const blocks = client.follow({ from: 0, onConnectionChange: (is) => changes.push(is) });
    for (let number = 0; number < 4; number++) await settled(world, blocks.next());
    void blocks.next().catch(() => {});
    await world.time.pass(100);
    expect(changes).toEqual([]);
  });
});
