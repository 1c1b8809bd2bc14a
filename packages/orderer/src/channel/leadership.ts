/** Transfers a channel's leadership away from this orderer, and chooses the successor. */
import { type MemberId, NO_MEMBER, type RaftStatus } from '@cairn/raft';
import type { Membership } from '../membership/own-membership.ts';
import type { ChannelRecord } from '../state/channel-record.ts';
import type { QuorumHealth } from './quorum-health.ts';

/** Minimum interval between transfers caused by damaged data, a full or slow disk, or draining. */
const TRANSFER_COOLDOWN_MS = 10_000;

export class Leadership {
  readonly #channel;
  readonly #membership: Membership;
  readonly #quorum: QuorumHealth;
  #nextTransferAtMs = 0;
  #nextYieldAtMs = 0;
  #isTransferDue = false;
  /** How often this orderer has transferred leadership to each voter while its data was damaged. */
  readonly #damageTransfers = new Map<MemberId, number>();

  constructor(
    channel: Pick<
      ChannelRecord,
      'damage' | 'clock' | 'link' | 'raft' | 'host' | 'leader' | 'peers' | 'quiescence' | 'state'
    >,
    membership: Membership,
    quorum: QuorumHealth,
  ) {
    this.#channel = channel;
    this.#membership = membership;
    this.#quorum = quorum;
  }

