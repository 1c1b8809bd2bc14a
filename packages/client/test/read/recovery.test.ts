/**
 * Tests an application that keeps running across `cairn recover`. Data that it verified and cached
 * earlier must not contradict the recovered chain.
 */
import { toHex, transactionAt, utf8 } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { firstVoters, ModelChannel, signerOf } from '@cairn/test/support/model-channel';
import { type CairnError, subjectsOf } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import type { VerifiedBlock } from '../../src/index.ts';
import { BlockVerifier, ChannelPin } from '../../src/verification.ts';
import { CHANNEL } from '../support/sample-channel.ts';
import { serveDeliver } from '../support/scripted-deliver.ts';
import {
  infoReply,
  receiptOf,
  type Stage,
  serveBatch,
  stage,
} from '../support/scripted-orderer.ts';
import { codeOf, type Script, serve, settled } from '../support/scripted-tree.ts';

const administrators = [signerOf(101), signerOf(102)];

function grown(blocks: number, approvers = administrators): ModelChannel {
  const channel = new ModelChannel(firstVoters, CHANNEL, approvers);
  channel.grow(blocks);
  return channel;
}

/**
 * Returns the channel before a recovery (13 blocks) and after it (the first 6 of those blocks,
 * followed by 4 new blocks).
 */
function recovered(approvers = administrators, approving = approvers.slice(0, 1)) {
  const [before, after] = [grown(12, approvers), grown(5, approvers)];
  after.recover(1, approving);
  return { before, after };
}

/** Serves `channel` until the test replaces it in the script. */
function play(world: Stage, channel: ModelChannel): Script {
  const script: Script = { channel, certified: channel.size };
  serve(world, script);
  world.ordererBus.subscribe(subjectsOf().info(CHANNEL), ({ reply }) => {
    const { blocks, channelId } = script.channel;
    const { configNumber } = blocks.at(-1)!.header;
    const info = { ...infoReply(), channelId, height: blocks.length, configNumber };
    world.ordererBus.publish(reply!, utf8(JSON.stringify(info)));
  });
  return script;
}

const recover = (script: Script, after: ModelChannel): void =>
  void Object.assign(script, { channel: after, certified: after.size });

const numberAndCertified = (block: unknown) => {
  const { number, certified } = block as VerifiedBlock;
  return [number, certified];
};

