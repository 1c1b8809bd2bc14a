/**
 * Which blocks of one channel may leave this disk, and why they do not.
 *
 * The next 256 blocks leave if all of this is so:
 *   - the voters have certified them, the index has their ids, and the stored hashes of the tree agree with its roots;
 *   - they are older than `keepMs` by the time of the channel, and 256 newer ones stay;
 *   - a checkpoint in each archive has covered them for an hour;
 *   - every archive gives each of their bytes back now, which no cache on the way can do in its place;
 *   - no archive lacks any block that this orderer has looked for, also before its last start.
 *
 * Once an hour this orderer reads one of the blocks that have left, drawn at random, from each archive, and at once
 * one that a reader has looked for in vain. How far an archive has come is read each minute if it can have more.
 */
import {
  type Checkpoint,
  equalBytes,
  LedgerError,
  parseCheckpoint,
  TILE_WIDTH,
  utf8Decode,
} from '@cairn/ledger';
import { clauseOf, type Trouble, trouble } from '@cairn/platform';
import { type ChannelStore, damagedRecord } from '@cairn/store';
import type { Channel } from '../../channel/channel.ts';
import type { ArchiveAnswer, ArchiveSettings, Random } from '../../ports.ts';
import type { Logger } from '../../telemetry.ts';
import { archivedFileOf, isLack, isOfFile, isUnproved, newQuestion } from '../reading/archives.ts';
import { ArchivedCopy, type Doubt } from './archived-copy.ts';
import { type BlocksToRead, type ReadBackNeeds, type ReadOutcome, readBack } from './read-back.ts';

export type CutSettings = ArchiveSettings & { readonly keepMs: number };

export interface ChannelCutsNeeds extends ReadBackNeeds {
  readonly random: Random;
  readonly settings: CutSettings;
  readonly logger: Logger;
  /** Why the archive could not be read lately; null if it could. */
  whyAway(address: string): Trouble | null;
  /** When it answered last, to any channel. */
  heardAtMs(address: string): number;
  unanswered(address: string, why: Trouble): void;
  /** Blocks with so many bytes have left this disk, which may leave it since this time. */
  left(sinceMs: number, bytes: number): void;
}

/** Why blocks stay here that may leave. */
interface Hindrance {
  readonly message: string;
  /** A clause out of few, without names: for a label. */
  readonly clause: string;
}

/** Calls `done` once, if its channel stays open and no error ends it. */
export type Step = (done: () => void) => void;

export const HOUR_MS = 3_600_000;
/** Until an archive may have more, or a block that it did not have, and until a cut that failed is tried again. */
const TRY_AGAIN_MS = 60_000;
const CHECKPOINT_BYTES_MAX = 64 * 1024;

export class ChannelCuts {
  readonly #needs: ChannelCutsNeeds;
  readonly #channel: Channel;
  readonly #store: ChannelStore;
  readonly #copies: readonly ArchivedCopy[];
  /** Time of the last block of the next cut. */
  #newestOfNext: { readonly kept: number; readonly timestampMs: number } | null = null;
  #cutAtMs = Number.NEGATIVE_INFINITY;
  #tellAtMs = Number.NEGATIVE_INFINITY;
  #waits: (Hindrance & { readonly sinceMs: number }) | null = null;

