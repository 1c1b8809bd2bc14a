import { HEADER_BYTES } from '@cairn/ledger';
import { type Bus, contentTypes, headerNames } from '@cairn/transport';
import { beforeAll, describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { changeTo } from '../support/settings.ts';
import { settle, simulatedClient } from '../support/simulated-client.ts';

const CHANGES = 30;
const BYTES = { [headerNames.accept]: contentTypes.bytes };

/** Odd blocks are data blocks, and even blocks change the settings. */
function clusterWithChanges(payloadBytesMax?: number): MemoryCluster {
  const cluster = new MemoryCluster({
    seed: 1,
    orderers: 1,
    ...(payloadBytesMax && { payloadBytesMax }),
  });
  cluster.start();
  const channel = cluster.channelOf(cluster.awaitLeader());
  for (let change = 1; change <= CHANGES; change++) {
    cluster.call(subjects.submit('mychannel'), 'x'.repeat(2_000), {
      'Nats-Msg-Id': `id-${change}`,
    });
    changeTo(channel, { batch: { ...channel.config.batch, maxTransactions: change } });
    cluster.awaitHeight(2 * change + 1);
  }
  cluster.world.runFor(1_000);
  return cluster;
}

let cluster: MemoryCluster;
beforeAll(() => {
  cluster = clusterWithChanges();
});

describe('a first read', () => {
  /** Returns the verified block and the number of requests. Release 0.8 ignores the header. */
  async function readNewest(from: MemoryCluster, isHeaderIgnored = false) {
    const bus: Bus = from.broker.connect({ name: 'reader' });
    const request = bus.request.bind(bus);
    let requests = 0;
    bus.request = (subject, payload, options, done) => {
      requests++;
      const { [headerNames.historyFrom]: _, ...headers } = options.headers ?? {};
      return request(subject, payload, isHeaderIgnored ? { ...options, headers } : options, done);
    };
    const client = simulatedClient(from, bus);
    const { block, settledBy } = await settle(from, client.channel('mychannel').configuration());
    await client.close();
    return { found: { block, settledBy }, requests };
  }

  test('takes a few requests, and finds what one request per block finds', async () => {
    const [together, oneByOne] = [await readNewest(cluster), await readNewest(cluster, true)];
    expect(together.found).toEqual(oneByOne.found);
    expect(together.found.block).toBe(2 * CHANGES);
    expect(together.requests).toBeLessThan(15);
    expect(oneByOne.requests).toBeGreaterThan(2 * CHANGES);
  });

  test('continues a history that does not fit in one message', async () => {
    const { found, requests } = await readNewest(clusterWithChanges(8_192));
    expect(found.block).toBe(2 * CHANGES);
    expect(requests).toBeLessThan(20);
  });
});

describe('the configuration history', () => {
  const fetch = (number: number, headers: Record<string, string>) =>
    cluster.call(subjects.fetch('mychannel'), `${number}`, headers);

  test('holds config blocks and only the headers of data blocks, down to the given block', () => {
    const blocks = cluster.blocksOf('orderer1').map(({ bytes }) => bytes);
    const header = (number: number) => blocks[number]!.subarray(0, HEADER_BYTES);
    const history = Buffer.concat([header(5), blocks[4]!, header(3)]);
    const { message } = fetch(6, { ...BYTES, [headerNames.historyFrom]: '3' });
    expect(Buffer.from(message!.payload).equals(Buffer.concat([blocks[6]!, history]))).toBe(true);
    expect(message!.header(headerNames.historyBytes)).toBe(`${history.length}`);
  });

  test.each([
    { ...BYTES, [headerNames.historyFrom]: '-1' },
    { ...BYTES, [headerNames.historyFrom]: '0', [headerNames.blocksMax]: '2' },
    { [headerNames.historyFrom]: '0' },
  ])('is rejected with the headers %j', (headers) => {
    expect(fetch(6, headers).json.error.code).toBe('BAD_HEADER');
  });
});
