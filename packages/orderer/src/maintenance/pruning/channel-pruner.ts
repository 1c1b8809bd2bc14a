/**
 * Decides when a channel's blocks may be pruned, and reports why they are not.
 *
 * The next 256 blocks are pruned when all of these conditions hold:
 * - The voters have certified the blocks, their ids are in the id index, and the stored tree hashes
 *   match their roots.
 * - The blocks are older than `keepMs` by the median of the voters' clocks, and 256 newer blocks
 *   remain.
 * - A checkpoint in every archive has covered the blocks for an hour.
 * - Every archive has just returned every byte of the blocks, in a read that bypassed caches.
 * - No archive is known to be missing a block. This knowledge survives a restart.
 *
 * Once an hour, this orderer reads one randomly chosen pruned block from each archive. A block that
 * a reader failed to find is checked immediately. An archive's checkpoint is read every minute for
 * as long as the archive might have received new blocks.
 */

import {
  type Checkpoint,
  equalBytes,
  parseCheckpoint,
  TILE_WIDTH,
  utf8Decode,
} from '@cairn/ledger';
import { describeCause, type NetworkFailure, networkFailure } from '@cairn/platform';
import { type ChannelStore, damagedRecord } from '@cairn/store';
import {
  archivedFileOf,
  isFileFailure,
  isMissingOrDamaged,
  isPossiblyCached,
  newNonce,
} from '../../blocks/archive/archives.ts';
import { unlessDamaged } from '../../blocks/damage.ts';
import type { Channel } from '../../channel/channel.ts';
import { orNull } from '../../errors.ts';
import type { ArchiveResponse, ArchiveSettings, Random } from '../../ports.ts';
import type { Task } from '../../resources/task.ts';
import type { Logger } from '../../telemetry.ts';
import { ArchivedCopy, type MissingBlock } from './archived-copy.ts';
import {
  type BlocksToRead,
  type ReadBackDependencies,
  type ReadOutcome,
  readArchive,
  readBack,
} from './read-back.ts';

export type PruningSettings = ArchiveSettings & { readonly keepMs: number };

export interface ChannelPrunerDependencies extends ReadBackDependencies {
  readonly random: Random;
  readonly settings: PruningSettings;
  readonly logger: Logger;
  /** Returns why the archive was recently unreachable, or null if it was reachable. */
  whyUnreachable(address: string): NetworkFailure | null;
  /** Returns when the archive last responded, for any channel. */
  heardAtMs(address: string): number;
  onUnreachable(address: string, why: NetworkFailure): void;
  /**
   * Reports that `bytes` of blocks were pruned. They had been eligible for pruning since `sinceMs`.
   */
  left(sinceMs: number, bytes: number): void;
}

/** The reason why eligible blocks are not being pruned. */
interface PruneBlocker {
  readonly message: string;
  /** One of a few fixed phrases, without names, for use as a metric label. */
  readonly clause: string;
}

export const HOUR_MS = 3_600_000;
/** Retry interval for reading a checkpoint, checking a missing block, and a failed prune. */
const RETRY_INTERVAL_MS = 60_000;
const CHECKPOINT_BYTES_MAX = 64 * 1024;

export class ChannelPruner {
  readonly #deps: ChannelPrunerDependencies;
  readonly #channel: Channel;
  readonly #store: ChannelStore;
  readonly #copies: readonly ArchivedCopy[];
  /** The timestamp of the last block in the next batch to prune. */
  #nextBatchEnd: { readonly kept: number; readonly timestampMs: number } | null = null;
  #nextPruneAtMs = Number.NEGATIVE_INFINITY;
  #nextLogAtMs = Number.NEGATIVE_INFINITY;
  #blocked: (PruneBlocker & { readonly sinceMs: number }) | null = null;

