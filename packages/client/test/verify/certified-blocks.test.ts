/** What the library trusts: blocks, streams and receipts certified by a majority of the voters. */
import { TILE_WIDTH, transactionAt } from '@cairn/ledger';
import { ModelChannel } from '@cairn/test/support/model-channel';
import { describe, expect, test } from 'vitest';
import { verifyProof } from '../../src/verification.ts';
import type { LightClient } from '../../src/verify/light-client.ts';
import { CHANNEL } from '../support/sample-channel.ts';
import { serveDeliver } from '../support/scripted-deliver.ts';
import { type Stage, serveBatch, serveInfo, stage } from '../support/scripted-orderer.ts';
import { codeOf, type Script, serve, settled } from '../support/scripted-tree.ts';

const firstVoters = [
  [1, 0],
  [2, 0],
  [3, 0],
] as const;

/** Two histories of one channel. A lying orderer serves the second history. */
function twoHistories(): [ModelChannel, ModelChannel] {
  const both = [0, 1].map(() => new ModelChannel(firstVoters, CHANNEL));
  for (const [at, channel] of both.entries()) {
    channel.grow(4);
    channel.grow(6, at === 0 ? '' : 'forged');
  }
  return [both[0]!, both[1]!];
}

describe('a block', () => {
  test('below the certified height is rejected if it is not the certified block', async () => {
    const [channel, forged] = twoHistories();
    const world = stage();
    const script: Script = { channel, certified: 9 };
    serve(world, script);
    const client = world.client.channel(CHANNEL);
    expect(await settled(world, client.block(7))).toMatchObject({ number: 7, certified: true });
    script.served = forged;
    expect(codeOf(await settled(world, client.block(7)))).toBe('VERIFICATION_FAILED');
    expect(await settled(world, client.block(3))).toMatchObject({ number: 3, certified: true });
  });

  test('stays certified when a majority no longer signs', async () => {
    const [channel, forged] = twoHistories();
    const world = stage();
    const script: Script = { channel, certified: 9 };
    serve(world, script);
    const client = world.client.channel(CHANNEL);
    await settled(world, client.block(7));
    script.signs = false;
    expect(await settled(world, client.block(6))).toMatchObject({ number: 6, certified: true });
    script.served = forged;
    expect(codeOf(await settled(world, client.block(6)))).toBe('VERIFICATION_FAILED');
  });

  test('is requested again if a checkpoint covers it but a lagging orderer does not have it yet', async () => {
    const [channel] = twoHistories();
    const world = stage();
    const script: Script = { channel, certified: 9 };
    serve(world, script);
    const client = world.client.channel(CHANNEL);
    const light = (await settled(world, client.light())) as LightClient;
    await settled(world, light.update({ maxAgeMs: Number.POSITIVE_INFINITY }));
    script.lags = 2;
    expect(await settled(world, client.block(8))).toMatchObject({ number: 8, certified: true });
    script.lags = 2;
    expect(codeOf(await settled(world, client.block(10)))).toBe('BLOCK_NOT_FOUND');
  });

  test('above the certified height is uncertified, unless the caller chooses to wait', async () => {
    const [channel] = twoHistories();
    const world = stage();
    const script: Script = { channel, certified: 9 };
    serve(world, script);
    const client = world.client.channel(CHANNEL);
    expect(await settled(world, client.block(10))).toMatchObject({ number: 10, certified: false });
    const waiting = client.block(10, { certified: true });
    await world.time.pass(3_000);
    script.certified = 11;
    expect(await settled(world, waiting)).toMatchObject({ number: 10, certified: true });
    const late = client.block(10, { certified: true, timeoutMs: 1 });
    expect(await settled(world, late)).toMatchObject({ certified: true });
  });

  test('above the certified height is returned without waiting for a hung orderer', async () => {
    const [channel] = twoHistories();
    const world = stage();
    const script: Script = { channel, certified: 9 };
    serve(world, script);
    const client = world.client.channel(CHANNEL);
    await settled(world, client.block(9));
    script.hangs = true;
    const found: unknown[] = [];
    const read = () => client.block(10).then(({ certified }) => found.push(certified));
    read();
    await world.time.pass(300);
    expect(found).toEqual([false]);
    read();
    await world.time.pass(10);
    expect(found).toEqual([false, false]);
  });

  test('from a forked history is detected even if replies are slow', async () => {
    const [channel, forged] = twoHistories();
    const world = stage();
    const script: Script = { channel, certified: 9 };
    serve(world, script);
    const client = world.client.channel(CHANNEL);
    await settled(world, client.block(9));
    Object.assign(script, { channel: forged, served: channel, certified: 11, delayMs: 300 });
    expect(await settled(world, client.block(10))).toMatchObject({ number: 10 });
    expect(codeOf(await settled(world, client.block(10)))).toBe('FORKED');
  });

  test('that is not certified within the timeout fails with NOT_CERTIFIED', async () => {
    const [channel] = twoHistories();
    const world = stage();
    serve(world, { channel, certified: 9 });
    const client = world.client.channel(CHANNEL);
    await settled(world, client.block(0));
    const startMs = world.time.monotonicMs();
    let endMs = Number.POSITIVE_INFINITY;
    const waiting = client.block(10, { certified: true, timeoutMs: 2_000 }).finally(() => {
      endMs = world.time.monotonicMs();
    });
    expect(codeOf(await settled(world, waiting))).toBe('NOT_CERTIFIED');
    expect(endMs - startMs).toBeLessThanOrEqual(2_000);
  });

  test('of a channel without checkpoints is verified by its signature', async () => {
    const [channel] = twoHistories();
    const world = stage();
    serve(world, { channel, certified: 0 });
    const client = world.client.channel(CHANNEL);
    expect(await settled(world, client.block(7))).toMatchObject({ number: 7, certified: false });
    const wanted = client.block(7, { certified: true });
    expect(codeOf(await settled(world, wanted))).toBe('NOT_CERTIFIED');
  });
});

