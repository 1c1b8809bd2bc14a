/**
 * Certifies one channel: maintains its Merkle tree and the checkpoints that its voters cosign. It
 * takes applied blocks from the channel and signed heads from other members, and serves proofs to
 * readers.
 */
import {
  type Block,
  blockConsistency,
  blockLeaf,
  type ChannelConfig,
  type Cosignature,
  cosignerName,
  entryTile,
  equalBytes,
  type Hash,
  isCertified,
  leavingVoters,
  orThrow,
  parseConfigBlock,
  proposersOf,
  proveConfig,
  proveHeader,
  proveTransaction,
  type SignedCheckpoint,
  TILE_WIDTH,
  type Tile,
} from '@cairn/ledger';
import type { MemberId } from '@cairn/raft';
import type { InfoDelay } from '@cairn/transport';
import { unlessDamaged } from '../blocks/damage.ts';
import { type WaitCallback, WaitingReads, type WaitRejection } from '../blocks/visible.ts';
import type { Head } from '../frames/index.ts';
import { sleep, type Task } from '../resources/task.ts';
import type { ChannelRecord } from '../state/channel-record.ts';
import { ChannelTree } from './channel-tree.ts';
import {
  CheckpointSignatures,
  type CollectedCheckpoint,
  type SignedHead,
} from './checkpoint-signatures.ts';
import { Contradictions, type ForkSuspicions } from './contradictions.ts';
import { Handovers } from './handovers.ts';
import { InclusionPaths } from './inclusion-paths.ts';
import { InnerNodeStore } from './inner-node-store.ts';
import { SigningSchedule } from './signing-schedule.ts';

export type Proof =
  | { readonly text: string; readonly code?: never }
  | { readonly code: 'BAD_NUMBER' }
  | { readonly code: 'NOT_CERTIFIED'; readonly message?: string };

/**
 * Shorter delays are not reported. Signatures take tens of milliseconds, or longer if many channels
 * are busy.
 */
const REPORTED_DELAY_MS_MIN = 5_000;
const RECENT_SIGNATURE_AGE_S = 120;
const HANDOVER_AWAITED_MESSAGE =
  'This orderer is still fetching the proofs of past membership changes from the other members. Retry.';

export class Certification {
  readonly tree: ChannelTree;
  readonly innerNodes: InnerNodeStore;
  readonly #paths: InclusionPaths;
  readonly #channel: ChannelRecord;
  readonly #cosignatures: CheckpointSignatures;
  readonly #schedule: SigningSchedule;
  readonly handovers: Handovers;
  readonly contradictions: Contradictions;
  #isCompleting = false;
  /** When a membership change began waiting to start, or null if none is waiting. */
  #heldSinceMs: number | null = null;
  readonly #openedAtMs: number;
  /** Readers waiting for a block to be certified. */
  readonly #waiting: WaitingReads;

