/**
 * This orderer's role in choosing a channel's leader. It campaigns early when the leader's process
 * exits, and transfers leadership when another voter is better placed to lead.
 *
 * Raft decides every election. This module only decides when to start one and which successor a
 * leader picks.
 */
import type { OrdererName } from '@cairn/ledger';
import { type MemberId, majorityOf, NO_MEMBER, type RaftEvent, type RaftStatus } from '@cairn/raft';
import type { ChannelRecord } from '../record/record.ts';
import { type Membership, UNNAMED } from './membership.ts';

/**
 * Minimum interval between leadership transfers caused by damaged data, a full disk or draining.
 */
const HAND_OVER_EVERY_MS = 10_000;
/** A voter that is at most this many entries behind can take over within a turn or two. */
const CAUGHT_UP_ENTRIES = 16;
/** A drained orderer campaigns only after this many election timeouts without a leader. */
const OTHERS_FIRST_ELECTIONS = 4;
/** After the leader's process exits, each voter campaigns at a random time within this window. */
const EARLY_CAMPAIGN_MS = 100;
/**
 * Number of early campaigns after the leader exits, before falling back to the election timeout.
 */
const EARLY_ROUNDS = 5;

export class Leadership {
  readonly #channel: ChannelRecord;
  readonly #membership: Membership;
  #leaderSinceMs = 0;
  /** Uses the monotonic clock, because the wall clock can jump backwards. */
  #leaderKnownAtMs: number | null = null;
  #nextTransferAtMs = 0;
  #nextDrainTransferAtMs = 0;
  #heardLeaderAtMs: number;
  #isStalled = false;
  #isYielding = false;
  #isHandOverDue = false;
  /** How often this orderer has transferred leadership to each voter while its data was damaged. */
  readonly #damageTransfers = new Map<MemberId, number>();
  #isCampaignDue = false;
  /** Whether the leader is transferring leadership to this orderer. */
  #isTransferTarget = false;
  /** Term of the latest leader known since this orderer started, or 0 if none has been known. */
  #leaderTerm = 0;

  constructor(channel: ChannelRecord, membership: Membership) {
    this.#channel = channel;
    this.#membership = membership;
    this.#heardLeaderAtMs = channel.clock.monotonicMs();
  }

  // The leader.

  /** Always false for a failed channel, regardless of its Raft role when it failed. */
  get isLeader(): boolean {
    return this.#channel.state !== 'failed' && this.#channel.raft.isLeader;
  }

  get leaderName(): OrdererName | null {
    const { raft, nodes } = this.#channel;
    const led = raft.leader === raft.id;
    return led && !this.isLeader ? null : nodes.nameOf(raft.leader);
  }

  /** Wall-clock time at which the current leader became known, or 0 if there is no leader. */
  get leaderSinceMs(): number {
    return this.#leaderSinceMs;
  }

