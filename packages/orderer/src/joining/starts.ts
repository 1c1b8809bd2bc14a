/**
 * Detects a data directory that was restored from an older copy and is therefore missing the votes
 * and acknowledgements issued after the copy was taken.
 *
 * Each data directory counts how often its orderer has started, and the count is also raised
 * periodically by a large step while the orderer runs. The count and a random nonce make up a
 * *start* record. The other orderers store the latest start that they have seen and echo it in
 * every heartbeat frame.
 *
 * Invariants:
 * - Orderer A requests a vote from B, votes for B or acknowledges B's entries only after B has
 *   stored A's current start. B relies on these messages (*promises*), so it must be able to
 *   recognize an older copy of A. A directory already known to be a stale copy need not wait,
 *   because it participates only as a new node.
 * - A start is announced only after it is on the local disk, so a crash never makes a directory
 *   look like a stale copy of itself.
 * - Channels stop only for a start that carries this orderer's own keyed hash (seal), never for
 *   another orderer's unproven claim.
 *
 * Orderers that never saw the newer start may already have accepted promises from a copy. It is
 * then too late to stop the copy, because others rely on it, and `fork-watch.ts` detects any
 * resulting fork. A copy taken after the last raise cannot be detected, so `cairn orderer restore`
 * makes the restored data rejoin as a new node.
 */
import { equalBytes } from '@cairn/ledger';
import type { PeerStart, Store } from '@cairn/store';
import { type HeartbeatFrame, NO_START, type StartMark } from '../frames/index.ts';
import type { Ports } from '../ports.ts';
import type { AcknowledgementSeal } from './acknowledgements.ts';

/** The part of `Peer` that concerns starts. */
interface StartingPeer {
  readonly name: string;
  readonly publicKey: Uint8Array;
  directory: number | null;
  hasStoredStart: boolean;
}

export interface StartsDependencies<Peer> {
  readonly seal: AcknowledgementSeal;
  /**
   * Sends another orderer a heartbeat frame immediately, to confirm that its start record is stored
   * here.
   */
  confirmStart(orderer: Peer): void;
  /** Called when a peer has stored this orderer's current start record. */
  startStoredBy(orderer: Peer): void;
  /**
   * Called when another orderer proves that this directory is a stale copy. All channels must stop.
   */
  outdated(): void;
}

/**
 * The delay until the start count is first raised, and the interval between later raises, in 100 ms
 * ticks.
 */
const FIRST_COUNT_RAISE_TICKS = 600;
const COUNT_RAISE_INTERVAL_TICKS = 3_000;
/**
 * The amount by which the start count is raised. It is large enough that a stale copy cannot reach
 * the original's count by being restarted a few times.
 */
const START_COUNT_STEP = 1_000;
const NONCE_LIMIT = 2 ** 32;
/** No channel has this id. */
const NO_CHANNEL = new Uint8Array(32);

export class Starts<Peer extends StartingPeer> {
  readonly #store: Store;
  readonly #deps: StartsDependencies<Peer>;
  readonly #nonce: number;
  /** This orderer's current start record, or `NO_START` until the record is on disk. */
  #own: StartMark = NO_START;
  #ticks = 0;
  /**
   * Set while this directory is known to be a stale copy. Holds the start count that proved the
   * copy stale, and the numbers that identified the channels' data (directory numbers) at that
   * time.
   */
  #outdated: { readonly byStarts: number; readonly numbers: ReadonlySet<number> } | null = null;
  #hasPromised = false;
  /**
   * Peers whose start record was stored in this tick. Each peer gets one write per tick, so that a
   * flood of start records cannot cause a flood of writes.
   */
  readonly #storedThisTick = new Set<Peer>();

  constructor({ store, ports }: { store: Store; ports: Ports }, deps: StartsDependencies<Peer>) {
    this.#store = store;
    this.#deps = deps;
    this.#nonce = 1 + ports.random.below(NONCE_LIMIT - 1);
  }

  /**
   * Increments the start count. Calls `done` once the new count is on disk and can be announced.
   */
  begin(done: () => void): void {
    this.#raiseCount(1, done);
  }

