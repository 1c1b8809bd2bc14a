import { type BusMessage, headerNames, subjectsOf } from '@cairn/transport';
import { expect, test } from 'vitest';
import { READS_INITIAL } from '../../src/flow-control/read-window.ts';
import { CHANNEL } from '../support/sample-channel.ts';
import {
  CHANNEL_ID,
  publishRejection,
  receiptOf,
  rejectionOf,
  serveBatch,
  serveOthers,
} from '../support/scripted-orderer.ts';
import { codeOf } from '../support/scripted-tree.ts';
import { serveLookups, slowNetwork } from '../support/slow-network.ts';

const times = <T>(count: number, create: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => create(at));

function start(delaysMs: Record<string, number> = {}, bytesPerMs?: number, padding?: string) {
  const world = slowNetwork(delaysMs, bytesPerMs);
  serveLookups(world, padding);
  const channel = world.client.channel(CHANNEL);
  const read = (options = {}) =>
    channel.transaction('a', options).then(({ state }) => state, codeOf);
  return { ...world, channel, read };
}

test('a reply counts after the request was sent again', async () => {
  const { time, read } = start({ orderer1: 3_000, orderer2: 3_000, orderer3: 3_000 });
  const state = read({ timeoutMs: 3_100 });
  await time.pass(3_100);
  expect(await state).toBe('unknown');
});

test('a reply needs the blocks that were known when its call began, and no later ones', async () => {
  const world = start({ orderer1: 100 });
  const ordererBus = world.orderers[1]!;
  serveBatch({ ...world, ordererBus }, ({ ids }) => ids.map((id) => receiptOf(id)));
  const earlier = world.read();
  const later = world.channel.submit('x').then(() => world.read({ timeoutMs: 200 }));
  await world.time.pass(10_000);
  expect([await earlier, await later]).toEqual(['unknown', 'NO_ANSWER']);
});

test('a burst on a slow link is sent gradually, and each read once', async () => {
  const { time, sent, read } = start({}, 125, ' '.repeat(4_000));
  const states = Promise.all(times(300, () => read({ timeoutMs: 11_000 })));
  expect(sent).toHaveLength(READS_INITIAL);
  await time.pass(11_000);
  expect(new Set(await states)).toEqual(new Set(['unknown']));
  expect(sent.filter((subject) => !subject.endsWith('.info'))).toHaveLength(300);
});

test('an aborted burst sends nothing more, and frees the window', async () => {
  const { time, sent, read } = start();
  const stop = new AbortController();
  times(200, () => read({ signal: stop.signal }));
  stop.abort();
  const state = read();
  await time.pass(10);
  expect([await state, sent.length, time.timerCount]).toEqual(['unknown', READS_INITIAL + 1, 0]);
});

test.each([50, 400, 60_000])('reads avoid a member that takes %i ms', async (delayMs) => {
  const { time, sent, read, ordererBus } = start({ orderer3: delayMs });
  const reading = (async () => {
    for (let count = 0; count < 100; count++) expect(await read()).toBe('unknown');
    ordererBus.disconnect();
    return read();
  })();
  await time.pass(5_000);
  const direct = sent.filter((subject) => subject === subjectsOf().fetchFrom(CHANNEL, 'orderer1'));
  expect(direct.length).toBeGreaterThan(85);
  expect(await reading).toBe('unknown');
});

test('a read that is sent to the leader is marked, so that a fenced copy can reject it', async () => {
  const { time, read, ordererBus } = start({ orderer3: 400 });
  const marks = new Set<string | undefined>();
  ordererBus.subscribe(subjectsOf().fetchFrom(CHANNEL, 'orderer1'), (message) => {
    marks.add(message.header(headerNames.detour));
  });
  const reading = (async () => {
    for (let count = 0; count < 20; count++) await read();
  })();
  await time.pass(5_000);
  await reading;
  expect([...marks]).toEqual(['true']);
});

test.each([490, 520])('reads avoid a member that reports its lag after %i ms', async (delayMs) => {
  const { time, channel, read, orderers } = start({ orderer1: 50 });
  const lagging = orderers[2]!;
  let rejected = 0;
  const rejectLate = ({ reply }: BusMessage) => {
    rejected++;
    time.after(delayMs, () => publishRejection(lagging, reply!, rejectionOf('NO_LEADER')));
  };
  for (const _ of times(30, String)) {
    lagging.subscribe(subjectsOf().transaction(CHANNEL), rejectLate, { queue: 'q' });
  }
  const reading = channel.info().then(async () => {
    for (let count = 0; count < 10; count++) expect(await read()).toBe('unknown');
  });
  await time.pass(10_000);
  await reading;
  expect(rejected).toBe(1);
});

test('a retry goes to the leader, however often NATS picks a silent member', async () => {
  const { time, channel, read, orderers } = start();
  for (const _ of times(30, String)) {
    orderers[2]!.subscribe(subjectsOf().transaction(CHANNEL), () => {}, { queue: 'q' });
  }
  const states = channel.info().then(() => Promise.all(times(4, () => read({ timeoutMs: 600 }))));
  await time.pass(1_000);
  expect(new Set(await states)).toEqual(new Set(['unknown']));
});

test('reads stay spread over members that are equally far away', async () => {
  const { time, sent, read } = start({ orderer1: 300, orderer2: 320, orderer3: 350 });
  times(50, () => read());
  await time.pass(1_000);
  expect(sent).toEqual(times(50, () => subjectsOf().transaction(CHANNEL)));
});

test('waiting channels share one budget for retries', async () => {
  const retriesOf = async (channels: number) => {
    const { time, client, sent } = slowNetwork();
    times(channels, (at) =>
      client.channel(`c${at}`, { channelId: CHANNEL_ID }).info().catch(codeOf),
    );
    await time.pass(1_000);
    return sent.length - channels;
  };
  expect(await retriesOf(400)).toBeLessThan(1.2 * (await retriesOf(100)));
});

test('mistyped names share their discoveries, and fail promptly', async () => {
  const world = slowNetwork();
  serveOthers(world);
  const codes = times(50, (at) => world.client.info(`c${at}`, { timeoutMs: 300 }).catch(codeOf));
  await world.time.pass(300);
  expect(new Set(await Promise.all(codes))).toEqual(new Set(['CHANNEL_NOT_FOUND']));
  expect(world.sent.filter((subject) => subject.startsWith('$SRV'))).toHaveLength(2);
});

test.each([
  ['its id is known', 1, 'another', { channelId: CHANNEL_ID }],
  ['discovery gets no reply', 60_000, 'another', {}],
  ['a distant orderer advertises it', 700, CHANNEL, {}],
])('a channel without responders has an outage if %s', async (_, delayMs, advertised, choice) => {
  const world = slowNetwork({ orderer1: delayMs });
  serveOthers(world, advertised);
  const channel = world.client.channel(CHANNEL, choice);
  const errors = [channel.info(), channel.submit('x')].map((call) => call.catch((error) => error));
  await world.time.pass(11_000);
  expect(await Promise.all(errors)).toMatchObject([{ code: 'NO_ANSWER' }, { retryable: true }]);
});

test('a channel that starts during a discovery is not reported missing', async () => {
  const world = slowNetwork();
  serveOthers(world);
  const state = world.client.channel(CHANNEL).transaction('a');
  world.time.after(50, () => serveLookups(world));
  const result = state.catch(codeOf);
  await world.time.pass(1_000);
  expect(await result).toMatchObject({ id: 'a' });
});
