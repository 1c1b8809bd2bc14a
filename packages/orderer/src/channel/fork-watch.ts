/**
 * Detects a fork: this orderer has committed a different history than the majority of the channel.
 *
 * A leader's log contains every committed entry. An append that contradicts a committed entry
 * therefore indicates either a fork or a faulty or malicious sender, and a single message cannot
 * distinguish the two. The append is dropped, and every voter is queried for its commit point.
 *
 * Invariants:
 * - The channel stops only if a majority of voters independently contradicts this orderer.
 * - `recovery-fence.ts` records the fork on disk, so the channel stays stopped after a restart.
 *
 * The majority side never stops because of a fork, since a minority cannot elect a leader.
 */
import { equalBytes } from '@cairn/ledger';
import { type MemberId, toIndex } from '@cairn/raft';
import type { Conflict } from '../blocks/chain-log.ts';
import type { CommitNotice, CommittedPoint } from '../frames/index.ts';
import type { ChannelRecord } from '../state/channel-record.ts';

/** Minimum interval between queries. The leader retransmits its append on every heartbeat. */
const QUERY_INTERVAL_MS = 200;

export class ForkWatch {
  readonly #channel;
  readonly #contradicting = new Set<MemberId>();
  #conflict: Conflict | null = null;
  #queriedAtMs = Number.NEGATIVE_INFINITY;

  constructor(channel: Pick<ChannelRecord, 'log' | 'clock' | 'link' | 'raft' | 'blocks' | 'host'>) {
    this.#channel = channel;
  }

  /** Called when the leader's append contradicts a locally committed entry. */
  suspect(conflict: Conflict): void {
    const { raft, clock, link } = this.#channel;
    this.#conflict = conflict;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#queriedAtMs < QUERY_INTERVAL_MS) return;
    this.#queriedAtMs = nowMs;
    const query = { kind: 'question', index: this.#channel.log.base.index } as const;
    for (const member of this.#voters.flat()) {
      if (member !== raft.id) link.sendCommitNotice(member, query);
    }
  }

  /**
   * Handles a member's query for the local commit point, or its reply to our query. Once a majority
   * is known to disagree, returns the number of the first block that differs.
   */
  receive(from: MemberId, notice: CommitNotice): number | null {
    if (notice.kind === 'question') {
      const reply = { kind: 'answer', ...this.#pointAt(notice.index) } as const;
      this.#channel.link.sendCommitNotice(from, reply);
      return null;
    }
    const { log, blocks } = this.#channel;
    if (this.#conflict === null || notice.index > log.base.index) return null;
    const own = this.#pointAt(notice.index);
    if (own.term === notice.term && equalBytes(own.hash, notice.hash)) {
      this.#contradicting.delete(from);
    } else this.#contradicting.add(from);
    if (!this.#isContradictedByMajority) return null;
    const { index } = this.#conflict;
    return Math.min(blocks.heightAt(toIndex(index - 1), log.base), log.height - 1);
  }

  /**
   * In a joint configuration, a majority of either set is enough, because a commit needs a majority
   * of both sets.
   */
  get #isContradictedByMajority(): boolean {
    return this.#voters.some((voters) => {
      const contradicting = voters.filter((id) => this.#contradicting.has(id)).length;
      return contradicting > voters.length / 2;
    });
  }

  get #voters(): readonly (readonly MemberId[])[] {
    const { voters, outgoing } = this.#channel.raft.status.conf;
    return [voters, outgoing];
  }

  /** Saves the two conflicting blocks as evidence. Throws if the local block is damaged. */
  keepEvidence(number: number): void {
    const { blocks, host } = this.#channel;
    const keep = (block: Uint8Array): void => host.keepEvidence('CHANNEL_FORKED', block);
    if (this.#conflict?.block) keep(this.#conflict.block);
    blocks.whenReadable(number, (isReadable) => {
      if (isReadable) keep(blocks.bytesOf(number));
    });
  }

  /** Returns the latest committed point at or below a log index. */
  #pointAt(index: number): CommittedPoint {
    const { raft, log, blocks } = this.#channel;
    const { base } = log;
    if (index >= base.index) return { index: base.index, term: base.term, hash: base.state.hash };
    const at = toIndex(Math.max(index, raft.firstIndex - 1));
    const hash = blocks.hashOf(blocks.heightAt(at, base) - 1);
    return { index: at, term: raft.termAt(at) ?? 0, hash };
  }
}
