/** The places that can supply a copy of a damaged block: members, archives and this disk. */
import { decodeBlock, LedgerError, toHex } from '@cairn/ledger';
import { isOfFile } from '../archive/archives.ts';
import type { ChannelRecord } from '../state/channel-record.ts';

const ARCHIVE_READ_BYTES = 64 * 1024;

/** Unverified replies, by block number. */
export type Copies = ReadonlyMap<number, Uint8Array>;

export interface BlockSource {
  readonly name: string;
  /** `numbers` is in descending order. `done` receives null if the source does not respond. */
  fetch(numbers: readonly number[], done: (copies: Copies | null) => void): void;
  fetchTile?(path: `tile/${string}`, done: (tile: Uint8Array | null) => void): void;
}

export function sourcesOf(channel: ChannelRecord): BlockSource[] {
  const { log, orderer } = channel;
  const others = log.config.members.filter(({ name }) => name !== orderer.ordererName);
  const members = others.map(({ name }) => memberSource(channel, name));
  return [...members, archiveSource(channel), localSource(channel)];
}

/** A block whose checksum record is damaged may itself be intact, and be the only copy. */
const localSource = ({ store }: ChannelRecord): BlockSource => ({
  name: 'this disk',
  fetch(numbers, done) {
    const copies = new Map<number, Uint8Array>();
    for (const number of numbers) {
      const bytes = store.uncheckedBlock(number);
      if (bytes !== undefined) copies.set(number, bytes);
    }
    done(copies);
  },
});

const memberSource = ({ link }: ChannelRecord, name: string): BlockSource => ({
  name,
  fetchTile: (path, done) => link.fetchBlock(name, path, ({ bytes }) => done(bytes)),
  fetch(numbers, done) {
    const copies = new Map<number, Uint8Array>();
    let [pending, isSilent] = [numbers.length, true];
    for (const number of numbers) {
      link.fetchBlock(name, number, ({ kind, bytes }) => {
        isSilent &&= kind === 'silent';
        if (bytes !== null) copies.set(number, bytes);
        if (--pending === 0) done(isSilent ? null : copies);
      });
    }
  },
});

function archiveSource({ host, crypto, blocks, channelId }: ChannelRecord): BlockSource {
  const wanted = {
    channelId: toHex(channelId),
    bytesMax: ARCHIVE_READ_BYTES,
    // The expected hash may be unknown yet, but this is enough to move on from a damaged archive.
    isFirst: (bytes: Uint8Array): boolean => {
      const block = decodeBlock(crypto, bytes);
      return !(block instanceof LedgerError) && blocks.isIntact(block, block.hash);
    },
  };
  const fetch: BlockSource['fetch'] = (numbers, done) => {
    const copies = new Map<number, Uint8Array>();
    const readFrom = (first: number): void => {
      const number = numbers.findLast((each) => each >= first);
      if (number === undefined) return done(copies);
      host.archives.read({ ...wanted, number }, (found) => {
        for (const [at, bytes] of found.blocks?.entries() ?? []) copies.set(number + at, bytes);
        if (found.blocks !== null) readFrom(number + found.blocks.length);
        else if (found.failures.some(({ cause }) => cause === 'damaged')) readFrom(number + 1);
        else done(found.failures.some(isOfFile) ? copies : null);
      });
    };
    readFrom(0);
  };
  return { name: 'an archive', fetch };
}