describe('after a recovery that administrators approved, an application', () => {
  test('reads both the surviving blocks and the new blocks as certified', async () => {
    const { before, after } = recovered();
    const world = stage();
    const script = play(world, before);
    const channel = world.client.channel(CHANNEL);
    expect(numberAndCertified(await settled(world, channel.block(1)))).toEqual([1, true]);
    recover(script, after);
    for (const number of [1, 5, 6, 7]) {
      const block = await settled(world, channel.block(number));
      expect(numberAndCertified(block)).toEqual([number, true]);
      expect((block as VerifiedBlock).bytes).toEqual(Buffer.from(after.blocks[number]!.bytes));
    }
    // An orderer that still has the old data.
    script.served = before;
    expect(codeOf(await settled(world, channel.block(6)))).toBe('VERIFICATION_FAILED');
  });

  test('reads up to the current newest block, and sees the current height', async () => {
    const { before, after } = recovered();
    const world = stage();
    const script = play(world, before);
    serveDeliver(world, {
      get blocks() {
        return script.channel.blocks;
      },
    });
    serveBatch(world, ({ ids }) =>
      ids.map((id) => receiptOf(id, { channelId: before.channelId, block: 12 })),
    );
    const channel = world.client.channel(CHANNEL);
    await settled(world, channel.submit('x'));
    expect(await settled(world, channel.info())).toMatchObject({ height: 13 });
    recover(script, after);
    expect(await settled(world, channel.info())).toMatchObject({ height: after.size });
    const read = async (): Promise<number[]> => {
      const found: number[] = [];
      for await (const { number } of channel.blocks()) found.push(number);
      return found;
    };
    expect(await settled(world, read())).toEqual([...after.blocks.keys()]);
  });

  test('gets no false alarm while the new history has no checkpoint yet', async () => {
    const { before, after } = recovered();
    const world = stage();
    const script = play(world, before);
    const channel = world.client.channel(CHANNEL);
    await settled(world, channel.block(1));
    Object.assign(script, { channel: after, certified: 0 });
    world.time.after(1_000, () => recover(script, after));
    expect(numberAndCertified(await settled(world, channel.block(7)))).toEqual([7, true]);
  });

  test('that has resumed is told if the recovery discards its position before the next block', async () => {
    const [before, after] = [grown(7), recovered().after];
    const world = stage();
    const script = play(world, before);
    const served = { blocks: before.blocks };
    const log = serveDeliver(world, served);
    const from = { number: 7, hash: toHex(before.blocks[7]!.hash) };
    const first = world.client.channel(CHANNEL).follow({ from }).next();
    await world.time.pass(1_000);
    recover(script, after);
    served.blocks = after.blocks;
    log.announce();
    expect(codeOf(await settled(world, first))).toBe('CHANNEL_MISMATCH');
  });

  test('that follows the channel is told if the recovery discarded a block that it has already read', async () => {
    const { before, after } = recovered();
    const world = stage();
    const script = play(world, before);
    const log = serveDeliver(world, {
      get blocks() {
        return script.channel.blocks;
      },
    });
    const seen: number[] = [];
    const follow = async () => {
      for await (const { number } of world.client.channel(CHANNEL).follow({ from: 'oldest' })) {
        seen.push(number);
      }
    };
    const end = follow().catch((error: unknown) => error);
    await world.time.pass(1_000);
    expect(seen).toHaveLength(13);
    after.grow(11);
    recover(script, after);
    log.announce();
    const error = (await settled(world, end)) as CairnError;
    expect(error).toMatchObject({ code: 'CHANNEL_MISMATCH' });
    expect(error.message).toContain('`cairn recover` has lost the blocks from 6 on');
    const { hash } = before.blocks[8]!;
    const position = { number: 8, hash: Buffer.from(hash).toString('hex') };
    const again = world.client.channel(CHANNEL).follow({ from: position }).next();
    expect(((await settled(world, again)) as unknown as CairnError).message).toContain('from 6 on');
  });

  test('still gets a receipt if no proof is available, together with the reason', async () => {
    const { before, after } = recovered();
    const world = stage();
    const script = play(world, before);
    recover(script, after);
    const { id, payload } = transactionAt(after.blocks[3]!.body, 1);
    const { hash } = after.blocks[3]!;
    const position = { channelId: after.channelId, block: 3, index: 1 };
    const blockHash = Buffer.from(hash).toString('hex');
    serveBatch(world, () => [receiptOf(id, { ...position, blockHash })]);
    const channel = world.client.channel(CHANNEL);
    const receipt = await settled(world, channel.submit(payload, { id, certified: true }));
    expect(receipt).toMatchObject({ status: 200, block: 3, unproved: { code: 'PIN_NEEDED' } });
    const stop = new AbortController();
    script.hangs = true;
    const given = channel.submit(payload, { id, certified: true, signal: stop.signal });
    await world.time.pass(100);
    stop.abort('patience');
    expect(await settled(world, given)).toMatchObject({ block: 3, unproved: { retryable: true } });
  });
});

