/**
 * Collects the voters' cosignatures for a channel's most recent checkpoints.
 *
 * Signatures are verified lazily, when a checkpoint is requested, because most are never read.
 *
 * Invariants:
 * - A checkpoint is built from the blocks that this orderer has applied, never from other orderers'
 *   claims.
 * - Its cosigners come from the configuration in effect after its last block.
 * - It is certified once a majority of voters, counted by key, has cosigned it. During a membership
 *   change, a majority of the outgoing voters is required too.
 */
import {
  type ChainState,
  type Checkpoint,
  type Cosignature,
  type Cosigner,
  checkpointText,
  cosign,
  cosignerName,
  cosignersAmong,
  equalBytes,
  type Hash,
  isCertified,
  noteSignatureOf,
  proposersOf,
  type SignedCheckpoint,
  signAsLog,
  verifyCosignature,
} from '@cairn/ledger';
import type { Head } from '../frames/index.ts';
import type { ChannelRecord } from '../state/channel-record.ts';

/** A tree size and root, signed by a voter. */
export type SignedHead = Omit<Head, 'channelId'>;

interface ReceivedSignature extends Cosignature {
  isVerified: boolean;
}

/** A checkpoint and the signatures received for it. */
export interface CollectedCheckpoint {
  readonly checkpoint: Checkpoint;
  readonly config: ChainState['config'];
  readonly cosigners: readonly Cosigner[];
  readonly found: ReceivedSignature[];
  /** When this orderer applied the checkpoint's last block. */
  readonly sinceMs: number;
  /**
   * The cached checkpoint with all received signatures. Reset to null when another signature
   * arrives.
   */
  signed: SignedCheckpoint | null;
}

/** Called when a voter has signed a different root for the same tree size. */
type ContradictionCallback = (from: string, theirs: SignedHead, own: CollectedCheckpoint) => void;

type QuorumTest = (found: readonly Cosignature[]) => boolean;

/** Number of checkpoints retained, which covers a few seconds. */
const CHECKPOINTS_MAX = 64;
/** Maximum number of heads buffered for a voter that is ahead of this orderer. */
const EARLY_HEADS_MAX = 32;

export class CheckpointSignatures {
  readonly #channel;
  readonly #contradicted: ContradictionCallback;
  /** Oldest first. */
  #collected: CollectedCheckpoint[] = [];
  readonly #early = new Map<string, SignedHead[]>();
  /** The latest checkpoint known to be certified and visible. */
  #certified: CollectedCheckpoint | null = null;
  /** The `sinceMs` of the first uncertified checkpoint that was evicted. */
  #droppedSinceMs: number | null = null;

  constructor(
    channel: Pick<ChannelRecord, 'crypto' | 'orderer' | 'host'>,
    contradicted: ContradictionCallback,
  ) {
    this.#channel = channel;
    this.#contradicted = contradicted;
  }

  get newest(): CollectedCheckpoint | null {
    return this.#collected.at(-1) ?? null;
  }

  begin(checkpoint: Checkpoint, { config }: ChainState, sinceMs: number): CollectedCheckpoint {
    const cosigners = cosignersAmong(this.#channel.crypto, proposersOf(config.config));
    const collected = { checkpoint, config, cosigners, found: [], sinceMs, signed: null };
    this.#collected.push(collected);
    if (this.#collected.length > CHECKPOINTS_MAX) this.#dropOldest();
    for (const [from, heads] of this.#early) {
      const later = heads.filter(({ size }) => size > checkpoint.size);
      if (later.length === 0) this.#early.delete(from);
      else this.#early.set(from, later);
      for (const head of heads) {
        if (head.size === checkpoint.size) this.#compare(from, head, collected);
      }
    }
    return collected;
  }

  #dropOldest(): void {
    const { checkpoint, sinceMs } = this.#collected.shift()!;
    const isCertified = checkpoint.size <= (this.#certified?.checkpoint.size ?? 0);
    if (!isCertified) this.#droppedSinceMs ??= sinceMs;
  }

  /** Discards all checkpoints because the tree was wrong. */
  forget(): void {
    this.#collected = [];
    this.#certified = null;
    this.#droppedSinceMs = null;
  }

  isCosigner({ cosigners }: CollectedCheckpoint): boolean {
    const { publicKey } = this.#channel.host.signer;
    return cosigners.some(({ verifier }) => equalBytes(verifier.publicKey, publicKey));
  }

  /** Adds or renews this orderer's own signature. */
  cosign(collected: CollectedCheckpoint, timeS: number): SignedHead {
    const { host, orderer } = this.#channel;
    const { size, root } = collected.checkpoint;
    const name = cosignerName(orderer.ordererName);
    const own = cosign(host.signer, name, collected.checkpoint, timeS);
    storeCosignature(collected, { isVerified: true, ...own });
    return { size, root, time: timeS, signature: own.signature };
  }

  ownHeadOf({ checkpoint, found }: CollectedCheckpoint): SignedHead | null {
    const { publicKey } = this.#channel.host.signer;
    const own = found.find((each) => equalBytes(each.publicKey, publicKey));
    if (own === undefined) return null;
    const { timeS: time, signature } = own;
    return { size: checkpoint.size, root: checkpoint.root, time, signature };
  }

  receive(from: string, head: SignedHead): void {
    const { newest } = this;
    if (newest === null || head.size > newest.checkpoint.size) return this.#keepEarly(from, head);
    const own = this.#collected.findLast(({ checkpoint }) => checkpoint.size === head.size);
    if (own !== undefined) this.#compare(from, head, own);
  }

  #keepEarly(from: string, head: SignedHead): void {
    const heads = this.#early.get(from) ?? [];
    this.#early.set(from, [...heads, head].slice(-EARLY_HEADS_MAX));
  }

  #compare(from: string, head: SignedHead, own: CollectedCheckpoint): void {
    const name = cosignerName(from);
    const { time: timeS, signature } = head;
    const keys = own.cosigners.filter((each) => each.name === name);
    const theirs = { ...own.checkpoint, root: head.root as Hash };
    const isSame = equalBytes(head.root, own.checkpoint.root);
    const isKnown = own.found.some((each) => each.name === name && each.isVerified);
    // Verification is normally deferred. Verify now if the signature contradicts this orderer's
    // root, if it would replace a verified signature (a forgery must not displace a valid one), or
    // if the sender has two keys because of a key rotation.
    const isVerified = !isSame || isKnown || keys.length > 1;
    const cosigner = isVerified
      ? keys.find(({ verifier }) => verifyCosignature(verifier, theirs, { timeS, signature }))
      : keys[0];
    if (cosigner === undefined) return;
    const { publicKey } = cosigner.verifier;
    if (isSame) storeCosignature(own, { name, publicKey, timeS, signature, isVerified });
    else this.#contradicted(from, head, own);
  }

