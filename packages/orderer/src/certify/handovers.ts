/**
 * Creates and stores handovers. A handover is the proof of a membership change: the config block
 * that lists the new voters, certified by a majority of the outgoing voters. A reader that knows
 * only the genesis block follows this chain of handovers to the current voters.
 *
 * Invariants:
 * - A membership change completes only once a majority of the new voters has its handover on disk.
 *   The handover is then as durable as the blocks, even if the leader's disk is lost at that
 *   moment.
 * - A handover is stored only after its signatures are verified.
 * - A node is promoted only once its disk has every handover that the leader has. Otherwise,
 *   replacing all disks one by one would lose them.
 *
 * Only an administrator can let a change proceed without its handover (see `force`). A handover is
 * *lost* once no member has it. While another member may still have it, readers get NOT_CERTIFIED
 * and retry.
 *
 * The table shows the states of a membership change. No handover is needed after a recovery, or if
 * the new voters have the same keys as the old ones.
 *
 *   state | entered when                                | in this state
 *   ----- | ------------------------------------------- | ----------------------------------------
 *   held  | no majority is signing                      | the leader does not start the change
 *         | (`Certification.mayPropose`)                |
 *   open  | the block with the new voters is `applied`  | the outgoing voters sign it (`#create`)
 *   made  | the handover is on this disk (`isStored`)   | the leader polls new voters (`confirm`)
 *   kept  | a majority of new voters has it             | the leader proposes the final block
 *         | (`mayCompleteChange`)                       |
 *   ended | the block without `outgoing` is `applied`   | members that lack it fetch it (`missing`)
 *   lost  | no member has it or can create it (`lost`)  | readers skip it (`from`)
 */
import {
  applyHandover,
  type ChannelConfig,
  type ConfigAt,
  type Cosignature,
  configBlockIn,
  configOf,
  cosignaturesOf,
  cosignersAmong,
  equalBytes,
  type Hash,
  hasMajority,
  LedgerError,
  leavingVoters,
  majorityOf,
  type Node,
  orThrow,
  parseProof,
  proveConfig,
  type ReadHashes,
  type SignedCheckpoint,
  type Trust,
  trustGenesis,
  utf8,
  utf8Decode,
  votersOf,
} from '@cairn/ledger';
import { orNull } from '../errors.ts';
import type { ChannelRecord } from '../state/channel-record.ts';
import type { CheckpointSignatures } from './checkpoint-signatures.ts';

type SignerKey = Pick<Cosignature, 'publicKey'>;

export interface MembershipChange {
  /** The number of the config block that lists the new voters. */
  readonly number: number;
  /** The outgoing voters. */
  readonly before: readonly Node[];
  readonly after: readonly Node[];
  /** When this orderer applied that block. */
  readonly sinceMs: number;
}

/**
 * The interval between attempts to create a missing handover. Attempts continue after the
 * membership change completes, because its outgoing voters can still sign the handover if they
 * become voters again.
 */
const RETRY_INTERVAL_MS = 1_000;
/** After this delay, the handover for the current change is requested from other members. */
const REQUEST_AFTER_MS = 1_000;
/** How long a forced change still waits for signatures that may be on their way. */
const FORCED_CHANGE_WAIT_MS = 2_000;
const NO_NUMBERS: readonly number[] = [];

/**
 * Returns whether a majority of the outgoing voters are still voters in `config`, and therefore
 * still sign checkpoints.
 */
function canStillSign({ before }: MembershipChange, config: ChannelConfig): boolean {
  const staying = before.filter(({ key }) => votersOf(config).some((voter) => voter.key === key));
  return staying.length >= majorityOf(before.length);
}

export class Handovers {
  readonly #channel;
  readonly #cosignatures: CheckpointSignatures;
  readonly #read: ReadHashes;
  /** The channel's membership changes, oldest first. */
  readonly #changes: MembershipChange[] = [];
  readonly #stored: Set<number>;
  #retryAtMs = 0;
  /**
   * The hash of the block whose settings an administrator has forced. Membership changes that
   * follow from those settings are allowed to proceed without handovers.
   */
  #forced: Hash | null = null;
  /**
   * The latest block that recovered the channel from quorum loss. A chain of handovers never
   * extends across a recovery.
   */
  #recoveredBy = 0;
  /** Membership changes whose handovers no member has. */
  readonly #lost = new Set<number>();
  /**
   * Handovers that none of the responding members has. They are requested again, because at least
   * one member did not respond.
   */
  readonly #notFound = new Set<number>();
  /** Other nodes that this leader knows to have all handovers. */
  readonly #confirmed = new Set<number>();
  #isWriting = false;
  #genesis: Trust | null = null;

  constructor(
    channel: Pick<
      ChannelRecord,
      | 'crypto'
      | 'store'
      | 'log'
      | 'configs'
      | 'clock'
      | 'blocks'
      | 'orderer'
      | 'host'
      | 'recoveries'
    >,
    cosignatures: CheckpointSignatures,
    read: ReadHashes,
  ) {
    this.#channel = channel;
    this.#cosignatures = cosignatures;
    this.#read = read;
    this.#stored = new Set(channel.store.tree.handovers());
    const recoveries = channel.recoveries.map(({ header }) => header.number);
    for (const config of channel.configs) {
      this.applied(config, recoveries.includes(config.number));
    }
  }