describe('an application that has seen certified blocks accepts a recovery', () => {
  test.each([
    ['unless the channel has administrators and none approved it', administrators, []],
    ['unless only a non-administrator approved it', administrators, [signerOf(103)]],
  ])('%s', async (_, approvers, approving) => {
    const { before, after } = recovered(approvers, approving);
    const world = stage();
    const script = play(world, before);
    const channel = world.client.channel(CHANNEL);
    await settled(world, channel.block(1));
    recover(script, after);
    expect(codeOf(await settled(world, channel.block(6)))).toBe('VERIFICATION_FAILED');
  });

  test('only with a new state if the channel has no administrators', async () => {
    const { before, after } = recovered([]);
    const world = stage();
    const script = play(world, before);
    const channel = world.client.channel(CHANNEL);
    await settled(world, channel.block(1));
    recover(script, after);
    expect(codeOf(await settled(world, channel.block(6)))).toBe('PIN_NEEDED');
    const { state } = await settled(world, channel.findState());
    const again = world.client.channel(CHANNEL, { state });
    expect(numberAndCertified(await settled(world, again.block(6)))).toEqual([6, true]);
  });
});

test('a stream on a channel without administrators requests a new state after a recovery', async () => {
  const { before, after } = recovered([]);
  after.grow(11);
  const world = stage();
  const script = play(world, before);
  const served = { blocks: before.blocks };
  const log = serveDeliver(world, served);
  const stream = world.client.channel(CHANNEL).follow({ from: before.size - 1 });
  await settled(world, stream.next());
  recover(script, after);
  served.blocks = after.blocks;
  log.announce();
  expect(codeOf(await settled(world, stream.next()))).toBe('PIN_NEEDED');
});

test('a lookup requests the position again if a recovery has replaced its block', async () => {
  const { before, after } = recovered();
  const world = stage();
  const script = play(world, before);
  const channel = world.client.channel(CHANNEL);
  await settled(world, channel.block(1));
  const id = 'lost-payment';
  world.ordererBus.subscribe(subjectsOf().transaction(CHANNEL), ({ reply }) => {
    const position = { block: 7, index: 0, blockHash: toHex(before.blocks[7]!.hash) };
    const state =
      script.channel === before
        ? { state: 'committed', ...position, height: 8 }
        : { state: 'unknown', height: after.size };
    const body = { status: 200, channel: CHANNEL, channelId: before.channelId, id, ...state };
    world.ordererBus.publish(reply!, utf8(JSON.stringify(body)));
    recover(script, after);
  });
  expect(await settled(world, channel.lookup(id))).toBeNull();
});

test('a receipt is not called false if a recovery discards it while its proof is awaited', async () => {
  const { before, after } = recovered();
  const world = stage();
  const script = play(world, before);
  script.certified = 7;
  const channel = world.client.channel(CHANNEL);
  await settled(world, channel.block(1));
  serveBatch(world, ({ ids }) =>
    ids.map((id) => receiptOf(id, { channelId: before.channelId, block: 12 })),
  );
  const submission = channel.submit('x', { certified: true });
  await world.time.pass(100);
  recover(script, after);
  await settled(world, channel.block(6));
  expect(await submission).toMatchObject({ block: 12, unproved: {} });
  after.grow(6);
  recover(script, after);
  for (let read = 0; read < 3; read++) {
    expect(await settled(world, channel.block(1))).toMatchObject({ number: 1 });
  }
});

describe('if a recovery discards a config block between its arrival and its verification', () => {
  /** The block is not certified, so only the hash chain can reveal the recovery. */
  function interleaved() {
    const before = grown(6);
    before.exchange([...firstVoters, [4, 0]]);
    const after = recovered().after;
    after.grow(4);
    const world = stage();
    const script = play(world, after);
    script.certified = 0;
    return { before, after, world, script, number: before.size - 1 };
  }

  test('a read returns the block that replaced it', async () => {
    const { before, after, world, script, number } = interleaved();
    script.served = before;
    world.ordererBus.subscribe(subjectsOf().fetch(CHANNEL), () => {
      script.served = after;
    });
    const block = await settled(world, world.client.channel(CHANNEL).block(number));
    expect(block).toMatchObject({ hash: toHex(after.blocks[number]!.hash) });
  });

  test('a stream delivers the block that replaced it', async () => {
    const { before, after, world, number } = interleaved();
    const served = { blocks: before.blocks };
    serveDeliver(world, served);
    world.ordererBus.subscribe(subjectsOf().fetch(CHANNEL), () => {
      served.blocks = after.blocks;
    });
    const first = world.client.channel(CHANNEL).follow({ from: number }).next();
    expect(await settled(world, first)).toMatchObject({
      value: { hash: toHex(after.blocks[number]!.hash) },
    });
  });

  test('an orderer that keeps serving the discarded block still causes an error', async () => {
    const { before, world, number } = interleaved();
    serveDeliver(world, { blocks: before.blocks });
    const first = world.client.channel(CHANNEL).follow({ from: number }).next();
    expect(codeOf(await settled(world, first))).toBe('VERIFICATION_FAILED');
  });
});