describe('a stream', () => {
  async function read(world: Stage, client: ReturnType<Stage['client']['channel']>, to: number) {
    const found: [number, boolean][] = [];
    const all = (async () => {
      for await (const block of client.blocks({ from: 0, to })) {
        found.push([block.number, block.certified]);
      }
      return 'whole';
    })();
    return { end: codeOf(await settled(world, all)), found };
  }

  test('yields certified blocks, and marks newer ones as uncertified', async () => {
    const [channel] = twoHistories();
    const world = stage();
    serveInfo(world, { ...channel, blocks: channel.blocks, channelId: channel.channelId } as never);
    serve(world, { channel, certified: 9 });
    serveDeliver(world, channel);
    const { end, found } = await read(world, world.client.channel(CHANNEL), 10);
    expect(end).toBe('whole');
    expect(found).toEqual(channel.blocks.map((_, number) => [number, number < 9]));
  });

  test('compares block by block if no orderer serves hashes in bulk', async () => {
    const [channel] = twoHistories();
    const world = stage();
    serveInfo(world, { ...channel, blocks: channel.blocks, channelId: channel.channelId } as never);
    serve(world, { channel, certified: 9, lacksHashes: true });
    serveDeliver(world, channel);
    const { end, found } = await read(world, world.client.channel(CHANNEL), 10);
    expect(end).toBe('whole');
    expect(found).toEqual(channel.blocks.map((_, number) => [number, number < 9]));
  });

  test('fails at a block that differs from the certified block', async () => {
    const [channel, forged] = twoHistories();
    const world = stage();
    serveInfo(world, { ...channel, blocks: channel.blocks, channelId: channel.channelId } as never);
    serve(world, { channel, certified: 9 });
    serveDeliver(world, forged);
    const { end, found } = await read(world, world.client.channel(CHANNEL), 10);
    expect(end).toBe('VERIFICATION_FAILED');
    expect(found.map(([number]) => number)).toEqual([0, 1, 2, 3, 4]);
  });

  test('verifies blocks that it has yielded as uncertified once the next checkpoint arrives', async () => {
    const [channel, forged] = twoHistories();
    const world = stage();
    const script: Script = { channel, certified: 5 };
    serve(world, script);
    const shown = { blocks: forged.blocks.slice(0, 8) };
    serveInfo(world, { ...channel, ...shown, channelId: channel.channelId } as never);
    const deliver = serveDeliver(world, shown);
    const numbers: number[] = [];
    const following = (async () => {
      for await (const { number } of world.client.channel(CHANNEL).follow({ from: 5 })) {
        numbers.push(number);
      }
    })();
    const end = following.catch(codeOf);
    await world.time.pass(2_000);
    expect(numbers).toEqual([5, 6, 7]);
    script.certified = 7;
    shown.blocks.push(forged.blocks[8]!);
    deliver.announce();
    await world.time.pass(2_000);
    expect(await end).toBe('VERIFICATION_FAILED');
  });

  /**
   * Follows a growing channel from block 5, with slow replies. The script changes in `later` take
   * effect after the first new block.
   */
  async function followFromAfar(shown: ModelChannel, later: Partial<Script>) {
    const [channel] = twoHistories();
    const world = stage();
    const script: Script = { channel, certified: 5, delayMs: 300 };
    serve(world, script);
    const seen = { blocks: shown.blocks.slice(0, 8) };
    serveInfo(world, { ...channel, ...seen, channelId: channel.channelId } as never);
    const deliver = serveDeliver(world, seen);
    const numbers: number[] = [];
    let end: unknown = null;
    (async () => {
      for await (const { number } of world.client.channel(CHANNEL).follow({ from: 5 })) {
        numbers.push(number);
      }
    })().catch((error: unknown) => {
      end = codeOf(error);
    });
    await world.time.pass(5_000);
    script.certified = 7;
    for (const block of shown.blocks.slice(8)) {
      seen.blocks.push(block);
      deliver.announce();
      await world.time.pass(20_000);
      Object.assign(script, later);
    }
    return { numbers, end };
  }

  test('of forged blocks fails at the next block even if honest replies are slow', async () => {
    const [, forged] = twoHistories();
    expect(await followFromAfar(forged, {})).toMatchObject({ end: 'VERIFICATION_FAILED' });
  });

  test('continues if the orderers do not reply to its requests for verification', async () => {
    const [channel] = twoHistories();
    const { numbers, end } = await followFromAfar(channel, { hangs: true });
    expect(end).toBe(null);
    expect(numbers).toEqual([5, 6, 7, 8, 9, 10]);
  });
});