  constructor(deps: ChannelPrunerDependencies, channel: Channel, store: ChannelStore) {
    this.#deps = deps;
    this.#channel = channel;
    this.#store = store;
    const { addresses, durableAfterMs = HOUR_MS } = deps.settings;
    this.#copies = addresses.map((address) => new ArchivedCopy(address, durableAfterMs));
    const { missingInArchive } = store;
    if (missingInArchive === null) return;
    for (const copy of this.#copies)
      copy.missing = { block: missingInArchive, why: null, isLost: false };
  }

  get kept(): number {
    return this.#store.kept;
  }

  /**
   * Number of blocks that all archives cover, or undefined until every archive has been checked.
   */
  get archivedHeight(): number | undefined {
    const isSeen = this.#copies.every(({ checkedAtMs }) => Number.isFinite(checkedAtMs));
    // After a recovery from quorum loss, an archive can have more blocks than the channel.
    const blocks = this.#store.tree.committed + 1;
    const heights = this.#copies.map(({ height }) => Math.min(height, roundDownToFiles(blocks)));
    return isSeen ? Math.min(...heights) : undefined;
  }

  /** Why blocks that are old enough are not being pruned. */
  get staying(): string | undefined {
    return this.#blocked?.message;
  }

  /** The metric label for that reason, or the empty string if pruning is not blocked. */
  get blockedLabel(): string {
    return this.#blocked?.clause ?? '';
  }

  /** How long pruning has been blocked, or 0 if it is not blocked. */
  get blockedMs(): number {
    return this.#blocked === null ? 0 : this.#deps.clock.monotonicMs() - this.#blocked.sinceMs;
  }

  /** The archive files that are known to be missing or damaged. */
  get faultyFiles(): readonly string[] {
    return this.#copies.flatMap(({ address, missing }) =>
      missing?.why && isMissingOrDamaged(missing.why) ? this.#fileOf(address, missing.block) : [],
    );
  }

  /** Returns the next task to run, or null if nothing is due. */
  next(): Task | null {
    const { clock, whyUnreachable } = this.#deps;
    const nowMs = clock.monotonicMs();
    const due = this.#copies.find(
      (copy) => this.#isDue(copy, nowMs) && whyUnreachable(copy.address) === null,
    );
    if (due !== undefined) return this.#checkArchive(due);
    const blocker = this.#findBlocker();
    this.#blocked = blocker && { ...blocker, sinceMs: this.#blocked?.sinceMs ?? nowMs };
    if (nowMs < this.#nextPruneAtMs || !this.#canPrune()) return null;
    return this.#verifyAndPrune();
  }

