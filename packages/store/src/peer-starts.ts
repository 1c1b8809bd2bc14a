/** Remembers the latest start of each other orderer, so that a stale copy can be recognized. */
import { equalBytes } from '@cairn/ledger';
import type { Disk } from './disk.ts';
import { peerKey } from './keys.ts';
import { FORMS, open, put } from './records.ts';
import type { PeerStart } from './types.ts';

/**
 * Directories remembered per key of another orderer. A lost directory may return after its
 * replacement.
 */
const PEER_DIRECTORIES = 4;
/** Keys remembered per orderer name. Beyond this limit, only the latest key is replaced. */
const PEER_KEYS = 16;

export class PeerStarts {
  readonly #disk: Disk;
  readonly #cache = new Map<string, readonly PeerStart[]>();

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Returns another orderer's latest recorded start for each of its recent data directories. */
  of(orderer: string): readonly PeerStart[] {
    const known = this.#cache.get(orderer);
    if (known !== undefined) return known;
    const key = peerKey(orderer);
    const starts = open(key, this.#disk.get(key), FORMS.peerStarts) ?? [];
    this.#cache.set(orderer, starts);
    return starts;
  }

  /** Records a start, and calls `done` once it is durable. */
  record(orderer: string, start: PeerStart, done: () => void): void {
    const starts = withStart(this.of(orderer), start);
    this.#disk.commit([put(peerKey(orderer), FORMS.peerStarts, starts)], () => {
      this.#cache.set(orderer, starts);
      done();
    });
  }
}

/**
 * Adds a start, replacing the one with the same key and directory. The first start that arrives
 * with a MAC replaces all unauthenticated starts, because they prove nothing about their sender. A
 * start from a release without MACs clears the stored keys.
 */
function withStart(known: readonly PeerStart[], start: PeerStart): readonly PeerStart[] {
  const { key, directory } = start;
  if (key === null) {
    const others = known.filter((each) => each.directory !== directory);
    return [...others.map((each) => ({ ...each, key })), start].slice(-PEER_DIRECTORIES);
  }
  const own: PeerStart[] = [];
  const others: PeerStart[] = [];
  for (const each of known) {
    if (each.key === null) continue;
    if (!equalBytes(each.key, key)) others.push(each);
    else if (each.directory !== directory) own.push(each);
  }
  const kept = others.slice(0, (PEER_KEYS - 1) * PEER_DIRECTORIES);
  return [...kept, ...own.slice(1 - PEER_DIRECTORIES), start];
}
