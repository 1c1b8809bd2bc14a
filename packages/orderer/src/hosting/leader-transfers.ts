/**
 * Decides when this orderer transfers leadership of its channels: while it is drained, its disk is
 * stalled or its client connection is down, when another orderer leads fewer channels, at an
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

type OrdererRecordSubset = Pick<
  OrdererRecord,
  'ordererName' | 'ports' | 'turns' | 'logOf' | 'channels' | 'channel' | 'spread'
>;

const TICK_MS = 100;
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

/** Far longer than a write to a healthy disk, but short compared with client timeouts. */
export const DISK_STALL_MS = 1_000;

const DISK_STALLED_MESSAGE =
  'The disk is not responding: this orderer will not lead until the disk recovers';

/**
 * Detects a disk write that has been pending for so long that another orderer should lead.
 *
 * A leader acknowledges and serves only blocks that are on its own disk. While that disk is
 * stalled, nothing is acknowledged, even if a majority of disks is healthy.
 *
 * Invariant: a paused or busy process does not count as a disk stall, because it may simply not have
 * processed the write's completion yet. Transferring every channel would only add to its load. A
 * late tick therefore counts no more than a punctual one.
 */
export class StallWatch {
  #writingMs = 0;
  #observedMs = 0;

  /** Called on every tick with the duration of the pending write, or 0 if there is none. */
  isStalled(writingMs: number): boolean {
    const isNewWrite = writingMs === 0 || writingMs < this.#writingMs;
    this.#writingMs = writingMs;
    this.#observedMs = isNewWrite ? 0 : Math.min(writingMs, this.#observedMs + TICK_MS);
    return this.#observedMs >= DISK_STALL_MS;
  }
}

export class LeaderTransfers {
  readonly #orderer: OrdererRecordSubset;
  readonly #logger: Logger;
  readonly #stallWatch = new StallWatch();
  #isStalled = false;
  #unreachableTicks = 0;
  #nextRebalanceAtMs = 0;
  /** The number of channels that the last round transferred. */
  #transferred = 0;
  #isStopping = false;

  constructor(orderer: OrdererRecordSubset) {
    this.#orderer = orderer;
    this.#logger = orderer.logOf(null);
  }

  /** Call this every 100 ms. */
  tick(): void {
    this.#watchDisk();
    if (this.#isStopping) return;
    this.#watchClientConnection();
    if (this.#orderer.spread.actsDrained) this.#applyDrainState();
    else this.#rebalance();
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
    else this.#applyDrainState();
  }

  #applyDrainState(): void {
    this.#forEachChannel((channel) => applyDrainState(channel, this.#orderer.spread.actsDrained));
  }

  #watchDisk(): void {
    const wasStalled = this.#isStalled;
    const isStalled = this.#stallWatch.isStalled(this.#orderer.turns.writingMs);
    this.#isStalled = isStalled;
    if (isStalled && !wasStalled) this.#logger.warn({}, DISK_STALLED_MESSAGE);
    if (wasStalled && !isStalled) this.#logger.info({}, 'The disk is responding again');
    if (isStalled || wasStalled)
      this.#forEachChannel((channel) => applyDiskStall(channel, isStalled));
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
    this.#applyDrainState();
    const led = this.#ledChannels();
    const stays = led.filter(
      ({ leadership }) => !leadership.isTransferring && !leadership.hasSuccessor,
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

/** Called on every tick while the disk is stalled, and once after it recovers. */
function applyDiskStall(channel: Channel, isStalled: boolean): void {
  if (channel.state === 'failed') return;
  channel.campaigns.setStalled(isStalled);
  if (!isStalled) return;
  if (channel.isLeader) channel.leadership.transferToAny();
  else channel.submissions.endAll('NOT_LEADER');
}

/** Called every 100 ms while this orderer is drained, and once when draining ends. */
export function applyDrainState(channel: Channel, isDrained: boolean): void {
  if (channel.state === 'failed') return;
  channel.campaigns.setDrained(isDrained);
  if (isDrained) channel.leadership.transferWhileDrained();
}
