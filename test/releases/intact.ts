/** Compares a data directory with the receipts and blocks that a release recorded. */
import { createHash } from 'node:crypto';
import { decodeBlock, orThrow, toHex, transactionAt } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { openLmdbDisk, Store } from '@cairn/store';
import { fatal } from '../support/fatal.ts';
import type { ReleaseData } from './support.ts';

export type Noted = Pick<ReleaseData, 'channels' | 'blocks' | 'receipts'>;

const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

/** Throws unless every receipt, id and block is present. Returns the number of receipts. */
export async function requireIntact(noted: Noted, directory: string): Promise<number> {
  const disk = await openLmdbDisk({ directory, mapBytes: 2 ** 36, readOnly: true, fatal });
  try {
    requireNoted(noted, Store.open(disk, { directory: null }));
    return noted.receipts.length;
  } finally {
    await disk.close();
  }
}

function requireNoted({ channels, blocks, receipts }: Noted, store: Store): void {
  const stores = new Map(
    store.channels().map((place) => [place.name, store.channel(place.channelId)]),
  );
  const blockIn = (channel: string, number: number) =>
    orThrow(decodeBlock(nodeCrypto, stores.get(channel)!.block(number)!));
  for (const [name, { height, channelId, newestHash }] of Object.entries(channels)) {
    mustBe(toHex(stores.get(name)!.channelId), channelId, `id of ${name}`);
    mustBe(toHex(blockIn(name, height - 1).hash), newestHash, `newest block of ${name}`);
  }
  for (const { channel, number, bytes } of blocks) {
    mustBe(sha256(stores.get(channel)!.block(number)!), sha256(bytes), `${channel} ${number}`);
  }
  let last = { channel: '', block: blockIn(Object.keys(channels)[0]!, 0) };
  for (const { channel, sha256: hash, receipt } of receipts) {
    const isLast = last.channel === channel && last.block.header.number === receipt.block;
    if (!isLast) last = { channel, block: blockIn(channel, receipt.block) };
    const { id, payload } = transactionAt(last.block.body, receipt.index);
    mustBe(`${id} ${toHex(last.block.hash)} ${sha256(payload)}`, noteOf(receipt, hash), receipt.id);
    const own = stores.get(channel)!;
    const found = receipt.block <= own.load().indexMark ? own.lookup(receipt.id) : receipt;
    mustBe(`${found?.block} ${found?.index}`, `${receipt.block} ${receipt.index}`, receipt.id);
  }
}

const noteOf = (receipt: { readonly id: string; readonly blockHash: string }, hash: string) =>
  `${receipt.id} ${receipt.blockHash} ${hash}`;

function mustBe(found: string, noted: string, what: string): void {
  if (found !== noted) throw new Error(`${what} is ${found} and was ${noted}`);
}
