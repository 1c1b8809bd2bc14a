/**
 * The page cache of a simulated disk whose reads are slow. It holds only the few pages that were
 * read or written last, so that even a short ledger is larger than memory.
 */
import { type CachedRange, keyName, type PageCache } from '@cairn/store';
import type { World } from './world.ts';

/** A page holds the keys that differ only in the low bits of their last byte. */
const KEYS_PER_PAGE = 4;
const PAGES_MAX = 320;
const PREFETCH_PAGES_MAX = 8;

export interface ReadingProcess {
  /** Runs a callback as an event of the process, if the process is still alive. */
  enter(run: () => void): void;
  /** Keeps the process from handling its next event for this long. */
  block?(durationMs: number): void;
}

const lastByteOf = (key: string): number => key.charCodeAt(key.length - 1);
const withLastByte = (key: string, byte: number) => key.slice(0, -1) + String.fromCharCode(byte);
const pageOf = (key: string) => withLastByte(key, lastByteOf(key) & -KEYS_PER_PAGE);

export class SimulatedPageCache implements PageCache {
  blockedMs = 0;
  prefetches = 0;
  readonly #world: World;
  readonly #process: ReadingProcess;
  readonly #readMs: () => number;
  /** Least recently used first. */
  readonly #pages = new Set<string>();
  /** Readers do not evict the end of the ledger, because a real cache is far larger than this. */
  readonly #written = new Set<string>();
  /** Prefetches run one at a time. */
  #busyUntilMs = 0;

  constructor(world: World, process: ReadingProcess, readMs: () => number) {
    this.#world = world;
    this.#process = process;
    this.#readMs = readMs;
  }

  read(key: Uint8Array): void {
    const readMs = this.#readMs();
    if (readMs === 0) return;
    const page = pageOf(keyName(key));
    if (this.#written.has(page) || touch(this.#pages, page)) return;
    this.blockedMs += readMs;
    this.#process.block?.(readMs);
  }

  write(key: Uint8Array): void {
    if (this.#readMs() > 0) touch(this.#written, pageOf(keyName(key)));
  }

  clear(): void {
    this.#pages.clear();
  }

  /** Also evicts the pages that were written last, as a reboot does. */
  clearAll(): void {
    this.clear();
    this.#written.clear();
  }

  prefetch(key: string, recordsMax: number, done: (range: CachedRange) => void): void {
    const { nowMs } = this.#world;
    const first = pageOf(key);
    const pages = Math.min(PREFETCH_PAGES_MAX, Math.ceil(recordsMax / KEYS_PER_PAGE));
    const end = Math.min(256, lastByteOf(first) + pages * KEYS_PER_PAGE);
    this.prefetches += 1;
    this.#busyUntilMs = Math.max(nowMs, this.#busyUntilMs) + this.#readMs();
    this.#world.in(this.#busyUntilMs - nowMs, () => {
      for (let byte = lastByteOf(first); byte < end; byte += KEYS_PER_PAGE)
        touch(this.#pages, withLastByte(key, byte));
      this.#process.enter(() => done({ first, last: withLastByte(key, end - 1) }));
    });
  }
}

/** Marks a page as recently used, and returns whether it was already cached. */
function touch(pages: Set<string>, page: string): boolean {
  const wasCached = pages.delete(page);
  pages.add(page);
  if (pages.size > PAGES_MAX) pages.delete(pages.values().next().value!);
  return wasCached;
}
