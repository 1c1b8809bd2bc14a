/** Tests a ledger that is larger than the page cache, on disks whose reads are slow. */
import { toHex, utf8 } from '@cairn/ledger';
import { contentTypes, type HeaderRecord, rejectionIn, subjectsOf } from '@cairn/transport';
import { afterEach, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { subjects } from '../world/cluster.ts';
import { CHANNEL, Harness } from './harness.ts';

const BLOCKS = 1_500;
/** The versions of these keys follow the payments, each in its own block. */
const KEYS = 100;
const VERSIONS = 5;
const READ_MS = 2;
/** Automatic balancing prefers this orderer, so it stays the leader. */
const LEADER = 'orderer3';
const BYTES = { Accept: contentTypes.bytes };

type Query = (number: number) => readonly [text: string, headers?: HeaderRecord];

const queries = {
  'a block': (number) => [`${number}`],
  'a block with its path': (number) => [`${number}`, { ...BYTES, 'Cairn-Tree-Size': `${BLOCKS}` }],
  'a batch': (number) => [`${number}`, { ...BYTES, 'Cairn-Blocks-Max': '8' }],
  'a transaction': (number) => [`transaction payment-${number}`],
  'a proof': (number) => [`proof ${number} 0`],
  'a key': (number) => [`key account-${number % KEYS} reverse limit=1`],
} satisfies Record<string, Query>;

/** Visits the blocks in an order that defeats the cache. */
const scattered = (step: number): number => 1 + ((step * 787) % (BLOCKS - 400));

function startChannel() {
  const harness = new Harness(1, { orderers: 3 });
  const { world } = harness.cluster;
  for (const { disk } of harness.cluster.nodes) disk.behaviour.readMs = READ_MS;
  harness.begin(LEADER);
  for (let number = 0; number < BLOCKS; number++) harness.committed(`payment-${number}`, LEADER);
  for (let version = 1; version <= VERSIONS; version++)
    for (let key = 0; key < KEYS; key++) harness.committed(`account-${key}@${version}`, LEADER);
  harness.run(12_000);
  const bus = harness.cluster.connectClient('reader');
  const { disk } = harness.node(LEADER);

  /** Passes the reply in hexadecimal to `done`, or the reason for a failure. */
  const fetch = (
    [text, headers = {}]: ReturnType<Query>,
    done: (reply: string) => void,
    user?: string,
  ) => {
    const subject = subjectsOf('cairn', user).fetchFrom(CHANNEL, LEADER);
    bus.request(subject, utf8(text), { timeoutMs: 5_000, headers }, (outcome) => {
      if (outcome.kind !== 'reply') done(outcome.kind);
      else done(rejectionIn(outcome.message)?.error.code ?? toHex(outcome.message.payload));
    });
  };
  let step = 0;
  return {
    harness,
    bus,
    disk,
    fetch,
    startReaders(count: number, query: Query, user?: string) {
      const counts = { served: 0, failed: 0 };
      let isReading = true;
      onTestFinished(() => {
        isReading = false;
      });
      const next = (): void => {
        if (isReading) fetch(query(scattered(step++)), tally, user);
      };
      const tally = (reply: string): void => {
        counts[/^[0-9a-f]+$/.test(reply) ? 'served' : 'failed'] += 1;
        next();
      };
      for (let reader = 0; reader < count; reader++) next();
      return counts;
    },
    /** Writes one transaction at a time until `isOver`, or for two seconds. */
    write(isOver?: () => boolean) {
      const [startMs, blockedMs] = [world.nowMs, disk.pageCache!.blockedMs];
      const latenciesMs: number[] = [];
      while (!(isOver?.() ?? world.nowMs > startMs + 2_000)) {
        const sentAtMs = world.nowMs;
        expect(sentAtMs - startMs).toBeLessThan(20_000);
        harness.committed(`write-${harness.submissions.length}`, LEADER);
        latenciesMs.push(world.nowMs - sentAtMs);
        harness.run(20);
      }
      return {
        medianMs: latenciesMs.toSorted((one, other) => one - other)[latenciesMs.length >> 1]!,
        longestMs: Math.max(...latenciesMs),
        blockedShare: (disk.pageCache!.blockedMs - blockedMs) / (world.nowMs - startMs),
      };
    },
  };
}

/** The tests share one channel, because filling it takes most of their time. */
let channel: ReturnType<typeof startChannel>;

beforeAll(() => {
  channel = startChannel();
}, 120_000);

beforeEach(() => {
  for (const { disk } of channel.harness.cluster.nodes) disk.behaviour.readMs = READ_MS;
  channel.harness.run(3_000);
  for (const { disk } of channel.harness.cluster.nodes) disk.pageCache!.clear();
});

afterEach(() => expect(channel.harness.failure).toBeNull());

test.each(Object.entries(queries))(
  '64 cold readers of %s barely delay a writer',
  (_name, query) => {
    const { startReaders, write } = channel;
    const alone = write();
    const reads = startReaders(64, query);
    const beside = write();
    expect(beside.medianMs).toBeLessThanOrEqual(2 * alone.medianMs);
    expect(beside.blockedShare).toBeLessThan(0.1);
    expect(reads.served).toBeGreaterThan(100);
    expect(reads.failed).toBe(0);
  },
);

test('a prefetched read has the same reply as a direct one', () => {
  const { harness, disk, fetch } = channel;
  const requests = Object.values<Query>(queries)
    .flatMap((query) => Array.from({ length: 20 }, (_, step) => query(scattered(step))))
    .concat([['tile/0/003'], ['transaction unknown']]);
  const fetchAll = (): string[] => {
    const replies: string[] = [];
    for (const [at, request] of requests.entries())
      fetch(request, (reply) => (replies[at] = reply));
    harness.until('all have a reply', () => Object.keys(replies).length === requests.length);
    return replies;
  };
  const { prefetches } = disk.pageCache!;
  disk.behaviour.readMs = 0;
  const direct = fetchAll();
  expect(disk.pageCache!.prefetches).toBe(prefetches);
  disk.behaviour.readMs = READ_MS;
  expect(fetchAll()).toEqual(direct);
  expect(disk.pageCache!.prefetches).toBeGreaterThan(prefetches + 50);
});

test('a search for the versions of a key does not block on a cold id index', () => {
  const { harness, disk, fetch } = channel;
  const cache = disk.pageCache!;
  const read = (query: ReturnType<Query>): string => {
    const replies: string[] = [];
    fetch(query, (reply) => replies.push(reply));
    harness.until('there is a reply', () => replies.length > 0);
    return replies[0]!;
  };
  // One very slow read spends the time for which reads may block.
  disk.behaviour.readMs = 50;
  read(queries['a block'](scattered(1)));
  disk.behaviour.readMs = READ_MS;
  // This ledger's index is so small that it otherwise stays in the cache.
  cache.clearAll();
  // The scrub also reads directly, so only the search itself is measured.
  const { keys } = harness.channel(LEADER);
  const locate = keys.locate.bind(keys);
  let blockedMs = 0;
  const spy = vi.spyOn(keys, 'locate').mockImplementation((...parameters) => {
    const beforeMs = cache.blockedMs;
    try {
      return locate(...parameters);
    } finally {
      blockedMs += cache.blockedMs - beforeMs;
    }
  });
  onTestFinished(() => spy.mockRestore());
  const page = JSON.parse(`${Buffer.from(read(queries['a key'](7)), 'hex')}`);
  expect(page.entries).toMatchObject([{ version: VERSIONS }]);
  expect(blockedMs).toBe(0);
  expect(spy.mock.calls.length, 'the search waited for a prefetch').toBeGreaterThan(1);
});

test('consistency proofs from old checkpoints are prefetched', () => {
  const { startReaders, write } = channel;
  const reads = startReaders(1, (size) => [`update ${size}`]);
  const { blockedShare, longestMs } = write();
  expect([reads.served > 10, reads.failed]).toEqual([true, 0]);
  expect(blockedShare).toBeLessThan(0.1);
  expect(longestMs).toBeLessThan(60);
});

test('users get equal shares of the disk', () => {
  const { harness, startReaders } = channel;
  const heavy = startReaders(200, queries['a block'], 'alice');
  const light = startReaders(20, queries['a block'], 'bob');
  harness.run(3_000);
  expect(light.served / heavy.served).toBeGreaterThan(0.8);
});

test('a cold replay delivers every block in order, and barely delays a writer', () => {
  const { harness, bus, write } = channel;
  const blockedMs = () =>
    harness.cluster.nodes.reduce((sum, { disk }) => sum + disk.pageCache!.blockedMs, 0);
  const beforeMs = blockedMs();
  const numbers: number[] = [];
  const reply = bus.createInbox();
  bus.subscribe(reply, (message) => {
    if (message.payload.length > 0) numbers.push(Number(message.header('Cairn-Block')));
    if (message.reply !== null) bus.publish(message.reply, utf8(''));
  });
  bus.publish(subjects.deliver(CHANNEL), utf8(`{"start":0,"stop":${BLOCKS - 1}}`), { reply });
  write(() => numbers.length === BLOCKS);
  expect(numbers).toEqual(Array.from({ length: BLOCKS }, (_, number) => number));
  expect(blockedMs() - beforeMs).toBeLessThan(BLOCKS / 10);
});

test.each([READ_MS, 35])('a catch-up at %i ms per read starts no election', (readMs) => {
  const { harness, disk, write } = channel;
  harness.crash('orderer1');
  harness.node('orderer1').disk.wipe();
  const elections = harness.leaders.length;
  disk.behaviour.readMs = readMs;
  harness.start('orderer1');
  const { longestMs } = write(
    () => (harness.node('orderer1').channel(CHANNEL)?.height ?? 0) > BLOCKS,
  );
  expect(longestMs).toBeLessThan(30 + 4 * readMs);
  expect(harness.leaders).toHaveLength(elections);
  harness.finish();
});

test('an orderer stops cleanly while reads wait for its disk', () => {
  const { harness, startReaders } = channel;
  startReaders(8, queries['a proof']);
  harness.run(200);
  harness.node(LEADER).stop();
  harness.until('it has stopped', () => !harness.node(LEADER).isAlive);
  expect(harness.node(LEADER).refusal).toBeNull();
});
