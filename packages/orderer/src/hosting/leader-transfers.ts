/**
 * Decides when this orderer transfers leadership of its channels: while it is drained, its disk is
 * slow or hung, or its client connection is down, when another orderer leads fewer channels, at an
 * administrator's request, and before it stops. Each channel's `Leadership` chooses the successor.
 *
 * Rebalancing starts when this orderer leads at least two more channels than another. To keep it
 * stable:
 * - A round stops at the average count, because other orderers may be closing the gap too.
 * - Rounds start with one transfer and then double. The usual target has just restarted, and
 *   elections would keep it from becoming ready.
 * - Each round is followed by a pause, during which the other orderers report their new counts.
 * - The pause is random, so that two orderers do not repeatedly transfer to the same third one.
 * - A channel that has just changed its leader is not moved again for a while.
 */
import type { DrainReply, ErrorCode } from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import type { Leadership } from '../channel/leadership.ts';
import type { OrdererRecord } from '../peers/orderer-record.ts';
import type { Logger } from '../telemetry.ts';

const REBALANCE_PAUSE_MS = 2_000;
/** Each transfer is an election, and too many at once would delay the other channels. */
const TRANSFERS_PER_ROUND_MAX = 32;
/** One second, which is longer than a move to another NATS server takes. */
const UNREACHABLE_TICKS = 10;
const LEADER_TENURE_MS_MIN = 5_000;
/**
 * The minimum imbalance. If a difference of one triggered a transfer, the other orderer would hand
 * the channel back.
 */
const IMBALANCE_MIN = 2;

type DiskState = 'normal' | 'hung' | 'slow';

const DISK_MESSAGES: Readonly<Record<DiskState, string>> = {
  normal: 'The disk is responding again',
  hung: 'The disk is not responding: transferring leadership where the other voters form a quorum',
  slow: 'The disk is slow: transferring leadership where faster voters form a quorum',
};

export class LeaderTransfers {
  readonly #orderer;
  readonly #logger: Logger;
  #diskState: DiskState = 'normal';
  #wasYielding = false;
  #unreachableTicks = 0;
  #nextRebalanceAtMs = 0;
  /** The number of channels that the last round transferred. */
  #transferred = 0;
  #isStopping = false;

  constructor(
    orderer: Pick<
      OrdererRecord,
      'ordererName' | 'ports' | 'turns' | 'logOf' | 'channels' | 'channel' | 'spread' | 'diskWatch'
    >,
  ) {
    this.#orderer = orderer;
    this.#logger = orderer.logOf(null);
  }