  /**
   * Called in each processing pass. Starts the transfer that `requestTransfer` has scheduled, if
   * any.
   */
  transferIfDue(): void {
    if (!this.#isTransferDue) return;
    this.#isTransferDue = false;
    if (this.#channel.leader.isSelf) this.transferToAny();
  }

  /**
   * Requests a leadership transfer because data that the leader needs is damaged or cannot be
   * written. The transfer starts in the next processing pass, because Raft might be handling a
   * message right now. Transfers are at least ten seconds apart, because the next leader might have
   * damaged data too.
   */
  requestTransfer(): void {
    const { host, clock } = this.#channel;
    const nowMs = clock.monotonicMs();
    if (!this.#channel.leader.isSelf || nowMs < this.#nextTransferAtMs) return;
    this.#nextTransferAtMs = nowMs + TRANSFER_COOLDOWN_MS;
    this.#isTransferDue = true;
    host.markDirty();
  }

  /**
   * Records damaged data and requests a leadership transfer. Any other error is a bug and is
   * rethrown.
   */
  noteDamage(error: unknown): void {
    if (this.#channel.damage.note(error) === null) throw error;
    this.requestTransfer();
  }

  /** Transfers leadership to the best successor. Returns false if there is no other voter. */
  transferToAny(isEligible: (id: MemberId) => boolean = () => true): boolean {
    const { raft, peers } = this.#channel;
    const { status } = raft;
    // A transfer is already in progress. Starting another would make two successors compete.
    if (status.transferee !== NO_MEMBER) return true;
    const isDamaged = this.#channel.damage.count > 0;
    // Rotate through the voters. Otherwise, two damaged members could pass leadership back and
    // forth forever.
    const transfersTo = (id: MemberId) => (isDamaged ? (this.#damageTransfers.get(id) ?? 0) : 0);
    const successorOf = (id: MemberId) => ({ ...this.#successor(id), tries: transfersTo(id) });
    const progress = status.progress.filter(({ id }) => peers.isActive(id) && isEligible(id));
    const target = bestSuccessor({ ...status, progress }, successorOf);
    if (target === null) return status.conf.voters.length > 1;
    if (isDamaged) this.#damageTransfers.set(target, transfersTo(target) + 1);
    this.#transferAndCount(target);
    return true;
  }

  readonly #successor = (id: MemberId): Successor => {
    const { host, link, peers } = this.#channel;
    const peerId = link.peerIdOf(id);
    const { leads, isDrained } = host.spread.at(peerId);
    if (host.diskReserve.isLowAt(peerId)) return { burden: successorPenalties.diskFull, leads };
    if (!peers.isCaughtUp(id)) return { burden: successorPenalties.behind, leads };
    if (isDrained) return { burden: successorPenalties.drained, leads };
    return { burden: successorPenalties[this.#hasFastDisk(id) ? 'none' : 'slowDisk'], leads };
  };

  readonly #hasFastDisk = (id: MemberId): boolean => this.#channel.link.diskSpeedOf(id) === 'fast';

  #transferAndCount(member: MemberId): void {
    this.#channel.host.spread.recordTransfer(this.#channel.link.peerIdOf(member));
    this.transferTo(member);
  }

  /**
   * Transfers leadership to a caught-up voter that leads at most `leadsMax` channels, and is neither
   * drained, slow nor out of space. Returns false if there is no such voter.
   */
  transferToCaughtUp(leadsMax = Number.POSITIVE_INFINITY): boolean {
    return this.#transferIfFound(this.#caughtUpSuccessor(successorPenalties.none, leadsMax));
  }

  #transferIfFound(target: MemberId | null): boolean {
    if (target !== null) this.#transferAndCount(target);
    return target !== null;
  }

  #caughtUpSuccessor(burdenMax: number, leadsMax = Number.POSITIVE_INFINITY): MemberId | null {
    const { raft, state, peers } = this.#channel;
    const { status } = raft;
    const { conf, last, transferee } = status;
    if (state !== 'active' || transferee !== NO_MEMBER || conf.outgoing.length > 0) return null;
    const able = status.progress.filter(({ id }) => {
      const { burden, leads } = this.#successor(id);
      return burden <= burdenMax && leads <= leadsMax && peers.isActive(id);
    });
    const progress = able.map(({ id }) => ({ id, match: last }));
    return bestSuccessor({ id: status.id, conf, progress }, this.#successor);
  }

  /** A drained leader prefers a voter with a fast disk, but accepts one with a slow disk. */
  get #successorOfDrained(): MemberId | null {
    return this.#caughtUpSuccessor(successorPenalties.slowDisk);
  }

  get isTransferring(): boolean {
    return this.#channel.raft.isTransferring;
  }

  /**
   * Whether this orderer could transfer the channel if it were drained. A new leader does not know
   * its followers' progress yet, so a voter with unknown progress counts as a possible successor.
   */
  get mayHaveSuccessor(): boolean {
    const { raft, peers } = this.#channel;
    const isUnknown = (id: MemberId) => raft.matchOf(id) === 0 && peers.takesPart(id);
    return this.#successorOfDrained !== null || raft.status.conf.voters.some(isUnknown);
  }

  /** Called every 100 ms while this orderer is drained, or its disk is slow or hung. */
  yieldIfPossible(): void {
    const { leader, host, clock } = this.#channel;
    if (!leader.isSelf) return;
    if (host.diskWatch.isHung) this.#transferFromHungDisk();
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#nextYieldAtMs) return;
    const hasStarted = host.spread.actsDrained
      ? this.#transferIfFound(this.#successorOfDrained)
      : host.diskWatch.isSlow &&
        this.#hasQuorumAmong(this.#hasFastDisk) &&
        this.transferToCaughtUp();
    if (hasStarted) this.#nextYieldAtMs = nowMs + TRANSFER_COOLDOWN_MS;
  }

  /**
   * If the other disks are slow too, they may all hang for the same reason. Leadership then moves
   * only once the others have committed entries long before this disk has stored them.
   */
  #transferFromHungDisk(): void {
    const { raft, peers, host } = this.#channel;
    // A drained voter hands the channel back even to a slow disk. If this disk is also slow, the
    // transfers would repeat, so drained voters are then excluded.
    const burdenMax = successorPenalties[host.diskWatch.isSlow ? 'none' : 'drained'];
    const isBetter = (id: MemberId) =>
      this.#hasFastDisk(id) && this.#successor(id).burden <= burdenMax;
    if (peers.isFarBehind(raft.id)) this.transferToAny();
    else if (this.#hasQuorumAmong(() => true)) this.transferToAny(isBetter);
  }

  /**
   * Whether the other voters that pass `test` form a quorum. If not, the election and every later
   * commit would still wait for a slow disk.
   */
  #hasQuorumAmong(test: (id: MemberId) => boolean): boolean {
    const { raft, peers } = this.#channel;
    return this.#quorum.holdsForQuorum((id) => id !== raft.id && peers.takesPart(id) && test(id));
  }

  /**
   * Transfers leadership to `name`, or to the best other voter if `name` is null. Returns an error
   * code, or null on success.
   */
  transfer(name: string | null): 'NOT_LEADER' | 'NOT_A_VOTER' | null {
    const { raft } = this.#channel;
    if (!this.#channel.leader.isSelf) return 'NOT_LEADER';
    if (name === null) return this.transferToAny() ? null : 'NOT_A_VOTER';
    const id = this.#membership.nodeNamed(name);
    if (id === null || !raft.status.conf.voters.includes(id)) return 'NOT_A_VOTER';
    if (id !== raft.id) this.transferTo(id);
    return null;
  }

  transferTo(member: MemberId): void {
    const { host, raft, peers, quiescence } = this.#channel;
    quiescence.wake(raft);
    raft.transferTo(member, peers.electionsToWrite(member));
    host.markDirty();
  }
}

interface Succession {
  readonly id: MemberId;
  readonly conf: Pick<RaftStatus['conf'], 'voters'>;
  readonly progress: readonly Pick<RaftStatus['progress'][number], 'id' | 'match'>[];
}

/** Penalties that make a voter less suitable as the next leader. Higher is worse. */
export const successorPenalties = {
  none: 0,
  slowDisk: 1,
  drained: 2,
  behind: 3,
  diskFull: 4,
} as const;

export interface Successor {
  readonly burden: number;
  readonly leads: number;
  /**
   * How many times leadership has already been transferred to this voter because of damaged data,
   * only to come back.
   */
  readonly tries?: number;
}

/**
 * Returns the voter in `progress` with the lowest penalty. Ties are broken by the fewest tries, then by
 * the longest known log, then by the fewest channels led, then by the lowest id.
 */
export function bestSuccessor(
  { id: self, progress, conf }: Succession,
  successorOf: (id: MemberId) => Successor,
): MemberId | null {
  const candidates = progress
    .filter(({ id }) => id !== self && conf.voters.includes(id))
    .map(({ id, match }) => ({ id, match, ...successorOf(id) }));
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