  /**
   * Called when a configuration takes effect. `isRecovery` is true if the previous voters are lost.
   */
  applied({ number, config }: ConfigAt, isRecovery = false): void {
    const before = isRecovery ? [] : leavingVoters(config);
    const sinceMs = this.#channel.clock.monotonicMs();
    const change = { number, before, after: votersOf(config), sinceMs };
    if (before.length > 0) this.#changes.push(change);
    this.#retryAtMs = 0;
    if (isRecovery) this.#recoveredBy = number;
    // Search for lost handovers again, because voters that have rejoined might have created one in
    // the meantime.
    this.#lost.clear();
  }

  /** The membership change in progress, if there is one. */
  get #current(): MembershipChange | null {
    const newest = this.#changes.at(-1);
    return newest?.number === this.#channel.log.configAt.number ? newest : null;
  }

  /** The changes whose handovers this orderer can still create, newest first. */
  get #due(): readonly MembershipChange[] {
    const { config } = this.#channel.log;
    const isDue = (change: MembershipChange): boolean =>
      !this.#stored.has(change.number) &&
      (change === this.#current || canStillSign(change, config));
    return this.#changes.filter(isDue).toReversed();
  }

  /**
   * Lets the changes required by the current settings start and complete without handovers, at an
   * administrator's request.
   */
  force(): void {
    this.#forced = this.#channel.log.configAt.settledBy;
    this.#channel.host.markDirty();
  }

  get isForced(): boolean {
    return this.#forced === this.#channel.log.configAt.settledBy;
  }

  /** Whether a membership change that needs a handover is in progress. */
  get isOpen(): boolean {
    return this.#current !== null;
  }

  /** When the current change started waiting for signatures, or null if it is not waiting. */
  get awaitedSinceMs(): number | null {
    return this.isStored ? null : this.#current!.sinceMs;
  }

  /**
   * The membership changes whose signed proof (handover) is lost: no member has it, and it cannot
   * be signed again. A reader that trusts the voters before one of these changes cannot verify the
   * voters after it.
   */
  get lost(): readonly MembershipChange[] {
    return this.#changes.filter((change) => {
      const { number } = change;
      if (number <= this.#recoveredBy || this.#stored.has(number)) return false;
      const isMissing = this.#lost.has(number) || this.#notFound.has(number);
      return isMissing && !this.#due.includes(change);
    });
  }

  isDue(nowMs: number): boolean {
    return this.#current !== null || (nowMs >= this.#retryAtMs && this.#due.length > 0);
  }

  /**
   * The latest stored handover. Handovers are fetched in order, so a member that has it has all
   * earlier ones.
   */
  get newest(): number | null {
    return this.#changes.findLast(({ number }) => this.#stored.has(number))?.number ?? null;
  }

  /** Records that a node has the latest handover. Returns false if its reply is anything else. */
  confirm(node: number, reply: Uint8Array): boolean {
    const proof = parseProof(this.#channel.crypto, utf8Decode(reply) ?? '');
    if (proof instanceof LedgerError || proof.number !== this.newest) return false;
    this.#confirmed.add(node);
    this.#channel.host.markDirty();
    return true;
  }

  /** Returns whether a node has all handovers and may therefore be promoted. */
  isHeldBy(node: number): boolean {
    return this.newest === null || this.#confirmed.has(node);
  }

  /** Returns whether the leader needs to check that this node has all handovers. */
  needsQuery({ id, name, votes }: Node): boolean {
    if (name === this.#channel.orderer.ordererName || this.isHeldBy(id)) return false;
    // Do not query a voter that is leaving: its copy is not needed, and it might be down.
    const isLeaving = this.#current?.before.some((voter) => voter.id === id) === true;
    return votes ? !this.mayCompleteChange : !isLeaving;
  }

  /** Whether this orderer has stored the current change's handover, or no change is in progress. */
  get isStored(): boolean {
    return this.#current === null || this.#stored.has(this.#current.number);
  }

  get mayCompleteChange(): boolean {
    if (this.#current === null) return true;
    const { number, after, sinceMs } = this.#current;
    if (this.isForced && this.#channel.clock.monotonicMs() - sinceMs >= FORCED_CHANGE_WAIT_MS)
      return true;
    const { ordererName } = this.#channel.orderer;
    const keepers = after.filter(({ id, name }) => name === ordererName || this.#confirmed.has(id));
    const kept = keepers.length;
    return this.#stored.has(number) && kept >= majorityOf(after.length);
  }

  /** Called every 100 ms while `isDue`. */
  tick(nowMs: number): void {
    this.collect();
    if (nowMs < this.#retryAtMs) return;
    this.#retryAtMs = nowMs + RETRY_INTERVAL_MS;
    for (const change of this.#due) this.#create(change);
  }

  /** Called when another signature arrives. */
  collect(): void {
    if (this.#current !== null) this.#create(this.#current);
  }

  /** Stores a handover if a majority of the outgoing voters has signed. */
  #create({ number, before }: MembershipChange): void {
    const { crypto, blocks } = this.#channel;
    if (this.#isWriting || this.#stored.has(number) || !this.mayStore(number)) return;
    const collected = this.#cosignatures.signedBy(number, (found) => hasMajority(before, found));
    if (collected === null) return;
    const checkpoint = this.#cosignatures.signedCheckpointOf(collected);
    const source = { crypto, read: this.#read, checkpoint };
    this.#storeHandover(number, utf8(proveConfig(source, blocks.blockOf(number))));
  }

  /**
   * Returns whether the commit index on disk covers the config block, so that its handover can be
   * stored safely. A block is applied before its commit index reaches the disk. The gap is normally
   * one tick, but is longer if the disk stalls.
   */
  mayStore(number: number): boolean {
    return number <= this.#channel.store.tree.committed;
  }

  #storeHandover(number: number, text: Uint8Array): void {
    this.#isWriting = true;
    this.#channel.store.tree.keepHandover(number, text, () => {
      this.#isWriting = false;
      this.#stored.add(number);
      if (number === this.newest) this.#confirmed.clear();
      this.#channel.host.markDirty();
    });
  }

  /**
   * Returns the first handover at or after a block, or null if it is not stored here. Lost
   * handovers are skipped, because a later handover might have been signed by voters that the
   * reader already knows.
   */
  from(block: number): string | null {
    const { lost } = this;
    const change = this.#changes.find((each) => each.number >= block && !lost.includes(each));
    return change === undefined ? null : this.#textOf(change.number);
  }

  #textOf(number: number): string | null {
    const bytes = this.#stored.has(number) ? this.#channel.store.tree.handover(number) : null;
    return bytes && utf8Decode(bytes);
  }

  /**
   * Returns the shortest chain of handovers, oldest first, from the genesis block to a set of
   * voters whose majority signed the checkpoint. Returns null while one of them is still being
   * fetched from another member.
   */
  chainTo(checkpoint: SignedCheckpoint, signed: readonly SignerKey[]): readonly string[] | null {
    const texts: string[] = [];
    const { crypto, blocks } = this.#channel;
    this.#genesis ??= orThrow(trustGenesis(crypto, blocks.blockOf(0).bytes));
    let trust = this.#genesis;
    while (!hasMajority(votersOf(trust.config), signed)) {
      const next = this.#newestAfter(trust, checkpoint);
      if (next === null && this.isAwaiting) return null;
      // Return the partial chain. The client that verifies it will report the missing handover.
      if (next === null) break;
      texts.push(next.text);
      trust = next.trust;
    }
    return texts;
  }

  /**
   * Returns the latest handover that a majority of the trusted voters signed, and the voters that
   * it introduces.
   */
  #newestAfter(before: Trust, { origin }: SignedCheckpoint) {
    for (const { number } of this.#changes.toReversed()) {
      if (number <= before.number) break;
      const text = this.#textOf(number);
      if (text === null) continue;
      const trust = orNull(applyHandover(this.#channel.crypto, before, text));
      if (trust?.origin === origin) return { text, trust };
    }
    return null;
  }

  /** The membership changes whose handovers are missing from this orderer, oldest first. */
  get missing(): readonly number[] {
    // This runs twice a second per channel, and most channels have never changed their voters.
    if (this.#changes.length === 0) return NO_NUMBERS;
    const { number: current, sinceMs = 0 } = this.#current ?? {};
    const early =
      this.#channel.clock.monotonicMs() - sinceMs < REQUEST_AFTER_MS ? current : undefined;
    return this.#changes.flatMap(({ number }) =>
      number === early || this.#stored.has(number) || this.#lost.has(number) ? [] : number,
    );
  }

  /** Whether another member may have a missing handover for a completed change. */
  get isAwaiting(): boolean {
    return this.missing.some(
      (number) => number !== this.#current?.number && !this.#notFound.has(number),
    );
  }

  /** Records that none of the members that responded has the handover. */
  notFound(number: number): void {
    this.#notFound.add(number);
  }

  /** Records that no member has the handover. */
  giveUp(number: number): void {
    if (number !== this.#current?.number) this.#lost.add(number);
  }

  /**
   * Verifies and stores a handover from another member. Returns false if it does not certify this
   * change.
   */
  accept(number: number, bytes: Uint8Array): boolean {
    const { crypto, blocks } = this.#channel;
    const proof = parseProof(crypto, utf8Decode(bytes) ?? '');
    if (proof instanceof LedgerError || proof.number !== number) return false;
    const block = configBlockIn(crypto, proof);
    if (block instanceof LedgerError) return false;
    if (!equalBytes(block.hash, blocks.hashOf(number))) return false;
    const before = leavingVoters(orThrow(configOf(block)));
    const signed = cosignaturesOf(crypto, proof.checkpoint, cosignersAmong(crypto, before));
    if (signed instanceof LedgerError || !hasMajority(before, signed)) return false;
    this.#storeHandover(number, Uint8Array.from(bytes));
    return true;
  }
}
