/**
 * Writes a long chain directly into the data directory of a stopped orderer, which must be the only
 * member of its channel. The blocks are signed and linked like any others.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type Block,
  buildBlock,
  decodeBlock,
  decodeSeed,
  encodeBodyTransaction,
  type Hash,
  leavesOf,
  orThrow,
  parseBlockNumber,
  parseTxId,
  type Signer,
  utf8,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { toIndex } from '@cairn/raft';
import { type ChannelStore, openLmdbDisk, Store } from '@cairn/store';
import type { TestCluster } from '../../support/cluster.ts';
import { fatal } from '../../support/fatal.ts';

const MAP_BYTES = 1024 ** 4;
const TRANSACTIONS_PER_WRITE = 5_000;
const PAYLOAD_BYTES = 256;

export interface ChainShape {
  readonly channel: string;
  readonly blocks: number;
  readonly transactionsPerBlock: number;
}

export async function writeLongChain(
  cluster: TestCluster,
  orderer: string,
  { channel, blocks, transactionsPerBlock }: ChainShape,
  progress: (written: number) => void,
): Promise<void> {
  const seedFile = join(cluster.directory, 'keys', `${orderer}.signing.nk`);
  const signer = nodeCrypto.createSigner(
    orThrow(decodeSeed(readFileSync(seedFile, 'utf8').trim())),
  );
  const { data: directory } = cluster.place(orderer);
  const disk = await openLmdbDisk({ directory, mapBytes: MAP_BYTES, fatal });
  try {
    const store = Store.open(disk, { directory: () => 1 });
    const place = store.channels().find(({ name }) => name === channel)!;
    const chain = new Chain(store.channel(place.channelId), signer);
    const perWrite = Math.ceil(TRANSACTIONS_PER_WRITE / transactionsPerBlock);
    for (let written = 0; written < blocks; written += perWrite) {
      const write = chain.next(Math.min(perWrite, blocks - written), transactionsPerBlock);
      await new Promise<void>((done) => store.commit([write], done));
      progress(written);
    }
  } finally {
    await disk.close();
  }
}

class Chain {
  readonly #store: ChannelStore;
  readonly #signer: Signer;
  readonly #configNumber: number;
  #newest: Block;
  #last: number;

  constructor(store: ChannelStore, signer: Signer) {
    const { newestNumber, last, configBlocks } = store.load();
    this.#store = store;
    this.#signer = signer;
    this.#configNumber = configBlocks.at(-1)!.number;
    this.#newest = orThrow(decodeBlock(nodeCrypto, store.block(newestNumber)!));
    this.#last = last;
  }

  /** Returns the store update that appends and commits `count` blocks. */
  next(count: number, transactionsPerBlock: number) {
    const { hard } = this.#store.load();
    const first = this.#last + 1;
    const blocks = Array.from({ length: count }, () =>
      this.#block(hard.term, transactionsPerBlock),
    );
    this.#last += count;
    return {
      channel: this.#store,
      hard: { ...hard, commit: toIndex(this.#last) },
      truncateFrom: toIndex(0),
      entries: blocks.map(({ header, bytes, hash }, at) => ({
        index: toIndex(first + at),
        term: hard.term,
        kind: 'data' as const,
        block: { number: header.number, bytes, hash },
      })),
      index: {
        mark: this.#newest.header.number,
        sources: blocks.map((block) => ({
          block: block.header.number,
          ids: block.body,
          leaves: leavesOf(nodeCrypto, block),
        })),
      },
    };
  }

  #block(term: number, transactions: number): Block {
    const { header, hash } = this.#newest;
    const number = parseBlockNumber(header.number + 1);
    const parts = Array.from({ length: transactions }, (_, index) => {
      const id = parseTxId(`generated-${String(number * transactions + index).padStart(9, '0')}`);
      return encodeBodyTransaction({
        id,
        payload: utf8(`payload ${id}`.padEnd(PAYLOAD_BYTES, '.')),
      });
    });
    this.#newest = buildBlock({
      crypto: nodeCrypto,
      signer: this.#signer,
      header: {
        kind: 'data',
        channelId: this.#store.channelId as Hash,
        number,
        previousHash: hash,
        timestampMs: header.timestampMs + 1_000,
        term,
        proposer: 1,
        configNumber: parseBlockNumber(this.#configNumber),
      },
      parts,
    });
    return this.#newest;
  }
}
