/**
 * Scrubs the disk for damaged records, and repairs them while other members still have the data.
 *
 * Every committed record is read once a day, a few per tick. Damage that a reader finds first is
 * repaired too. Blocks are requested one at a time, trying each member in turn.
 */
import type { ChannelConfig } from '@cairn/ledger';
import type { ScrubPosition, ScrubStep, Store } from '@cairn/store';
import type { DiskReserve } from '../disk-reserve.ts';
import type { Ports } from '../ports.ts';
import type { BlockRepair } from './block-repair.ts';
import type { KnownDamage } from './known-damage.ts';

interface Channel {
  readonly name: string;
  readonly config: ChannelConfig;
  readonly damage: KnownDamage;
  readonly repair: BlockRepair;
  scrub(from?: ScrubPosition): Generator<ScrubStep, void>;
  noteRepair(number: number, from: string): void;
}

interface OrdererRecord {
  readonly ordererName: string;
  readonly store: Store;
  readonly ports: Ports;
  readonly diskReserve: DiskReserve;
  readonly turns: { guard(channel: Channel, work: () => void): boolean };
  channels(): readonly Channel[];
}

type FetchBlock = (
  from: { orderer: string; channel: string; number: number | `tile/${string}` },
  done: (bytes: Uint8Array | null) => void,
) => void;

/** One day in 100 ms ticks. */
const DAY_TICKS = 24 * 60 * 60 * 10;
/** Because of this minimum, small stores are scrubbed more than once a day. */
const RECORDS_PER_TICK_MIN = 2;
const BYTES_PER_TICK_MIN = 128 * 1024;
/** These bound how long one tick blocks the event loop. A larger store takes more than a day. */
const RECORDS_PER_TICK_MAX = 2_000;
export const SCRUB_BYTES_PER_TICK_MAX = 2 * 1024 * 1024;
/** A record counts as at least this many bytes, which is about what a small one takes on disk. */
const RECORD_BYTES_MIN = 32;
/** The pause before retrying, when no member could provide the remaining damaged blocks. */
const PAUSE_TICKS = 100;
/** Pause after finding no damage, because checking a thousand channels is not free. */
const LOOK_AGAIN_TICKS = 10;
/**
 * If a pass over all channels lasts longer than five minutes, its position is stored at this
 * interval.
 */
const STORE_POSITION_TICKS = 5 * 60 * 10;

interface Scrub {
  readonly channel: Channel;
  readonly steps: Generator<ScrubStep, void>;
  /** The rate at which all channels together are read once a day. */
  readonly bytesPerTick: number;
}

const clamp = (value: number, min: number, max: number): number =>
  Math.min(max, Math.max(min, value));

export class Repairs {
  readonly #orderer: OrdererRecord;
  readonly #fetchBlock: FetchBlock;
  #scrub: Scrub | null = null;
  /** The position in the list of channels to scrub next, or null before the first scrub. */
  #nextChannel: number | null = null;
  #unstoredTicks = 0;
  /** The bytes that the scrub may still read. It is negative after a large block. */
  #budgetBytes = 0;
  #isAsking = false;
  /** Number of members that have failed to provide the current block. */
  #refusals = 0;
  /** Blocks that no member could provide since the last pause. */
  readonly #refused = new Set<string>();
  #pauseTicks = 0;

  constructor(orderer: OrdererRecord, fetchBlock: FetchBlock) {
    this.#orderer = orderer;
    this.#fetchBlock = fetchBlock;
  }

  tick(): void {
    this.#read();
    if (this.#pauseTicks > 0) this.#pauseTicks -= 1;
    else if (!this.#isAsking) this.#repairNext();
  }

  #read(): void {
    // The records of a channel that this orderer has left are being deleted, so they are not
    // missing.
    if (this.#scrub !== null && !this.#isOpen(this.#scrub.channel)) this.#scrub = null;
    this.#scrub ??= this.#next();
    if (this.#scrub === null) return;
    const { channel, steps, bytesPerTick } = this.#scrub;
    const records = Math.ceil(bytesPerTick / RECORD_BYTES_MIN);
    const count = clamp(records, RECORDS_PER_TICK_MIN, RECORDS_PER_TICK_MAX);
    const bytes = clamp(bytesPerTick, BYTES_PER_TICK_MIN, SCRUB_BYTES_PER_TICK_MAX);
    this.#budgetBytes = Math.min(0, this.#budgetBytes) + bytes;
    this.#unstoredTicks += 1;
    this.#orderer.turns.guard(channel, () => {
      for (let at = 0; at < count && this.#budgetBytes > 0; at += 1) {
        const step = steps.next();
        if (step.done === true) {
          this.#scrub = null;
          return;
        }
        this.#budgetBytes -= Math.max(RECORD_BYTES_MIN, step.value.bytes);
        if (step.value.damage !== null) channel.damage.note(step.value.damage);
        if (this.#unstoredTicks < STORE_POSITION_TICKS || this.#orderer.diskReserve.isSpent)
          continue;
        this.#unstoredTicks = 0;
        this.#orderer.store.storeScrubPosition(channel.name, step.value.position);
      }
    });
  }

  #isOpen(channel: Channel): boolean {
    return this.#orderer.channels().includes(channel);
  }

  /**
   * Starts scrubbing the next channel, in round-robin order. The first scrub resumes at the
   * position that the previous process stored.
   */
  #next(): Scrub | null {
    const channels = this.#orderer.channels();
    if (channels.length === 0) return null;
    const stored = this.#nextChannel === null ? this.#orderer.store.scrubPosition() : null;
    const resumed = channels.findIndex(({ name }) => name === stored?.channel);
    const at = resumed < 0 ? (this.#nextChannel ?? 0) % channels.length : resumed;
    const channel = channels[at]!;
    this.#nextChannel = at + 1;
    if (at === 0) this.#unstoredTicks = 0;
    const bytesPerTick = this.#orderer.ports.disk.diskBytes() / DAY_TICKS;
    return { channel, steps: channel.scrub(resumed < 0 ? undefined : stored!), bytesPerTick };
  }

  #repairNext(): void {
    for (const channel of this.#orderer.channels()) {
      if (channel.damage.count === 0) continue;
      this.#orderer.turns.guard(channel, () => channel.repair.repairEntries());
      const number = channel.repair.wanted.find(
        (each) => !this.#refused.has(`${channel.name}/${each}`),
      );
      if (number !== undefined) return this.#ask(channel, number);
    }
    this.#pauseTicks = this.#refused.size === 0 ? LOOK_AGAIN_TICKS : PAUSE_TICKS;
    this.#refused.clear();
  }

  #ask(channel: Channel, number: number): void {
    const { ordererName, turns } = this.#orderer;
    const others = channel.config.members.filter(({ name }) => name !== ordererName);
    const member = others[this.#refusals];
    if (member === undefined) {
      this.#refusals = 0;
      this.#refused.add(`${channel.name}/${number}`);
      return;
    }
    this.#isAsking = true;
    const request = channel.repair.requestFor(number);
    this.#fetchBlock({ orderer: member.name, channel: channel.name, number: request }, (bytes) => {
      this.#isAsking = false;
      if (!this.#isOpen(channel)) {
        this.#refusals = 0;
        return;
      }
      this.#refusals += 1;
      if (bytes === null) return;
      turns.guard(channel, () => {
        if (!channel.repair.accept(number, bytes)) return;
        this.#refusals = 0;
        channel.noteRepair(number, member.name);
      });
    });
  }
}