  get leaderForMs(): number | null {
    const atMs = this.#leaderKnownAtMs;
    return atMs === null ? null : Math.floor(this.#channel.clock.monotonicMs() - atMs);
  }

  /** Whether the channel has a leader, or enough active voters to elect one. */
  get hasMajority(): boolean {
    const { raft, peers } = this.#channel;
    return this.leaderName !== null || hasMajorities(raft.status, (id) => peers.isActive(id));
  }

  /**
   * Whether a quorum of responsive voters holds every committed block, so that the silent members
   * hold no last copy. Only the leader knows this.
   */
  get isSafeWithoutSilentMembers(): boolean {
    const { raft, peers, damage, log } = this.#channel;
    if (damage.numbersOf('block').some((number) => number < log.height)) return false;
    const { status } = raft;
    const holdsAll = (voter: MemberId): boolean =>
      status.progress.some(({ id, match }) => id === voter && match >= status.commit);
    return hasMajorities(status, (id) => peers.isActive(id) && holdsAll(id));
  }

  get isOutOfSpace(): boolean {
    return this.#channel.host.diskReserve.isLow;
  }

  get isDrained(): boolean {
    return this.#channel.host.spread.isDrained;
  }

  /** Whether fewer than a majority of voters have disk space, or this leader cannot write. */
  get isGroupOutOfSpace(): boolean {
    const { host, raft } = this.#channel;
    const { diskReserve } = host;
    if (!diskReserve.isAnyLow) return false;
    if (diskReserve.isSpent) return true;
    const hasSpace = (id: MemberId): boolean =>
      id === raft.id ? !diskReserve.isLow : !diskReserve.isLowAt(this.#peerIdOf(id));
    return !hasMajorities(raft.status, hasSpace);
  }

  notice(event: RaftEvent): void {
    const { host, clock, raft, counters } = this.#channel;
    if (event.type === 'trace') {
      // Raft may have written the text before a configuration assigned a node id to this directory.
      const self = raft.id === UNNAMED ? 'this new node' : `${raft.id}`;
      const text = event.text.replaceAll(`${UNNAMED}`, self);
      host.logger[event.level]({ term: raft.term }, text);
    }
    host.noticed(event);
    if (event.type === 'electionStarted') counters.elections += 1;
    if (event.type !== 'leader') return;
    const isKnown = event.to !== NO_MEMBER;
    this.#leaderSinceMs = isKnown ? clock.wallMs() : 0;
    this.#leaderKnownAtMs = isKnown ? clock.monotonicMs() : null;
    if (!isKnown) return;
    // Each term has one leader, so rediscovering the leader of the same term is not a change.
    if (this.#leaderTerm !== 0 && raft.term > this.#leaderTerm) counters.leaderChanges += 1;
    this.#leaderTerm = raft.term;
    if (event.to === raft.id) {
      if (this.#isTransferTarget) counters.handovers += 1;
      this.#channel.time.elected();
    }
    this.#isTransferTarget = false;
  }

  // Campaigns.

  /**
   * Called when the leader's process has exited. Starts an election without waiting for the
   * timeout.
   */
  leaderEnded(): void {
    const { host, raft, quiescence, state } = this.#channel;
    if (state !== 'active') return;
    quiescence.wake(raft);
    const { leader } = raft;
    if (!raft.leaderEnded()) return;
    const text = `The process of leader ${leader} has exited: starting an election now`;
    host.logger.info({ term: raft.term }, text);
    this.#campaignSoon({ leader, term: raft.term }, 0, EARLY_ROUNDS);
  }

  /**
   * Campaigns after a random delay. Retries in case the vote was split or other voters had not yet
   * noticed that the leader exited.
   */
  #campaignSoon(
    former: { readonly leader: MemberId; readonly term: number },
    pauseMs: number,
    rounds: number,
  ): void {
    const { host, clock, random, raft } = this.#channel;
    const { term } = raft;
    clock.after(pauseMs + random.below(EARLY_CAMPAIGN_MS), () => {
      const { leader } = raft;
      // The former leader may have restarted and been re-elected in a later term.
      const isFormer = leader === former.leader && raft.term === former.term;
      const isLed = leader !== NO_MEMBER && !isFormer;
      if (isLed || rounds === 0 || this.#channel.state !== 'active') return;
      // A newer term shows that another candidate has started an election.
      if (raft.term === term) {
        this.#isCampaignDue = true;
        host.markDirty();
      }
      this.#campaignSoon(former, EARLY_CAMPAIGN_MS, rounds - 1);
    });
  }

  /** Keeps this orderer from campaigning while it is stalled, drained or unable to write. */
  #holdBack(): void {
    const { host, raft } = this.#channel;
    raft.holdBack(this.#isStalled || this.#isYielding || host.diskReserve.isSpent);
  }

  /**
   * Accepts a leadership transfer even while drained. A leader picks a drained orderer only if no
   * other voter can lead or an administrator asked for it.
   */
  wakeToLead(): void {
    this.#isTransferTarget = true;
    this.#isYielding = false;
    this.#holdBack();
  }

  // Leadership transfer.

  beginWhatIsDue(): void {
    if (this.#isHandOverDue) {
      this.#isHandOverDue = false;
      if (this.isLeader) this.transferToAny();
    }
    if (this.#isCampaignDue) {
      this.#isCampaignDue = false;
      this.#channel.raft.campaign();
    }
  }

  /**
   * Requests a leadership transfer because data that the leader needs is damaged or cannot be
   * written. The transfer starts in the next turn, because Raft may be in the middle of a step. It
   * happens at most every ten seconds, because the next leader may have damaged data too.
   */
  requestHandOver(): void {
    const { host, clock } = this.#channel;
    const nowMs = clock.monotonicMs();
    if (!this.isLeader || nowMs < this.#nextTransferAtMs) return;
    this.#nextTransferAtMs = nowMs + HAND_OVER_EVERY_MS;
    this.#isHandOverDue = true;
    host.markDirty();
  }

  /**
   * Records damaged data and requests a leadership transfer. Any other error is a bug and is
   * rethrown.
   */
  noteDamage(error: unknown): void {
    if (this.#channel.damage.note(error) === null) throw error;
    this.requestHandOver();
  }

  /**
   * Called on every tick. Transfers leadership if this disk is full but a majority still has space.
   */
  leaveFullDisk(): void {
    this.#holdBack();
    if (this.isOutOfSpace && !this.isGroupOutOfSpace) this.requestHandOver();
  }

  /** Transfers leadership to the best successor. Returns false if there is no other voter. */
  transferToAny(): boolean {
    const { status } = this.#channel.raft;
    // A transfer is in progress, and a second candidate would compete with the first.
    if (status.transferee !== NO_MEMBER) return true;
    const isDamaged = this.#channel.damage.count > 0;
    // Take turns, or two damaged members could pass leadership back and forth forever.
    const transfersTo = (id: MemberId) => (isDamaged ? (this.#damageTransfers.get(id) ?? 0) : 0);
    const target = bestSuccessor(status, (id) => ({
      ...this.#successor(id),
      tries: transfersTo(id),
    }));
    if (target !== null) {
      if (isDamaged) this.#damageTransfers.set(target, transfersTo(target) + 1);
      this.#giveTo(target);
    }
    return target !== null || status.conf.voters.length > 1;
  }

  readonly #successor = (id: MemberId): Successor => {
    const { diskReserve, spread } = this.#channel.host;
    const peerId = this.#peerIdOf(id);
    const { leads, isDrained } = spread.at(peerId);
    if (diskReserve.isLowAt(peerId)) return { burden: burdens.diskFull, leads };
    return { burden: isDrained ? burdens.drained : burdens.none, leads };
  };

  #peerIdOf(id: MemberId): string {
    return this.#channel.link.peerIdOf(this.#channel.nodes.nameOf(id) ?? '');
  }

  #giveTo(member: MemberId): void {
    this.#channel.host.spread.gave(this.#peerIdOf(member));
    this.transferTo(member);
  }

  /**
   * Transfers leadership to a caught-up voter that leads at most `leadsMax` channels. Returns false
   * if there is no such voter.
   */
  relieve(leadsMax: number): boolean {
    const target = this.#caughtUpSuccessor(leadsMax);
    if (target !== null) this.#giveTo(target);
    return target !== null;
  }

  /**
   * Returns the best caught-up voter that is neither drained nor out of space, or null if there is
   * none.
   */
  #caughtUpSuccessor(leadsMax: number): MemberId | null {
    const { raft, state, peers } = this.#channel;
    const { status } = raft;
    const { conf, last, transferee } = status;
    if (state !== 'active' || transferee !== NO_MEMBER || conf.outgoing.length > 0) return null;
    const able = status.progress.filter(({ id, match }) => {
      const { burden, leads } = this.#successor(id);
      const hasCaughtUp = match + CAUGHT_UP_ENTRIES >= last && peers.isActive(id);
      return burden === burdens.none && leads <= leadsMax && hasCaughtUp;
    });
    const progress = able.map(({ id }) => ({ id, match: last, active: true }));
    return bestSuccessor({ id: status.id, conf, progress }, this.#successor);
  }

  get isTransferring(): boolean {
    return this.#channel.raft.isTransferring;
  }

  /** Whether another voter that is not drained could lead the channel now. */
  get isRelievable(): boolean {
    return this.#caughtUpSuccessor(Number.POSITIVE_INFINITY) !== null;
  }

  /** Called every 100 ms while this orderer is drained, and once when draining ends. */
  rest(isDrained: boolean): void {
    const { clock, raft, peers, state } = this.#channel;
    if (state === 'failed') return;
    const nowMs = clock.monotonicMs();
    const { leader } = raft;
    if (leader !== NO_MEMBER && peers.isActive(leader)) this.#heardLeaderAtMs = nowMs;
    const yieldForMs = OTHERS_FIRST_ELECTIONS * peers.electionTimeoutMs;
    this.#isYielding = isDrained && nowMs - this.#heardLeaderAtMs <= yieldForMs;
    this.#holdBack();
    if (!isDrained || !this.isLeader || nowMs < this.#nextDrainTransferAtMs) return;
    if (this.relieve(Number.POSITIVE_INFINITY))
      this.#nextDrainTransferAtMs = nowMs + HAND_OVER_EVERY_MS;
  }

  diskStalled(isStalled: boolean): void {
    this.#isStalled = isStalled;
    this.#holdBack();
    if (isStalled && this.isLeader) this.transferToAny();
  }

  /**
   * Transfers leadership to `name`, or to the best other voter if `name` is null. Returns an error
   * code, or null on success.
   */
  transfer(name: string | null): 'NOT_LEADER' | 'NOT_A_VOTER' | null {
    const { raft } = this.#channel;
    if (!this.isLeader) return 'NOT_LEADER';
    if (name === null) return this.transferToAny() ? null : 'NOT_A_VOTER';
    const id = this.#membership.nodeNamed(name);
    if (id === null || !raft.status.conf.voters.includes(id)) return 'NOT_A_VOTER';
    if (id !== raft.id) this.transferTo(id);
    return null;
  }

  transferTo(member: MemberId): void {
    const { host, raft, quiescence } = this.#channel;
    quiescence.wake(raft);
    raft.transferTo(member);
    host.markDirty();
  }
}

/**
 * Returns whether `test` holds for a majority of voters (of both sets in a joint configuration).
 */
function hasMajorities({ conf }: RaftStatus, test: (id: MemberId) => boolean): boolean {
  return [conf.voters, conf.outgoing].every(
    (ids) => ids.length === 0 || ids.filter(test).length >= majorityOf(ids.length),
  );
}

interface Succession {
  readonly id: MemberId;
  readonly conf: Pick<RaftStatus['conf'], 'voters'>;
  readonly progress: readonly Pick<RaftStatus['progress'][number], 'id' | 'match' | 'active'>[];
}

/** Penalties for choosing a successor. Higher is worse. */
export const burdens = { none: 0, drained: 1, diskFull: 2 } as const;

export interface Successor {
  readonly burden: number;
  readonly leads: number;
  /** Earlier transfers to this voter that did not keep leadership away from damaged data. */
  readonly tries?: number;
}

/**
 * Returns the active voter with the lowest penalty. Ties are broken by the fewest tries, then by the
 * longest known log, then by the fewest channels led, then by the lowest id.
 */
export function bestSuccessor(
  { id: self, progress, conf }: Succession,
  standingOf: (id: MemberId) => Successor,
): MemberId | null {
  const candidates = progress
    .filter(({ id, active }) => id !== self && active && conf.voters.includes(id))
    .map(({ id, match }) => ({ id, match, ...standingOf(id) }));
  candidates.sort(
    (left, right) =>
      left.burden - right.burden ||
      (left.tries ?? 0) - (right.tries ?? 0) ||
      right.match - left.match ||
      left.leads - right.leads ||
      left.id - right.id,
  );
  return candidates[0]?.id ?? null;
}
