/** Tests when a client that waits for replies on several channels starts to look for new leaders. */
import { subjectsOf } from '@cairn/transport';
import { expect, test } from 'vitest';
import { RetryBudget } from '../../src/flow-control/budget.ts';
import { ChannelPin } from '../../src/pin.ts';
import { Connection } from '../../src/routing/connection.ts';
import { LeaderWatch } from '../../src/routing/leader-watch.ts';
import { stage } from '../support/scripted-orderer.ts';

const PATIENCE_MS = 150;

/** Returns a function that starts a request on a channel, and the times of all leader queries. */
function watchChannels() {
  const { clientBus: bus, ordererBus, time: clock } = stage();
  const originMs = clock.monotonicMs();
  const queriesMs: number[] = [];
  const subjects = subjectsOf();
  const ports = {
    bus,
    clock,
    budget: new RetryBudget(clock),
    connection: new Connection(bus, clock),
  };
  const send = (channel: string) => {
    const record = () => queriesMs.push(clock.monotonicMs() - originMs);
    ordererBus.subscribe(subjects.info(channel), record);
    const watch = new LeaderWatch(ports, subjects, new ChannelPin(channel, null));
    const startMs = clock.monotonicMs();
    const wait = { startMs, leaderThen: null, patienceMs: PATIENCE_MS, outlived: () => {} };
    watch.add(wait);
    return () => watch.onReply(wait);
  };
  return { clock, send, queriesMs };
}

test('no channel is queried until the replies to earlier requests on other channels stop', async () => {
  const { clock, send, queriesMs } = watchChannels();
  const earlier = ['a', 'b', 'c', 'd'].map(send);
  send('stuck');
  for (const [at, respond] of earlier.entries()) {
    await clock.pass(100);
    respond();
    await clock.pass(1);
    send(`later-${at}`)();
  }
  expect(queriesMs).toEqual([]);
  await clock.pass(PATIENCE_MS + 10);
  expect(queriesMs).toEqual([403 + PATIENCE_MS]);
});

test.each([0, 20])('%i replies to later requests do not postpone a query', async (count) => {
  const { clock, send, queriesMs } = watchChannels();
  send('stuck');
  await clock.pass(100);
  for (let at = 0; at < count; at++) send('other')();
  await clock.pass(PATIENCE_MS - 100 + 10);
  expect(queriesMs).toEqual([PATIENCE_MS]);
});