  constructor(needs: ChannelCutsNeeds, channel: Channel, store: ChannelStore) {
    this.#needs = needs;
    this.#channel = channel;
    this.#store = store;
    const { addresses, durableAfterMs = HOUR_MS } = needs.settings;
    this.#copies = addresses.map((address) => new ArchivedCopy(address, durableAfterMs));
    const { doubted } = store;
    if (doubted === null) return;
    for (const copy of this.#copies) copy.doubt = { block: doubted, why: null, isLost: false };
  }

  get kept(): number {
    return this.#store.kept;
  }

  /** Blocks that every archive covers; undefined until this orderer has seen each of them. */
  get archivedHeight(): number | undefined {
    const isSeen = this.#copies.every(({ lookedAtMs }) => Number.isFinite(lookedAtMs));
    // After a recovery, an archive can have more than the channel.
    const blocks = this.#store.tree.committed + 1;
    const heights = this.#copies.map(({ height }) => Math.min(height, completeIn(blocks)));
    return isSeen ? Math.min(...heights) : undefined;
  }

  /** Why blocks stay here that are old enough to leave. */
  get staying(): string | undefined {
    return this.#waits?.message;
  }

  /** The kind of that reason; empty while all leave. */
  get stayingClause(): string {
    return this.#waits?.clause ?? '';
  }

  /** For how long they have stayed; 0 while all leave. */
  get stayingMs(): number {
    return this.#waits === null ? 0 : this.#needs.clock.monotonicMs() - this.#waits.sinceMs;
  }

  /** Files that do not have what they had. */
  get faultyFiles(): readonly string[] {
    return this.#copies.flatMap(({ address, doubt }) =>
      doubt?.why && isLack(doubt.why) ? this.#fileOf(address, doubt.block) : [],
    );
  }

