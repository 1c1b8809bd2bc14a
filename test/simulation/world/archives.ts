/**
 * Simulates an archiver that copies certified blocks, and the web servers that hold its files.
 *
 * Each server can lose, truncate or corrupt its files, refuse connections, or stop responding.
 * About half of the servers are behind a cache that keeps files forever, even after the server has
 * lost them. The intact files served to each orderer are recorded, because only those may be
 * pruned.
 */
import {
  BLOCK_LENGTHS_BYTES,
  type BlockFile,
  blockRangesIn,
  equalBytes,
  formatNote,
  orThrow,
  TILE_WIDTH,
  toHex,
  utf8,
} from '@cairn/ledger';
import type { Archive, ArchiveRead, ArchiveResponse } from '@cairn/orderer';
import { networkFailure } from '@cairn/platform';
import { fileOfBlocks, pathOfBlocks } from '../../support/memory-archive.ts';
import type { NodeName } from '../oracle/observer.ts';
import type { SimulatedNode } from './node.ts';
import type { Rng } from './random.ts';
import type { World } from './world.ts';

/** A cached file, and the orderer whose request filled the cache. */
interface Stored {
  readonly file: Uint8Array;
  readonly requester: NodeName;
}

/** `away` fails immediately, and `silent` never responds. */
export type ServerFault = 'away' | 'silent';
export type FileFault = 'lost' | 'shortened' | 'changed';

/** How often the archiver checks for new blocks. */
const COPY_MS = 400;
/** The timeout for a request to an unresponsive archive. */
const TIMEOUT_MS = 1_000;
/** The distance between corrupted bytes, which is smaller than any block. */
const CHANGED_EVERY = 100;

interface Server {
  readonly files: Map<string, Uint8Array>;
  /** Keyed by path and query. Null if the server has no cache. */
  readonly cache: Map<string, Stored> | null;
  fault: ServerFault | null;
}

export class Archives {
  readonly addresses: readonly string[];
  readonly #world: World;
  readonly #rng: Rng;
  readonly #servers = new Map<string, Server>();
  /** The original content of every file. */
  readonly #written = new Map<string, Uint8Array>();
  /** The number of intact bytes served, keyed by node, address and path. */
  readonly #served = new Map<string, number>();

  constructor(world: World, rng: Rng, count: number) {
    this.#world = world;
    this.#rng = rng;
    this.addresses = Array.from({ length: count }, (_, at) => `http://archive${at + 1}`);
    for (const address of this.addresses) {
      const cache = rng.happens(0.5) ? new Map<string, Stored>() : null;
      this.#servers.set(address, { files: new Map(), cache, fault: null });
    }
  }

  /** Runs the archiver for the rest of the run. It writes each certified block file once. */
  copyFrom(nodes: readonly SimulatedNode[], channels: readonly string[]): void {
    for (const channel of channels) this.#copy(nodes, channel);
    this.#world.in(COPY_MS, () => this.copyFrom(nodes, channels));
  }

  #copy(nodes: readonly SimulatedNode[], name: string): void {
    const open = nodes.flatMap((node) => node.channel(name) ?? []);
    const newest = open.reduce(
      (best, { certification }) => {
        const { newest: own } = certification;
        return own !== null && own.size > (best?.size ?? 0) ? own : best;
      },
      null as (typeof open)[number]['certification']['newest'],
    );
    const [channel] = open;
    if (newest === null || channel === undefined) return;
    const { channelId } = channel;
    for (let index = 0; (index + 1) * TILE_WIDTH <= newest.size; index += 1) {
      const file = { index, width: TILE_WIDTH };
      const path = pathOf(channelId, index);
      if (this.#written.has(path)) continue;
      const bytes = fileOf(nodes, name, file);
      // No node that has these blocks is available, or the blocks are not visible yet.
      if (bytes === null) return;
      this.#write(path, bytes);
    }
    this.#replace(`${toHex(channelId)}/checkpoint`, utf8(formatNote(newest)));
  }

  #write(path: string, bytes: Uint8Array): void {
    this.#written.set(path, bytes);
    for (const { files } of this.#servers.values()) files.set(path, bytes);
  }

  #replace(path: string, bytes: Uint8Array): void {
    for (const { files } of this.#servers.values()) files.set(path, bytes);
  }

  portOf(node: NodeName): Archive {
    return {
      read: (request, done) => {
        const server = this.#servers.get(request.address)!;
        if (server.fault === 'silent') {
          this.#world.in(TIMEOUT_MS, () => done(networkFailure('silent')));
          return;
        }
        this.#world.in(1 + this.#rng.around(5), () => done(this.#respond(node, server, request)));
      },
    };
  }