describe('a submission', () => {
  const receiptFor = (channel: ModelChannel, block: number, index: number, id: string) => ({
    status: 200,
    channel: CHANNEL,
    channelId: channel.channelId,
    id,
    block,
    index,
    blockHash: Buffer.from(channel.blocks[block]!.hash).toString('hex'),
    duplicate: false,
  });

  test('returns its proof once it is certified', async () => {
    const [channel] = twoHistories();
    const world = stage();
    serve(world, { channel, certified: 9 });
    const { id, payload } = transactionAt(channel.blocks[6]!.body, 1);
    serveBatch(world, () => [receiptFor(channel, 6, 1, id)]);
    const client = world.client.channel(CHANNEL);
    const receipt = await settled(world, client.submit(payload, { id, certified: true }));
    const found = verifyProof(receipt.proof!, { genesis: channel.genesis });
    expect(found).toMatchObject({ id, block: 6, index: 1 });
  });

  test('gets its proof from an orderer that has its block', async () => {
    const [channel] = twoHistories();
    const world = stage();
    const script: Script = { channel, certified: 9, behind: 2 };
    serve(world, script);
    const { id, payload } = transactionAt(channel.blocks[6]!.body, 1);
    serveBatch(world, () => [receiptFor(channel, 6, 1, id)]);
    const client = world.client.channel(CHANNEL);
    const receipt = await settled(world, client.submit(payload, { id, certified: true }));
    expect(receipt).toMatchObject({ block: 6, proof: expect.any(String) });
    script.behind = Number.POSITIVE_INFINITY;
    const unproved = await settled(world, client.submit(payload, { id, certified: true }));
    const message = expect.stringContaining(`${id} is in block 6`);
    expect(unproved).toMatchObject({
      status: 200,
      id,
      block: 6,
      unproved: { code: 'NOT_CERTIFIED', retryable: true, message },
    });
    expect(unproved.proof).toBeUndefined();
  });

  test('detects a receipt whose timestamp differs from that of its block', async () => {
    const [channel] = twoHistories();
    const world = stage();
    serve(world, { channel, certified: 9 });
    const { id, payload } = transactionAt(channel.blocks[6]!.body, 1);
    let { timestampMs } = channel.blocks[6]!.header;
    serveBatch(world, () => [{ ...receiptFor(channel, 6, 1, id), timestampMs }]);
    const submit = () =>
      settled(world, world.client.channel(CHANNEL).submit(payload, { id, certified: true }));
    const receipt = await submit();
    expect(receipt).toMatchObject({ timestampMs, proof: expect.any(String) });
    expect(JSON.parse(JSON.stringify(receipt))).toEqual({ ...receipt, timestampMs });
    expect(Object.keys(receipt).slice(-2)).toEqual(['duplicate', 'proof']);
    timestampMs += 1;
    expect(codeOf(await submit())).toBe('FALSE_RECEIPT');
  });

  test('detects that its block is never certified', async () => {
    const [channel] = twoHistories();
    const world = stage();
    serve(world, { channel, certified: 9 });
    serveBatch(world, ({ ids }) => [receiptFor(channel, 10, 1, ids[0]!)]);
    const client = world.client.channel(CHANNEL);
    const codes: unknown[] = [];
    for (let i = 0; i < 5; i++) {
      codes.push(codeOf(await settled(world, client.submit('x'))));
      channel.timeS += 20;
    }
    expect(codes.at(-1)).toBe('FALSE_RECEIPT');
    expect(codes.slice(0, -1).every((code) => code !== 'FALSE_RECEIPT')).toBe(true);
  });

  test('detects a false receipt in the background', async () => {
    const [channel, forged] = twoHistories();
    const world = stage();
    serve(world, { channel, certified: 9 });
    serveBatch(world, ({ ids }) => [receiptFor(forged, 6, 1, ids[0]!)]);
    const client = world.client.channel(CHANNEL);
    const id = 'order-1';
    expect(await settled(world, client.submit('x', { id }))).toMatchObject({ id, block: 6 });
    await settled(world, client.submit('y'));
    expect(codeOf(await settled(world, client.submit('z')))).toBe('FALSE_RECEIPT');
    expect(await settled(world, client.submit('z'))).toMatchObject({ block: 6 });
    const certified = client.submit('x', { id, certified: true });
    expect(codeOf(await settled(world, certified))).toBe('FALSE_RECEIPT');
  });
});

test('follow() survives a long outage that begins while it verifies received blocks', async () => {
  const channel = new ModelChannel(firstVoters, CHANNEL);
  channel.grow(3 * TILE_WIDTH);
  const world = stage();
  const script: Script = { channel, certified: channel.blocks.length };
  serve(world, script);
  serveInfo(world, channel);
  serveDeliver(world, channel);
  const numbers: number[] = [];
  const reasons: unknown[] = [];
  const following = (async () => {
    const blocks = world.client.channel(CHANNEL).follow({
      from: 'oldest',
      onConnectionChange: (_, reason) => reasons.push(reason?.code),
    });
    for await (const { number } of blocks) {
      numbers.push(number);
      if (number === 1) script.hangs = true;
      if (number === channel.blocks.length - 1) return 'done';
    }
    return 'ended';
  })().catch(codeOf);
  await world.time.pass(60_000);
  expect(numbers.length).toBeLessThan(channel.blocks.length);
  expect(reasons[0]).toBe('NO_ANSWER');
  script.hangs = false;
  expect(await settled(world, following)).toBe('done');
  expect(numbers).toEqual(channel.blocks.map((_, number) => number));
});
