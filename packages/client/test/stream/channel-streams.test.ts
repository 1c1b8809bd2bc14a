import { toHex, utf8 } from '@cairn/ledger';
import { type CairnError, headerNames, subjectsOf } from '@cairn/transport';
import { expect, test } from 'vitest';
import { CHANNEL, sampleChannel } from '../support/sample-channel.ts';
import { serveDeliver } from '../support/scripted-deliver.ts';
import { infoReply, serveFetch, serveInfo, stage } from '../support/scripted-orderer.ts';
import { settled } from '../support/scripted-tree.ts';
import { slowNetwork } from '../support/slow-network.ts';

const subjects = subjectsOf();

test('a block that takes longer than the silence limit is downloaded once', async () => {
  const world = slowNetwork({}, 10);
  const ledger = sampleChannel();
  ledger.addData(['x'.repeat(80_000)]);
  serveInfo(world, ledger);
  serveFetch(world, ledger);
  const { starts } = serveDeliver(world, ledger);
  const first = world.client.channel(CHANNEL).follow({ from: 1 }).next();
  await world.time.pass(10_000);
  expect(starts).toEqual([1]);
  expect((await first).value.number).toBe(1);
});

test('idle streams share their probes, and all move when the sender exits', async () => {
  const world = slowNetwork();
  const other = { ...world, ordererBus: world.orderers[1]! };
  const ledger = sampleChannel();
  const subject = subjects.infoFrom(CHANNEL, 'orderer1');
  world.ordererBus.subscribe(subject, () => {});
  serveInfo(other, ledger);
  serveDeliver(world, ledger);
  // Ranges with an end do not share a stream.
  for (let to = 1; to <= 20; to++)
    void world.client.channel(CHANNEL).blocks({ from: 1, to }).next();
  await world.time.pass(3_500);
  expect(world.sent.filter((each) => each === subject)).toHaveLength(2);
  world.ordererBus.disconnect();
  const { starts } = serveDeliver(other, ledger);
  await world.time.pass(1_000);
  expect(starts).toHaveLength(20);
});

test.each([
  ['no leader', 30_000],
  ['no leader', -30_000],
  ['no orderer', 30_000],
])(
  'follow begins with %s and a clock that is %i ms ahead, and starts exactly',
  async (outage, aheadMs) => {
    const world = stage();
    const leaderTimeMs = () => world.time.wallMs() - aheadMs;
    const ledger = sampleChannel(CHANNEL, leaderTimeMs() - 3);
    const leaderless = outage === 'no leader' ? serveInfo(world, ledger, () => null) : null;
    const first = world.client.channel(CHANNEL).follow().next();
    await world.time.pass(2_000);
    // The timestamps are 1 ms apart, so block 3 is the first that is not older than the call.
    for (let number = 1; number < 6; number++) ledger.addData(['x']);
    leaderless?.close();
    serveInfo(world, ledger);
    serveFetch(world, ledger);
    serveDeliver(world, ledger);
    world.ordererBus.subscribe(subjects.infoFrom(CHANNEL, 'orderer1'), ({ reply }) => {
      const headers = { [headerNames.timeMs]: String(leaderTimeMs()) };
      world.ordererBus.publish(reply!, utf8('{}'), { headers });
    });
    expect(await settled(world, first)).toMatchObject({ value: { number: 3 } });
  },
);

test.each([
  ['exactly', 'once', 1, 3],
  ['early', 'every time', Number.POSITIVE_INFINITY, 1],
])(
  "a retried follow starts %s if the leader's time is missing %s",
  async (_, __, failures, number) => {
    const world = stage();
    const ledger = sampleChannel(CHANNEL, world.time.wallMs() - 3);
    const first = world.client.channel(CHANNEL).follow().next();
    await world.time.pass(2_000);
    for (let count = 0; count < 5; count++) ledger.addData(['x']);
    serveInfo(world, ledger);
    serveFetch(world, ledger);
    serveDeliver(world, ledger);
    let requests = 0;
    world.ordererBus.subscribe(subjects.infoFrom(CHANNEL, 'orderer1'), ({ reply }) => {
      const headers = { [headerNames.timeMs]: String(world.time.wallMs()) };
      world.ordererBus.publish(reply!, utf8('{}'), ++requests > failures ? { headers } : {});
    });
    expect(await settled(world, first)).toMatchObject({ value: { number } });
  },
);

test('followTransactions starts and resumes at the oldest kept block without the archive', async () => {
  const world = stage();
  const ledger = sampleChannel();
  for (let number = 1; number < 5; number++) ledger.addData(['x']);
  world.ordererBus.subscribe(subjects.info(CHANNEL), ({ reply }) => {
    world.ordererBus.publish(reply!, utf8(JSON.stringify({ ...infoReply(ledger), kept: 3 })));
  });
  const { requested } = serveFetch(world, ledger);
  serveDeliver(world, ledger);
  const position = { number: 2, hash: toHex(ledger.blocks[2]!.hash) };
  for (const from of [3, position]) {
    const first = world.client.channel(CHANNEL).followTransactions({ from }).next();
    expect(await settled(world, first)).toMatchObject({ value: { position } });
  }
  expect(requested).not.toContain('2');
});

test('a rejected login is reported once, and the stream resumes if it is restored', async () => {
  const world = stage();
  const ledger = sampleChannel();
  serveInfo(world, ledger);
  serveDeliver(world, ledger);
  const codes: unknown[] = [];
  const onConnectionChange = (_: boolean, reason: CairnError | null) => codes.push(reason?.code);
  void world.client.channel(CHANNEL).follow({ onConnectionChange }).next();
  const reject = () => Object.assign(world.clientBus, { isLoginRejected: true });
  world.time.after(100, () => world.clientBus.disconnect());
  world.time.after(300, reject);
  world.time.after(5_000, () => world.clientBus.reconnect());
  await world.time.pass(10_000);
  expect(codes).toEqual(['DISCONNECTED', 'NOT_AUTHENTICATED', undefined]);
});
