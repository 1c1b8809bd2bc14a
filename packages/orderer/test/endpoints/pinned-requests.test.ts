/**
 * Tests requests that specify a channel id, on orderers that have a different channel with the same
 * name.
 */
import { beforeEach, describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const CHANNEL = 'mychannel';
const OTHER_ID = 'ef'.repeat(32);
const header = 'Cairn-Channel-Id';

let cluster: MemoryCluster;

beforeEach(() => {
  cluster = new MemoryCluster({ seed: 5, orderers: 3 });
  cluster.start();
  cluster.awaitLeader();
});

const channelId = () => cluster.channelOf('orderer1').identity.channelId;

/** A single transaction with the payload `x` and the id `a`. */
const frame = Uint8Array.of(1, 0, 0, 0, 1, 0, 0, 0, 6, 0, 1, 0, 1, 97, 120, 0);

describe('a request with the wrong channel id', () => {
  test.each([
    ['submit', 'hello'],
    ['batch', frame],
    ['configure', '{}'],
    ['fetch', '0'],
    ['transaction', 'a'],
    ['info', ''],
    ['deliver', '{"start":0}'],
  ] as const)('to %s is rejected, and nothing is ordered', (verb, payload) => {
    const { json } = cluster.call(subjects[verb](CHANNEL), payload, { [header]: OTHER_ID });
    expect(json).toMatchObject({
      status: 409,
      channelId: channelId(),
      error: { code: 'CHANNEL_MISMATCH', retryable: false },
    });
    expect(json.error.message).toContain(OTHER_ID);
    expect(json.error.message).toContain(channelId());
    cluster.world.runFor(1_000);
    expect(cluster.channelOf('orderer1').height).toBe(1);
  });

  test('is rejected as a bad header if the value is not a channel id at all', () => {
    const { json } = cluster.call(subjects.submit(CHANNEL), 'hello', { [header]: 'mychannel' });
    expect(json).toMatchObject({ error: { code: 'BAD_HEADER' } });
  });
});

test('a request with the right channel id is served', () => {
  const { json } = cluster.call(subjects.submit(CHANNEL), 'hello', { [header]: channelId() });
  expect(json).toMatchObject({ status: 200, block: 1 });
});

describe('a header that an orderer does not support', () => {
  const conditions = [
    ['submit', 'hello', 'Cairn-After'],
    ['submit', 'hello', 'after'],
    ['submit', 'hello', 'Cairn-Key'],
    ['submit', 'hello', 'X-Expected-Version'],
    ['submit', 'hello', 'Nats-Expected-Last-Subject-Sequence'],
    ['submit', 'hello', 'cairn-channel-id'],
    ['submit', 'hello', 'Nats-Msg-ID'],
    ['submit', 'hello', 'Idempotency-Key'],
    ['submit', 'hello', 'If-Match'],
    ['batch', frame, 'Cairn-Expected-Version'],
    ['configure', '{}', 'Cairn-Dry-Run'],
    ['fetch', 'newest', 'Cairn-Until'],
    ['deliver', '{"start":0}', 'Since'],
  ] as const;

  test('is rejected if it is a condition or filter', () => {
    for (const [verb, payload, name] of conditions) {
      const { json } = cluster.call(subjects[verb](CHANNEL), payload, { [name]: '0' });
      const message = expect.stringContaining(name);
      expect(json.error).toMatchObject({ code: 'BAD_HEADER', message });
    }
    cluster.world.runFor(1_000);
    expect(cluster.channelOf('orderer1').height).toBe(1);
  });

  test('is ignored if it is not a condition or filter', () => {
    const names = [
      'Nats-Msg-Id',
      'Idempotency-Key',
      'From',
      'X-Request-Id',
      'Version',
      'Cairn-New',
    ];
    const headers = Object.fromEntries(names.map((name) => [name, 'a']));
    expect(cluster.call(subjects.submit(CHANNEL), 'hello', headers).json.block).toBe(1);
  });
});