  #isDue(copy: ArchivedCopy, nowMs: number): boolean {
    const { address, height, hasDiverged, checkedAtMs, retryAtMs, visitAtMs } = copy;
    if (retryAtMs > nowMs) return false;
    if (visitAtMs <= nowMs) return true;
    if (checkedAtMs + RETRY_INTERVAL_MS > nowMs) return false;
    const canHaveMore = this.#channel.certification.height >= height + TILE_WIDTH;
    const isSilent = this.#deps.heardAtMs(address) + RETRY_INTERVAL_MS <= nowMs;
    return canHaveMore || isSilent || hasDiverged;
  }

  /** Called when the archive responded to a reader but did not have the block. */
  missed(address: string, block: number): void {
    // A repair also requests blocks that need not be archived yet.
    if (block >= this.#store.kept) return;
    const copy = this.#copies.find((each) => each.address === address);
    if (copy === undefined || copy.missed !== null) return;
    const { missing } = copy;
    if (missing !== null && !(missing.why && isPossiblyCached(missing.why))) return;
    copy.missed = block;
    copy.visitAtMs = Number.NEGATIVE_INFINITY;
  }

  #canPrune(): boolean {
    const to = this.#store.kept + TILE_WIDTH;
    const isDurable = this.#copies.every(({ durable }) => durable >= to);
    return isDurable && this.#isNextBatchPrunable() && this.#findBlocker() === null;
  }

  /** Returns whether the next 256 blocks are older than `keepMs`, certified and indexed. */
  #isNextBatchPrunable(): boolean {
    const { keepMs } = this.#deps.settings;
    const { problem, certification, blocks, time, damage } = this.#channel;
    const { kept, tree } = this.#store;
    const to = kept + TILE_WIDTH;
    if (tree.committed + 1 < to + TILE_WIDTH) return false;
    if (problem !== null || damage.affectsChain) return false;
    if (certification.height < to || !certification.tree.isStored) return false;
    if (this.#store.load().indexMark < to - 1) return false;
    if (this.#nextBatchEnd?.kept !== kept) {
      const { timestampMs } = blocks.blockOf(to - 1).header;
      this.#nextBatchEnd = { kept, timestampMs };
    }
    const { nowMs } = time;
    return nowMs !== null && this.#nextBatchEnd.timestampMs + keepMs <= nowMs;
  }

  #findBlocker(): PruneBlocker | null {
    const { name, damage } = this.#channel;
    if (damage.affectsChain) {
      const message = `damaged data on its disk must be repaired first: ${damage.summary}.`;
      return { message, clause: 'the orderer has damaged data' };
    }
    const isKnown = ({ missing }: ArchivedCopy): boolean =>
      !!missing?.why && !isPossiblyCached(missing.why);
    const faulty = this.#copies.find(isKnown);
    if (faulty !== undefined) return this.#blockerOf(faulty);
    for (const { address, unreadable } of this.#copies) {
      const why = unreadable ?? this.#deps.whyUnreachable(address);
      if (why === null) continue;
      const what = unreadable === null ? address : this.#fileOf(address, null);
      return { message: `${what} cannot be read: ${why.text}.`, clause: describeCause(why.cause) };
    }
    const lacking = this.#copies.find(({ missing }) => missing?.why === null);
    if (lacking !== undefined) return this.#blockerOf(lacking);
    const other = this.#copies.find(({ hasDiverged }) => hasDiverged);
    if (other !== undefined) {
      const clause = 'it has blocks that the channel does not have';
      const message = `${other.address} has blocks that ${name} does not have, as after "cairn recover".`;
      return { message, clause };
    }
    if (!this.#isNextBatchPrunable()) return null;
    const unproved = this.#copies.find(({ missing }) => missing !== null);
    return unproved === undefined ? this.#findLaggingArchive() : this.#blockerOf(unproved);
  }

  #findLaggingArchive(): PruneBlocker | null {
    const { name } = this.#channel;
    const lagging = this.#copies.find(({ height }) => height < this.#store.kept + TILE_WIDTH);
    if (lagging === undefined) return null;
    const { address, height } = lagging;
    const what = height === 0 ? `nothing of ${name}` : `only the first ${height} blocks`;
    const message = `${address} has ${what}: check that "cairn archive" is running.`;
    return { message, clause: 'it does not have the newest blocks yet' };
  }

  #blockerOf({ address, missing }: ArchivedCopy): PruneBlocker {
    const clause = describeCause(missing!.why?.cause ?? 'missing');
    return { message: this.#describeFailure(address, missing!), clause };
  }

  /** Returns the URL of a block's file, or of the checkpoint if `block` is null. */
  #fileOf(address: string, block: number | null): string {
    const { channelId } = this.#channel.identity;
    const path = block === null ? `${channelId}/checkpoint` : archivedFileOf(channelId, block);
    return `${address.replace(/\/+$/, '')}/${path}`;
  }

  #describeFailure(address: string, { block, why, isLost }: MissingBlock): string {
    const file = this.#fileOf(address, block);
    if (why === null) return `${file} was missing block ${block} before the last restart.`;
    if (isPossiblyCached(why)) return `${file} could not be confirmed to exist: ${why.text}.`;
    if (!isMissingOrDamaged(why)) return `${file} cannot be read: ${why.text}.`;
    const lack = `${file} is missing block ${block}, because ${why.text}`;
    return isLost
      ? `${lack}. The block is not in another archive or on any member's disk, so the file can only be restored from a copy, such as a backup of the archive.`
      : `${lack}. Run "cairn archive -c ${this.#channel.name} --to DIRECTORY --once --check" to rewrite it.`;
  }

  /**
   * Reads an archive's checkpoint. Once an hour, also spot-checks one block, because the archive
   * might hold the only copy of the pruned blocks.
   */
  *#checkArchive(copy: ArchivedCopy): Task {
    const { clock, random, settings } = this.#deps;
    const response = yield* this.#readCheckpoint(copy);
    if ('cause' in response && response.cause !== 'missing')
      return this.#recordUnreadable(copy, response);
    copy.unreadable = null;
    const nowMs = clock.monotonicMs();
    const checkpoint =
      'cause' in response ? null : orNull(parseCheckpoint(utf8Decode(response) ?? ''));
    copy.recordHeight(checkpoint === null ? 0 : roundDownToFiles(checkpoint.size), nowMs);
    copy.hasDiverged = checkpoint !== null && this.#hasDiverged(checkpoint);
    if (nowMs < copy.visitAtMs) return;
    copy.visitAtMs = nowMs + (settings.durableAfterMs ?? HOUR_MS);
    const { kept } = this.#store;
    const block = copy.missed ?? copy.missing?.block ?? (kept === 0 ? null : random.below(kept));
    copy.missed = null;
    if (block !== null) yield* this.#readBack(copy, block, block + 1);
  }

  /**
   * Reads the archive's checkpoint. A copy from an HTTP cache is good enough for tracking progress,
   * but is never sufficient grounds for pruning.
   */
  *#readCheckpoint(copy: ArchivedCopy): Task<ArchiveResponse> {
    const { archive, random } = this.#deps;
    const path = `${this.#channel.identity.channelId}/checkpoint`;
    const range = { address: copy.address, path, from: 0, to: CHECKPOINT_BYTES_MAX };
    const response = yield* readArchive(archive, { ...range, nonce: newNonce(random) });
    const isFound = !('cause' in response);
    if (isFound) copy.acceptsNonce = true;
    if (isFound || !(isPossiblyCached(response) || response.cause === 'missing')) return response;
    const stored = yield* readArchive(archive, { ...range, nonce: null });
    copy.acceptsNonce = 'cause' in stored || isPossiblyCached(response);
    return stored;
  }

  /** Returns whether the checkpoint's blocks are not a prefix of the channel's blocks. */
  #hasDiverged({ size, root }: Checkpoint): boolean {
    const { certification, damage } = this.#channel;
    const { height, tree } = certification;
    if (size > height || !tree.isStored) return false;
    // If the hashes are damaged, nothing is pruned until they are repaired.
    return unlessDamaged(() => !equalBytes(tree.storedRootAt(size), root), damage) ?? false;
  }

  /** Reads the blocks in [from, to) back. Returns their size, or null if any is unavailable. */
  *#readBack(copy: ArchivedCopy, from: number, to: number): Task<number | null> {
    const { address, acceptsNonce } = copy;
    const { channelId } = this.#channel.identity;
    const nonce = acceptsNonce ? newNonce(this.#deps.random) : null;
    const isBlock: BlocksToRead['isBlock'] = (number, bytes) => this.#isBlock(number, bytes);
    const found = yield* readBack(this.#deps, { address, channelId, from, to, nonce, isBlock });
    const isProved = acceptsNonce || found.bytes === undefined;
    const outcome = isProved ? found : { failure: networkFailure('unasked') };
    this.#recordOutcome(copy, outcome, from);
    return outcome.bytes ?? null;
  }

  /**
   * Verifies a block from the archive. If a local copy exists, the two are compared, which is ten
   * times faster than verifying a Merkle proof.
   */
  #isBlock(number: number, bytes: Uint8Array): boolean {
    const { blocks, damage } = this.#channel;
    if (this.#store.isPruned(number)) return blocks.isBlock(number, bytes);
    // If the local copy is damaged, pruning waits until it is repaired.
    const local = unlessDamaged(() => blocks.bytesOf(number), damage);
    // A byte-by-byte loop such as `equalBytes` is thirty times slower.
    return local === null ? blocks.isBlock(number, bytes) : Buffer.compare(local, bytes) === 0;
  }

  /** Records the outcome of a read that started at block `from`. */
  #recordOutcome(copy: ArchivedCopy, { lacks, failure }: ReadOutcome, from: number): void {
    const { address, missing } = copy;
    if (failure !== undefined) {
      this.#checkArchiveSoon(copy);
      if (isFileFailure(failure)) this.#recordFailure(copy, lacks ?? from, failure);
      else this.#deps.onUnreachable(address, failure);
      return;
    }
    if (missing?.block !== from) return;
    copy.missing = null;
    const text = `${this.#fileOf(address, missing.block)} has block ${missing.block} again`;
    this.#deps.logger.info({}, text);
    if (this.#copies.every((each) => each.missing === null)) this.#persistMissing(null);
  }

  #recordFailure(copy: ArchivedCopy, block: number, why: NetworkFailure): void {
    const { missing: before } = copy;
    const isKnown = before?.block === block && before.why?.cause === why.cause;
    copy.missing = { block, why, isLost: isKnown && before.isLost };
    if (!isPossiblyCached(why)) this.#persistMissing(block);
    const report = (isLost: boolean): void => {
      if (copy.missing?.block !== block) return;
      copy.missing = { block, why, isLost };
      if (isKnown) return;
      const text = `Pruning is suspended: ${this.#describeFailure(copy.address, copy.missing)}`;
      this.#deps.logger.error({ file: this.#fileOf(copy.address, block) }, text);
    };
    const isHere = !this.#store.isPruned(block);
    if (isHere || !isMissingOrDamaged(why)) report(false);
    else this.#channel.fetcher.fetch(block, (_, found) => report(found?.isLost === true));
  }

  /** Records that the archive's checkpoint could not be read. */
  #recordUnreadable(copy: ArchivedCopy, why: NetworkFailure): void {
    this.#checkArchiveSoon(copy);
    if (!isFileFailure(why)) return this.#deps.onUnreachable(copy.address, why);
    const before = copy.unreadable;
    copy.unreadable = why;
    if (before?.text === why.text) return;
    const file = this.#fileOf(copy.address, null);
    const text = `Pruning is paused: ${file} cannot be read: ${why.text}`;
    this.#deps.logger.warn({ file }, text);
  }

  #checkArchiveSoon(copy: ArchivedCopy): void {
    const soonMs = this.#deps.clock.monotonicMs() + RETRY_INTERVAL_MS;
    copy.visitAtMs = Math.min(copy.visitAtMs, soonMs);
    copy.retryAtMs = soonMs;
  }

  /**
   * Persists the number of a block that is missing from an archive, so that the number survives a
   * restart. Unpruned blocks are skipped, because they are always read back before pruning.
   */
  #persistMissing(block: number | null): void {
    const isOld = block === null || block < this.#store.kept;
    if (isOld && block !== this.#store.missingInArchive)
      this.#store.markMissingInArchive(block, () => {});
  }

  *#verifyAndPrune(): Task {
    const { clock, settings, left } = this.#deps;
    const { kept } = this.#store;
    this.#nextPruneAtMs = clock.monotonicMs() + RETRY_INTERVAL_MS;
    if (!this.#isTreeIntact()) return;
    let bytes = 0;
    for (const copy of this.#copies) {
      const read = yield* this.#readBack(copy, kept, kept + TILE_WIDTH);
      if (read === null) return;
      bytes = read;
    }
    // Check again, because reading the blocks back takes time.
    if (!this.#canPrune() || !this.#isTreeIntact()) return;
    const sinceMs = this.#nextBatchEnd!.timestampMs + settings.keepMs;
    this.#nextPruneAtMs = Number.NEGATIVE_INFINITY;
    yield (resume) => this.#store.cut(resume);
    left(sinceMs, bytes);
    this.#logProgress();
  }

  /**
   * Logs progress at most once an hour, because a large channel is pruned in thousands of batches.
   */
  #logProgress(): void {
    const { clock, logger } = this.#deps;
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#nextLogAtMs) return;
    this.#nextLogAtMs = nowMs + HOUR_MS;
    const { kept } = this.#store;
    logger.info({ kept }, `Pruned old blocks: blocks before ${kept} are now read from the archive`);
  }

  /** Checks the next batch's tree hashes, which cannot be recomputed once the blocks are pruned. */
  #isTreeIntact(): boolean {
    const { certification, damage } = this.#channel;
    const { kept, tree } = this.#store;
    const lost = tree.hashes(kept, kept + TILE_WIDTH).indexOf(null);
    if (lost >= 0) damage.note(damagedRecord(this.#store, 'block', kept + lost, 'checksum'));
    const index = kept / TILE_WIDTH;
    const isThere = lost < 0 && tree.root(1, index) !== null;
    // If the hashes do not match their root, the whole tree is recomputed.
    return certification.tile({ level: 0, index, width: TILE_WIDTH }) !== null && isThere;
  }
}

/** Rounds a block count down to the number of blocks in complete archive files. */
const roundDownToFiles = (blocks: number): number => blocks - (blocks % TILE_WIDTH);