/** The verifier fetches from `channel` until the test replaces it in `source`. */
function createVerifier(channel: ModelChannel) {
  const source = { channel };
  const verifier = new BlockVerifier({
    channel: CHANNEL,
    crypto: nodeCrypto,
    genesis: channel.genesis,
    pin: new ChannelPin(CHANNEL, channel.channelId),
    fetch: async (number) => source.channel.blocks[number]!.bytes,
  });
  return { source, verifier };
}

test('after a recovery, a verifier replaces only the cached configurations that were discarded', async () => {
  const lost = grown(3, []);
  lost.exchange([...firstVoters, [4, 0]]);
  lost.grow(1);
  const kept = grown(3, []);
  kept.recover(2);
  kept.grow(1);
  const forged = grown(4, []);
  forged.exchange([...firstVoters, [5, 0]]);
  const { source, verifier } = createVerifier(lost);
  const verify = async (channel: ModelChannel): Promise<unknown> => {
    source.channel = channel;
    const newest = channel.blocks.at(-1)!;
    const config = channel.blocks[newest.header.configNumber]!;
    return verifier
      .verify(config)
      .then(() => verifier.verify(newest))
      .then(({ number }) => number, codeOf);
  };
  expect(await verify(lost)).toBe(lost.size - 1);
  expect(await verify(forged)).toBe('VERIFICATION_FAILED');
  expect(await verify(lost)).toBe(lost.size - 1);
  expect(await verify(kept)).toBe(kept.size - 1);
  expect(verifier.recoveryUpTo(100)).toBe(4);
});

test('a verifier does not cache a discarded config block that a lagging stream passes', async () => {
  const lost = grown(6, []);
  lost.exchange([...firstVoters, [4, 0]]);
  const number = lost.size - 1;
  const kept = grown(3, []);
  kept.recover(1);
  const recovery = kept.blocks.at(-1)!;
  kept.grow(number + 1 - kept.size - 3);
  kept.exchange([...firstVoters, [5, 0]]);
  const { source, verifier } = createVerifier(lost);
  const state = await verifier.verify(lost.blocks[6]!);
  source.channel = kept;
  await verifier.verify(recovery);
  lost.blocks.slice(7).reduce((before, block) => verifier.advance(before, block), state);
  for (const block of kept.blocks.slice(7)) {
    expect((await verifier.verify(block)).hash).toEqual(block.hash);
  }
});

test("the reported height always includes the blocks of the client's own receipts", async () => {
  const world = stage();
  serveBatch(world, ({ ids }) => ids.map((id) => receiptOf(id, { block: 7 })));
  let replies = 0;
  world.ordererBus.subscribe(subjectsOf().info(CHANNEL), ({ reply }) => {
    const height = ++replies % 5 === 0 ? 8 : 7;
    world.ordererBus.publish(reply!, utf8(JSON.stringify({ ...infoReply(), height })));
  });
  const channel = world.client.channel(CHANNEL);
  expect(await settled(world, channel.info())).toMatchObject({ height: 7 });
  await settled(world, channel.submit('x'));
  for (let i = 0; i < 5; i++) {
    expect(await settled(world, channel.info())).toMatchObject({ height: 8 });
  }
});
