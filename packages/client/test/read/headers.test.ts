import { type HeaderJson, utf8, utf8Decode } from '@cairn/ledger';
import { headerNames, subjectsOf } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { CHANNEL } from '../support/sample-channel.ts';
import { CHANNEL_ID, type Stage, serveInfo, stage } from '../support/scripted-orderer.ts';

const hashOf = (number: number) => String(number).padStart(64, '0');

/**
 * Lets the test play the orderer's side of `deliver`, and records the numbers that the application
 * reads.
 */
function following(from: number) {
  const world: Stage = stage();
  const { ordererBus, time, client } = world;
  serveInfo(world);
  const starts: { start: number; content: string; inbox: string }[] = [];
  ordererBus.subscribe(subjectsOf().deliver(CHANNEL), ({ payload, reply }) => {
    starts.push({ ...JSON.parse(utf8Decode(payload) ?? ''), inbox: reply });
  });
  const read: HeaderJson[] = [];
  void (async () => {
    for await (const header of client.channel(CHANNEL).followHeaders({ from })) read.push(header);
  })();
  const send = async (number: number, changes = {}) => {
    const hashes = { hash: hashOf(number), previousHash: hashOf(number - 1) };
    const block = { channel: CHANNEL, channelId: CHANNEL_ID, number, ...hashes, ...changes };
    ordererBus.publish(starts.at(-1)!.inbox, utf8(JSON.stringify({ status: 200, block })), {
      headers: { [headerNames.block]: String(number) },
    });
    await time.pass(1_000);
  };
  return { time, starts, read, send };
}

describe('following the headers of a channel', () => {
  test('requests headers from the given number and yields them in order', async () => {
    const { time, starts, read, send } = following(7);
    await time.pass(10);
    expect(starts).toMatchObject([{ start: 7, content: 'header' }]);
    for (const number of [7, 8, 9]) await send(number);
    expect(read.map(({ number }) => number)).toEqual([7, 8, 9]);
  });

  test("restarts the stream if it receives anything but the channel's next block", async () => {
    const { time, starts, read, send } = following(1);
    await time.pass(10);
    await send(1);
    const strange = [
      { channel: 'audit' },
      { channelId: hashOf(1) },
      { previousHash: hashOf(7) },
      { hash: null },
      { number: 3 },
    ];
    for (const [at, changes] of strange.entries()) {
      await send(2, changes);
      expect(starts.map(({ start }) => start)).toEqual([1, ...Array(at + 1).fill(2)]);
    }
    await send(2);
    expect(read.map(({ number }) => number)).toEqual([1, 2]);
  });
});