  /** Returns whether a majority's signatures have arrived, without verifying them. */
  hasMajority({ config, found }: CollectedCheckpoint): boolean {
    return isCertified(config.config, found);
  }

  /** Returns the latest checkpoint of at most `sizeMax` blocks that a majority has cosigned. */
  certified(sizeMax: number): CollectedCheckpoint | null {
    const known = this.#certified?.checkpoint.size ?? 0;
    const newer = this.#collected.findLast((collected) => {
      const { checkpoint, config } = collected;
      const isEnough: QuorumTest = (found) => isCertified(config.config, found);
      const isSought = checkpoint.size > known && checkpoint.size <= sizeMax;
      return isSought && this.#hasEnoughValid(collected, isEnough);
    });
    if (newer !== undefined) {
      this.#certified = newer;
      this.#droppedSinceMs = null;
    }
    return this.#certified;
  }

  /**
   * Returns the time since which a checkpoint of at most `sizeMax` blocks has been waiting for a
   * majority of signatures, or null if no checkpoint is waiting.
   */
  lateSinceMs(sizeMax: number): number | null {
    const certified = this.certified(sizeMax)?.checkpoint.size ?? 0;
    const isLate = ({ checkpoint: { size } }: CollectedCheckpoint) =>
      size > certified && size <= sizeMax;
    return this.#droppedSinceMs ?? this.#collected.find(isLate)?.sinceMs ?? null;
  }

  /**
   * Returns whether orderer `name` has signed a checkpoint that covers the block, at time `sinceS`
   * or later.
   */
  hasSigned(name: string, block: number, sinceS: number): boolean {
    return this.#collected.some(
      ({ checkpoint, found }) =>
        checkpoint.size > block && found.some((each) => each.name === name && each.timeS >= sinceS),
    );
  }

  /**
   * Returns the latest checkpoint that covers the block and has enough signatures, or null if there
   * is none.
   */
  signedBy(block: number, isEnough: QuorumTest): CollectedCheckpoint | null {
    const isSigned = (collected: CollectedCheckpoint): boolean =>
      collected.checkpoint.size > block && this.#hasEnoughValid(collected, isEnough);
    return this.#collected.findLast(isSigned) ?? null;
  }

  /** Returns whether enough signatures are valid. They are verified only if enough have arrived. */
  #hasEnoughValid(collected: CollectedCheckpoint, isEnough: QuorumTest): boolean {
    if (!isEnough(collected.found)) return false;
    this.#verify(collected);
    return isEnough(collected.found);
  }

  /** Drops invalid signatures. They will be requested again from their voters. */
  #verify({ checkpoint, cosigners, found }: CollectedCheckpoint): void {
    for (const each of [...found]) {
      if (each.isVerified) continue;
      const { verifier } = cosigners.find(({ name }) => name === each.name)!;
      each.isVerified = verifyCosignature(verifier, checkpoint, each);
      if (!each.isVerified) found.splice(found.indexOf(each), 1);
    }
  }

  /** Returns the checkpoint with all cosignatures, plus the C2SP log signature of this orderer. */
  signedCheckpointOf(collected: CollectedCheckpoint): SignedCheckpoint {
    if (collected.signed !== null) return collected.signed;
    const { crypto, host } = this.#channel;
    this.#verify(collected);
    const { checkpoint, found } = collected;
    const cosignatures = found.map((each) => noteSignatureOf(crypto, each));
    const signatures = [signAsLog(crypto, host.signer, checkpoint), ...cosignatures];
    collected.signed = { ...checkpoint, text: checkpointText(checkpoint), signatures };
    return collected.signed;
  }
}

/** Stores a cosignature, keeping only the latest one from each voter. */
function storeCosignature(collected: CollectedCheckpoint, cosignature: ReceivedSignature): void {
  const { found } = collected;
  const at = found.findIndex(({ name }) => name === cosignature.name);
  if (at >= 0 && found[at]!.timeS >= cosignature.timeS) return;
  if (at < 0) found.push(cosignature);
  else found[at] = cosignature;
  collected.signed = null;
}
