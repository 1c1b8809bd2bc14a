import { utf8 } from '@cairn/ledger';
import { realClock } from '@cairn/platform';
import { until } from '@cairn/test/support/until';
import type { Bus, BusMessage } from '@cairn/transport';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { eventText } from '../../src/streams/event-stream.ts';
import { RaftStatusRelay } from '../../src/streams/raft-status-relay.ts';
import {
  infoOf,
  respondOn,
  type ServedGateway,
  serveGateway,
  subjects,
} from '../support/served-gateway.ts';

async function openStream(url: string) {
  const controller = new AbortController();
  const response = await fetch(url, { signal: controller.signal });
  return { response, close: () => controller.abort() };
}

let served: ServedGateway;
afterEach(() => served?.close());

/** A gateway that allows one event stream, with orderers that only serve `info`. */
async function serveOneStream(): Promise<string> {
  served = await serveGateway({ streamsMax: 1 });
  const info = infoOf('mychannel', 'ab'.repeat(32));
  respondOn(served.orderers, subjects.info('mychannel'), () => info);
  return `${served.url}/mychannel/events`;
}

async function* eventsThat(...steps: readonly (string | number)[]) {
  for (const step of steps) {
    if (typeof step === 'string') yield step;
    else await new Promise((resolve) => setTimeout(resolve, step));
  }
}

const state = { atMs: 1, role: 'leader', term: 2, leader: 'orderer1', height: 3, fill: null };

/** Merges `blocks` with the states that the test reports for one orderer. */
function openLive(blocks: AsyncIterable<string>, explainSilence: () => string | null) {
  let receive = (_: BusMessage): void => {};
  const bus = {
    subscribe: (_: string, handler: typeof receive) => {
      receive = handler;
      return { close: () => {} };
    },
    publish: () => {},
    flush: () => {},
  } as unknown as Bus;
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const relay = new RaftStatusRelay(bus, subjects, realClock);
  const pieces = relay.mergeWithBlocks('mychannel', blocks, stop.signal, explainSilence);
  const report = (reported: object): void => {
    const payload = utf8(JSON.stringify({ ...reported, steps: [] }));
    receive({ subject: subjects.state('mychannel', 'orderer1'), payload } as BusMessage);
  };
  return { pieces, report, stop };
}

test('blocks and elections in quick succession are sent together, in order', async () => {
  const { pieces, report } = openLive(eventsThat('a', 'b', 'c', 250, 'd'), () => null);
  expect((await pieces.next()).value).toBe('a');
  report(state);
  const role = eventText('role', { orderer: 'orderer1', ...state, fill: undefined });
  expect((await pieces.next()).value).toBe(`${role}bc`);
  expect((await pieces.next()).value).toBe('d');
  expect((await pieces.next()).done).toBe(true);
});

test('an outage is reported although elections keep the stream busy', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const { pieces, report, stop } = openLive(eventsThat('a', 2_000), () => 'waiting');
  await pieces.next();
  vi.advanceTimersByTime(4_000);
  report({ ...state, role: 'pre-candidate', leader: null });
  expect((await pieces.next()).value).toMatch(/^event: role\n.*\n\n$/);
  vi.advanceTimersByTime(1_000);
  expect((await pieces.next()).value).toBe('waiting');
  stop.abort();
  expect(vi.getTimerCount()).toBe(0);
});

describe('event streams over HTTP', () => {
  test('are limited, and a disconnected reader frees its slot', async () => {
    const url = await serveOneStream();
    const first = await openStream(url);
    const second = await fetch(url);
    expect(second.status).toBe(429);
    expect(await second.json()).toMatchObject({ error: { code: 'THROTTLED' } });
    first.close();
    await until('a new stream is accepted', async () => {
      const again = await openStream(url);
      again.close();
      return again.response.status === 200;
    });
  });

  test('are not started by HEAD', async () => {
    const url = await serveOneStream();
    for (let time = 0; time < 3; time++) {
      expect((await fetch(url, { method: 'HEAD' })).status).toBe(200);
    }
  });

  test('end cleanly when the gateway closes, so that readers reconnect to another one', async () => {
    const { response } = await openStream(await serveOneStream());
    served.gateway.close();
    expect(await response.text()).toMatch(/^retry: 1000\n/);
  });

  test('start with an id, so that a reader can resume before its first block', async () => {
    const { response } = await openStream(await serveOneStream());
    served.gateway.close();
    expect(await response.text()).toBe('retry: 1000\nid: 4\n\n');
  });

  test('resume without a leader, but do not start until there is one', async () => {
    served = await serveGateway();
    const info = infoOf('mychannel', 'ab'.repeat(32));
    const lagging = { ...info, height: 2, leader: null, state: 'follower' };
    let laggingReplies = Number.POSITIVE_INFINITY;
    respondOn(served.orderers, subjects.info('mychannel'), () =>
      laggingReplies-- > 0 ? lagging : info,
    );
    const url = `${served.url}/mychannel/events`;
    const resumed = await openStream(`${url}?lastEventId=3`);
    expect(resumed.response.status).toBe(200);
    resumed.close();
    laggingReplies = 4;
    const { response } = await openStream(url);
    served.gateway.close();
    expect(await response.text()).toContain('id: 4\n');
  });
});