  #respond(node: NodeName, server: Server, read: ArchiveRead): ArchiveResponse {
    const { address, path, from, to, nonce } = read;
    if (server.fault === 'away') return networkFailure('notListening');
    const name = `${path}?${nonce}`;
    const stored = server.cache?.get(name);
    const file = stored?.file ?? server.files.get(path);
    if (file === undefined) return networkFailure('missing');
    const { requester } = stored ?? { requester: node };
    server.cache?.set(name, { file, requester });
    const bytes = file.subarray(from, to);
    // A response cached for another orderer does not prove that the server still has the file.
    if (requester === node && file === this.#written.get(path)) {
      const key = `${node} ${address} ${path}`;
      this.#served.set(key, (this.#served.get(key) ?? 0) + bytes.length);
    }
    return bytes;
  }

  /** Returns whether every server has served the entire intact file to this orderer. */
  hasServed(node: NodeName, channelId: Uint8Array, index: number): boolean {
    const path = pathOf(channelId, index);
    const length = this.#written.get(path)?.length;
    return (
      length !== undefined &&
      this.addresses.every(
        (address) => (this.#served.get(`${node} ${address} ${path}`) ?? 0) >= length,
      )
    );
  }

  /** Returns a block as the archiver originally wrote it. */
  blockOf(channelId: Uint8Array, number: number): Uint8Array | null {
    const file = this.#written.get(pathOf(channelId, Math.floor(number / TILE_WIDTH)));
    if (file === undefined) return null;
    const { start, end } = orThrow(blockRangesIn(file, TILE_WIDTH))[number % TILE_WIDTH]!;
    return file.subarray(start, end);
  }

  set(at: number, fault: ServerFault | null): void {
    this.#serverAt(at).fault = fault;
  }

  /** Damages the block file with this index or a random one, if there is any. */
  damage(at: number, fault: FileFault, index?: number): void {
    const { files } = this.#serverAt(at);
    const paths = [...files.keys()].filter((path) => !path.endsWith('checkpoint'));
    if (paths.length === 0) return;
    const path = index === undefined ? this.#rng.pick(paths) : paths[index]!;
    const bytes = files.get(path)!;
    if (fault === 'lost') files.delete(path);
    else if (fault === 'shortened') files.set(path, bytes.slice(0, this.#rng.below(bytes.length)));
    else {
      const changed = Uint8Array.from(bytes);
      // Corrupt every block, and occasionally the table of block lengths too.
      const from = this.#rng.happens(0.2) ? 0 : BLOCK_LENGTHS_BYTES;
      for (let byte = from; byte < bytes.length; byte += CHANGED_EVERY) changed[byte]! ^= 1;
      // Corrupting a file twice can restore it.
      const written = this.#written.get(path)!;
      files.set(path, equalBytes(changed, written) ? written : changed);
    }
  }

  /** Repairs all servers and files, as `cairn archive --check` would. */
  heal(): void {
    for (const server of this.#servers.values()) {
      server.fault = null;
      server.cache?.clear();
      for (const [path, bytes] of this.#written) {
        const file = server.files.get(path);
        if (file === undefined || !equalBytes(file, bytes)) server.files.set(path, bytes);
      }
    }
  }

  #serverAt(at: number): Server {
    return this.#servers.get(this.addresses[at % this.addresses.length]!)!;
  }
}

const pathOf = (channelId: Uint8Array, index: number): string =>
  pathOfBlocks(toHex(channelId), index);

function fileOf(
  nodes: readonly SimulatedNode[],
  channel: string,
  { index }: BlockFile,
): Uint8Array | null {
  const blocks: Uint8Array[] = [];
  for (let number = index * TILE_WIDTH; blocks.length < TILE_WIDTH; number += 1) {
    const holder = nodes.find(
      (node) =>
        number < (node.channel(channel)?.visible.height ?? 0) && !node.isPruned(channel, number),
    );
    const bytes = holder && readable(holder, channel, number);
    if (bytes == null) return null;
    blocks.push(Uint8Array.from(bytes));
  }
  return fileOfBlocks(blocks);
}

/** Returns null if the node's copy of the block is damaged. */
function readable(node: SimulatedNode, channel: string, number: number): Uint8Array | null {
  try {
    return node.channel(channel)!.visible.bytesOf(number);
  } catch {
    return null;
  }
}
