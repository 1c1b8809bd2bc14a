/**
 * Decides when this orderer transfers leadership of its channels: while it is drained or its disk
 * is stalled, when another orderer leads fewer channels, at an administrator's request, and before
 * it stops. Each channel's `Leadership` chooses the successor.
 *
 * Rebalancing starts when this orderer leads at least two more channels than another. To keep it
 * stable:
 * - Each transfer is followed by a pause, during which the other orderers report their new counts.
 * - The pause is random, so that two orderers do not repeatedly transfer to the same third one.
 * - A channel that has just changed its leader is not moved again for a while.
 */
import type { DrainReply, ErrorCode } from '@cairn/transport';
import type { Channel } from './channel/channel.ts';
import type { Leadership } from './channel/leadership.ts';
import type { Turns } from './group-commit.ts';
import type { OrdererRecord } from './peers/orderer-record.ts';
import { StallWatch } from './stall-watch.ts';
import type { Logger } from './telemetry.ts';

const PAUSE_MS = 2_000;
const LED_MS_MIN = 5_000;
/**
 * The minimum imbalance. With a difference of one, the other orderer would hand the channel back.
 */
const IMBALANCE_MIN = 2;

export class LeaderTransfers {
  readonly #orderer: OrdererRecord;
  readonly #turns: Turns;
  readonly #logger: Logger;
  readonly #stallWatch = new StallWatch();
  #isStalled = false;
  #nextRebalanceAtMs = 0;
  #isStopping = false;

  constructor(orderer: OrdererRecord, turns: Turns, logger: Logger) {
    this.#orderer = orderer;
    this.#turns = turns;
    this.#logger = logger;
  }

  get leads(): number {
    return this.#ledChannels().length;
  }

  add(channel: Channel): void {
    if (!this.#orderer.spread.isDrained) return;
    this.#turns.guard(channel, () => channel.leadership.rest(true));
  }

  /** Call this every 100 ms. */
  tick(): void {
    this.#watchDisk();
    if (this.#isStopping) return;
    if (this.#orderer.spread.isDrained) this.#applyDrainState();
    else this.#rebalance();
  }

  #watchDisk(): void {
    const wasStalled = this.#isStalled;
    const isStalled = this.#stallWatch.isStalled(this.#turns.writingMs);
    this.#isStalled = isStalled;
    if (isStalled && !wasStalled)
      this.#logger.warn(
        {},
        'The disk is not responding: this orderer will not lead until the disk recovers',
      );
    if (wasStalled && !isStalled) this.#logger.info({}, 'The disk is responding again');
    if (isStalled || wasStalled) this.#each((channel) => channel.diskStalled(isStalled));
  }

  /** Runs `work` for every channel. An error stops only the channel in which it occurs. */
  #each(work: (channel: Channel) => void): void {
    for (const channel of this.#orderer.channels()) this.#turns.guard(channel, work);
  }

  #applyDrainState(): void {
    const { isDrained } = this.#orderer.spread;
    this.#each(({ leadership }) => leadership.rest(isDrained));
  }

  #ledChannels(): readonly Channel[] {
    return this.#orderer.channels().filter(({ isLeader }) => isLeader);
  }

  /** Transfers one channel if another orderer leads at least two fewer. */
  #rebalance(): void {
    const { ports, spread } = this.#orderer;
    const leadsMax = this.leads - IMBALANCE_MIN;
    const nowMs = ports.clock.monotonicMs();
    if (nowMs < this.#nextRebalanceAtMs || !spread.isAnyBelow(leadsMax)) return;
    this.#nextRebalanceAtMs = nowMs + PAUSE_MS + ports.random.below(PAUSE_MS);
    const ledMs = ({ leadership }: Channel): number => leadership.leaderForMs ?? 0;
    this.#ledChannels()
      .filter((channel) => ledMs(channel) >= LED_MS_MIN)
      .sort((left, right) => ledMs(right) - ledMs(left))
      .some((channel) => this.#ask(channel, (leadership) => leadership.relieve(leadsMax)));
  }

  /** Returns the result of `question`. If it throws, the channel fails and the result is null. */
  #ask<Answer>(channel: Channel, question: (leadership: Leadership) => Answer): Answer | null {
    let answer: Answer | null = null;
    this.#turns.guard(channel, ({ leadership }) => {
      answer = question(leadership);
    });
    return answer;
  }

  /** Sets the drained state. A drained orderer leads only channels that no other voter can lead. */
  drain(isDrained: boolean): DrainReply {
    const { ordererName, spread } = this.#orderer;
    if (isDrained !== spread.isDrained) {
      this.#logger.info(
        {},
        isDrained ? 'Drained: transferring leadership to other orderers' : 'No longer drained',
      );
    }
    spread.isDrained = isDrained;
    this.#applyDrainState();
    const led = this.#ledChannels();
    const stays = led.filter(
      ({ leadership }) => !leadership.isTransferring && !leadership.isRelievable,
    );
    return {
      status: 200,
      orderer: ordererName,
      drained: isDrained,
      leads: led.map(({ name }) => name),
      stays: stays.map(({ name }) => name),
    };
  }

  /**
   * Transfers a channel to `to`, or to the best voter if `to` is null. Returns an error code, or
   * null on success.
   */
  transfer(name: string, to: string | null): ErrorCode | null {
    const channel = this.#orderer.channels().find((each) => each.name === name);
    if (channel === undefined) return 'NOT_FOUNDED';
    const result = this.#ask(channel, (leadership) => ({ code: leadership.transfer(to) }));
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
