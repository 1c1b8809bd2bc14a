/**
 * The blocks of one channel that have left this disk, while readers need them.
 *
 * A reader finds a block with `find`, or asks for it with `bring` and tries again when it has come. Invariants:
 *   - bytes are believed only if they are those of the block by the own tree, whoever gave them;
 *   - a block for which several readers ask is fetched once;
 *   - what another orderer asks for, for its own reader, is not asked of a third.
 * A reader of one block after the other gets more with each request, and the next ones are fetched meanwhile.
 */
import { toHex } from '@cairn/ledger';
import type { Cancellable, Trouble } from '@cairn/platform';
import type { ChannelStore } from '@cairn/store';
import { UNNAMED_USER } from '@cairn/transport';
import { refusedBecause } from '../../errors.ts';
import { ARCHIVE_READ_BYTES_MAX, type Clock } from '../../ports.ts';
import { Archives, isLack } from './archives.ts';
import type { Room, Tenant } from './room.ts';

/** What a reader gets that does not follow another block. */
const FIRST_BYTES = 64 * 1024;
/** How much more than before a reader gets that goes on. */
const GROWTH = 4;
/** Places at which readers may go on. */
const ENDS_MAX = 1_000;

export interface OldBlocksNeeds {
  readonly store: Pick<ChannelStore, 'channelId' | 'isElsewhere' | 'kept'>;
  readonly clock: Clock;
  readonly room: Room;
  readonly archives: Archives;
  /** Whether these are the bytes of the block, by the own tree. */
  isBlock(number: number, bytes: Uint8Array): boolean;
  /** The other members. */
  members(): readonly string[];
  /** Asks one of them for the bytes of a block; null if it does not answer. */
  askMember(name: string, number: number, done: (bytes: Uint8Array | null) => void): void;
  /** Runs what follows from an answer. */
  guard(work: () => void): void;
}

export interface Reader {
  readonly user?: string;
  /** Left out: the reader waits until every source was asked. */
  readonly waitMs?: number;
  /** False for what another orderer asks. */
  readonly asksMembers?: boolean;
}

/** Why a block did not come. */
export interface NotBrought {
  /** Every archive has answered, and every member if the reader lets them be asked: none has the block any more. */
  readonly isLost: boolean;
  /** What one of the archives has met; null if there is none, or none has answered yet. */
  readonly trouble: Trouble | null;
}

type Done = (isFound: boolean, why?: NotBrought) => void;

interface Waiter {
  readonly asksMembers: boolean;
  readonly done: Done;
}

interface Request {
  readonly number: number;
  waiting: Waiter[];
  hasAskedArchives: boolean;
  why: NotBrought;
}

const UNKNOWN: NotBrought = { isLost: false, trouble: null };

export class OldBlocks {
  readonly #needs: OldBlocksNeeds;
  readonly #channelId: string;
  readonly #pieces = new Set<Piece>();
  readonly #requests = new Map<number, Request>();
  /** By the number of the block that a reader may want next: how many bytes the fetch before it asked for. */
  readonly #ends = new Map<number, number>();

  constructor(needs: OldBlocksNeeds) {
    this.#needs = needs;
    this.#channelId = toHex(needs.store.channelId);
  }

