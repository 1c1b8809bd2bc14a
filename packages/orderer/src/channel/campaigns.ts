/**
 * Adjusts when this orderer campaigns: early if the leader's process has exited, and late or never
 * while this orderer is drained, has a slow disk or cannot write. Raft still decides every election.
 */
import { NO_MEMBER, type RaftEvent, type RaftStatusSummary } from '@cairn/raft';
import type { ChannelRecord } from '../state/channel-record.ts';
import type { RecoveryFence } from './recovery-fence.ts';

/** An orderer that yields campaigns only after this many election timeouts without a leader. */
const YIELD_ELECTIONS = 4;
/** After the leader's process exits, each voter campaigns at a random time within this window. */
const EARLY_CAMPAIGN_WINDOW_MS = 100;
/**
 * Number of early campaigns after the leader exits, before falling back to the election timeout.
 */
const EARLY_CAMPAIGNS_MAX = 5;

export class Campaigns {
  readonly #channel;
  readonly #fence: Pick<RecoveryFence, 'isHeld' | 'isFenced'>;
  #heardLeaderAtMs: number;
  /** Whether this orderer is still waiting for a more suitable voter to win the election. */
  #isYielding = false;
  #isDue = false;
  /** How this orderer last voted on a rival since the leader exited. */
  #lastVote: 'granted' | 'rejected' | null = null;

  constructor(
    channel: Pick<
      ChannelRecord,
      'clock' | 'link' | 'raft' | 'host' | 'random' | 'leader' | 'peers' | 'quiescence' | 'state'
    >,
    fence: Pick<RecoveryFence, 'isHeld' | 'isFenced'>,
  ) {
    this.#fence = fence;
    this.#channel = channel;
    this.#heardLeaderAtMs = channel.clock.monotonicMs();
  }

  /**
   * Called when the leader's process has exited. Starts an election without waiting for the
   * timeout.
   */
  leaderExited(): void {
    const { host, raft, quiescence, state } = this.#channel;
    if (state !== 'active') return;
    quiescence.wake(raft);
    const { leader } = raft;
    if (!raft.leaderExited()) return;
    const text = `The process of leader ${leader} has exited: starting an election now`;
    host.logger.info({ term: raft.term }, text);
    this.#lastVote = null;
    this.#campaignSoon({ leader, term: raft.term }, 0);
  }

  /**
   * Campaigns after a random delay. Retries in case the vote was split or other voters had not yet
   * noticed that the leader exited.
   */
  #campaignSoon(former: Pick<RaftStatusSummary, 'leader' | 'term'>, round: number): void {
    const { host, clock, random, raft } = this.#channel;
    const { term } = raft;
    const pauseMs = round === 0 ? 0 : EARLY_CAMPAIGN_WINDOW_MS;
    clock.after(pauseMs + random.below(EARLY_CAMPAIGN_WINDOW_MS), () => {
      const { leader } = raft;
      // The former leader may have restarted and been re-elected in a later term.
      const isFormer = leader === former.leader && raft.term === former.term;
      const isLed = leader !== NO_MEMBER && !isFormer;
      if (isLed || round === EARLY_CAMPAIGNS_MAX || this.#channel.state !== 'active') return;
      // A newer term shows that another candidate has started an election.
      if (raft.term === term && !this.#isElectionUnderway) {
        this.#isDue = true;
        host.markDirty();
      }
      this.#campaignSoon(former, round + 1);
    });
  }

  /**
   * Whether votes that can elect a leader are still in flight, so that another campaign would
   * discard them. A candidate learns of a split vote when it rejects its rival.
   */
  get #isElectionUnderway(): boolean {
    const { role } = this.#channel.raft.status;
    if (role === 'candidate') return this.#lastVote !== 'rejected';
    return role === 'follower' && this.#lastVote === 'granted';
  }

  observe(event: RaftEvent): void {
    if (event.type === 'voteCast') this.#lastVote = 'granted';
    else if (event.type === 'voteRejected' && !event.pre) this.#lastVote = 'rejected';
  }

  /**
   * Called in each processing pass. Starts the early campaign that a timer has requested, if any.
   */
  startIfDue(): void {
    if (!this.#isDue) return;
    this.#isDue = false;
    this.#channel.raft.campaign();
  }

  /** Keeps this orderer from campaigning while it yields, is unable to write or is fenced. */
  updateHoldBack(): void {
    const { host, raft } = this.#channel;
    const isUnwritable = host.diskWatch.isHung || host.diskReserve.isSpent;
    raft.holdBack(this.#isYielding || isUnwritable || this.#fence.isHeld);
  }

  /** Called every 100 ms while this orderer should not lead, and once afterwards. */
  updateYielding(): void {
    const { clock, raft, peers, host } = this.#channel;
    const nowMs = clock.monotonicMs();
    if (raft.leader !== NO_MEMBER && peers.isActive(raft.leader)) this.#heardLeaderAtMs = nowMs;
    const mayWait = nowMs - this.#heardLeaderAtMs <= YIELD_ELECTIONS * peers.electionTimeoutMs;
    this.#isYielding = mayWait && (host.spread.actsDrained || this.#hasFasterRival);
    this.updateHoldBack();
  }

  get #hasFasterRival(): boolean {
    const { host, link, raft } = this.#channel;
    if (!host.diskWatch.isSlow) return false;
    return raft.status.conf.voters.some(
      (id) => id !== raft.id && id !== raft.leader && link.diskSpeedOf(id) === 'fast',
    );
  }

  /**
   * Accepts a leadership transfer even while yielding. A leader picks such an orderer only if no
   * other voter can lead or an administrator requested it.
   */
  acceptTransfer(): void {
    const { leader, raft, host } = this.#channel;
    leader.isTransferTarget = true;
    this.#isYielding = false;
    // On a slow disk, an ordinary write may look hung.
    raft.holdBack(this.#fence.isFenced || (host.diskWatch.isHung && !host.diskWatch.isSlow));
  }
}
