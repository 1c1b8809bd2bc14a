/**
 * Investigates why another voter signed a different tree than this orderer, and saves the evidence.
 *
 * A corrupt local record looks the same as a fork. Before blaming anyone, this module therefore
 * searches the other orderer's tiles for the first block that differs and checks the stored hash
 * against the local block. It then saves two pieces of evidence that a third party can verify:
 *
 * - Two checkpoints, signed by the voters on each side. Any key that signed both has equivocated.
 * - Two blocks with the same number, term and signer. Their proposer has equivocated.
 *
 * Restoring an old copy of a data directory can also produce both kinds of evidence.
 */

import {
  type Block,
  checkpointText,
  cosignerName,
  decodeBlock,
  equalBytes,
  formatFork,
  formatTwoBlocks,
  HASH_BYTES,
  type Hash,
  hashTile,
  judgeEvidence,
  LedgerError,
  noteSignatureOf,
  parseUpdate,
  type SignedNote,
  TILE_WIDTH,
  tilePath,
  tileWidthAt,
  utf8Decode,
  verifierOf,
} from '@cairn/ledger';
import { formatFetchRequest } from '@cairn/transport';
import type { Conflict } from '../blocks/chain-log.ts';
import type { FetchCallback, FetchResult } from '../fetch-result.ts';
import type { ChannelRecord } from '../state/channel-record.ts';
import type { ChannelTree } from './channel-tree.ts';
import type {
  CheckpointSignatures,
  CollectedCheckpoint,
  SignedHead,
} from './checkpoint-signatures.ts';

interface Contradiction {
  readonly from: string;
  /** A valid signature over a different root, for a tree size that this orderer has signed. */
  readonly head: SignedHead;
  readonly own: CollectedCheckpoint;
}

/** Sends a `fetch` request to another orderer. */
export type FetchFrom = (orderer: string, request: string, done: FetchCallback) => void;

/** Queries the voters for their commit points. Implemented by `ForkWatch`. */
export interface ForkSuspicions {
  suspect(conflict: Conflict): void;
}

export interface ContradictionsDependencies {
  readonly channel: Pick<
    ChannelRecord,
    'crypto' | 'store' | 'nodes' | 'clock' | 'blocks' | 'host' | 'counters'
  >;
  readonly tree: ChannelTree;
  readonly cosignatures: CheckpointSignatures;
  readonly forks: ForkSuspicions;
  /** Called when the locally stored tree hashes are wrong. */
  distrust(): void;
}

const CONTRADICTION_MESSAGE =
  'Voters have signed contradictory blocks. To identify them, run `cairn verify --evidence` on the file in evidence/';

/** Minimum time between investigations of different contradictions in a channel. */
const INVESTIGATION_COOLDOWN_MS = 10_000;
const ATTEMPT_INTERVAL_MS = 500;
const ATTEMPTS_MAX = 20;

export class Contradictions {
  readonly #deps: ContradictionsDependencies;
  /** Only one contradiction is tracked at a time, because every new signature repeats it. */
  #current: Contradiction | null = null;
  #attempts = 0;
  #nextAtMs = Number.NEGATIVE_INFINITY;
  #fetch: (request: string, done: FetchCallback) => void = () => {};

  constructor(deps: ContradictionsDependencies) {
    this.#deps = deps;
  }