  /** The bytes of a block that was brought; null if they are not here. */
  find(number: number): Uint8Array | null {
    for (const piece of this.#pieces) {
      const bytes = piece.at(number);
      if (bytes === undefined) continue;
      if (!piece.proved.has(number) && !this.#needs.isBlock(number, bytes)) {
        this.#needs.room.leave(piece);
        continue;
      }
      piece.read(number, this.#needs.clock.monotonicMs());
      if (piece.isHalfRead && !piece.isFollowed) this.#readAhead(piece);
      return bytes;
    }
    return null;
  }

  /** Calls `done` once `find` gives the block, or with false if it could not be read in time. */
  bring(number: number, done: Done, reader: Reader = {}): void {
    const { user = UNNAMED_USER, waitMs, asksMembers = true } = reader;
    if (this.find(number) !== null) return done(true);
    const known = this.#requests.get(number);
    if (known?.hasAskedArchives === true && !asksMembers) return done(false, known.why);
    const request = known ?? { number, waiting: [], hasAskedArchives: false, why: UNKNOWN };
    const inTime = this.#within(waitMs, done, () => ({ ...request.why, isLost: false }));
    request.waiting.push({ asksMembers, done: inTime });
    if (known !== undefined) return;
    const bytesMax = this.#bytesFrom(number);
    this.#requests.set(number, request);
    this.#needs.room.takeSoon(user, Archives.bytesFor(bytesMax), (hasRoom) => {
      if (hasRoom) this.#fetch(request, bytesMax);
      else this.#end(request, false);
    });
  }

  /** Calls `done` once: with what it is told, or with false when the time is over. */
  #within(waitMs: number | undefined, done: Done, why: () => NotBrought): Done {
    if (waitMs === undefined) return done;
    let timer: Cancellable | null = null;
    const end: Done = (...outcome) => {
      if (timer === null) return;
      timer.cancel();
      timer = null;
      done(...outcome);
    };
    timer = this.#needs.clock.after(waitMs, () => this.#needs.guard(() => end(false, why())));
    return end;
  }

  #bytesFrom(number: number): number {
    const before = this.#ends.get(number);
    if (before === undefined) return FIRST_BYTES;
    const most = Math.min(this.#needs.room.shareBytes, ARCHIVE_READ_BYTES_MAX);
    return Math.max(FIRST_BYTES, Math.min(before * GROWTH, most));
  }

  /** Fetches what follows a piece, if there is room for it now. */
  #readAhead(piece: Piece): void {
    const { store, room } = this.#needs;
    const number = this.#nextAfter(piece);
    if (number >= store.kept || this.#requests.has(number) || this.#has(number)) return;
    const bytesMax = this.#bytesFrom(number);
    if (room.isAwaited || !room.take(Archives.bytesFor(bytesMax))) return;
    piece.isFollowed = true;
    const request = { number, waiting: [], hasAskedArchives: false, why: UNKNOWN };
    this.#requests.set(number, request);
    this.#fetch(request, bytesMax);
  }

  /** The first block behind a piece that is not on this disk. */
  #nextAfter({ end }: Piece): number {
    const { store } = this.#needs;
    let number = end;
    while (number < store.kept && !store.isElsewhere(number)) number += 1;
    return number;
  }

  #has(number: number): boolean {
    for (const piece of this.#pieces) if (piece.at(number) !== undefined) return true;
    return false;
  }

  #fetch(request: Request, bytesMax: number): void {
    const { archives, room, isBlock, guard } = this.#needs;
    const { number } = request;
    const wanted = {
      channelId: this.#channelId,
      number,
      bytesMax,
      isFirst: (bytes: Uint8Array) => isBlock(number, bytes),
    };
    archives.read(wanted, (found) =>
      guard(() => {
        const piece = found.blocks && this.#keep(number, found.blocks, bytesMax);
        room.ended(Archives.bytesFor(bytesMax), piece);
        if (found.blocks !== null) return this.#end(request, true);
        request.hasAskedArchives = true;
        request.why = whyNot(found.troubles);
        const refused = request.waiting.filter(({ asksMembers }) => !asksMembers);
        request.waiting = request.waiting.filter(({ asksMembers }) => asksMembers);
        for (const { done } of refused) done(false, request.why);
        this.#askMembers(request, this.#needs.members());
      }),
    );
  }

  #askMembers(request: Request, [member, ...others]: readonly string[]): void {
    const { room, askMember, isBlock, guard } = this.#needs;
    const { number, waiting } = request;
    const bytesMax = Archives.bytesFor(0);
    if (member === undefined || waiting.length === 0) return this.#end(request, false);
    if (!room.take(bytesMax)) {
      request.why = { ...request.why, isLost: false };
      return this.#end(request, false);
    }
    askMember(member, number, (bytes) =>
      guard(() => {
        const isTrue = bytes !== null && isBlock(number, bytes);
        // A copy, because the message may be part of a larger buffer.
        const piece = isTrue ? this.#keep(number, [Uint8Array.from(bytes)], FIRST_BYTES) : null;
        room.ended(bytesMax, piece);
        if (isTrue) return this.#end(request, true);
        const isLost = bytes !== null && refusedBecause(bytes) === 'ARCHIVE_DAMAGED';
        request.why = { ...request.why, isLost: request.why.isLost && isLost };
        this.#askMembers(request, others);
      }),
    );
  }

  #keep(number: number, blocks: readonly Uint8Array[], bytesMax: number): Piece {
    const { store, clock } = this.#needs;
    const piece = new Piece(number, blocks, {
      // Blocks that are on this disk are read there.
      unread: blocks.flatMap((_, at) => (store.isElsewhere(number + at) ? number + at : [])),
      isContinued: bytesMax > FIRST_BYTES,
      readAtMs: clock.monotonicMs(),
      leave: () => this.#pieces.delete(piece),
    });
    this.#pieces.add(piece);
    if (this.#ends.size >= ENDS_MAX) this.#ends.clear();
    this.#ends.delete(number);
    this.#ends.set(this.#nextAfter(piece), bytesMax);
    return piece;
  }

  #end(request: Request, isFound: boolean): void {
    this.#requests.delete(request.number);
    for (const { done } of request.waiting) done(isFound, request.why);
  }
}

