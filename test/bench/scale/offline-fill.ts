/**
 * Appends valid blocks directly to the data of stopped orderers. Each block is built only once and
 * never sent, so this is several times faster than submitting the transactions.
 */
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import {
  type Block,
  buildBlock,
  decodeBlock,
  decodeSeed,
  encodeBodyTransaction,
  encodeKey,
  leavesOf,
  orThrow,
  parseBlockNumber,
  parseTxId,
  verifierOf,
  verifySignature,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import type { Index, Term } from '@cairn/raft';
import { type ChannelStore, openLmdbDisk, Store } from '@cairn/store';
import { say } from '../bench.ts';
import { payloadOf } from '../peers/payload.ts';
import type { Orderer } from './cluster.ts';
import { format } from './load.ts';

const BATCH_IDS = 40_000;
const BATCH_BLOCKS_MAX = 200;

export function rethrow(error: unknown): never {
  throw error;
}

/**
 * Appends transactions with random UUIDs as their ids and payloads to the orderers' only channel.
 * Every orderer's log must end with the same data block, and that block must already be indexed.
 * Returns the position of one id from each new block.
 */
export async function fillOffline(
  orderers: readonly Orderer[],
  ids: number,
  sizeBytes: number,
  blockIds = 4_000,
): Promise<Map<string, string>> {
  const disks = await Promise.all(
    orderers.map(({ directory }) => openLmdbDisk({ directory, fatal: rethrow, stallMs: 600_000 })),
  );
  const stores = disks.map((disk) => Store.open(disk, { directory: null }));
  const channels = stores.map((store) => store.channel(store.channels()[0]!.channelId));
  let latest = orThrow(decodeBlock(crypto, channels[0]!.block(channels[0]!.committed)!));
  const signer = orderers
    .map(({ directory }) => readFileSync(`${directory}.signing.nk`, 'utf8').trim())
    .map((seed) => crypto.createSigner(orThrow(decodeSeed(seed))))
    .find(({ publicKey }) => verifySignature(latest, verifierOf(crypto, encodeKey(publicKey))))!;
  const payload = payloadOf(sizeBytes);
  const positions = new Map<string, string>();
  const nextBlock = (): Block => {
    const number = parseBlockNumber(latest.header.number + 1);
    const own = Array.from({ length: blockIds }, () => parseTxId(randomUUID()));
    positions.set(own[number % blockIds]!, `${number}/${number % blockIds}`);
    const header = { ...latest.header, number, previousHash: latest.hash };
    const parts = own.map((id) =>
      encodeBodyTransaction({
        id,
        payload: positions.has(id) && blockIds > 1 ? Buffer.from(id) : payload,
      }),
    );
    latest = buildBlock({ crypto, signer, header, parts });
    return latest;
  };
  while (positions.size * blockIds < ids) {
    const length = Math.min(BATCH_BLOCKS_MAX, BATCH_IDS / blockIds);
    const blocks = Array.from({ length }, nextBlock);
    await Promise.all(stores.map((store, at) => append(store, channels[at]!, blocks)));
    if ((positions.size * blockIds) % 2_000_000 === 0)
      say(`  Wrote ${format(positions.size * blockIds)} ids.`);
  }
  await Promise.all(disks.map((disk) => disk.close()));
  return positions;
}

function append(store: Store, channel: ChannelStore, blocks: readonly Block[]): Promise<void> {
  const { hard, last } = channel.load();
  const entries = blocks.map(({ header: { number, term }, bytes, hash }, at) => ({
    index: (last + 1 + at) as Index,
    term: term as Term,
    kind: 'data' as const,
    block: { number, bytes, hash },
  }));
  const sources = blocks.map((block) => ({
    block: block.header.number,
    ids: block.body,
    leaves: leavesOf(crypto, block),
  }));
  const write = {
    channel,
    hard: { ...hard, commit: entries.at(-1)!.index },
    truncateFrom: 0 as Index,
    entries,
    index: { mark: sources.at(-1)!.block, sources },
  };
  return new Promise((done) => store.commit([write], done));
}
