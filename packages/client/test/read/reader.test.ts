import { Readable } from 'node:stream';
import { rejection, subjectsOf } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import type { ChannelClient } from '../../src/index.ts';
import { CHANNEL, sampleChannel } from '../support/sample-channel.ts';
import { serveDeliver } from '../support/scripted-deliver.ts';
import {
  publishRejection,
  type Stage,
  serveFetch,
  serveInfo,
  stage,
} from '../support/scripted-orderer.ts';
import { codeOf, settled } from '../support/scripted-tree.ts';

/** A channel of 6 blocks. Until `elect` is called, only an orderer with 3 of them is running. */
function outage() {
  const world = stage();
  // The last block was committed shortly before the test begins.
  const ledger = sampleChannel(CHANNEL, world.time.wallMs() - 6);
  for (let number = 1; number < 6; number++) ledger.addData([`block ${number}`]);
  const served = { ...ledger, blocks: ledger.blocks.slice(0, 3) };
  let leader: string | null = null;
  serveInfo(world, served, () => leader);
  serveFetch(world, served);
  const deliver = serveDeliver(world, served);
  const elect = () => {
    leader = 'orderer1';
    served.blocks = ledger.blocks;
    deliver.announce();
  };
  const settle = async (promise: Promise<unknown>) => {
    const outcome = promise.catch(codeOf);
    await world.time.pass(15_000);
    return await Promise.race([outcome, 'pending']);
  };
  return { world, ledger, elect, settle, channel: world.client.channel(CHANNEL) };
}

async function collect(blocks: AsyncIterable<{ number: number }>, numbers: number[] = []) {
  for await (const { number } of blocks) numbers.push(number);
  return numbers;
}

describe('without a leader', () => {
  type Read = (channel: ChannelClient, sinceMs: number) => Promise<unknown>;
  const reads: [string, Read, unknown][] = [
    ['height', (channel) => channel.height(), 6],
    ['firstBlockSince', (channel, sinceMs) => channel.firstBlockSince(sinceMs), 4],
    ['requireBlock', (channel) => channel.requireBlock(9), 'BLOCK_NOT_FOUND'],
    ['blocks up to the newest', (channel) => collect(channel.blocks()), [0, 1, 2, 3, 4, 5]],
    ['blocks from the newest', (channel) => collect(channel.blocks({ from: 'newest' })), [5]],
    ['blocks since a time', (channel, since) => collect(channel.blocks({ since })), [4, 5]],
  ];

  test.each(reads)('%s fails instead of denying blocks', async (_, read) => {
    const { channel, ledger, settle } = outage();
    expect(await settle(read(channel, ledger.blocks[4]!.header.timestampMs))).toBe('NO_LEADER');
  });

  test.each(reads)('%s waits for an election', async (_, read, expected) => {
    const { world, channel, ledger, elect, settle } = outage();
    world.time.after(2_000, elect);
    expect(await settle(read(channel, ledger.blocks[4]!.header.timestampMs))).toEqual(expected);
  });

  test('the blocks that an orderer has remain readable', async () => {
    const { channel, ledger, settle } = outage();
    const timeMs = ledger.blocks[2]!.header.timestampMs;
    expect(await settle(collect(channel.blocks({ to: 2 })))).toEqual([0, 1, 2]);
    expect(await settle(collect(channel.blocks({ until: timeMs })))).toEqual([0, 1]);
    expect(await settle(channel.firstBlockSince(timeMs))).toBe(2);
    expect(await settle(channel.firstBlockSince(timeMs + 1, { to: 2 }))).toBeNull();
    expect(await settle(channel.requireBlock(2))).toBeUndefined();
    const numbers: number[] = [];
    await settle(collect(channel.blocks(), numbers));
    expect(numbers).toEqual([0, 1, 2]);
  });

  test('follow starts early if the next leader does not report its time', async () => {
    const { channel, ledger, elect, settle } = outage();
    const numbers: number[] = [];
    const following = collect(channel.follow(), numbers);
    expect(await settle(following)).toBe('pending');
    ledger.addData(['committed before the reader has heard of the leader']);
    elect();
    await settle(following);
    expect(numbers).toEqual([3, 4, 5, 6]);
  });

  test('the configuration is marked as unconfirmed', async () => {
    const { channel, elect, settle } = outage();
    expect(await settle(channel.configuration())).toMatchObject({ block: 0, confirmed: false });
    elect();
    expect(await settle(channel.configuration())).toMatchObject({ block: 0, confirmed: true });
  });
});

describe.each<[string, (channel: ChannelClient) => AsyncIterableIterator<unknown>]>([
  ['follow', (channel) => channel.follow()],
  ['followHeaders', (channel) => channel.followHeaders({ until: new AbortController().signal })],
  ['followTransactions', (channel) => channel.followTransactions()],
  ['blocks', (channel) => channel.blocks({ from: 6, to: 9 })],
  ['history', (channel) => channel.key('account-7').history()],
])('a pending read of %s', (name, open) => {
  test.each([true, false])('ends when its stream is destroyed (leader: %s)', async (hasLeader) => {
    const world = stage();
    const ledger = sampleChannel();
    for (let number = 1; number < 6; number++) ledger.addData([`block ${number}`]);
    serveInfo(world, ledger, () => (hasLeader ? 'orderer1' : null));
    if (name === 'history') world.ordererBus.subscribe(subjectsOf().fetch(CHANNEL), () => {});
    else serveFetch(world, ledger);
    const deliver = serveDeliver(world, ledger);
    // A stream calls `return` on its iterator, or `throw` if it is destroyed with an error.
    for (const error of [undefined, new Error('The visitor has left.')]) {
      const stream = Readable.from(open(world.client.channel(CHANNEL)));
      stream.on('error', () => {}).resume();
      await world.time.pass(1_000);
      expect(stream.closed).toBe(false);
      await new Promise((resolve) => stream.destroy(error).on('close', resolve));
    }
    const { length } = deliver.starts;
    await world.time.pass(10_000);
    expect(deliver.starts).toHaveLength(length);
  });
});

describe('a missing permission', () => {
  const deny = ({ ordererBus }: Stage, subject: string) =>
    ordererBus.subscribe(subject, ({ reply }) =>
      publishRejection(ordererBus, reply!, rejection('NOT_ALLOWED')),
    );

  test('ends a stream, instead of being retried as an outage', async () => {
    const world = stage();
    const ledger = sampleChannel();
    const info = serveInfo(world, ledger);
    world.ordererBus.subscribe(subjectsOf().deliver(CHANNEL), () => {});
    const following = collect(world.client.channel(CHANNEL).follow()).catch(codeOf);
    await world.time.pass(1_000);
    info.close();
    deny(world, subjectsOf().info(CHANNEL));
    await world.time.pass(10_000);
    expect(await Promise.race([following, 'pending'])).toBe('NOT_ALLOWED');
  });

  test('for discovery does not turn an outage into a missing channel', async () => {
    const world = stage();
    deny(world, '$SRV.PING.cairn');
    expect(codeOf(await settled(world, world.client.info(CHANNEL)))).toBe('NO_ANSWER');
  });
});
