/** Reads scattered blocks through the client library, with true, false and missing paths. */
import {
  blockInclusion,
  concatBytes,
  TILE_WIDTH,
  utf8,
  utf8Decode,
  versionId,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { type BusMessage, contentTypes, headerNames } from '@cairn/transport';
import { beforeAll, describe, expect, test } from 'vitest';
import { type ClusterOptions, MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { settle, simulatedClient } from '../support/simulated-client.ts';

const CHANNEL = 'mychannel';
const HEIGHT = 5 * TILE_WIDTH + 9;
const BYTES = { [headerNames.accept]: contentTypes.bytes };
const SCATTERED = [300, 600, 900, 1_100];
/** The store's table of inner nodes. */
const INNER_NODES_TABLE = 'G';

/** Block `n` holds the first version of the key `key-n`. */
function startCluster(options: Partial<ClusterOptions> = {}): MemoryCluster {
  const batch = { maxTransactions: 1 };
  const cluster = new MemoryCluster({ seed: 7, orderers: 1, batch, ...options });
  cluster.start();
  cluster.awaitLeader();
  for (let number = 1; number < HEIGHT; number++) {
    cluster.call(subjects.submit(CHANNEL), 'x', { 'Nats-Msg-Id': versionId(`key-${number}`, 1) });
  }
  cluster.world.runFor(5_000);
  return cluster;
}

let cluster: MemoryCluster;
beforeAll(() => {
  cluster = startCluster();
});

const fetch = (request: number | string, headers: Record<string, string>, from = cluster) =>
  from.call(subjects.fetch(CHANNEL), `${request}`, headers);

const withTreeSize = (size: number | string) => ({ ...BYTES, [headerNames.treeSize]: `${size}` });

function plainPath(number: number, size: number, from = cluster): Uint8Array {
  const { read } = from.channelOf('orderer1').certification.tree;
  return concatBytes(...blockInclusion(nodeCrypto, read, number, size));
}

function pathIn({ message }: { message: BusMessage | null }): Uint8Array | null {
  const length = message!.header(headerNames.pathBytes);
  return length === undefined ? null : Uint8Array.from(message!.payload.subarray(-Number(length)));
}

/** Opens the channel with a verified checkpoint. If `isOld` returns true, the header is dropped. */
async function connect(isOld = () => false) {
  const bus = cluster.broker.connect({ name: 'reader' });
  const request = bus.request.bind(bus);
  const sent = { tiles: 0, paths: 0 };
  bus.request = (subject, payload, options, done) => {
    const { [headerNames.treeSize]: size, ...headers } = options.headers ?? {};
    if (size !== undefined) sent.paths++;
    if (utf8Decode(payload as Uint8Array)?.startsWith('tile/entries')) sent.tiles++;
    return request(subject, payload, isOld() ? { ...options, headers } : options, done);
  };
  const channel = simulatedClient(cluster, bus).channel(CHANNEL);
  await settle(cluster, channel.block(1));
  const count = async (reads: readonly (() => Promise<{ certified: boolean } | null>)[]) => {
    Object.assign(sent, { tiles: 0, paths: 0 });
    for (const read of reads) expect((await settle(cluster, read()))?.certified).toBe(true);
    return { ...sent };
  };
  return {
    readBlocks: (numbers: number[]) => count(numbers.map((each) => () => channel.block(each))),
    readKeys: (numbers: number[]) =>
      count(numbers.map((each) => () => channel.key(`key-${each}`).newest())),
  };
}

const range = (from: number, count: number) => Array.from({ length: count }, (_, at) => from + at);

describe('the client library', () => {
  test.each(['readBlocks', 'readKeys'] as const)(
    'verifies scattered reads with paths, and nearby reads with a tile (%s)',
    async (method) => {
      const read = (await connect())[method];
      expect(await read(SCATTERED)).toEqual({ tiles: 0, paths: SCATTERED.length });
      expect(await read(range(260, 50))).toMatchObject({ tiles: 1 });
      expect(await read(range(310, 50))).toEqual({ tiles: 0, paths: 0 });
    },
  );

  test('uses tiles with orderers of release 0.10, and paths again after their upgrade', async () => {
    let isOld = true;
    const { readBlocks, readKeys } = await connect(() => isOld);
    expect(await readBlocks([300])).toMatchObject({ tiles: 1 });
    expect(await readKeys([600])).toMatchObject({ tiles: 1 });
    isOld = false;
    // The first tile is fetched together with the block, because no path is expected.
    expect(await readBlocks([900, 1_100])).toEqual({ tiles: 1, paths: 2 });
  });
});

describe('a reply', () => {
  test('ends with the path in the tree of the requested size', () => {
    const block = cluster.blocksOf('orderer1')[300]!.bytes;
    for (const size of [301, 777, HEIGHT]) {
      const reply = fetch(300, withTreeSize(size));
      expect(pathIn(reply)).toEqual(plainPath(300, size));
      expect(concatBytes(reply.message!.payload)).toEqual(concatBytes(block, plainPath(300, size)));
    }
  });

  test.each([0, 300, HEIGHT + 1])('has no path in a tree of %i blocks', (size) => {
    const reply = fetch(300, withTreeSize(size));
    expect([reply.status, pathIn(reply)]).toEqual([200, null]);
  });

  test('has no path if only the block fits in a message', () => {
    const small = new MemoryCluster({ seed: 7, orderers: 1, payloadBytesMax: 8_192 });
    small.start();
    small.awaitLeader();
    const pathsFound = range(0, 12).map((at) => {
      const payload = utf8('x'.repeat(7_600 + 25 * at));
      const { block } = small.call(subjects.submit(CHANNEL), payload, {
        'Nats-Msg-Id': `id-${at}`,
      }).json;
      small.world.runFor(200);
      const [plain, reply] = [
        fetch(block, BYTES, small),
        fetch(block, withTreeSize(block + 1), small),
      ];
      expect(reply.status).toBe(plain.status);
      return plain.status === 200 ? pathIn(reply) !== null : null;
    });
    expect(pathsFound).toEqual(expect.arrayContaining([true, false]));
  });

  test.each([
    ['300', withTreeSize('-1')],
    ['300', withTreeSize('1e3')],
    ['300', { ...withTreeSize(500), [headerNames.blocksMax]: '2' }],
    ['300', { ...withTreeSize(500), [headerNames.historyFrom]: '0' }],
    ['300', { [headerNames.treeSize]: '500' }],
    ['proof 300', withTreeSize(500)],
  ])('to %j with the headers %j is a rejection', (request, headers) => {
    expect(fetch(request, headers).json.error.code).toBe('BAD_HEADER');
  });
});

describe('an orderer', () => {
  const innerNodesOf = (from: MemoryCluster) =>
    [...from.node('orderer1').content].filter(([key]) => key[5] === INNER_NODES_TABLE);

  function restart(from: MemoryCluster): void {
    from.kill('orderer1');
    from.start();
    from.awaitLeader();
    from.world.runFor(5_000);
  }

  test('stores the inner nodes of blocks that an older release wrote, if it has space', () => {
    const stored = innerNodesOf(cluster);
    expect(stored).toHaveLength(5);
    for (const [key] of stored) cluster.node('orderer1').content.delete(key);
    cluster.freeBytes.set('orderer1', 48 * 1024 * 1024);
    restart(cluster);
    expect(innerNodesOf(cluster)).toEqual([]);
    cluster.freeBytes.clear();
    cluster.world.runFor(1_000);
    expect(innerNodesOf(cluster)).toEqual(stored);
  });

  test('replaces damaged inner nodes', () => {
    const stored = new Map(innerNodesOf(cluster));
    const [key, value] = [...stored][1]!;
    cluster.node('orderer1').content.set(key, value.slice().fill(0, 0, 8));
    restart(cluster);
    expect(pathIn(fetch(300, withTreeSize(HEIGHT)))).toEqual(plainPath(300, HEIGHT));
    cluster.world.runFor(1_000);
    expect(new Map(innerNodesOf(cluster))).toEqual(stored);
  });

  test('sends the path of a pruned block', () => {
    const address = 'http://archive.example';
    const pruning = { keepMs: 60_000, durableAfterMs: 10_000 };
    const pruned = startCluster({ archives: [address], pruning });
    const { identity, channelId } = pruned.channelOf('orderer1');
    const blocks = pruned.blocksOf('orderer1').map(({ bytes }) => bytes);
    const checkpoint = fetch('checkpoint', {}, pruned).message!.payload;
    pruned.archive.fill(address, identity.channelId, blocks);
    pruned.archive.files.set(`${address}/${identity.channelId}/checkpoint`, checkpoint);
    const store = pruned.node('orderer1').orderer!.store.channel(channelId);
    expect(pruned.world.runUntil(() => store.isPruned(600), 300_000)).toBe(true);
    const reply = fetch(300, withTreeSize(HEIGHT), pruned);
    expect(pathIn(reply)).toEqual(plainPath(300, HEIGHT, pruned));
  });
});