  suspect(from: string, head: SignedHead, own: CollectedCheckpoint): void {
    if (this.#current !== null || this.#deps.channel.clock.monotonicMs() < this.#nextAtMs) return;
    this.#current = { from, head, own };
    this.#attempts = 0;
  }

  isDue(nowMs: number): boolean {
    return this.#current !== null && nowMs >= this.#nextAtMs && this.#deps.tree.isComplete;
  }

  /**
   * Runs one attempt. It may need retries, because an orderer signs blocks shortly before it serves
   * them.
   */
  investigate(fetchFrom: FetchFrom): void {
    const { from, head } = this.#current!;
    this.#fetch = (request, done) => fetchFrom(from, request, done);
    this.#attempts += 1;
    this.#nextAtMs = this.#deps.channel.clock.monotonicMs() + ATTEMPT_INTERVAL_MS;
    let level = 0;
    while (TILE_WIDTH ** (level + 1) < head.size) level += 1;
    this.#search(level, 0, false);
  }

  /**
   * Saves the two checkpoints as evidence. For the other side of the fork, the latest checkpoint is
   * preferred to the signed tree head that revealed the conflict. The checkpoint has the signatures
   * of all voters on that side, whereas the head has only one.
   */
  #keepCheckpoints({ bytes }: FetchResult): void {
    const { channel, cosignatures } = this.#deps;
    const { crypto } = channel;
    const { own, head } = this.#current!;
    const update = parseUpdate(bytes === null ? '' : (utf8Decode(bytes) ?? ''));
    const { cosigners } = own;
    const fork = {
      cosigners,
      first: cosignatures.signedCheckpointOf(own),
      otherRoot: head.root as Hash,
    };
    const texts = [
      formatFork(crypto, { ...fork, second: this.#noteOfPeerHead(), consistency: [] }),
    ];
    if (!(update instanceof LedgerError)) {
      const { checkpoint: second, consistency } = update;
      texts.unshift(formatFork(crypto, { ...fork, second, consistency }));
    }
    const valid = texts.find((text) => !(judgeEvidence(crypto, text) instanceof LedgerError));
    if (valid !== undefined) this.#keep(valid);
  }

  #keep(evidence: string): void {
    const { counters, host } = this.#deps.channel;
    counters.evidence += 1;
    host.logger.error({ code: 'CONTRADICTION' }, CONTRADICTION_MESSAGE);
    host.keepContradiction(evidence);
  }

  #noteOfPeerHead(): SignedNote {
    const { own, head, from } = this.#current!;
    const name = cosignerName(from);
    const { time: timeS, signature } = head;
    const signatures = own.cosigners
      .filter((each) => each.name === name)
      .map(({ verifier: { publicKey } }) =>
        noteSignatureOf(this.#deps.channel.crypto, { name, publicKey, timeS, signature }),
      );
    return { text: checkpointText({ ...own.checkpoint, root: head.root as Hash }), signatures };
  }

  /**
   * Descends into the first subtree that differs. `parentDiffers` is true if the hash above this
   * tile differs.
   */
  #search(level: number, index: number, parentDiffers: boolean): void {
    const { tree, channel } = this.#deps;
    const width = tileWidthAt(this.#current!.head.size, { level, index });
    const tile = { level, index, width };
    if (width === 0) return this.#searchRest(level, index * TILE_WIDTH);
    this.#fetch(tilePath(tile), ({ bytes: theirs }) => {
      if (theirs?.length !== width * HASH_BYTES) return this.#done(false);
      const ours = hashTile(tree.read, level, tile);
      const at = ours.findIndex((byte, position) => byte !== theirs[position]);
      if (at < 0 && parentDiffers) return this.#end(tree.isSubtreeIntact(level + 1, index));
      if (at < 0) return this.#searchRest(level, index * TILE_WIDTH + width);
      const first = index * TILE_WIDTH + Math.floor(at / HASH_BYTES);
      if (level > 0) this.#search(level - 1, first, true);
      else channel.blocks.whenReadable(first, (isReadable) => this.#examine(first, isReadable));
    });
  }

  /** Searches the blocks after this level's complete subtrees, all of which match. */
  #searchRest(level: number, first: number): void {
    if (level > 0) return this.#search(level - 1, first, false);
    const { size, root } = this.#current!.own.checkpoint;
    this.#end(equalBytes(this.#deps.tree.storedRootAt(size), root));
  }

  /**
   * Ends a search that found no differing block. If the local tree is intact, the other orderer
   * signed a wrong root.
   */
  #end(isIntact: boolean): void {
    if (!isIntact) this.#deps.distrust();
    this.#done(true);
  }

  /** Ends an attempt. `isResolved` is false if the other orderer did not respond. */
  #done(isResolved: boolean): void {
    if (isResolved)
      this.#nextAtMs = this.#deps.channel.clock.monotonicMs() + INVESTIGATION_COOLDOWN_MS;
    if (isResolved || this.#attempts === ATTEMPTS_MAX) this.#current = null;
  }

  /**
   * Examines the first block that differs, after checking that its locally stored hash is correct.
   */
  #examine(number: number, isReadable: boolean): void {
    if (!isReadable) return this.#done(false);
    const { tree, channel } = this.#deps;
    const own = channel.blocks.blockOf(number);
    const [stored] = tree.hashes(number, number + 1);
    if (!equalBytes(stored!, own.hash)) return this.#end(false);
    this.#fetch(
      formatFetchRequest({ kind: 'update', size: this.#current!.head.size }),
      (update) => {
        this.#keepCheckpoints(update);
        this.#fetch(`${number}`, ({ kind, bytes }) => {
          if (bytes !== null) this.#compare(own, bytes);
          this.#done(kind !== 'silent');
        });
      },
    );
  }

  #compare(own: Block, bytes: Uint8Array): void {
    const { crypto, nodes, store } = this.#deps.channel;
    const { number } = own.header;
    const theirs = decodeBlock(crypto, bytes);
    if (theirs instanceof LedgerError || theirs.header.number !== number) return;
    if (equalBytes(theirs.hash, own.hash)) return;
    const { proposer: id } = own.header;
    const [name, key] = [nodes.nameOf(id), nodes.keyOf(id)];
    // Block 0 has no signature.
    if (name !== null && key !== null) {
      const proposer = { name: cosignerName(name), verifier: verifierOf(crypto, key) };
      const text = formatTwoBlocks(crypto, proposer, [own.bytes, theirs.bytes]);
      if (!(judgeEvidence(crypto, text) instanceof LedgerError)) this.#keep(text);
    }
    this.#deps.forks.suspect({ index: store.indexOfBlock(number)!, block: theirs.bytes });
  }
}