  /** What has to be done now; null: nothing. */
  next(): Step | null {
    const { clock, whyAway } = this.#needs;
    const nowMs = clock.monotonicMs();
    const due = this.#copies.find(
      (copy) => this.#isDue(copy, nowMs) && whyAway(copy.address) === null,
    );
    if (due !== undefined) return (done) => this.#visit(due, done);
    const hindrance = this.#whyNot();
    this.#waits = hindrance && { ...hindrance, sinceMs: this.#waits?.sinceMs ?? nowMs };
    return nowMs >= this.#cutAtMs && this.#mayCut() ? (done) => this.#cut(done) : null;
  }

  #isDue(copy: ArchivedCopy, nowMs: number): boolean {
    const { address, height, isOther, lookedAtMs, restsUntilMs, visitAtMs } = copy;
    if (restsUntilMs > nowMs) return false;
    if (visitAtMs <= nowMs) return true;
    if (lookedAtMs + TRY_AGAIN_MS > nowMs) return false;
    const canHaveMore = this.#channel.certification.height >= height + TILE_WIDTH;
    const isSilent = this.#needs.heardAtMs(address) + TRY_AGAIN_MS <= nowMs;
    return canHaveMore || isSilent || isOther;
  }

  /** A reader has not found the block there, although the archive has answered. */
  missed(address: string, block: number): void {
    const copy = this.#copies.find((each) => each.address === address);
    if (copy === undefined || copy.missed !== null) return;
    const { doubt } = copy;
    if (doubt !== null && !(doubt.why && isUnproved(doubt.why))) return;
    copy.missed = block;
    copy.visitAtMs = Number.NEGATIVE_INFINITY;
  }

  #mayCut(): boolean {
    const to = this.#store.kept + TILE_WIDTH;
    const isDurable = this.#copies.every(({ durable }) => durable >= to);
    return isDurable && this.#isNextOld() && this.#whyNot() === null;
  }

  /** Whether the next 256 blocks are older than `keepMs`, and known well enough to miss their bytes. */
  #isNextOld(): boolean {
    const { keepMs } = this.#needs.settings;
    const { problem, certification, blocks, time, damage } = this.#channel;
    const { kept, tree } = this.#store;
    const to = kept + TILE_WIDTH;
    if (tree.committed + 1 < to + TILE_WIDTH) return false;
    if (problem !== null || damage.count > 0) return false;
    if (certification.height < to || !certification.tree.isStored) return false;
    if (this.#store.load().indexMark < to - 1) return false;
    if (this.#newestOfNext?.kept !== kept) {
      const { timestampMs } = blocks.blockOf(to - 1).header;
      this.#newestOfNext = { kept, timestampMs };
    }
    const { nowMs } = time;
    return nowMs !== null && this.#newestOfNext.timestampMs + keepMs <= nowMs;
  }

  #whyNot(): Hindrance | null {
    const { name } = this.#channel;
    const isKnown = ({ doubt }: ArchivedCopy): boolean => !!doubt?.why && !isUnproved(doubt.why);
    const faulty = this.#copies.find(isKnown);
    if (faulty !== undefined) return this.#doubtOf(faulty);
    for (const { address, unreadable } of this.#copies) {
      const why = unreadable ?? this.#needs.whyAway(address);
      if (why === null) continue;
      const what = unreadable === null ? address : this.#fileOf(address, null);
      return { message: `${what} cannot be read: ${why.text}.`, clause: clauseOf(why.cause) };
    }
    const lacking = this.#copies.find(({ doubt }) => doubt?.why === null);
    if (lacking !== undefined) return this.#doubtOf(lacking);
    const other = this.#copies.find(({ isOther }) => isOther);
    if (other !== undefined) {
      const clause = 'it has blocks that the channel does not have';
      const message = `${other.address} has blocks that ${name} does not have, as after "cairn recover".`;
      return { message, clause };
    }
    if (!this.#isNextOld()) return null;
    const unproved = this.#copies.find(({ doubt }) => doubt !== null);
    return unproved === undefined ? this.#whatIsBehind() : this.#doubtOf(unproved);
  }

  #doubtOf({ address, doubt }: ArchivedCopy): Hindrance {
    const clause = clauseOf(doubt!.why?.cause ?? 'missing');
    return { message: this.#sentenceOf(address, doubt!), clause };
  }

  #whatIsBehind(): Hindrance | null {
    for (const { address, height } of this.#copies) {
      if (height >= this.#store.kept + TILE_WIDTH) continue;
      const what =
        height === 0 ? `nothing of ${this.#channel.name}` : `only the first ${height} blocks`;
      const message = `${address} has ${what}: see whether "cairn archive" runs.`;
      return { message, clause: 'it does not have the newest blocks yet' };
    }
    return null;
  }

  /** Null: the checkpoint. */
  #fileOf(address: string, block: number | null): string {
    const { channelId } = this.#channel.identity;
    const path = block === null ? `${channelId}/checkpoint` : archivedFileOf(channelId, block);
    return `${address.replace(/\/+$/, '')}/${path}`;
  }

  #sentenceOf(address: string, { block, why, isLost }: Doubt): string {
    const file = this.#fileOf(address, block);
    if (why === null) return `${file} lacked block ${block} before the last start.`;
    if (isUnproved(why)) return `${file} is not proved to be there: ${why.text}.`;
    if (!isLack(why)) return `${file} cannot be read: ${why.text}.`;
    const lack = `${file} lacks block ${block}, because ${why.text}`;
    return isLost
      ? `${lack}. No other archive and no member has it on disk: the file comes back only from a copy, such as a backup of the archive.`
      : `${lack}: "cairn archive -c ${this.#channel.name} --to DIRECTORY --once --check" writes it again.`;
  }

  /** Reads how far an archive has come, and once an hour one of the blocks that it alone may have. */
  #visit(copy: ArchivedCopy, done: () => void): void {
    const { clock, random, settings } = this.#needs;
    this.#readCheckpoint(copy, (answer) => {
      const isMissing = 'cause' in answer && answer.cause === 'missing';
      if ('cause' in answer && !isMissing) {
        this.#noteUnread(copy, answer);
        return done();
      }
      copy.unreadable = null;
      const nowMs = clock.monotonicMs();
      const checkpoint = 'cause' in answer ? null : checkpointIn(answer);
      copy.saw(checkpoint === null ? 0 : completeIn(checkpoint.size), nowMs);
      copy.isOther = checkpoint !== null && this.#isOther(checkpoint);
      if (nowMs < copy.visitAtMs) return done();
      copy.visitAtMs = nowMs + (settings.durableAfterMs ?? HOUR_MS);
      const { kept } = this.#store;
      const block = copy.missed ?? copy.doubt?.block ?? (kept === 0 ? null : random.below(kept));
      copy.missed = null;
      if (block === null) return done();
      this.#readBack(copy, block, block + 1, () => done());
    });
  }

  /** A cached one is good enough to see how far an archive is, but not to delete anything. */
  #readCheckpoint(copy: ArchivedCopy, take: (answer: ArchiveAnswer) => void): void {
    const { archive, random } = this.#needs;
    const path = `${this.#channel.identity.channelId}/checkpoint`;
    const range = { address: copy.address, path, from: 0, to: CHECKPOINT_BYTES_MAX };
    archive.read({ ...range, question: newQuestion(random) }, (answer) => {
      const isFound = !('cause' in answer);
      if (isFound) copy.isAskable = true;
      if (isFound || !(isUnproved(answer) || answer.cause === 'missing')) return take(answer);
      archive.read({ ...range, question: null }, (stored) => {
        copy.isAskable = 'cause' in stored || isUnproved(answer);
        take(stored);
      });
    });
  }

  /** Whether its blocks are not the first ones of the channel. */
  #isOther({ size, root }: Checkpoint): boolean {
    const { certification, damage } = this.#channel;
    const { height, tree } = certification;
    if (size > height || !tree.isStored) return false;
    try {
      return !equalBytes(tree.storedRootAt(size), root);
    } catch (error) {
      // Nothing leaves until the hashes are repaired.
      if (damage.note(error) === null) throw error;
      return false;
    }
  }

  /** `done` gets the bytes of these blocks; null if the archive does not have them all. */
  #readBack(
    copy: ArchivedCopy,
    from: number,
    to: number,
    done: (bytes: number | null) => void,
  ): void {
    const { address, isAskable } = copy;
    const { channelId } = this.#channel.identity;
    const question = isAskable ? newQuestion(this.#needs.random) : null;
    const isBlock: BlocksToRead['isBlock'] = (number, bytes) => this.#isBlock(number, bytes);
    readBack(this.#needs, { address, channelId, from, to, question, isBlock }, (found) => {
      const isProved = isAskable || found.bytes === undefined;
      const outcome = isProved ? found : { trouble: trouble('unasked') };
      this.#note(copy, outcome, from);
      done(outcome.bytes ?? null);
    });
  }

  /** Compares with the bytes here if there are any: that takes a tenth of the time of a proof. */
  #isBlock(number: number, bytes: Uint8Array): boolean {
    const { blocks, damage } = this.#channel;
    if (this.#store.isElsewhere(number)) return blocks.isBlock(number, bytes);
    try {
      // A loop over each byte, as in `equalBytes`, takes thirty times as long.
      return Buffer.compare(blocks.bytesOf(number), bytes) === 0;
    } catch (error) {
      // The next cut waits until the block is repaired.
      if (damage.note(error) === null) throw error;
      return blocks.isBlock(number, bytes);
    }
  }

  /** `from`: the first block that was read. */
  #note(copy: ArchivedCopy, { lacks, trouble }: ReadOutcome, from: number): void {
    const { address, doubt } = copy;
    if (trouble !== undefined) {
      this.#visitSoon(copy);
      if (isOfFile(trouble)) this.#noteDoubt(copy, lacks ?? from, trouble);
      else this.#needs.unanswered(address, trouble);
      return;
    }
    if (doubt?.block !== from) return;
    copy.doubt = null;
    const text = `${this.#fileOf(address, doubt.block)} has block ${doubt.block} again`;
    this.#needs.logger.info({}, text);
    if (this.#copies.every((each) => each.doubt === null)) this.#remember(null);
  }

  #noteDoubt(copy: ArchivedCopy, block: number, why: Trouble): void {
    const { doubt: before } = copy;
    const isKnown = before?.block === block && before.why?.cause === why.cause;
    copy.doubt = { block, why, isLost: isKnown && before.isLost };
    if (!isUnproved(why)) this.#remember(block);
    const tell = (isLost: boolean): void => {
      if (copy.doubt?.block !== block) return;
      copy.doubt = { block, why, isLost };
      if (isKnown) return;
      const text = `No old block leaves this disk: ${this.#sentenceOf(copy.address, copy.doubt)}`;
      this.#needs.logger.error({ file: this.#fileOf(copy.address, block) }, text);
    };
    const isHere = !this.#store.isElsewhere(block);
    if (isHere || !isLack(why)) tell(false);
    else this.#channel.old.bring(block, (_, found) => tell(found?.isLost === true));
  }

  /** The archive does not give its checkpoint. */
  #noteUnread(copy: ArchivedCopy, why: Trouble): void {
    this.#visitSoon(copy);
    if (!isOfFile(why)) return this.#needs.unanswered(copy.address, why);
    const before = copy.unreadable;
    copy.unreadable = why;
    if (before?.text === why.text) return;
    const file = this.#fileOf(copy.address, null);
    const text = `Old blocks stay on this disk: ${file} cannot be read: ${why.text}`;
    this.#needs.logger.warn({ file }, text);
  }

  #visitSoon(copy: ArchivedCopy): void {
    const soonMs = this.#needs.clock.monotonicMs() + TRY_AGAIN_MS;
    copy.visitAtMs = Math.min(copy.visitAtMs, soonMs);
    copy.restsUntilMs = soonMs;
  }

  /** A start would forget it otherwise. Blocks that have not left are read again in any case. */
  #remember(block: number | null): void {
    const isOld = block === null || block < this.#store.kept;
    if (isOld && block !== this.#store.doubted) this.#store.markDoubted(block, () => {});
  }

  #cut(done: () => void): void {
    const { kept } = this.#store;
    this.#cutAtMs = this.#needs.clock.monotonicMs() + TRY_AGAIN_MS;
    if (!this.#isTreeSound()) return done();
    const readFrom = (at: number, bytes: number): void => {
      const copy = this.#copies[at];
      if (copy === undefined) return this.#leave(bytes, done);
      this.#readBack(copy, kept, kept + TILE_WIDTH, (read) =>
        read === null ? done() : readFrom(at + 1, read),
      );
    };
    readFrom(0, 0);
  }

  #leave(bytes: number, done: () => void): void {
    const { settings, left } = this.#needs;
    // Reading takes a while.
    if (!this.#mayCut() || !this.#isTreeSound()) return done();
    const sinceMs = this.#newestOfNext!.timestampMs + settings.keepMs;
    this.#cutAtMs = Number.NEGATIVE_INFINITY;
    this.#store.cut(() => {
      left(sinceMs, bytes);
      this.#tell();
      done();
    });
  }

  /** Once an hour at most: a large channel has thousands of cuts. */
  #tell(): void {
    const { clock, logger } = this.#needs;
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#tellAtMs) return;
    this.#tellAtMs = nowMs + HOUR_MS;
    const { kept } = this.#store;
    logger.info(
      { kept },
      `Old blocks leave this disk: those before ${kept} are read in the archive now`,
    );
  }

  /** Without their bytes, the hashes of these blocks could not be computed again. */
  #isTreeSound(): boolean {
    const { certification, damage } = this.#channel;
    const { kept, tree } = this.#store;
    const lost = tree.hashes(kept, kept + TILE_WIDTH).indexOf(null);
    if (lost >= 0) damage.note(damagedRecord(this.#store, 'block', kept + lost, 'checksum'));
    const index = kept / TILE_WIDTH;
    const isThere = lost < 0 && tree.root(1, index) !== null;
    // If they contradict their root, all are computed again.
    return certification.tile({ level: 0, index, width: TILE_WIDTH }) !== null && isThere;
  }
}

/** Of so many blocks, those whose files are complete. */
const completeIn = (blocks: number): number => blocks - (blocks % TILE_WIDTH);

function checkpointIn(note: Uint8Array): Checkpoint | null {
  const checkpoint = parseCheckpoint(utf8Decode(note) ?? '');
  return checkpoint instanceof LedgerError ? null : checkpoint;
}