  #raiseCount(by: number, done: () => void): void {
    this.#store.countStarts(by, (starts) => {
      const { directory } = this.#store;
      const at = { directory, member: this.#nonce, term: starts, index: 0 };
      const seal = Uint8Array.from(this.#deps.seal.of(NO_CHANNEL, at));
      this.#own = { starts, nonce: this.#nonce, seal };
      done();
    });
  }

  tick(): void {
    this.#ticks += 1;
    this.#storedThisTick.clear();
    this.#clearOutdatedIfRejoined();
    const sinceFirst = this.#ticks - FIRST_COUNT_RAISE_TICKS;
    if (sinceFirst >= 0 && sinceFirst % COUNT_RAISE_INTERVAL_TICKS === 0)
      this.#raiseCount(START_COUNT_STEP, () => {});
  }

  /**
   * Stops treating the data directory as stale once every channel has rejoined as a new node. A new
   * node is not bound by earlier votes and acknowledgements.
   */
  #clearOutdatedIfRejoined(): void {
    if (this.#outdated === null) return;
    const { byStarts, numbers } = this.#outdated;
    if (this.#store.channels().some(({ directory }) => numbers.has(directory))) return;
    this.#outdated = null;
    this.#raiseCount(byStarts + 1 - this.#own.starts, () => {});
  }

  /** Call this after taking a backup, so that the backup is recognized as older. */
  raise(done: () => void): void {
    this.#raiseCount(START_COUNT_STEP, done);
  }

  /**
   * Returns the two start records for a heartbeat frame to a peer: this orderer's own, and the
   * latest one stored for that peer.
   */
  marksFor(orderer: Peer): { readonly own: StartMark; readonly known: StartMark } {
    return { own: this.#own, known: this.#newestOf(orderer, orderer.directory ?? 0) ?? NO_START };
  }

  /**
   * Returns whether votes, vote requests and acknowledgements can be sent to a peer yet. A
   * directory that is known to be stale need not wait, because its only active channels are those
   * that have rejoined as new nodes.
   */
  mayPromise(orderer: Peer): boolean {
    const may = orderer.hasStoredStart || this.#outdated !== null;
    this.#hasPromised ||= may;
    return may;
  }

  received(from: Peer, frame: Pick<HeartbeatFrame, 'directory' | 'own' | 'known'>): void {
    this.#checkOwnStart(from, frame.known);
    if (frame.own.nonce === 0) return;
    const seal = Uint8Array.from(frame.own.seal);
    this.#note(from, { ...frame.own, seal, directory: frame.directory, key: from.publicKey });
  }

  #checkOwnStart(from: Peer, { starts, nonce, seal }: StartMark): void {
    if (nonce === 0 || this.#own.nonce === 0 || this.#outdated !== null) return;
    if (nonce === this.#nonce) {
      if (from.hasStoredStart) return;
      from.hasStoredStart = true;
      this.#deps.startStoredBy(from);
    } else if (starts >= this.#own.starts) {
      const at = { directory: this.#store.directory, member: nonce, term: starts, index: 0 };
      // Ignore a start record that lacks this orderer's own keyed hash, because it could be forged.
      if (this.#hasPromised || !this.#deps.seal.isOwn(NO_CHANNEL, { ...at, seal })) return;
      const numbers = new Set(this.#store.channels().map(({ directory }) => directory));
      this.#outdated = { byStarts: starts, numbers };
      this.#deps.outdated();
    }
  }

  #note(from: Peer, start: PeerStart): void {
    const newest = this.#newestOf(from, start.directory);
    from.directory = start.directory;
    const isNewer = newest === undefined || start.starts > newest.starts;
    if (!isNewer || this.#storedThisTick.has(from)) return;
    this.#storedThisTick.add(from);
    this.#store.peerStarts.record(from.name, start, () => {
      // If the peer has restarted, confirm its start record immediately. If it has only raised its
      // count, the confirmation can wait for the next frame.
      if (start.nonce !== newest?.nonce) this.#deps.confirmStart(from);
    });
  }

  /**
   * Returns the peer's latest stored start record, ignoring records that were received without a
   * MAC.
   */
  #newestOf({ name, publicKey }: Peer, directory: number): PeerStart | undefined {
    const isOwn = ({ key }: PeerStart): boolean => key !== null && equalBytes(key, publicKey);
    return this.#store.peerStarts
      .of(name)
      .find((each) => each.directory === directory && isOwn(each));
  }
}