  /** Call this every 100 ms. */
  tick(): void {
    const { spread, diskWatch } = this.#orderer;
    this.#watchDisk();
    if (!this.#isStopping) this.#watchClientConnection();
    const isYielding = spread.actsDrained || this.#diskState !== 'normal';
    if (isYielding || this.#wasYielding) this.#forEachChannel(updateYielding);
    else if (diskWatch.isFast && !this.#isStopping) this.#rebalance();
    this.#wasYielding = isYielding;
  }

  /** While both connections are down, no transfer is possible, and Raft elects a new leader. */
  #watchClientConnection(): void {
    const { ports, spread } = this.#orderer;
    const isDown = !ports.bus.connected && ports.memberBus.connected;
    this.#unreachableTicks = isDown ? this.#unreachableTicks + 1 : 0;
    const isUnreachable = this.#unreachableTicks > UNREACHABLE_TICKS;
    if (isUnreachable === spread.isUnreachable) return;
    spread.isUnreachable = isUnreachable;
    if (isUnreachable)
      this.#logger.warn({}, 'Clients cannot reach this orderer: transferring leadership');
  }

  #watchDisk(): void {
    const { diskWatch, turns } = this.#orderer;
    diskWatch.tick(turns);
    const hungOrNormal = diskWatch.isHung ? 'hung' : 'normal';
    const state = diskWatch.isSlow ? 'slow' : hungOrNormal;
    if (state === this.#diskState) return;
    this.#diskState = state;
    this.#logger[state === 'normal' ? 'info' : 'warn']({}, DISK_MESSAGES[state]);
  }

  /** Runs `work` for every channel. An error stops only the channel in which it occurs. */
  #forEachChannel(work: (channel: Channel) => void): void {
    for (const channel of this.#orderer.channels()) this.#orderer.turns.runOrFail(channel, work);
  }

  #ledChannels(): readonly Channel[] {
    return this.#orderer.channels().filter(({ isLeader }) => isLeader);
  }

  /** Transfers channels to orderers that lead at least two fewer channels than this one. */
  #rebalance(): void {
    const { ports, spread } = this.#orderer;
    let leadsMax = spread.leads - IMBALANCE_MIN;
    const nowMs = ports.clock.monotonicMs();
    if (nowMs < this.#nextRebalanceAtMs) return;
    const roundMax = Math.min(TRANSFERS_PER_ROUND_MAX, 2 * this.#transferred);
    this.#transferred = 0;
    if (!spread.hasPeerLeadingAtMost(leadsMax)) return;
    this.#nextRebalanceAtMs = nowMs + REBALANCE_PAUSE_MS + ports.random.below(REBALANCE_PAUSE_MS);
    const ledMs = ({ leader }: Channel): number => leader.knownForMs ?? 0;
    const movable = this.#ledChannels()
      .filter((channel) => ledMs(channel) >= LEADER_TENURE_MS_MIN)
      .sort((left, right) => ledMs(right) - ledMs(left));
    // Orderers need not share all channels, so even one without a surplus may have to transfer.
    const wanted = Math.max(1, Math.min(roundMax, spread.surplus));
    const transfer = (leadership: Leadership) => leadership.transferToCaughtUp(leadsMax);
    for (const channel of movable) {
      if (this.#transferred === wanted) return;
      if (!this.#attempt(channel, transfer)) continue;
      this.#transferred += 1;
      leadsMax -= 1;
    }
  }

  /** Returns the result of `action`. If it throws, the channel fails and the result is null. */
  #attempt<Result>(channel: Channel, action: (leadership: Leadership) => Result): Result | null {
    let result: Result | null = null;
    this.#orderer.turns.runOrFail(channel, ({ leadership }) => {
      result = action(leadership);
    });
    return result;
  }

  /** Sets the drained state. A drained orderer leads only channels that no other voter can lead. */
  drain(isDrained: boolean): DrainReply {
    const { ordererName, spread } = this.#orderer;
    const text = isDrained
      ? 'Drained: transferring leadership to other orderers'
      : 'No longer drained';
    if (isDrained !== spread.isDrained) this.#logger.info({}, text);
    spread.isDrained = isDrained;
    this.#forEachChannel(updateYielding);
    const led = this.#ledChannels();
    const stays = led.filter(
      ({ leadership }) => !leadership.isTransferring && !leadership.mayHaveSuccessor,
    );
    const names = { leads: led.map(({ name }) => name), stays: stays.map(({ name }) => name) };
    return { status: 200, orderer: ordererName, drained: isDrained, ...names };
  }

  /**
   * Transfers a channel to `to`, or to the best voter if `to` is null. Returns an error code, or
   * null on success.
   */
  transfer(name: string, to: string | null): ErrorCode | null {
    const channel = this.#orderer.channel(name);
    if (channel === undefined) return 'NOT_FOUNDED';
    const result = this.#attempt(channel, (leadership) => ({ code: leadership.transfer(to) }));
    // Without a result, the channel has failed on this orderer, and no transfer has started.
    return result === null ? 'NOT_LEADER' : result.code;
  }

  /**
   * Transfers all channels before shutdown. Returns true once there is nothing left to transfer.
   */
  leaveAll(): boolean {
    this.#isStopping = true;
    const isLeft = this.#orderer.channels().map((channel) => channel.prepareToStop());
    return isLeft.every(Boolean);
  }
}

/** Called every 100 ms while this orderer should not lead, and once afterwards. */
export function updateYielding(channel: Channel): void {
  if (channel.state === 'failed') return;
  channel.campaigns.updateYielding();
  channel.leadership.yieldIfPossible();
  // A former leader cannot learn the outcome of its submissions while its disk hangs.
  if (channel.isDiskHung && !channel.isLeader) channel.submissions.endAll('NOT_LEADER');
}
