import { contentTypes, type ServiceRequest, subjectsOf } from '@cairn/transport';
import { beforeEach, expect, test, vi } from 'vitest';
import { WAITING_READS_MAX } from '../../src/blocks/visible.ts';
import { handleFetch } from '../../src/read/fetch.ts';
import type { EndpointContext } from '../../src/requests/context.ts';
import { ReadRequest } from '../../src/requests/read-request.ts';
import { RequestSlices } from '../../src/resources/request-slices.ts';
import { silentChannelObserver } from '../../src/telemetry.ts';
import { MemoryCluster, type Reply, subjects } from '../support/memory-cluster.ts';

let cluster: MemoryCluster;

beforeEach(() => {
  cluster = new MemoryCluster({ seed: 11, orderers: 1 });
  cluster.start();
  cluster.awaitLeader();
});

function fetchNext(subject: string, headers: Record<string, string> = {}): Reply {
  const number = cluster.channelOf('orderer1').visible.height;
  return cluster.request(subject, String(number), { 'Cairn-Wait-Ms': '10000', ...headers });
}

test('a request that waits for a block does not retain its message, and is served in the requested format', () => {
  const channel = cluster.channelOf('orderer1');
  const bus = cluster.broker.connect({ name: 'reads' });
  const clock = cluster.world.clockOf(() => true);
  const slices = new RequestSlices(clock);
  const prefetcher = { attempt: (_access: string, read: () => unknown) => read() };
  const context = { channel, bus, subjects, ordererName: 'orderer1', slices, prefetcher };
  const taken: ServiceRequest[] = [];
  const handle = (request: ServiceRequest) => {
    const read = new ReadRequest(request, 'fetch', {
      channel,
      clock,
      observer: silentChannelObserver,
    });
    handleFetch(context as unknown as EndpointContext, read, () => null);
    taken.push(request);
  };
  const endpoints = [{ name: 'fetch', subject: 'reads', handle }];
  bus.serve({ version: '1.0.0', description: '', metadata: {}, endpoints });
  const [asJson, asBytes] = [
    fetchNext('reads'),
    fetchNext('reads', { Accept: contentTypes.bytes }),
  ];
  cluster.world.runFor(100);
  expect(taken).toHaveLength(2);
  for (const request of taken) {
    expect(() => request.payload).toThrow('cannot be read after it is released');
    expect(() => request.header('Accept')).toThrow('cannot be read after it is released');
  }
  cluster.call(subjects.submit('mychannel'), 'a transaction');
  cluster.world.runUntil(() => asJson.done && asBytes.done, 5_000);
  expect(asJson.json.block.number).toBe(1);
  expect(asBytes.message!.header('Content-Type')).toBe(contentTypes.bytes);
});

test('a user that waits for thousands of blocks does not prevent others from waiting', () => {
  const ofAlice = subjectsOf('cairn', 'alice').fetch('mychannel');
  const ofBob = subjectsOf('cairn', 'bob').fetch('mychannel');
  for (let at = 0; at < WAITING_READS_MAX; at++) fetchNext(ofAlice);
  cluster.world.runFor(100);
  const [more, other] = [fetchNext(ofAlice), fetchNext(ofBob)];
  cluster.world.runFor(100);
  expect([more.done, other.done]).toEqual([true, false]);
  const again = fetchNext(ofAlice);
  cluster.world.runFor(100);
  expect(again.json).toMatchObject({ status: 429, error: { code: 'THROTTLED' } });
});

test('the number of waiting reads is limited, and reads within the limit are served', () => {
  const subject = subjects.fetch('mychannel');
  const waiting = Array.from({ length: WAITING_READS_MAX }, () => fetchNext(subject));
  cluster.world.runFor(100);
  const rejected = fetchNext(subject);
  cluster.world.runFor(100);
  expect(rejected.json).toMatchObject({ status: 503, error: { code: 'OVERLOADED' } });
  expect(cluster.call(subject, 'newest').json).toMatchObject({ status: 200 });
  expect(waiting.filter(({ done }) => done)).toEqual([]);
  cluster.call(subjects.submit('mychannel'), 'a transaction');
  cluster.world.runUntil(() => waiting.every(({ done }) => done), 5_000);
  expect(new Set(waiting.map(({ json }) => json.block.number))).toEqual(new Set([1]));
});

test('only a throttled submission counts as a rejected transaction', () => {
  const full = vi.spyOn(RequestSlices.prototype, 'run').mockReturnValue(false);
  const requests = [subjects.fetch, subjects.info, subjects.submit];
  const statuses = requests.map(
    (subjectOf) => cluster.call(subjectOf('mychannel'), '0').json.status,
  );
  full.mockRestore();
  expect(statuses).toEqual([429, 429, 429]);
  expect([...cluster.channelOf('orderer1').counters.rejected]).toEqual([['THROTTLED', 1]]);
});
