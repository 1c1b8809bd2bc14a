import { cairnError } from '@cairn/transport';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { OUTAGE_GRACE_MS, WaitState } from '../src/wait-state.ts';

const MINUTE_MS = 60_000;
let lines: string[];
let waits: WaitState;

beforeEach(() => {
  vi.useFakeTimers();
  lines = [];
  waits = new WaitState({
    waiting: ({ code }) => lines.push(code),
    resumed: () => lines.push('resumed'),
  });
});

afterEach(() => void vi.useRealTimers());

function watchBus() {
  let notify: (connected: boolean) => void = () => {};
  const bus = {
    connected: true,
    isLoginRejected: false,
    onConnectionChange: (handle: typeof notify) => {
      notify = handle;
    },
    change: (connected: boolean) => {
      bus.connected = connected;
      notify(connected);
    },
  };
  waits.watchConnection(bus);
  return bus;
}

function watchChannel() {
  const channel = {
    name: 'mychannel',
    leader: 'orderer1' as string | null,
    info: async () => ({ leader: channel.leader }),
  };
  waits.watchLeader(channel);
  return channel;
}

test('repeated restarts of NATS and leader changes are no wait', async () => {
  const [bus, channel, stream] = [watchBus(), watchChannel(), waits.listenerFor('stream')];
  for (let round = 0; round < 20; round++) {
    bus.change(false);
    stream(false, cairnError('DISCONNECTED'));
    await vi.advanceTimersByTimeAsync(1_000);
    bus.change(true);
    channel.leader = null;
    stream(false, cairnError('NO_LEADER'));
    await vi.advanceTimersByTimeAsync(2_000);
    expect(waits.problem).toBeNull();
    channel.leader = 'orderer2';
    stream(true, null);
    await vi.advanceTimersByTimeAsync(3_500);
  }
  expect(lines).toEqual([]);
});

test('a rejected login is logged once, although every source fails', async () => {
  const bus = watchBus();
  bus.change(false);
  bus.isLoginRejected = true;
  for (let round = 0; round < 10; round++) {
    waits.report('poll', cairnError('DISCONNECTED'));
    waits.report('outbox', cairnError('OUTCOME_UNKNOWN'));
    await vi.advanceTimersByTimeAsync(MINUTE_MS);
  }
  expect(waits.problem?.code).toBe('NOT_AUTHENTICATED');
  bus.change(true);
  waits.report('poll', null);
  expect(lines).toEqual(['NOT_AUTHENTICATED']);
  waits.report('outbox', null);
  expect(lines).toEqual(['NOT_AUTHENTICATED', 'resumed']);
  expect(waits.problem).toBeNull();
});

test('an outage whose code keeps changing is still logged, and only once', async () => {
  const stream = waits.listenerFor('stream');
  for (let round = 0; round < 60; round++) {
    stream(false, cairnError(round % 2 === 0 ? 'NO_LEADER' : 'NO_ANSWER'));
    await vi.advanceTimersByTimeAsync(1_100);
  }
  expect(lines).toEqual(['NO_LEADER']);
});

test('a new cause is logged when the first one has ended', async () => {
  const [bus, channel] = [watchBus(), watchChannel()];
  bus.change(false);
  channel.leader = null;
  await vi.advanceTimersByTimeAsync(MINUTE_MS);
  bus.change(true);
  await vi.advanceTimersByTimeAsync(MINUTE_MS);
  expect(waits.problem?.message).toContain('mychannel has no reachable leader');
  channel.leader = 'orderer1';
  await vi.advanceTimersByTimeAsync(MINUTE_MS);
  expect(lines).toEqual(['DISCONNECTED', 'NO_LEADER', 'resumed']);
});

test("a command's own failure is logged immediately, and an outage does not hide it", async () => {
  const full = { code: 'ENOSPC', message: 'The disk is full.' };
  waits.report('disk', full);
  expect(lines).toEqual(['ENOSPC']);
  watchBus().change(false);
  await vi.advanceTimersByTimeAsync(OUTAGE_GRACE_MS);
  expect(waits.problem).toEqual(full);
  expect(lines).toEqual(['ENOSPC', 'DISCONNECTED']);
});

test('a closed state logs nothing, and leaves no timer', async () => {
  const bus = watchBus();
  watchChannel();
  bus.change(false);
  waits.close();
  bus.change(false);
  await vi.advanceTimersByTimeAsync(0);
  expect([lines, vi.getTimerCount()]).toEqual([[], 0]);
});
