/**
 * Archives: one archiver that copies what is certified, and the web servers that hold its files.
 *
 * Each address has files of its own, and each can lose, shorten or change them, be out of reach, or not answer at all. What
 * an orderer was truly served is remembered, because only that allows it to delete anything. Before half of the servers is
 * a cache that keeps every file forever, also after its server has lost it.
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
import type { Archive, ArchiveAnswer, ArchiveRead } from '@cairn/orderer';
import { networkFailure } from '@cairn/platform';
import { fileOfBlocks, pathOfBlocks } from '../../support/memory-archive.ts';
import type { NodeName } from '../oracle/observer.ts';
import type { SimulatedNode } from './node.ts';
import type { Rng } from './random.ts';
import type { World } from './world.ts';

/** What a cache in front of a server keeps, for whichever orderer asked first. */
interface Stored {
  readonly file: Uint8Array;
  readonly asker: NodeName;
}

/** An immediate error, or no answer at all. */
export type ServerFault = 'away' | 'silent';
export type FileFault = 'lost' | 'shortened' | 'changed';

/** The archiver looks for new blocks this often. */
const COPY_MS = 400;
/** An orderer gives up on an archive that does not answer. */
const PATIENCE_MS = 1_000;
/** Less than the bytes of any block. */
const CHANGED_EVERY = 100;

interface Server {
  readonly files: Map<string, Uint8Array>;
  /** By path and question; null: there is no cache. */
  readonly cache: Map<string, Stored> | null;
  fault: ServerFault | null;
}

export class Archives {
  readonly addresses: readonly string[];
  readonly #world: World;
  readonly #chance: Rng;
  readonly #servers = new Map<string, Server>();
  /** Every file as the archiver wrote it first. */
  readonly #written = new Map<string, Uint8Array>();
  /** Bytes of whole files that each process was served, by node, address and path. */
  readonly #served = new Map<string, number>();

  constructor(world: World, chance: Rng, count: number) {
    this.#world = world;
    this.#chance = chance;
    this.addresses = Array.from({ length: count }, (_, at) => `http://archive${at + 1}`);
    for (const address of this.addresses) {
      const cache = chance.happens(0.5) ? new Map<string, Stored>() : null;
      this.#servers.set(address, { files: new Map(), cache, fault: null });
    }
  }

  /** The archiver runs forever: what is written below a certified checkpoint never changes. */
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
      // Nobody who has them can be asked now, or the checkpoint is ahead of what is shown.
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
          this.#world.in(PATIENCE_MS, () => done(networkFailure('silent')));
          return;
        }
        this.#world.in(1 + this.#chance.around(5), () => done(this.#answer(node, server, request)));
      },
    };
  }

  #answer(node: NodeName, server: Server, read: ArchiveRead): ArchiveAnswer {
    const { address, path, from, to, question } = read;
    if (server.fault === 'away') return networkFailure('notListening');
    const name = `${path}?${question}`;
    const stored = server.cache?.get(name);
    const file = stored?.file ?? server.files.get(path);
    if (file === undefined) return networkFailure('missing');
    const { asker } = stored ?? { asker: node };
    server.cache?.set(name, { file, asker });
    const bytes = file.subarray(from, to);
    // What a cache has from the question of another one says nothing about the server.
    if (asker === node && file === this.#written.get(path)) {
      const key = `${node} ${address} ${path}`;
      this.#served.set(key, (this.#served.get(key) ?? 0) + bytes.length);
    }
    return bytes;
  }

  /** Whether every address has served the whole file to this orderer. */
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

  /** A block as the archiver has written it. */
  blockOf(channelId: Uint8Array, number: number): Uint8Array | null {
    const file = this.#written.get(pathOf(channelId, Math.floor(number / TILE_WIDTH)));
    if (file === undefined) return null;
    const { start, end } = orThrow(blockRangesIn(file, TILE_WIDTH))[number % TILE_WIDTH]!;
    return file.subarray(start, end);
  }

  set(at: number, fault: ServerFault | null): void {
    this.#serverAt(at).fault = fault;
  }

  /** Something happens to one file, or to none if there is none yet. */
  damage(at: number, fault: FileFault): void {
    const { files } = this.#serverAt(at);
    const paths = [...files.keys()].filter((path) => !path.endsWith('checkpoint'));
    if (paths.length === 0) return;
    const path = this.#chance.pick(paths);
    const bytes = files.get(path)!;
    if (fault === 'lost') files.delete(path);
    else if (fault === 'shortened')
      files.set(path, bytes.slice(0, this.#chance.below(bytes.length)));
    else {
      const changed = Uint8Array.from(bytes);
      // Every block, mostly, and now and then the lengths before them.
      const from = this.#chance.happens(0.2) ? 0 : BLOCK_LENGTHS_BYTES;
      for (let byte = from; byte < bytes.length; byte += CHANGED_EVERY) changed[byte]! ^= 1;
      // A second change can undo the first.
      const written = this.#written.get(path)!;
      files.set(path, equalBytes(changed, written) ? written : changed);
    }
  }

  /** As `cairn archive --check` does it. */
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
        number < (node.channel(channel)?.visible.height ?? 0) && !node.isElsewhere(channel, number),
    );
    const bytes = holder && readable(holder, channel, number);
    if (bytes == null) return null;
    blocks.push(Uint8Array.from(bytes));
  }
  return fileOfBlocks(blocks);
}

/** Null if its copy is damaged. */
function readable(node: SimulatedNode, channel: string, number: number): Uint8Array | null {
  try {
    return node.channel(channel)!.visible.bytesOf(number);
  } catch {
    return null;
  }
}
