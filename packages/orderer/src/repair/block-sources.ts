/** The sources that can supply a copy of a damaged block: members, archives and this disk. */
import {
  BODY_OFFSET,
  decodeBlock,
  decodeHeader,
  HEADER_BYTES,
  LedgerError,
  toHex,
} from '@cairn/ledger';
import { type ArchiveResult, isFileFailure } from '../blocks/archive/archives.ts';
import type { FetchResult } from '../fetch-result.ts';
import { resultOf, type Task } from '../resources/task.ts';
import type { ChannelRecord } from '../state/channel-record.ts';
import type { ChannelLink } from '../state/orderer-services.ts';

const ARCHIVE_READ_BYTES = 64 * 1024;
/** Limits the replies that can queue up in the NATS server. */
const REQUESTS_IN_FLIGHT_MAX = 32;

/** Unverified replies, by block number. */
export type Copies = ReadonlyMap<number, Uint8Array>;

export interface BlockSource {
  readonly name: string;
  /** `numbers` is in descending order. Returns null if the source does not respond. */
  fetch(numbers: readonly number[]): Task<Copies | null>;
  fetchTile?(path: `tile/${string}`): Task<Uint8Array | null>;
}

export function sourcesOf(
  channel: Pick<
    ChannelRecord,
    'channelId' | 'crypto' | 'store' | 'log' | 'link' | 'blocks' | 'orderer' | 'host'
  >,
): BlockSource[] {
  const { log, orderer } = channel;
  const others = log.config.members.filter(({ name }) => name !== orderer.ordererName);
  const members = others.map(({ name }) => memberSource(channel.link, name));
  return [...members, archiveSource(channel), localSource(channel)];
}

/** A block whose checksum record is damaged may itself be intact, and be the only copy. */
const localSource = ({ store }: Pick<ChannelRecord, 'store'>): BlockSource => ({
  name: 'this disk',
  *fetch(numbers) {
    const copies = new Map<number, Uint8Array>();
    for (const number of numbers) {
      const bytes = store.uncheckedBlock(number);
      if (bytes !== undefined) copies.set(number, bytes);
      yield;
    }
    return copies;
  },
});

/**
 * A member decides how many consecutive blocks fit in a reply. If its first reply is incomplete,
 * the remaining blocks are requested in parallel, in batches of that reply's size.
 */
const memberSource = (link: Pick<ChannelLink, 'fetchBlock'>, name: string): BlockSource => ({
  name,
  fetchTile: (path) => resultOf((done) => link.fetchBlock(name, path, ({ bytes }) => done(bytes))),
  *fetch(numbers) {
    const copies = new Map<number, Uint8Array>();
    const missing = new Set(numbers.toReversed());
    let [blocksMax, hasResponded] = [numbers.length, false];
    while (missing.size > 0) {
      const runs = runsIn(missing, blocksMax).slice(0, REQUESTS_IN_FLIGHT_MAX);
      const results: FetchResult[] = [];
      yield (resume) => {
        let pending = runs.length;
        for (const [at, { first, count }] of runs.entries()) {
          const take = (result: FetchResult): void => {
            results[at] = result;
            if (--pending === 0) resume();
          };
          link.fetchBlock(name, first, take, count);
        }
      };
      if (results.every(({ kind }) => kind === 'silent')) break;
      hasResponded = true;
      for (const [at, { first, count }] of runs.entries()) {
        const blocks = splitBlocks(results[at]!.bytes, count);
        if (blocks.length < count) blocksMax = Math.max(1, blocks.length);
        missing.delete(first);
        for (const [offset, bytes] of blocks.entries()) {
          copies.set(first + offset, bytes);
          missing.delete(first + offset);
        }
      }
    }
    return hasResponded ? copies : null;
  },
});

/** Groups ascending numbers into runs of at most `countMax` consecutive numbers. */
function runsIn(numbers: Iterable<number>, countMax: number) {
  const runs: { readonly first: number; count: number }[] = [];
  for (const number of numbers) {
    const run = runs.at(-1);
    if (run && run.first + run.count === number && run.count < countMax) run.count += 1;
    else runs.push({ first: number, count: 1 });
  }
  return runs;
}

/** Splits a reply into at most `countMax` unverified blocks. */
function splitBlocks(reply: Uint8Array | null, countMax: number): Uint8Array[] {
  const blocks: Uint8Array[] = [];
  for (let rest = reply; rest !== null && rest.length > 0 && blocks.length < countMax;) {
    const header = decodeHeader(rest.subarray(0, HEADER_BYTES));
    if (header instanceof LedgerError) break;
    blocks.push(rest.subarray(0, BODY_OFFSET + header.bodyBytes));
    rest = rest.subarray(BODY_OFFSET + header.bodyBytes);
  }
  return blocks;
}

function archiveSource({
  host,
  crypto,
  blocks,
  channelId,
}: Pick<ChannelRecord, 'host' | 'crypto' | 'blocks' | 'channelId'>): BlockSource {
  const wanted = {
    channelId: toHex(channelId),
    bytesMax: ARCHIVE_READ_BYTES,
    // The expected hash may be unknown yet, but this is enough to move on from a damaged archive.
    isFirst: (bytes: Uint8Array): boolean => {
      const block = decodeBlock(crypto, bytes);
      return !(block instanceof LedgerError) && blocks.isIntact(block, block.hash);
    },
  };
  function* fetch(numbers: readonly number[]): Task<Copies | null> {
    const copies = new Map<number, Uint8Array>();
    for (const number of numbers.toReversed()) {
      if (copies.has(number)) continue;
      const found = yield* resultOf<ArchiveResult>((done) =>
        host.archives.read({ ...wanted, number }, done),
      );
      for (const [at, bytes] of found.blocks?.entries() ?? []) copies.set(number + at, bytes);
      if (found.blocks !== null || found.failures.some(({ cause }) => cause === 'damaged'))
        continue;
      return found.failures.some(isFileFailure) ? copies : null;
    }
    return copies;
  }
  return { name: 'an archive', fetch };
}