/** A trouble that passes says more to readers than a file that another archive may have. */
function whyNot(troubles: readonly Trouble[]): NotBrought {
  const passing = troubles.find((each) => !isLack(each));
  return { isLost: passing === undefined, trouble: passing ?? troubles[0] ?? null };
}

interface PieceNeeds {
  readonly unread: readonly number[];
  /** Whether its reader had read the blocks before it. */
  readonly isContinued: boolean;
  readonly readAtMs: number;
  readonly leave: () => void;
}

/** Neighbouring blocks that came together. The first is proved, the others are when they are read. */
class Piece implements Tenant {
  readonly bytes: number;
  readonly leave: () => void;
  readonly proved: Set<number>;
  readAtMs: number;
  /** Whether what follows was asked for. */
  isFollowed = false;
  readonly #first: number;
  readonly #blocks: readonly Uint8Array[];
  readonly #isContinued: boolean;
  readonly #unread: Set<number>;
  readonly #count: number;

  constructor(first: number, blocks: readonly Uint8Array[], needs: PieceNeeds) {
    this.#first = first;
    this.#blocks = blocks;
    this.bytes = blocks[0]!.buffer.byteLength;
    this.proved = new Set([first]);
    this.leave = needs.leave;
    this.readAtMs = needs.readAtMs;
    this.#isContinued = needs.isContinued;
    this.#unread = new Set(needs.unread);
    this.#count = this.#unread.size;
  }

  get end(): number {
    return this.#first + this.#blocks.length;
  }

  at(number: number): Uint8Array | undefined {
    return this.#blocks[number - this.#first];
  }

  /** These bytes are those of the block. */
  read(number: number, atMs: number): void {
    this.readAtMs = atMs;
    this.proved.add(number);
    this.#unread.delete(number);
  }

  /**
   * Whether it may be dropped first when memory is short. A reader that did not read the blocks before mostly needs no
   * more than the first one.
   */
  get isSpare(): boolean {
    return this.#isContinued ? this.#unread.size === 0 : this.#unread.size < this.#count;
  }

  /** Whether its reader goes on, and will soon need what follows. */
  get isHalfRead(): boolean {
    const read = this.#count - this.#unread.size;
    return read * 2 >= this.#count && (this.#isContinued || read > 1);
  }
}
