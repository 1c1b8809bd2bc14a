/**
 * Remembers the latest start record (start count and nonce) of each other orderer, so that an
 * orderer that runs on a stale copy of its data can be recognized.
 */
import { equalBytes } from '@cairn/ledger';
import { getOrCreate } from '@cairn/platform';
import type { Disk } from './disk.ts';
import { peerKey } from './format/keys.ts';
import { CODECS, put, readIntact } from './format/records.ts';
import type { PeerStart } from './types.ts';

/**
 * The number of data directories remembered for each signing key of another orderer. More than one
 * is needed, because a lost directory might reappear after it has been replaced.
 */
const DIRECTORIES_PER_KEY_MAX = 4;
/**
 * The number of signing keys remembered for each orderer name. At this limit, a new key replaces
 * the most recently added one.
 */
const KEYS_PER_PEER_MAX = 16;

export class PeerStarts {
  readonly #disk: Disk;
  readonly #cache = new Map<string, readonly PeerStart[]>();

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Returns another orderer's latest start record for each of its recent data directories. */
  of(orderer: string): readonly PeerStart[] {
    const read = () => readIntact(this.#disk, peerKey(orderer), CODECS.peerStarts) ?? [];
    return getOrCreate(this.#cache, orderer, read);
  }

  /** Stores another orderer's start record, and calls `done` once it is durable. */
  record(orderer: string, start: PeerStart, done: () => void): void {
    const starts = withStart(this.of(orderer), start);
    this.#disk.commit([put(peerKey(orderer), CODECS.peerStarts, starts)], () => {
      this.#cache.set(orderer, starts);
      done();
    });
  }
}

/**
 * Adds a start record, replacing the record with the same key and directory. A record that arrived
 * with a MAC also replaces all unauthenticated records, because those prove nothing about their
 * sender. A record from a release without MACs clears the keys in the stored records.
 */
function withStart(known: readonly PeerStart[], start: PeerStart): readonly PeerStart[] {
  const { key, directory } = start;
  if (key === null) {
    const others = known.filter((each) => each.directory !== directory);
    return [...others.map((each) => ({ ...each, key })), start].slice(-DIRECTORIES_PER_KEY_MAX);
  }
  const hasSameKey = (each: PeerStart): boolean => each.key !== null && equalBytes(each.key, key);
  const own = known.filter((each) => hasSameKey(each) && each.directory !== directory);
  const others = known.filter((each) => each.key !== null && !hasSameKey(each));
  const kept = others.slice(0, (KEYS_PER_PEER_MAX - 1) * DIRECTORIES_PER_KEY_MAX);
  return [...kept, ...own.slice(1 - DIRECTORIES_PER_KEY_MAX), start];
}
