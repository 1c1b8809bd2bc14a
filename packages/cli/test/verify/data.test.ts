/**
 * Tests audits of the Merkle tree in a data directory whose hashes, roots or voter-change proofs
 * (handovers) are well-formed but wrong.
 */
import { type Block, Frontier, utf8 } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { type ChannelStore, openLmdbDisk, Store } from '@cairn/store';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { ModelChannel } from '@cairn/test/support/model-channel';
import { beforeAll, expect, test } from 'vitest';
import { auditData } from '../../src/verify/data.ts';

const channel = new ModelChannel();
let exchange = 0;
const roots: { level: number; index: number; root: Uint8Array }[] = [];

beforeAll(() => {
  channel.exchange([
    [2, 0],
    [3, 0],
    [4, 0],
  ]);
  exchange = channel.handovers[0]!.number;
  channel.grow(600 - channel.size);
  const frontier = new Frontier();
  for (const { hash } of channel.blocks) roots.push(...frontier.append(crypto, hash));
});

/** Audits an orderer's store after `change` has corrupted it. */
async function audited(
  change: (stored: ChannelStore) => Promise<void>,
  progress = (_: number) => {},
) {
  const directory = temporaryFolder();
  const disk = await openLmdbDisk({ directory, mapBytes: 1024 ** 3, fatal });
  const store = Store.open(disk, { directory: () => 5 });
  const [genesis, ...blocks] = channel.blocks as [Block, ...Block[]];
  const stored = await new Promise<ChannelStore>((done) =>
    store.createChannel(
      { name: 'mychannel', channelId: genesis.hash, genesis: genesis.bytes },
      done,
    ),
  );
  const entries = blocks.map(({ header: { kind, number, term }, bytes, hash }) => ({
    index: number + 1,
    term,
    kind,
    block: { number, bytes, hash },
  }));
  const hard = { term: entries.at(-1)!.term, vote: 0, commit: entries.length + 1 };
  const commit = (update: object): Promise<void> =>
    new Promise((done) => {
      const all = { channel: stored, hard: null, truncateFrom: 0, entries: [], index: null };
      store.commit([{ ...all, ...update } as never], done);
    });
  await commit({ hard, entries });
  await commit({ index: { mark: entries.length, sources: [] } });
  const write = (part: Parameters<ChannelStore['tree']['complete']>[0]): Promise<void> =>
    new Promise((done) => stored.tree.complete(part, done));
  await write({ hashes: [], roots });
  const handover = utf8(channel.handovers[0]!.text);
  await new Promise<void>((done) => stored.tree.keepHandover(exchange, handover, done));
  await change(stored);
  store.close();
  await disk.close();
  const { findings, channels } = await auditData(directory, progress);
  expect(channels).toMatchObject([{ height: 600 }]);
  const { verified, elsewhere } = channels[0]!;
  return {
    counts: [verified, elsewhere],
    findings: findings.map(({ number, message }) => `${number}: ${message}`),
  };
}

/** Prunes the store. Block 0, the membership change and the block that precedes it are kept. */
const cut = (stored: ChannelStore): Promise<void> => new Promise((done) => stored.cut(done));

test('a tree that matches the blocks passes', async () => {
  expect(await audited(async () => {})).toEqual({ counts: [600, 0], findings: [] });
});

test('pruned blocks are verified by their hashes, and count as progress', async () => {
  const configs = channel.blocks.filter(({ header: { kind } }) => kind === 'config');
  const here = new Set(configs.flatMap(({ header: { number } }) => [number - 1, number]));
  const elsewhere = 256 - [...here].filter((number) => number >= 0).length;
  const reported: number[] = [];
  const result = await audited(cut, (checked) => reported.push(checked));
  expect(result).toEqual({ counts: [600, elsewhere], findings: [] });
  expect(reported.filter((checked) => checked > 100 && checked < 200)).not.toEqual([]);
});

test('a wrong stored hash of a pruned block is detected by the Merkle root or by the link from the next block', async () => {
  const wrongAt = (number: number) =>
    audited(async (stored) => {
      await cut(stored);
      const hashes = [{ number, hash: new Uint8Array(32).fill(7) }];
      await new Promise<void>((done) => stored.tree.complete({ hashes, roots: [] }, done));
    });
  const inside = await wrongAt(100);
  expect(inside.findings).toEqual(['null: the stored root of blocks 0 to 255 is wrong']);
  const last = await wrongAt(255);
  expect(last.findings[0]).toMatch(/^256: .*hash of the previous block/);
});

test('stored hashes, roots and voter-change proofs that do not match the blocks are reported', async () => {
  const wrong = new Uint8Array(32).fill(7);
  const other = new ModelChannel();
  other.exchange([
    [2, 0],
    [3, 0],
    [5, 0],
  ]);
  const { findings } = await audited(async ({ tree }) => {
    const hashes = [{ number: 17, hash: wrong }];
    await new Promise<void>((done) =>
      tree.complete({ hashes, roots: [{ level: 1, index: 0, root: wrong }] }, done),
    );
    const text = utf8(other.handovers[0]!.text);
    await new Promise<void>((done) => tree.keepHandover(exchange, text, done));
    await new Promise<void>((done) => tree.keepHandover(200, text, done));
  });
  expect(findings).toEqual([
    '17: its hash in the Merkle tree is wrong',
    'null: the stored root of blocks 0 to 255 is wrong',
    `null: the handover of block ${exchange} is wrong: it contains a different block`,
    'null: the handover of block 200 is wrong: that block does not change the voters',
  ]);
});