  constructor(channel: ChannelRecord, forks: ForkSuspicions) {
    this.#channel = channel;
    const { crypto, store, log, blocks, clock } = channel;
    this.#openedAtMs = clock.monotonicMs();
    this.#waiting = new WaitingReads(channel);
    const hashOf = (number: number): Hash => blocks.hashOf(number);
    this.tree = new ChannelTree({ crypto, stored: store.tree, hashOf }, log.height);
    const { host, damage } = channel;
    const { tree } = this;
    this.innerNodes = new InnerNodeStore({ crypto, clock, host, damage, tree, stored: store.tree });
    this.#paths = new InclusionPaths(crypto, tree, this.innerNodes);
    this.#cosignatures = new CheckpointSignatures(channel, (from, head, own) =>
      this.contradictions.suspect(from, head, own),
    );
    this.#schedule = new SigningSchedule(channel, {
      tree: this.tree,
      cosignatures: this.#cosignatures,
      send: (head) => this.#sendToAll(head),
    });
    this.handovers = new Handovers(channel, this.#cosignatures, this.tree.read);
    const deps = { channel, forks, tree: this.tree, cosignatures: this.#cosignatures };
    this.contradictions = new Contradictions({ ...deps, distrust: () => this.#distrust() });
  }

  #sendToAll(head: SignedHead): void {
    const { channelId, orderer, link } = this.#channel;
    for (const name of this.#orderers) {
      if (name !== orderer.ordererName) link.sendHead(name, { channelId, ...head });
    }
    this.advance();
  }

  /**
   * The members, plus orderers that keep their vote until the current membership change completes.
   */
  get #orderers(): ReadonlySet<string> {
    const { members, nodes } = this.#channel.log.config;
    return new Set([...members, ...nodes].map(({ name }) => name));
  }

  /** Called when the next block is applied. `previousMs` is the previous block's timestamp. */
  applied(block: Block, previousMs: number): void {
    this.tree.append(block.hash);
    if (block.header.kind === 'config') {
      const isRecovery = orThrow(parseConfigBlock(block)).recovered === true;
      if (isRecovery) this.#schedule.recovered(block.hash);
      this.handovers.applied(this.#channel.log.configAt, isRecovery);
      this.#heldSinceMs = null;
    }
    this.#schedule.applied(previousMs);
  }

  /** Handles another orderer's signed head, or its request for this orderer's head. */
  receive(from: string, head: Head): void {
    const { channelId, link } = this.#channel;
    if (!this.#orderers.has(from)) return;
    if (head.time === 0) {
      const { newest } = this.#schedule;
      if (newest !== null) link.sendHead(from, { ...newest, channelId });
      this.#schedule.expediteLocally();
      return;
    }
    // Copy the fields, so that they do not keep the much larger message in memory.
    const { root, signature } = head;
    const own = { ...head, root: Uint8Array.from(root), signature: Uint8Array.from(signature) };
    this.#cosignatures.receive(from, own);
    this.handovers.collect();
    this.advance();
  }

  /**
   * Called when stored hashes are wrong. Nothing is signed until the tree is recomputed from the
   * blocks.
   */
  #distrust(): void {
    this.tree.distrust();
    this.#paths.forget();
    this.#cosignatures.forget();
    this.#schedule.forget();
  }

  /**
   * Returns whether `tick` has work. This must be cheap, because it runs for every channel every
   * 100 ms.
   */
  isDue(nowMs: number): boolean {
    return this.#schedule.isDue(nowMs) || this.#waiting.waiting > 0 || this.handovers.isDue(nowMs);
  }

  tick(nowMs: number): void {
    this.#waiting.sweep(nowMs);
    if (this.#schedule.isDue(nowMs)) this.#schedule.tick(nowMs);
    if (this.handovers.isDue(nowMs)) this.handovers.tick(nowMs);
  }

  /**
   * Adds missing blocks to the tree (see `ChannelTree.complete`), and continues in the background
   * until the tree is complete or a block is damaged.
   */
  complete(isOver: (blocksRead: number) => boolean): void {
    if (this.#extendTree(isOver)) this.completeSoon();
  }

  /** Returns true if the tree is still incomplete, and can be extended further. */
  #extendTree(isOver: (blocksRead: number) => boolean): boolean {
    try {
      this.tree.complete(isOver);
      return !this.tree.isComplete;
    } catch (error) {
      // A damaged block must be repaired first.
      if (this.#channel.damage.note(error) === null) throw error;
      return false;
    }
  }

  /** Continues the backfill in the background. */
  completeSoon(): void {
    if (this.#isCompleting) return;
    this.#isCompleting = true;
    this.#channel.host.runInBackground(this.#backfill(), () => {
      this.#isCompleting = false;
    });
  }

  *#backfill(): Task {
    for (;;) {
      const { size } = this.tree;
      if (!this.#extendTree(() => this.tree.size > size)) return;
      // The tree does not grow while a batch of its hashes is being written.
      yield this.tree.size > size ? undefined : sleep(this.#channel.clock, 1);
    }
  }

  /**
   * Returns whether a configuration may be proposed. A membership change starts only while a
   * majority of the voters is signing checkpoints, and completes only once its signed proof (the
   * handover) is stored.
   */
  mayPropose(next: ChannelConfig): boolean {
    if (this.handovers.isOpen) return this.handovers.mayCompleteChange;
    const needsHandover = leavingVoters(next).length > 0;
    if (!needsHandover || this.handovers.isForced || this.#isSigned) return true;
    this.#heldSinceMs ??= this.#channel.clock.monotonicMs();
    return false;
  }

  /** Whether a membership change is waiting for signatures, either to start or to complete. */
  get isMembershipChangeHeld(): boolean {
    return this.#heldSinceMs !== null || !this.handovers.mayCompleteChange;
  }

  /** Whether recent signatures from a majority cover the latest config block. */
  get #isSigned(): boolean {
    const { number, config } = this.#channel.log.configAt;
    const sinceS = this.#signedSinceS;
    const isRecent = ({ timeS }: Cosignature): boolean => timeS >= sinceS;
    const isEnough = (found: readonly Cosignature[]) => isCertified(config, found.filter(isRecent));
    return this.#cosignatures.signedBy(number, isEnough) !== null;
  }

  /**
   * The cutoff for recent signatures. Even an idle channel is signed every minute, so an older
   * signature means that the voter has stopped signing.
   */
  get #signedSinceS(): number {
    const timeMs = this.#channel.time.nowMs;
    return timeMs === null ? Number.POSITIVE_INFINITY : timeMs / 1_000 - RECENT_SIGNATURE_AGE_S;
  }

  /**
   * Describes a certification delay of at least `shownMs`, and lists the voters whose signatures
   * are missing. Returns null if certification is keeping up.
   */
  delay(shownMs = REPORTED_DELAY_MS_MIN): InfoDelay | null {
    const { log, orderer, clock, peers, visible } = this.#channel;
    const { ordererName } = orderer;
    const { isComplete } = this.tree;
    const lateSinceMs = isComplete
      ? this.#cosignatures.lateSinceMs(visible.height)
      : this.#openedAtMs;
    const changeSinceMs = this.handovers.awaitedSinceMs ?? this.#heldSinceMs;
    const sinceMs = lateSinceMs ?? changeSinceMs;
    const forMs = sinceMs === null ? 0 : Math.floor(clock.monotonicMs() - sinceMs);
    if (sinceMs === null || forMs < shownMs) return null;
    if (!isComplete) {
      const message = `${ordererName} is still computing the Merkle tree over its older blocks.`;
      return { forMs, message };
    }
    const block = lateSinceMs === null ? log.configAt.number : this.height;
    const unsigned =
      this.#newest === null
        ? `${ordererName} has not received signatures from a majority since it started`
        : `No majority of the voters has signed block ${block} yet`;
    const what =
      lateSinceMs === null ? 'The membership change is waiting for signatures' : unsigned;
    const missing = proposersOf(log.config).flatMap(({ id, name }) => {
      const signer = cosignerName(name);
      if (this.#cosignatures.hasSigned(signer, block, this.#signedSinceS)) return [];
      const isRunning = name === ordererName || peers.isActive(id as MemberId);
      return `${name} ${isRunning ? 'is running but has not signed' : 'is not responding'}`;
    });
    return { forMs, message: `${what}: ${missing.join(', ')}.` };
  }

  /**
   * The latest certified checkpoint whose blocks are all visible here, or null if there is none
   * yet.
   */
  get newest(): SignedCheckpoint | null {
    const collected = this.#newest;
    return collected && this.#cosignatures.signedCheckpointOf(collected);
  }

  get #newest(): CollectedCheckpoint | null {
    return this.#cosignatures.certified(this.#channel.visible.height);
  }

  /** Number of blocks that a majority of the voters has certified. */
  get height(): number {
    return this.#newest?.checkpoint.size ?? 0;
  }

  /**
   * Returns the consistency proof that the first `size` blocks are a prefix of the first `newSize`.
   */
  consistency(size: number, newSize: number): readonly Hash[] {
    return blockConsistency(this.#channel.crypto, this.tree.read, size, newSize);
  }

  /**
   * Builds a proof and verifies it first. Otherwise, a corrupt record would go unnoticed until a
   * reader complained.
   */
  prove(block: Block, position: number | null): Proof {
    const { crypto } = this.#channel;
    const collected = this.#newest;
    const { number, kind } = block.header;
    if (collected === null || number >= collected.checkpoint.size) return { code: 'NOT_CERTIFIED' };
    if (position !== null && position >= block.body.count) return { code: 'BAD_NUMBER' };
    const { size, root } = collected.checkpoint;
    const found = this.#paths.find(number, size);
    const leaf = blockLeaf(crypto, block.hash);
    if (found === null || !equalBytes(found.leaf, leaf) || !equalBytes(found.root, root)) {
      this.#distrust();
      return { code: 'NOT_CERTIFIED' };
    }
    const checkpoint = this.#cosignatures.signedCheckpointOf(collected);
    const source = { crypto, inclusion: found.path, checkpoint };
    if (position !== null) {
      const handovers = this.handovers.chainTo(checkpoint, collected.found);
      if (handovers === null) return { code: 'NOT_CERTIFIED', message: HANDOVER_AWAITED_MESSAGE };
      return { text: proveTransaction(source, block, position, handovers) };
    }
    return { text: kind === 'config' ? proveConfig(source, block) : proveHeader(source, block) };
  }

  /**
   * Returns a block's inclusion path in the tree of the first `size` blocks, or null if the path is
   * unavailable or would be expensive. The reader then uses tiles.
   */
  pathOf(number: number, size: number): readonly Hash[] | null {
    const { visible, damage } = this.#channel;
    if (number >= size || size > visible.height) return null;
    if (!this.tree.isComplete || this.innerNodes.isBehind) return null;
    // The damaged hash of a neighboring block must not fail the read of this block.
    return unlessDamaged(() => {
      const found = this.#paths.find(number, size);
      if (found === null) this.#distrust();
      return found?.path ?? null;
    }, damage);
  }

  /** Returns a tile's hashes, or null if one of the local hashes is wrong. */
  tile({ level, index, width }: Tile): Uint8Array | null {
    const { tree } = this;
    const first = index * TILE_WIDTH;
    if (level === 'entries') return entryTile(tree.hashes(first, first + width));
    if (width < TILE_WIDTH || tree.isSubtreeIntact(level + 1, index))
      return tree.read(level, first, width);
    this.#distrust();
    return null;
  }

  /** Requests that the voters sign promptly, unless the block is already certified. */
  expedite(number: number): void {
    if (number >= this.height) this.#schedule.expedite();
  }

  /**
   * Waits up to `waitMs` for a block to be certified. Returns an error code if the user is not
   * allowed to wait.
   */
  whenCertified(number: number, waitMs: number, done: WaitCallback, user?: string): WaitRejection {
    this.#waiting.advance(this.height);
    return this.#waiting.whenHeightExceeds(number, waitMs, done, user);
  }

  /**
   * Whether a reader or a membership change is waiting for certification, in which case the commit
   * index should be written to disk promptly.
   */
  get isWanted(): boolean {
    return this.#waiting.waiting > 0 || !this.handovers.isStored;
  }

  /** Wakes waiting readers after more blocks have become visible or a signature has arrived. */
  advance(): void {
    if (this.#waiting.waiting > 0) this.#waiting.advance(this.height);
  }

  end(): void {
    this.#schedule.end();
    this.#waiting.endAll();
  }
}
