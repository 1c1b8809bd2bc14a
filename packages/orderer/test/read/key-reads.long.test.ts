/** Reads keys through the client library and with plain requests, under faults and forgeries. */
import type { ChannelChoice, HistoryOptions, KeyEntry } from '@cairn/client';
import {
  buildBlock,
  decodeBlockHead,
  encodeBodyTransaction,
  encodeKey,
  fromBase64,
  jsonOfTransaction,
  orThrow,
  parseBlockNumber,
  parseTxId,
  signTransaction,
  type Transaction,
  toBase64,
  toHex,
  utf8,
  utf8Decode,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { KeyReply, KeyReplyEntry } from '@cairn/transport';
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { SearchProgress } from '../../src/blocks/key-versions.ts';
import { OPEN_KEY_PAGES_MAX } from '../../src/read/key-reads.ts';
import { type ClusterOptions, MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { settle, simulatedClient } from '../support/simulated-client.ts';

const CHANNEL = 'mychannel';
const fetch = subjects.fetch(CHANNEL);
let clients = 0;

function startCluster(options: Partial<ClusterOptions> = {}): MemoryCluster {
  const cluster = new MemoryCluster({ seed: 3, orderers: 3, ...options });
  cluster.start();
  cluster.awaitLeader();
  return cluster;
}

interface Interception extends ChannelChoice {
  /** Returns true if an orderer of release 0.6, which knows no keywords, gets this key request. */
  readonly isOld?: (request: number) => boolean;
  readonly forge?: (reply: KeyReply) => KeyReply;
}

function connect(cluster: MemoryCluster, { isOld, forge, ...choice }: Interception = {}) {
  const bus = cluster.broker.connect({ name: `reader${clients++}` });
  const request = bus.request.bind(bus);
  const sent: string[] = [];
  bus.request = (subject, payload, options, done) => {
    const text = payload instanceof Uint8Array ? (utf8Decode(payload) ?? '') : '';
    sent.push(text);
    if (!text.startsWith('key ')) return request(subject, payload, options, done);
    return request(
      subject,
      isOld?.(sent.length) ? utf8('unknown') : payload,
      options,
      (outcome) => {
        if (outcome.kind !== 'reply' || forge === undefined) return done(outcome);
        const { message } = outcome;
        const forged = utf8(JSON.stringify(forge(JSON.parse(utf8Decode(message.payload)!))));
        const header = (name: string) => message.header(name);
        done({ kind: 'reply', message: { subject, reply: null, payload: forged, header } });
      },
    );
  };
  const channel = simulatedClient(cluster, bus).channel(CHANNEL, choice);
  const read = async (options: HistoryOptions = {}, key = 'account') => {
    const entries: KeyEntry[] = [];
    for await (const entry of channel.key(key).history(options)) entries.push(entry);
    return entries;
  };
  return {
    channel,
    sent,
    history: (options?: HistoryOptions, key?: string) => settle(cluster, read(options, key)),
    newest: (key = 'account') => settle(cluster, channel.key(key).newest()),
  };
}

/** Writes versions in order, `together` at a time, and returns their timestamps by version. */
function write(cluster: MemoryCluster, count: number, together: number, bytes = 1): number[] {
  const timesMs = [0];
  while (timesMs.length <= count) {
    const replies = Array.from(
      { length: Math.min(together, count + 1 - timesMs.length) },
      (_, at) =>
        cluster.request(subjects.submit(CHANNEL), 'x'.repeat(bytes), {
          'Nats-Msg-Id': `account@${timesMs.length + at}`,
        }),
    );
    cluster.world.runUntil(() => replies.every(({ done }) => done), 5_000);
    timesMs.push(...replies.map(({ json }) => json.timestampMs));
  }
  return timesMs;
}

const versionsOf = (entries: readonly { version: number }[]) => entries.map((each) => each.version);
const upTo = (count: number) => Array.from({ length: count }, (_, at) => at + 1);

describe('a key with 230 versions', () => {
  let cluster: MemoryCluster;
  let timesMs: number[];
  beforeAll(() => {
    cluster = startCluster();
    timesMs = write(cluster, 230, 7);
    cluster.world.runFor(5_000);
  });

  function randomRange(): HistoryOptions {
    const { random } = cluster.world;
    const maybe = (value: number) => (random.below(2) === 0 ? value : undefined);
    const randomTime = () => timesMs[1 + random.below(230)]! + random.below(3) - 1;
    const [since, until] = [randomTime(), randomTime()].sort() as [number, number];
    return {
      after: maybe(random.below(120)),
      before: maybe(120 + random.below(120)),
      since: maybe(since),
      until: maybe(until),
      limit: maybe(1 + random.below(120)),
      reverse: random.below(2) === 0,
    };
  }

  function expectedFor({ after, before, since, until, limit, reverse }: HistoryOptions): number[] {
    const matches = upTo(230)
      .filter((version) => version > (after ?? 0) && version < (before ?? 231))
      .filter((version) => timesMs[version]! >= Number(since ?? 0))
      .filter((version) => until === undefined || timesMs[version]! < Number(until));
    return (reverse ? matches.reverse() : matches).slice(0, limit);
  }

  test.each<[string, number, Interception]>([
    ['this release', 80, {}],
    ['release 0.6', 12, { isOld: () => true }],
    ['both releases', 12, { isOld: (request) => request % 3 === 0 }],
  ])('returns each range from orderers of %s', async (_, rounds, interception) => {
    const { history, newest } = connect(cluster, interception);
    const edges = [{}, { reverse: true }, { after: 230 }, { before: 1 }, { until: 0 }];
    for (const range of [...edges, ...Array.from({ length: rounds }, randomRange)]) {
      expect(versionsOf(await history(range)), JSON.stringify(range)).toEqual(expectedFor(range));
    }
    expect([(await newest())?.version, await newest('unused')]).toEqual([230, null]);
  });

  test('returns the same entries from pages as from whole blocks', async () => {
    const entries = await connect(cluster).history();
    expect(entries).toStrictEqual(await connect(cluster, { isOld: () => true }).history());
    expect(entries.every(({ certified }) => certified)).toBe(true);
  });

  test('needs one request for the newest version, and one for a short range', async () => {
    const { history, newest, sent } = connect(cluster);
    await newest();
    sent.length = 0;
    await newest();
    await history({ since: timesMs[100]!, until: timesMs[130]! });
    await history({ reverse: true, limit: 25 });
    await newest('unused');
    expect(sent).toHaveLength(4);
  });

  test('distinguishes a truncated page from the end', () => {
    const { height } = cluster.channelOf('orderer1');
    const query = (words: string) => cluster.call(fetch, `key account ${words}`).json;
    expect(query('limit=1000')).toMatchObject({ entries: { length: 100 }, truncated: true });
    expect(query('after=228')).toMatchObject({ entries: { length: 2 }, truncated: false, height });
    expect(query('before=3')).toMatchObject({ truncated: false, height: null });
  });

  test('a late search ends with the versions that it has found, but is never empty', () => {
    const { keys } = cluster.channelOf('orderer1');
    const query = { key: 'account', after: 0, before: 11, limit: 100, reverse: false };
    const locateLate = (found: SearchProgress['found']) => {
      const { positions, isTruncated } = keys.locate(query, { found, isLate: true });
      return { versions: versionsOf(positions), isTruncated };
    };
    expect(locateLate(new Map())).toEqual({ versions: [1], isTruncated: true });
    const found: SearchProgress['found'] = new Map();
    keys.locate({ ...query, limit: 4 }, { found, isLate: false });
    expect(locateLate(found)).toEqual({ versions: upTo(4), isTruncated: true });
  });

  test.each([
    'key',
    'key a@1',
    'key account from=3',
    'key account after=1 after=2',
    'key account reverse reverse',
    'key account limit=0',
    'key account since=1766599200',
    'key account after=1 before=9 since=0 until=0 limit=1 reverse newest',
  ])('rejects the request "%s"', (request) => {
    expect(cluster.call(fetch, request).json.error.code).toBe('MALFORMED_REQUEST');
  });

  test('serves more concurrent pages than it keeps open, and releases them', () => {
    for (let round = 0; round < 2; round++) {
      const replies = upTo(2 * OPEN_KEY_PAGES_MAX).map(() =>
        cluster.request(fetch, 'key account limit=30'),
      );
      cluster.world.runFor(1_000);
      expect(replies.map(({ json }) => json.entries[0].version)).toEqual(replies.map(() => 1));
    }
    expect(cluster.call(fetch, 'key account limit=30').json.entries).toHaveLength(30);
  });

  const each = (change: (entry: KeyReplyEntry) => Partial<KeyReplyEntry>) => (reply: KeyReply) => ({
    ...reply,
    entries: reply.entries.map((entry) => ({ ...entry, ...change(entry) })),
  });

  test.each<[string, string, (reply: KeyReply) => KeyReply]>([
    ['payload', 'VERIFICATION_FAILED', each(() => ({ payload: btoa('y') }))],
    ['index', 'VERIFICATION_FAILED', each(({ index }) => ({ index: index + 1 }))],
    ['timestamp', 'VERIFICATION_FAILED', each(({ head }) => ({ head: flip(head, 121) }))],
    ['path', 'VERIFICATION_FAILED', each(({ path }) => ({ path: `${'A'.repeat(44)}${path}` }))],
    ['head', 'BAD_REPLY', each(() => ({ head: 'AAAA' }))],
    ['start', 'BAD_REPLY', (reply) => ({ ...reply, entries: reply.entries.slice(1) })],
    ['sequence', 'BAD_REPLY', (reply) => ({ ...reply, entries: reply.entries.toSpliced(1, 1) })],
    ['truncation', 'BAD_REPLY', (reply) => ({ ...reply, entries: [] })],
  ])('rejects a page with a forged %s', async (_, code, forge) => {
    await expect(connect(cluster, { forge }).history()).rejects.toMatchObject({ code });
  });

  test('rejects an older version that is relabeled as the newest', async () => {
    const forge = each(() => ({ version: 231, id: 'account@231' }));
    await expect(connect(cluster, { forge }).newest()).rejects.toThrow('does not contain');
    const unverified = connect(cluster, { forge, verify: false });
    await expect(unverified.newest()).rejects.toThrow('does not contain');
  });

  test("checks the proposer's signature on a block that is not certified yet", async () => {
    const forge = each(({ head }) => ({ head: flip(head, 150) }));
    const { newest } = connect(cluster, { forge });
    await newest();
    cluster.call(subjects.submit(CHANNEL), 'x', { 'Nats-Msg-Id': 'fresh@1' });
    await expect(newest('fresh')).rejects.toThrow('SIGNATURE');
  });

  test('a signature that was verified does not vouch for another signature or header', async () => {
    let offset: number | null = null;
    const forge = each(({ head }) => ({ head: offset === null ? head : flip(head, offset) }));
    const { newest } = connect(cluster, { forge });
    await newest();
    cluster.call(subjects.submit(CHANNEL), 'x', { 'Nats-Msg-Id': 'recent@1' });
    expect(await newest('recent')).toMatchObject({ certified: false });
    for (offset of [150, 150, 121]) await expect(newest('recent')).rejects.toThrow('SIGNATURE');
  });
});

function flip(base64: string, offset: number): string {
  const bytes = fromBase64(base64);
  bytes[offset]! ^= 1;
  return toBase64(bytes);
}

test('no orderer reports an end before a version that has a receipt', () => {
  const cluster = startCluster();
  const codes = new Set<string>();
  for (let version = 1; version <= 12; version++) {
    // The isolated orderer is a lagging follower, or a leader that has been replaced.
    const isolated = cluster.nodes[version % 3]!.name;
    const others = cluster.nodes.map(({ name }) => name).filter((name) => name !== isolated);
    cluster.isCut = (from, to) =>
      from !== 'client' && to !== 'client' && [from, to].includes(isolated);
    cluster.world.runUntil(() => others.includes(cluster.leader()?.name ?? ''), 10_000);
    cluster.world.runFor(50);
    const submit = subjects.submitTo(CHANNEL, cluster.leader()!.name);
    expect(cluster.call(submit, 'x', { 'Nats-Msg-Id': `account@${version}` }).status).toBe(200);
    const queryAll = () =>
      cluster.nodes.flatMap(({ name }) =>
        ['key account', 'key account reverse limit=1'].map((request) =>
          cluster.request(subjects.fetchFrom(CHANNEL, name), request),
        ),
      );
    const replies = queryAll();
    cluster.world.runFor(version % 2 === 0 ? 3 : 700);
    cluster.isCut = () => false;
    replies.push(...queryAll());
    cluster.world.runFor(5_000);
    for (const [at, { json }] of replies.entries()) {
      codes.add(json.error?.code ?? 'OK');
      if (json.error !== undefined || (at % 2 === 0 && json.truncated)) continue;
      expect(Math.max(...versionsOf(json.entries))).toBe(version);
    }
  }
  codes.delete('NO_ANSWER');
  expect(codes).toEqual(new Set(['OK', 'NO_LEADER']));
});

test('without a leader, committed versions are readable, but the end is unknown', async () => {
  const cluster = startCluster();
  write(cluster, 5, 1);
  cluster.world.runFor(5_000);
  for (const name of ['orderer1', 'orderer2']) cluster.kill(name);
  cluster.world.runFor(10_000);
  const { history, newest } = connect(cluster);
  expect(versionsOf(await history({ limit: 5 }))).toEqual(upTo(5));
  expect(versionsOf(await history({ before: 3, reverse: true }))).toEqual([2, 1]);
  await expect(history()).rejects.toMatchObject({ code: 'NO_LEADER' });
  await expect(newest()).rejects.toMatchObject({ code: 'NO_LEADER' });
});

test.each([100_000, 500_000])('pages versions of %i bytes', async (bytes) => {
  const cluster = startCluster({ batch: { maxTransactionBytes: 600_000 } });
  write(cluster, 7, 1, bytes);
  const entries = await connect(cluster).history({ reverse: true });
  expect(entries.map(({ version, payload }) => [version, payload.length])).toEqual(
    upTo(7).map((back) => [8 - back, bytes]),
  );
});

test('returns the authors in a channel with signed writers', async () => {
  const author = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
  const cluster = startCluster({ policies: { writers: { keys: [encodeKey(author.publicKey)] } } });
  const { channel, newest } = connect(cluster, { author });
  await settle(cluster, channel.key('account').append('{"eventId":"a"}', { after: 0 }));
  expect(channel.isSignedByAuthor((await newest())!)).toBe(true);
});

test("rejects a version that breaks the write rules, even in a member's signed block", async () => {
  const writer = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
  const outsider = nodeCrypto.createSigner(new Uint8Array(32).fill(8));
  const cluster = startCluster({ policies: { writers: { keys: [encodeKey(writer.publicKey)] } } });
  const { channel } = connect(cluster, { author: writer });
  await settle(cluster, channel.key('account').append('{"eventId":"a"}', { after: 0 }));
  const { signer } = cluster.node(cluster.leader()!.name);

  const newestIfForged = (transaction: Transaction) => {
    const forge = (reply: KeyReply): KeyReply => {
      const { author, signature, ...entry } = reply.entries[0]!;
      const original = fromBase64(entry.head);
      const { header } = orThrow(decodeBlockHead(nodeCrypto, original));
      // The next block is not certified, so the leader's signature is sufficient.
      const number = parseBlockNumber(header.number + 1);
      const parts = [encodeBodyTransaction(transaction)];
      const block = buildBlock({
        crypto: nodeCrypto,
        signer,
        header: { ...header, number },
        parts,
      });
      const head = toBase64(block.bytes.subarray(0, original.length));
      const forged = { ...entry, ...jsonOfTransaction(transaction), block: number, head };
      return { ...reply, entries: [forged] };
    };
    return connect(cluster, { forge }).newest();
  };
  const unsigned = { id: parseTxId('account@1'), payload: utf8('forged') };
  const { channelId } = cluster.channelOf('orderer1');
  const signed = signTransaction(nodeCrypto, writer, channelId, unsigned);

  // The forged block is otherwise valid.
  expect(await newestIfForged(signed)).toMatchObject({ version: 1, certified: false });
  for (const [transaction, reason] of [
    [unsigned, 'is not signed'],
    [signTransaction(nodeCrypto, outsider, channelId, unsigned), 'not among the writers'],
    [{ ...signed, payload: utf8('altered') }, 'invalid author signature'],
  ] as const) {
    await expect(newestIfForged(transaction)).rejects.toMatchObject({
      code: 'VERIFICATION_FAILED',
      message: expect.stringContaining(reason),
    });
  }
});

test('reads pruned versions, and needs no archive for a recent time range', async () => {
  const address = 'http://archive.example';
  const cluster = startCluster({ batch: { maxTransactions: 1 }, archives: [address] });
  const timesMs = write(cluster, 520, 10);
  cluster.world.runFor(5_000);
  const { channelId } = cluster.channelOf('orderer1');
  const blocks = cluster.blocksOf('orderer1').map(({ bytes }) => Uint8Array.from(bytes));
  cluster.archive.fill(address, toHex(channelId), blocks);
  for (const { orderer } of cluster.nodes) orderer!.store.channel(channelId).cut(() => {});
  cluster.world.runFor(1_000);
  const { history } = connect(cluster);
  const recent = upTo(520).filter((version) => timesMs[version]! >= timesMs[300]!);

  cluster.archive.silent.add(address);
  expect(versionsOf(await history({ since: timesMs[300]! }))).toEqual(recent);
  expect(versionsOf(await history({ since: timesMs[300]!, reverse: true }))).toEqual(
    recent.toReversed(),
  );
  await expect(history({ reverse: true })).rejects.toMatchObject({ retryable: true });

  cluster.archive.silent.delete(address);
  cluster.world.runFor(30_000);
  const old = upTo(520).filter((version) => timesMs[version]! >= timesMs[100]!);
  expect(versionsOf(await history({ since: timesMs[100]! }))).toEqual(old);
  expect(versionsOf(await history({ reverse: true }))).toEqual(upTo(520).reverse());
});

test('a full block is hashed once for all reads and proofs of its keys, until it is evicted', async () => {
  const cluster = startCluster({ orderers: 1 });
  const { channel, newest } = connect(cluster);
  const keys = upTo(300).map((at) => `account-${at}`);
  const items = keys.map((key) => ({ key, after: 0, payload: `{"eventId":"${key}"}` }));
  const [receipt] = await settle(cluster, channel.submitAtomic(items));
  cluster.world.runFor(5_000);
  const hashing = vi.spyOn(nodeCrypto, 'sha256Into');
  onTestFinished(() => hashing.mockRestore());
  const read = (request: string) => {
    hashing.mockClear();
    const reply = cluster.request(fetch, request);
    cluster.world.runUntil(() => reply.done, 1_000);
    expect(reply.status).toBe(200);
    return { reply, hashes: hashing.mock.calls.length };
  };
  const first = read('key account-7 reverse limit=1');
  expect(first.hashes).toBeGreaterThan(keys.length);
  const again = read('key account-7 reverse limit=1');
  expect(again.reply.json.entries).toEqual(first.reply.json.entries);
  const others = [read('key account-300 reverse limit=1'), read(`proof ${receipt!.block} 150`)];
  for (const { hashes } of [again, ...others]) expect(hashes).toBeLessThan(keys.length / 10);
  expect(await newest('account-299')).toMatchObject({ version: 1, index: 298 });
  expect(await settle(cluster, channel.prove('account-151@1'))).toContain('tlog-proof');
  cluster.world.runFor(11_000);
  expect(read('key account-7 reverse limit=1').hashes).toBeGreaterThan(keys.length);
});
